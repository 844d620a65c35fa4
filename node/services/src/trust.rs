//! Keeps certificates and revocation lists current, and reports what fails.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_base::trust::{EndDate, Inventory, Reloader, Revocations};
use tessera_member::Member;
use tessera_site::finding::Finding;
use tessera_site::message;

const RELOAD_PAUSE: Duration = Duration::from_secs(2);
/// The provider is asked only about open sessions, so its recovery may go unnoticed.
const PROVIDER_FAILURE_SHOWN: Duration = Duration::from_secs(600);

type Reload = Arc<dyn Fn() -> anyhow::Result<()> + Send + Sync>;

pub struct Trust {
    member: Arc<Member>,
    reloader: Reloader,
    key_files: Mutex<Vec<Reload>>,
    of_files: Mutex<Vec<Finding>>,
    revocations: Arc<Revocations>,
    provider_failed_at: Mutex<Option<Instant>>,
}

impl Trust {
    pub(crate) fn open(member: Arc<Member>) -> Arc<Self> {
        let revocations = Arc::new(Revocations::open(&member.config, member.home.root()));
        member.site.quality.standards.set_revocation_lists(revocations.lists());
        Arc::new(Self {
            member,
            reloader: Reloader::default(),
            key_files: Mutex::default(),
            of_files: Mutex::default(),
            revocations,
            provider_failed_at: Mutex::default(),
        })
    }

    /// The worker. A source that hangs delays no other.
    pub async fn run(self: Arc<Self>) -> anyhow::Result<()> {
        let lists = Vec::from_iter(self.revocations.sources().iter().map(|it| self.follow_list(it)));
        futures::future::try_join(self.clone().reload_files(), futures::future::try_join_all(lists)).await.map(drop)
    }

    async fn reload_files(self: Arc<Self>) -> anyhow::Result<()> {
        loop {
            let this = self.clone();
            let findings = spawn_blocking(move || this.reload()).await?;
            *locked(&self.of_files) = findings;
            tokio::time::sleep(RELOAD_PAUSE).await;
        }
    }

    /// Adds a file of keys that are not certificates. `reload` may block, and changes nothing if it fails.
    pub fn also_reload(&self, reload: impl Fn() -> anyhow::Result<()> + Send + Sync + 'static) {
        locked(&self.key_files).push(Arc::new(reload));
    }

    fn reload(&self) -> Vec<Finding> {
        let mut all = self.reloader.reload(&self.configured(), &self.of_devices());
        let key_files = locked(&self.key_files).clone();
        for cause in key_files.iter().filter_map(|reload| reload().err()).map(|it| tessera_base::say::coded(&it)) {
            let text = message!("the previous keys stay in use; correct their file before the next restart: {cause}");
            all.push(Finding::warning("certificate.not_reloaded", text));
        }
        all
    }

    async fn follow_list(&self, source: &str) -> anyhow::Result<()> {
        loop {
            let pause = self.revocations.refresh(source, self.signature_roots()).await;
            self.member.site.quality.standards.set_revocation_lists(self.revocations.lists());
            tokio::time::sleep(pause).await;
        }
    }

    fn signature_roots(&self) -> Vec<Vec<u8>> {
        self.member.site.quality.standards.signature_trust().map(|it| it.value.roots().to_vec()).unwrap_or_default()
    }

    fn configured(&self) -> Inventory {
        Inventory::of(&self.member.config, self.member.home.root())
    }

    fn of_devices(&self) -> Inventory {
        let mut all = Inventory::empty(self.member.home.root());
        for device in self.member.archive.devices().all() {
            let Some(files) = &device.tls else { continue };
            all.add(device.title.as_str(), &files.ca, &None);
            all.add(device.title.as_str(), &files.certificate, &files.key);
        }
        all
    }

    /// Of every certificate and revocation list in use. It blocks.
    pub fn end_dates(&self) -> Vec<EndDate> {
        let roots = Vec::from_iter(self.signature_roots().iter().filter_map(|it| EndDate::of_signature_root(it)));
        [self.configured().end_dates(), self.of_devices().end_dates(), roots, self.revocations.end_dates()].concat()
    }

    /// Records whether the identity provider has answered a check of a session.
    pub fn note_provider(&self, has_answered: bool) {
        *locked(&self.provider_failed_at) = (!has_answered).then(Instant::now);
    }

    pub fn findings(&self) -> Vec<Finding> {
        let mut all = locked(&self.of_files).clone();
        all.extend(self.revocations.findings(now_ms()));
        if locked(&self.provider_failed_at).is_some_and(|it| it.elapsed() < PROVIDER_FAILURE_SHOWN) {
            let text = message!(
                "the identity provider does not confirm sessions, so its users will be signed out: check it, and see the node's log"
            );
            all.push(Finding::warning("provider.unavailable", text));
        }
        all
    }
}
