//! Keeps a critical finding on its responsible doctor's list until that doctor has opened it.
//!
//! The record stays at the site that holds the study, and changes in the write of its finding, under that finding's lock.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::doctors::Doctor;
use crate::features::consultation::wire::{Entry, Event};
use crate::features::consultation::{CaseState, CaseWriter};
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Ordered, Store, tables};
use crate::{Caller, DAY_MS, Result};

/// A study that is moved to another patient adds that patient's doctor.
const RECIPIENTS_MAX: usize = 4;
/// An older finding that returns after a restore is put on nobody's list.
const RETURNED_MS_MAX: u64 = 30 * DAY_MS;

/// The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recipient {
    pub doctor: Doctor,
    /// When they opened the present revision.
    pub opened: Option<UnixMillis>,
}

/// The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Recipients {
    /// Of a case, or of a finding without one.
    pub id: ConsultationId,
    pub site: SiteId,
    /// The number of a case's findings, or the revision of a finding without a case.
    pub revision: u64,
    /// The time of that revision.
    pub rang: UnixMillis,
    /// The one who is responsible now comes last. Earlier ones may have acted, so corrections reach them too.
    pub all: Vec<Recipient>,
}

fn list_of(site: &SiteId, user: &str) -> Vec<u8> {
    encode(&(site, user.trim().to_lowercase()))
}

static UNOPENED: Ordered<Recipients> =
    Ordered { name: "unopened", terms: Recipients::lists, position: |record| !record.rang.0 };

tables! {
    /// Case, or critical finding without one: the responsible doctor, and when they opened it.
    pub(super) FINDING_RECIPIENTS: Table<ConsultationId, Recipients> {
        number: 842, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [UNOPENED],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|id: &ConsultationId| [id]),
    }
}

impl Recipients {
    pub fn new(id: ConsultationId, site: &SiteId) -> Self {
        Self { id, site: site.clone(), revision: 0, rang: UnixMillis(0), all: Vec::new() }
    }

    fn lists(&self) -> Vec<Vec<u8>> {
        let waiting = self.all.iter().filter(|one| one.opened.is_none() && !one.doctor.user.is_empty());
        waiting.map(|one| list_of(&self.site, &one.doctor.user)).collect()
    }

    /// Puts a new revision on the lists. A failure to find the doctor must not hold up the alarm.
    pub fn address(&mut self, revision: u64, now: UnixMillis, find: impl FnOnce() -> Result<Option<Doctor>>) {
        if revision > self.revision {
            self.list_again(revision, now);
        } else if !self.all.is_empty() {
            return;
        }
        self.add_found(find());
    }

    fn list_again(&mut self, revision: u64, now: UnixMillis) {
        self.revision = revision;
        self.rang = now;
        self.all.iter_mut().for_each(|one| one.opened = None);
    }

    fn add_found(&mut self, found: Result<Option<Doctor>>) {
        match found {
            Ok(Some(doctor)) => self.add(doctor),
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, "failed to find the doctor who is responsible for a critical finding"),
        }
    }

    fn add(&mut self, doctor: Doctor) {
        self.all.retain(|one| one.doctor != doctor && (doctor.user.is_empty() || one.doctor.user != doctor.user));
        if self.all.len() == RECIPIENTS_MAX {
            self.all.remove(0);
        }
        self.all.push(Recipient { doctor, opened: None });
    }

    pub fn position_of(&self, site: &SiteId, user: &str) -> Option<usize> {
        let user = user.trim().to_lowercase();
        self.all.iter().position(|one| *site == self.site && !user.is_empty() && one.doctor.user == user)
    }

    /// Returns whether it was on that user's list.
    pub fn open(&mut self, site: &SiteId, user: &str, now: UnixMillis) -> bool {
        let Some(position) = self.position_of(site, user) else { return false };
        let opened = &mut self.all[position].opened;
        let was_listed = opened.is_none();
        opened.get_or_insert(now);
        was_listed
    }
}

/// What the caller has not opened, the newest first.
pub(super) fn unopened<'a>(
    store: &'a Store,
    caller: &Caller,
) -> Result<impl Iterator<Item = Result<Recipients>> + use<'a>> {
    let found = FINDING_RECIPIENTS.ordered(store, &UNOPENED, vec![list_of(&caller.site, &caller.user)], None)?;
    Ok(found.map(|found| Ok(found?.1)))
}

pub(super) fn announce(store: &Store, site: &SiteId) {
    store.wakeups.announce(Audience::Site(site), &[Topic::Findings]);
}

impl CaseWriter {
    /// Follows an own case's newest finding or acknowledgement among its `new` entries.
    pub(crate) fn address_findings<'a>(
        &self,
        batch: &mut Batch,
        id: ConsultationId,
        state: &CaseState,
        new: impl Iterator<Item = &'a Entry>,
    ) -> Result<()> {
        let now = self.clock.now();
        let about_findings =
            new.filter(|entry| matches!(entry.event, Event::Critical { .. } | Event::Acknowledged { .. }));
        let Some(entry) = about_findings.last() else { return Ok(()) };
        if self.store.restored().is_some() && now.since(entry.logged) > RETURNED_MS_MAX {
            return Ok(());
        }
        let stored = FINDING_RECIPIENTS.get(&self.store, &id)?;
        let mut recipients = stored.unwrap_or_else(|| Recipients::new(id, state.owner()));
        recipients.address(state.critical.len() as u64, now, || self.doctors.of_case(state));
        if let Some(by) = &entry.by {
            recipients.open(&by.site, &by.user, entry.at);
        }
        FINDING_RECIPIENTS.put(&self.store, batch, &id, &recipients);
        Ok(())
    }

    /// Tells the doctors so far, and that of the present patient, that an own case's study has moved or is back.
    pub(crate) fn readdress_findings(&self, batch: &mut Batch, id: ConsultationId, state: &CaseState) -> Result<()> {
        if state.critical.is_empty() {
            return Ok(());
        }
        let stored = FINDING_RECIPIENTS.get(&self.store, &id)?;
        let mut recipients = stored.unwrap_or_else(|| Recipients::new(id, state.owner()));
        if recipients.all.is_empty() {
            recipients.add_found(self.doctors.of_case(state));
        }
        recipients.list_again(state.critical.len() as u64, self.clock.now());
        recipients.add_found(self.doctors.of_study(state.owner(), state.study().uid.as_str()));
        FINDING_RECIPIENTS.put(&self.store, batch, &id, &recipients);
        Ok(())
    }

    pub(crate) fn announce_recipients(&self, state: &CaseState) {
        announce(&self.store, state.owner());
    }
}
