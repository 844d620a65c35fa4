//! Finds studies whose ledger records no longer match the crosswalk and the images.
//!
//! A study must be registered under one of its present identifiers, and a link must rest on a row that the images bear
//! out. Where that no longer holds, the study is reopened, and the registrar withdraws the record or the link and
//! registers the study again. Disclosure never waits for this: a holder decides by the present identifiers.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_policy::{Identifier, Resolution};
use tessera_storage::engine::Batch;

use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::{self, Catalogue, StudyRecord, holds, summary};
use crate::clock::Clock;
use crate::features::patients::{DOUBTS, Identities, Links};
use crate::features::registration::Registrations;
use crate::ledger::{AccessChanges, Ledger};
use crate::patient_keys::PatientKeys;
use crate::ports::Runtime;
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, retry_on_error};
use crate::store::{Store, tables};
use crate::{DAY_MS, Result};

/// Raised when the identity rules change, so that every stored study is checked again.
const RULES_VERSION: u32 = 5;
/// Studies that the scan checks in one round.
const SCAN_PAGE: usize = 256;
/// Identifier keys that the scan may use in a day, so that clinical lookups go on even with a core of release 8905e2b.
const SCAN_KEYS_PER_DAY: u64 = 1_000;
/// How often a scan that has used its keys looks whether a new day has begun.
const NEW_DAY_CHECK: Duration = Duration::from_secs(600);
/// An evaluation of the doubts is followed by a pause this many times as long.
const PAUSE_FACTOR: u64 = 20;

tables! {
    /// How far the stored studies were checked against the present identity rules.
    IDENTITY_SCAN: Table<(), Scan> {
        number: Prefix::IdentityScan, scope: Federation, key: Fixed(b"scan"), format: Frozen, indexes: [], owner: Node,
        restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// How far the stored studies have been checked against the present rules and configuration.
#[derive(Serialize, Deserialize)]
struct Scan {
    rules: (u32, String),
    /// The last study that was checked; `None` when all were.
    after: Option<String>,
    /// The day, counted from 1970, and how many identifier keys the scan has caused to be requested on it.
    spent: (u64, u64),
    /// Some study had to wait for another day's keys, so the scan is repeated.
    is_repeated: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ScanState {
    Running,
    WaitsForNextDay,
    Complete,
}

pub struct Reconciler {
    pub(crate) identities: Arc<Identities>,
    pub(crate) links: Arc<Links>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl Reconciler {
    /// Checks a patient's studies after their rows or images changed, and those of the IDs that a merge joins to them.
    pub(super) fn check_patient(&self, local: &Identifier) -> Result<()> {
        for id in [local].into_iter().chain(&self.identities.in_rows_with(local)?) {
            self.identities.studies_of(id)?.iter().try_for_each(|study| self.check(study))?;
        }
        Ok(())
    }

    /// Whoever changes rows checks their patient at once. This covers a crash before that, and the other IDs in them.
    pub(crate) async fn follow_patients(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        self.catalogue.feed.follow(Follower::Identity, &*self.runtime, |it| self.on_change(it)).await
    }

    pub(crate) async fn on_change(self: &Arc<Self>, change: Change) -> Result<()> {
        // A study that has left may have been all that bore out a link.
        if !matches!(change, Change::Patient(_) | Change::Left(_)) {
            return Ok(());
        }
        let this = self.clone();
        let check = move || {
            // A disclosure rests on every row that joined its patient's identifiers.
            for id in this.identities.affected_by(&change)? {
                for study in this.identities.studies_of(&id)? {
                    // A release deletes a site's studies one by one. Marks on the remaining ones would be left behind.
                    let is_being_released = matches!(change, Change::Left(_)) && this.has_moved_away(&study)?;
                    if !is_being_released {
                        this.check(&study)?;
                    }
                }
            }
            Ok(())
        };
        self.runtime.offload(check).await
    }

    fn has_moved_away(&self, study: &StudyRecord) -> Result<bool> {
        match study.site.parse::<SiteId>() {
            Ok(site) => Ok(self.ledger.moved_away(&site)?.is_some()),
            Err(_) => Ok(false),
        }
    }

    /// Marks a study for review if it needs that, and reopens it if its ledger records are out of date.
    pub(super) fn check(&self, study: &StudyRecord) -> Result<()> {
        let resolution = self.identities.resolve(study)?;
        self.identities.update_review_mark(study, &resolution)?;
        self.catalogue.touch(&study.description.study);
        if !self.is_outdated(study, &resolution)? {
            return Ok(());
        }
        let _writing = self.catalogue.lock();
        if let Some(mut study) = catalogue::study(self.catalogue.view(), &study.description.study)? {
            let mut batch = Batch::new();
            catalogue::reopen(&mut study, &mut batch);
            self.catalogue.submit(batch)?;
        }
        Ok(())
    }

    /// Whether a registered study's record or links differ from what its identifiers call for.
    fn is_outdated(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let Some(known) = self.registrations.get(&study.description.study)? else { return Ok(false) };
        for other in &resolution.linked {
            if !self.links.is_linked(&resolution.local, other)? {
                return Ok(true);
            }
        }
        Ok(self.identities.is_misplaced(&known.identifier, resolution)?
            || !self.links.stale(&resolution.local)?.is_empty())
    }

    /// Has running transfers decided again whenever a resend pauses a study or its hold ends.
    pub(crate) async fn watch_holds(self: Arc<Self>) -> Result<()> {
        let mut changed = self.catalogue.on_holds_changed();
        loop {
            changed.await;
            changed = self.catalogue.on_holds_changed();
            self.changes.local_change();
            self.runtime.pace(ROUND_PAUSE).await;
        }
    }

    /// Notes the doubts that a resend raises, and those that a change of another study or patient ID has resolved.
    pub(crate) async fn watch_doubts(self: Arc<Self>) -> Result<()> {
        loop {
            let (changed, began, this) = (self.changes.on_change(), self.runtime.monotonic(), self.clone());
            retry_on_error(self.runtime.offload(move || this.update_doubts()).await, "the studies in doubt")?;
            let pause = Duration::from_millis(self.runtime.monotonic().since(began).saturating_mul(PAUSE_FACTOR));
            self.runtime.pace(pause.max(ROUND_PAUSE)).await;
            changed.await;
        }
    }

    pub(crate) fn update_doubts(&self) -> Result<()> {
        let (view, noted) = (self.catalogue.view(), DOUBTS.all(&self.store)?);
        for uid in holds::studies_with_resends(view, usize::MAX)?.iter().chain(&noted) {
            let is_in_doubt =
                catalogue::study(view, uid)?.map_or(Ok(false), |it| self.identities.is_under_review(&it))?;
            self.identities.note_doubt(uid, is_in_doubt)?;
        }
        Ok(())
    }

    /// Checks every stored study after an upgrade or a change of the configured issuers, and ends when that is done.
    pub(crate) async fn run_scan(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        loop {
            let this = self.clone();
            let pause = match self.runtime.offload(move || this.scan_round()).await {
                Ok(ScanState::Complete) => return Ok(()),
                Ok(ScanState::Running) => ROUND_PAUSE,
                Ok(ScanState::WaitsForNextDay) => NEW_DAY_CHECK,
                Err(error) if error.is_disk_failure() => return Err(error),
                // The status reports a full disk.
                Err(error) if error.is_disk_full() => RETRY_PAUSE_MAX,
                Err(error) => {
                    tracing::warn!(%error, "failed to check the stored studies' identities; will retry");
                    RETRY_PAUSE_MAX
                }
            };
            self.runtime.sleep(pause).await;
        }
    }

    pub(crate) fn scan_round(&self) -> Result<ScanState> {
        let (rules, today) = ((RULES_VERSION, self.identities.issuers.fingerprint()), self.clock.now().0 / DAY_MS);
        let stored = IDENTITY_SCAN.get(&self.store, &())?.filter(|scan| scan.rules == rules);
        let mut scan =
            stored.unwrap_or(Scan { rules, after: Some(String::new()), spent: (today, 0), is_repeated: false });
        if scan.spent.0 != today {
            scan.spent = (today, 0);
            if scan.after.is_none() && std::mem::take(&mut scan.is_repeated) {
                scan.after = Some(String::new());
            }
        }
        match (&scan.after, scan.is_repeated) {
            (Some(_), _) => self.scan_page(scan).map(|()| ScanState::Running),
            (None, true) => Ok(ScanState::WaitsForNextDay),
            (None, false) => Ok(ScanState::Complete),
        }
    }

    fn scan_page(&self, mut scan: Scan) -> Result<()> {
        let studies = catalogue::studies_after(self.catalogue.view(), &scan.after.unwrap_or_default(), SCAN_PAGE)?;
        let mut batch = Batch::new();
        for study in &studies {
            let stated = summary::demographics(&study.description);
            // A later object may have identified the patient.
            if stated.is_unidentified() || stated.name().is_none() {
                summary::mark_stale(&mut batch, &study.description.study);
            }
            let resolution = self.identities.resolve(study)?;
            let keys = self.keys_needed(study, &resolution)?;
            if scan.spent.1 + keys > SCAN_KEYS_PER_DAY {
                scan.is_repeated = true;
                self.identities.update_review_mark(study, &resolution)?;
            } else {
                scan.spent.1 += keys;
                self.check(study)?;
            }
        }
        scan.after = studies.last().filter(|_| studies.len() == SCAN_PAGE).map(|last| last.description.study.clone());
        IDENTITY_SCAN.put(&self.store, &mut batch, &(), &scan);
        self.store.submit(batch)?;
        Ok(self.catalogue.refresh_stale_studies()?)
    }

    /// At most how many keys it takes to bring a registered study's records up to date.
    fn keys_needed(&self, study: &StudyRecord, resolution: &Resolution) -> Result<u64> {
        if !self.is_outdated(study, resolution)? {
            return Ok(0);
        }
        let mut needed = 0;
        for identifier in resolution.linked.iter().chain([&resolution.local]) {
            for year in self.keys.years() {
                needed += u64::from(self.keys.cached(identifier, year)?.is_none());
            }
        }
        Ok(needed)
    }
}
