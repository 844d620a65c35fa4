//! Several members in one process, on real disks and founded as the commands do it. Their outboxes become one batch of
//! every replica, certified with the core's own keys. Raft, the network and the site's workers do not run.
//!
//! Workflows are tested in `tessera-site`, whose harness is faster and deterministic.

use std::path::Path;
use std::pin::pin;
use std::sync::Arc;

use tessera_archive::Archive;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::tables::TABLES;
use tessera_base::time::now_ms;
use tessera_consensus::checkpoint::{SignedCheckpoint, cosign};
use tessera_consensus::wire::v1::{Batch, Kind, Role, VERSION};
use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::wire::v1::RECORDS_KEPT_MS;
use tessera_site::submission::CommandContext;
use tessera_storage::engine::Batch as EngineBatch;
use tessera_storage::pixels::SiteKey;
use tessera_storage::rocks::{EngineOptions, RocksEngine};

use crate::member::Member;
use crate::{arguments, founding};

pub const A: usize = 0;
pub const B: usize = 1;
pub const C: usize = 2;
pub const REGULATOR: usize = 3;
pub const NAMES: [&str; 4] = ["hospital-a", "hospital-b", "hospital-c", "regulator"];
/// Commands of each outbox and lane in one batch.
const BATCH_COMMANDS_MAX: usize = 128;

pub struct World {
    pub members: Vec<Arc<Member>>,
    pub folder: tempfile::TempDir,
}

fn init(dir: &Path, name: &str) -> arguments::Init {
    let nowhere = "127.0.0.1:0".parse().expect("an address");
    arguments::Init {
        dir: arguments::Dir { dir: dir.to_owned() },
        site: name.into(),
        legal_name: name.to_uppercase(),
        issuer: None,
        name: None,
        dicom: nowhere,
        ae_title: "TESSERA".into(),
        accept_unknown_senders: true,
        http: nowhere,
        host: None,
        peer: Vec::new(),
        core: Some(nowhere),
        announce: None,
        viewer: None,
        users_role: Some("physician".into()),
        quiet_period_ms: 1_000,
    }
}

fn open(dir: &Path) -> anyhow::Result<Arc<Member>> {
    let home = Home::new(dir);
    let mut config = Config::read(&home.config()).expect("a configuration");
    // So that one patient ID serves at every hospital.
    config.dicom.shared_issuers.push("TRIAL".into());
    let secrets = home.load_secrets().expect("keys");
    let (own, genesis) = founding::installed(&home).expect("a federation");
    std::fs::create_dir_all(home.database()).expect("a writable folder");
    let engine = RocksEngine::open(&home.database(), &TABLES, EngineOptions::default()).expect("a database");
    let key = SiteKey::new(*secrets.site);
    let archive = Archive::open(Arc::new(engine), &home.pixels(), key, config.clone()).expect("an archive");
    let member = Member::open(home, config, secrets, &own, genesis, archive)?;
    member.advanced();
    Ok(member)
}

fn report_outcomes(member: &Member) {
    while let settled = member.site.base.commands.outbox().settle(&member.replica).expect("a working disk")
        && !settled.is_empty()
    {
        settled.iter().for_each(|command| member.site.submitter.report(command).expect("reported"));
    }
}

impl World {
    /// Three core hospitals and a regulator.
    pub async fn found() -> Self {
        Self::found_with(A, |_| {}).await
    }

    /// One member listens at these addresses once its network is started.
    pub async fn found_listening(listener: usize, peer: &[String]) -> Self {
        Self::found_with(listener, |config| config.peer.listen = peer.to_vec()).await
    }

    async fn found_with(which: usize, change: impl Fn(&mut Config)) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let dir = |name: &str| folder.path().join(name);
        let genesis = dir("genesis");
        let mut tickets = Vec::new();
        for name in NAMES {
            founding::init(init(&dir(name), name)).expect("a node");
            if name == NAMES[which] {
                let path = Home::new(dir(name)).config();
                let mut config = Config::read(&path).expect("a configuration");
                change(&mut config);
                std::fs::write(path, config.to_toml()).expect("a writable folder");
            }
            let (role, home) =
                (if name == NAMES[REGULATOR] { Role::Observer } else { Role::Core }, Home::new(dir(name)));
            let (config, keys) = (Config::read(&home.config()).expect("valid"), home.load_secrets().expect("keys"));
            tickets.push(founding::ticket_of(&config, &keys, role).expect("a ticket"));
        }
        // No worker runs here that could generate shared keys.
        let keys = Some(arguments::IndexKeys::Whole);
        let founded =
            founding::genesis_with(keys, "Trial".into(), tickets, 600_000, RECORDS_KEPT_MS).expect("a federation");
        std::fs::write(&genesis, founded.to_bytes()).expect("a writable folder");
        for name in NAMES {
            let (dir, genesis) = (arguments::Dir { dir: dir(name) }, genesis.clone());
            let join = arguments::Join { dir, genesis, observer: false, anew: false, ticket: None };
            founding::join(join).expect("it joins");
        }
        let members = NAMES.iter().map(|name| open(&dir(name)).expect("a member")).collect();
        let world = Self { members, folder };
        world.commit().await;
        world
    }

    /// Stops a member and opens its directory again. After an error the member is gone.
    pub fn restart(&mut self, index: usize) -> anyhow::Result<()> {
        let old = self.members.remove(index);
        assert_eq!(Arc::strong_count(&old), 1, "nobody else holds the member");
        drop(old);
        self.members.insert(index, open(&self.folder.path().join(NAMES[index]))?);
        Ok(())
    }

    /// Applies and certifies one batch of the pending commands everywhere, and reports their outcomes.
    pub async fn commit(&self) {
        self.commit_among(&[A, B, C, REGULATOR]).await;
    }

    /// Commits at some members only; the others have to follow.
    pub async fn commit_among(&self, present: &[usize]) {
        let members: Vec<&Arc<Member>> = present.iter().map(|index| &self.members[*index]).collect();
        let mut submissions = Vec::new();
        for member in &members {
            member.site.base.store.sync().await.expect("a working disk");
            let outbox = member.site.base.commands.outbox();
            for lane in Lane::ALL {
                submissions.extend(outbox.pending(UnixMillis(0), lane, BATCH_COMMANDS_MAX).expect("commands"));
            }
        }
        let (previous, proposer) = (*self.members[A].replica.federation().hash(), self.members[A].node);
        let batch = Batch { version: VERSION, previous, time: UnixMillis(now_ms()), proposer, submissions };
        for member in members {
            member.replica.apply_batch(&batch, EngineBatch::new()).expect("it applies");
            self.certify(member);
            report_outcomes(member);
        }
    }

    /// A member's ledger, signed by these nodes.
    pub fn signed(&self, member: &Member, signers: &[usize]) -> SignedCheckpoint {
        let checkpoint = member.replica.checkpoint().expect("a checkpoint");
        let signatures = signers.iter().map(|signer| {
            let signer = &self.members[*signer];
            let name = signer.config.name.parse().expect("a signer's name");
            cosign(&checkpoint, &name, &signer.secrets.checkpoint, now_ms() / 1000)
        });
        SignedCheckpoint::new(checkpoint, signatures.collect()).expect("a note")
    }

    fn certify(&self, member: &Member) {
        let signed = self.signed(member, &[A, B, C]);
        let core = member.replica.core().expect("a core");
        let certificate = signed.verify(&core, member.replica.federation()).expect("a certificate");
        member.replica.certified(certificate).expect("it matches the ledger");
        member.advanced();
    }

    /// Commits for as long as an operation waits.
    pub async fn while_committing<T>(&self, operation: impl Future<Output = T>) -> T {
        let mut operation = pin!(operation);
        loop {
            // The operation may hold the restriction journal's lock, for which the commit's sync waits.
            tokio::select! {
                biased;
                output = &mut operation => return output,
                () = self.commit() => {}
            }
            tokio::task::yield_now().await;
        }
    }

    /// Queues `count` copies of a command that no service has built.
    pub fn enqueue(&self, at: usize, count: u64, lane: Lane, kind: Kind, public: Vec<u8>, sealed: Option<Vec<u8>>) {
        let drafts = vec![CommandContext::None.draft(lane, kind, public, sealed); count as usize];
        self.members[at].site.base.commands.enqueue(drafts, EngineBatch::new()).expect("room in the outbox");
    }
}

/// A patient ID that means the same person at every hospital.
pub fn patient(number: u32) -> String {
    format!("hospital:TRIAL/{number}")
}
