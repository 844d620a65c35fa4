//! Carries the restrictions of the federations that the node has left into the present one.
//!
//! Each former federation is read once. Every step can be repeated, and the summary is written last, so after an
//! interruption or a restore it is only read again. Ingest and local work do not wait for it.

mod keys;
mod patients;
mod report;
mod source;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::replica::Replica;
use tessera_consensus::{FederationId, SiteId, UnixMillis, kernel};
use tessera_federation::machine::documents;

use self::source::known_until;
use crate::catalogue::{self, Catalogue};
use crate::features::audit::Audit;
use crate::features::consent::{Recorder, void_codes};
use crate::features::former::{FORMER_FEDERATIONS, FORMER_SITES, FormerFederation, FormerSite, Stage};
use crate::features::identity::Merges;
use crate::features::patients::Identities;
use crate::features::policy::{Policy, PolicyDocument};
use crate::features::registration::{Registrations, last_federation, reopen_all, set_last_federation};
use crate::ledger::{AccessChanges, Ledger};
use crate::patient_keys::PATIENT_KEYS;
use crate::store::Store;
use crate::supervisor::Supervisor;
use crate::{DAY_MS, Result, SiteConfig, SiteError, lock};

/// An archive with more studies is read in the background.
const STUDIES_AT_START_MAX: u64 = if cfg!(test) { 3 } else { 10_000 };
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Fails when a pass must end, because the node is stopping.
type Proceed<'a> = &'a dyn Fn() -> Result<()>;

/// [`Site::joining`](crate::Site::joining) constructs it. Its state is the store's.
pub struct Joining {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) changes: Arc<AccessChanges>,
}

/// At the first start in another federation, ends what would mean something else there, and notes what is left to do.
pub(crate) fn leave_former(catalogue: &Catalogue, store: &Store, present: FederationId) -> Result<()> {
    match last_federation(store)? {
        Some(last) if last == present => return Ok(()),
        Some(last) => {
            void_codes(store, UnixMillis(u64::MAX))?;
            Merges::reset_watermarks(store)?;
            // The node may be returning. It must then read this federation again when it next leaves.
            FORMER_FEDERATIONS.remove(store, &present)?;
            FORMER_FEDERATIONS.write(store, &last, &FormerFederation::new(last, Stage::Reopening))?;
        }
        None => reopen_all(catalogue, || Ok(()))?,
    }
    set_last_federation(store, present)
}

impl Joining {
    /// The former federations whose ledgers need not be opened again.
    pub fn carried(&self) -> Result<Vec<FederationId>> {
        Ok(FORMER_FEDERATIONS.select(&self.store, |it| it.known_until.is_some())?.iter().map(|it| it.id).collect())
    }

    /// Reads the ledgers of former federations, and notes those that are missing. Call it after
    /// [`Restrictions::open`](crate::features::restrictions::Restrictions::open), before the site starts. It blocks.
    pub fn carry_over(&self, ledgers: &[Replica]) -> Result<()> {
        self.carry_settings(ledgers)?;
        self.pass(ledgers, &|| Ok(()))
    }

    /// The same, but a large archive and a full disk are left to a worker.
    pub fn start(self, ledgers: Vec<Replica>, supervisor: &Arc<Supervisor>) -> Result<()> {
        let has_settings = self.carry_settings(&ledgers).is_ok();
        let is_small = catalogue::totals(self.registrations.catalogue.view())?.studies <= STUDIES_AT_START_MAX;
        if !(has_settings && is_small && self.pass(&ledgers, &|| Ok(())).is_ok()) {
            supervisor.spawn("join", &Arc::new((self, ledgers)), move |work| Self::run(work, has_settings));
        }
        Ok(())
    }

    async fn run(work: Arc<(Self, Vec<Replica>)>, has_settings: bool) -> Result<()> {
        // It is dropped with this task when the node stops.
        let (running, runtime) = (Arc::new(()), &work.0.recorder.runtime);
        loop {
            let (work, running) = (work.clone(), Arc::downgrade(&running));
            let pass = move || {
                let (this, ledgers) = &*work;
                if !has_settings {
                    this.carry_settings(ledgers)?;
                }
                this.pass(ledgers, &|| running.upgrade().map(drop).ok_or_else(|| SiteError::inconsistent("stopped")))
            };
            let Err(error) = runtime.offload(pass).await else { return Ok(()) };
            tracing::error!(%error, "failed to carry over the restrictions of a former federation; will retry");
            runtime.sleep(RETRY_PAUSE).await;
        }
    }

    /// The ledgers that were not read yet, oldest first.
    fn due<'a>(&self, ledgers: &'a [Replica]) -> Result<Vec<&'a Replica>> {
        let done = [self.carried()?, vec![self.ledger.replica().federation()]].concat();
        let mut due = Vec::from_iter(ledgers.iter().filter(|it| !done.contains(&it.federation())));
        due.sort_by_cached_key(|it| kernel::time(it.view()).ok());
        Ok(due)
    }

    fn is_earlier_join(&self, id: FederationId) -> Result<bool> {
        Ok(FORMER_FEDERATIONS.get(&self.store, &id)?.is_none_or(|it| it.is_earlier_join))
    }

    /// Whether the archive database was rebuilt since the node left that federation.
    fn has_lost_keys(&self, id: FederationId) -> Result<bool> {
        let is_restored = self.store.last_rollback().is_some() && !self.ledger.is_observer();
        Ok(is_restored && PATIENT_KEYS.is_empty(&self.store.in_federation(id))?)
    }

    /// Carries what needs no pass over the archive. After an earlier release's join, the operator chose the rules again.
    fn carry_settings(&self, ledgers: &[Replica]) -> Result<()> {
        for replica in self.due(ledgers)? {
            let id = replica.federation();
            let has_rules = !self.is_earlier_join(id)? || self.has_lost_keys(id)?;
            unless_damaged(if has_rules { self.carry_sites(replica) } else { self.void_earlier_codes(replica) })?;
        }
        Ok(())
    }

    fn void_earlier_codes(&self, replica: &Replica) -> Result<()> {
        let last = known_until(replica)?.plus_ms(u64::from(self.config.consent_code_days) * DAY_MS);
        if last < self.recorder.clock.lower_bound() { Ok(()) } else { void_codes(&self.store, last) }
    }

    fn pass(&self, ledgers: &[Replica], proceed: Proceed<'_>) -> Result<()> {
        let left = FORMER_FEDERATIONS.select(&self.store, FormerFederation::is_unread)?;
        for id in left.iter().filter(|it| it.stage == Stage::Reopening).map(|it| it.id) {
            reopen_all(&self.registrations.catalogue, proceed)?;
            FORMER_FEDERATIONS.write(&self.store, &id, &FormerFederation::new(id, Stage::Reading))?;
        }
        for replica in self.due(ledgers)? {
            let read = self.carry_patients(replica.federation(), Some(replica), proceed);
            proceed().and_then(|()| unless_damaged(read))?;
        }
        let used = [PATIENT_KEYS.federations(&self.store)?, self.recorder.records.federations()?].concat();
        for id in BTreeSet::from_iter(used.into_iter().chain(left.iter().map(|it| it.id))) {
            let is_unread = FORMER_FEDERATIONS.get(&self.store, &id)?.is_none_or(|it| it.is_unread());
            if is_unread && id != self.ledger.replica().federation() {
                self.carry_patients(id, None, proceed)?;
            }
        }
        Ok(())
    }

    /// A site ID keeps its earliest meaning, because the oldest cases use that.
    fn carry_sites(&self, replica: &Replica) -> Result<()> {
        let mut nodes = kernel::nodes(replica.view())?;
        nodes.sort_by_key(|node| !node.is_active());
        for node in &nodes {
            for site in node.sites() {
                let (id, legal_name) = (site.id.clone(), site.legal_name.clone());
                let new = FormerSite { id, legal_name, sealing: node.keys.sealing, rules: None };
                let mut former = FORMER_SITES.get(&self.store, &site.id)?.unwrap_or(new);
                if self.config.is_own(&site.id) {
                    former.rules = rules_in(replica, &site.id)?.or(former.rules);
                }
                FORMER_SITES.write(&self.store, &site.id, &former)?;
            }
        }
        lock(&self.policy.loaded).clear();
        Ok(())
    }
}

/// A ledger that cannot be read counts as missing, and is tried again at the next start.
fn unless_damaged(read: Result<()>) -> Result<()> {
    match read {
        Err(error) if !error.is_disk_full() => {
            tracing::error!(%error, "failed to read the ledger of a former federation");
            Ok(())
        }
        read => read,
    }
}

fn rules_in(replica: &Replica, site: &SiteId) -> Result<Option<String>> {
    let (state, subject) = (replica.view(), PolicyDocument::SiteRules.subject(site));
    let Some(newest) = documents::version(state, &subject, documents::newest(state, &subject)?)? else {
        return Ok(None);
    };
    Ok(newest.text(state)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}
