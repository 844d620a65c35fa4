//! The results that have not been acknowledged, and which events make one. They are stored as postcard.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use event_listener::Event as Signal;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::{ConsultationId, RecognitionId};
use tessera_storage::engine::Batch;

use super::{Addressee, Cause, Destination, Failure, ResultKind};
use crate::features::consultation::wire::{Entry, EntryId, Event};
use crate::features::consultation::{CaseBook, CaseState, Remark, ReportStatus};
use crate::features::recognition::Prompt;
use crate::features::validity::{Ground, Validity};
use crate::store::{Prefix, Store};
use crate::{Result, lock};

/// In hexadecimal, this fills the 20 characters of an HL7 control ID.
const ID_BYTES: usize = 10;

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Subject {
    Case(ConsultationId, EntryId),
    /// With the crosswalk rows that the patient had then.
    Decision(RecognitionId, Vec<Ground>),
    /// With the number of times that the case's study had moved.
    Move(ConsultationId, u64),
    /// A critical finding that follows such a move.
    MovedFinding(ConsultationId, u64, EntryId),
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Queued {
    /// The same for the same event and destination, also after a restore.
    pub id: String,
    pub destination: String,
    pub site: SiteId,
    pub kind: ResultKind,
    pub at: UnixMillis,
    /// Both are empty for a recognition decision.
    pub study: String,
    pub accession: String,
    pub(super) subject: Subject,
    sequence: u64,
}

impl Queued {
    pub(super) fn new(site: &SiteId, kind: ResultKind, at: UnixMillis, subject: Subject) -> Self {
        let (id, destination, study, accession) = Default::default();
        Self { id, destination, site: site.clone(), kind, at, study, accession, subject, sequence: 0 }
    }

    /// The ID of its consultation or prompt.
    pub fn about(&self) -> String {
        match &self.subject {
            Subject::Case(case, _) | Subject::Move(case, _) | Subject::MovedFinding(case, ..) => case.to_string(),
            Subject::Decision(prompt, _) => prompt.to_string(),
        }
    }

    /// Whom to telephone about a case's result: its requester, with the department and number if they were given.
    pub fn doctor(&self, cases: &CaseBook) -> Option<String> {
        let case = cases.get(&self.about().parse().ok()?).ok()??;
        let (it, by) = (&case.state.request, &case.state.request.requester);
        let mut parts = vec![by.name.as_str(), by.user.as_str(), it.department.as_str(), it.phone.as_str()];
        parts.retain(|part| !part.is_empty());
        parts.dedup();
        Some(parts.join(" · "))
    }

    fn key(&self) -> &[u8] {
        match &self.subject {
            Subject::Case(case, _) | Subject::Move(case, _) | Subject::MovedFinding(case, ..) => case.as_bytes(),
            Subject::Decision(prompt, _) => prompt.as_bytes(),
        }
    }

    pub(super) fn is_for(&self, destination: &Destination) -> bool {
        self.destination == destination.name && self.site == destination.site
    }
}

fn kind_of(state: &CaseState, entry: &Entry) -> Option<ResultKind> {
    if let Some(Remark::ReportWithdrawn(version)) = Remark::of(entry) {
        // An earlier version has been replaced, and its withdrawal must not remove the present one.
        return (state.signed()?.version == Some(version)).then_some(ResultKind::Withdrawal);
    }
    match &entry.event {
        Event::Reported(_) => match state.reports.iter().find(|it| it.id == entry.id)?.status {
            ReportStatus::Final => Some(ResultKind::Report),
            ReportStatus::Corrected => Some(ResultKind::Correction),
            _ => None,
        },
        Event::Critical { .. } => Some(ResultKind::CriticalFinding),
        _ => None,
    }
}

pub struct ResultQueue {
    pub(super) store: Arc<Store>,
    destinations: OnceLock<Vec<Destination>>,
    next: AtomicU64,
    /// Each result's last failure in this run, with its monotonic time.
    pub(super) failures: Mutex<BTreeMap<String, (Failure, UnixMillis)>>,
    pub(super) changed: Signal,
    pub(super) addressing: Mutex<()>,
}

impl ResultQueue {
    pub(crate) fn open(store: Arc<Store>) -> Result<Self> {
        let (destinations, next, failures, addressing) = Default::default();
        let this = Self { store, destinations, next, failures, changed: Signal::new(), addressing };
        this.next.store(this.all()?.last().map_or(0, |it| it.sequence + 1), Ordering::SeqCst);
        Ok(this)
    }

    /// Call it once, before the site takes requests. Without a destination nothing is queued.
    pub fn configure(&self, destinations: Vec<Destination>) {
        self.destinations.get_or_init(|| destinations);
    }

    pub(crate) fn destinations(&self) -> &[Destination] {
        self.destinations.get().map(Vec::as_slice).unwrap_or_default()
    }

    pub(super) fn put(&self, batch: &mut Batch, result: &Queued, entry: EntryId) -> bool {
        let mut is_queued = false;
        for to in self.destinations().iter().filter(|it| it.site == result.site && it.kinds.contains(&result.kind)) {
            let hash = blake3::hash(&encode(&(&to.name, result.about(), entry)));
            let (id, sequence) = (hex::encode(&hash.as_bytes()[..ID_BYTES]), self.next.fetch_add(1, Ordering::SeqCst));
            let queued = Queued { id, destination: to.name.clone(), sequence, ..result.clone() };
            self.store.put(batch, Prefix::QueuedResults, queued.id.as_bytes(), &queued);
            is_queued = true;
        }
        is_queued
    }

    /// Queues the result of a new entry in an own case, and returns whether there is one.
    pub(crate) fn put_entry(&self, batch: &mut Batch, case: ConsultationId, state: &CaseState, entry: &Entry) -> bool {
        let Some(kind) = kind_of(state, entry) else { return false };
        let (study, accession) = (state.study().uid.to_string(), state.study().accession.clone());
        let result = Queued::new(state.owner(), kind, entry.at, Subject::Case(case, entry.id));
        self.put(batch, &Queued { study, accession, ..result }, entry.id)
    }

    pub(crate) fn put_decision(
        &self,
        batch: &mut Batch,
        validity: &Validity,
        prompt: &Prompt,
        corrections: usize,
    ) -> Result<()> {
        if let Some(decision) = prompt.decision.as_ref().filter(|_| !self.destinations().is_empty()) {
            let subject = Subject::Decision(prompt.id, validity.of_patient(&prompt.patient)?);
            // A withdrawal has the number 1.
            let number = 2 * corrections as u64;
            self.put(batch, &Queued::new(&prompt.site, ResultKind::Recognition, decision.at, subject), number);
        }
        Ok(())
    }

    /// Call it after submitting a batch with a result.
    pub(crate) fn wake(&self) {
        self.changed.notify(usize::MAX);
    }

    /// In the order in which they were queued.
    pub(super) fn all(&self) -> Result<Vec<Queued>> {
        let mut all = Vec::<Queued>::new();
        self.store.vault().for_each(&**self.store.engine(), Prefix::QueuedResults, |_, it: Queued| all.push(it))?;
        all.sort_by_key(|it| it.sequence);
        Ok(all)
    }

    pub fn get(&self, id: &str) -> Result<Option<Queued>> {
        self.store.get(Prefix::QueuedResults, id.as_bytes())
    }

    /// Oldest first.
    pub fn undelivered(&self) -> Result<Vec<(Queued, Failure)>> {
        let explained = |result: Queued| {
            let is_known = self.destinations().iter().any(|it| result.is_for(it));
            let untried = Failure::from(if is_known { Cause::Queued } else { Cause::NoDestination });
            let failure = lock(&self.failures).get(&result.id).map_or(untried, |it| it.0.clone());
            (result, failure)
        };
        Ok(self.all()?.into_iter().map(explained).collect())
    }

    /// Has a result tried without its pause. It still keeps its order, and is checked as before.
    pub fn retry(&self, id: &str) {
        lock(&self.failures).remove(id);
        self.wake();
    }

    /// Gives a result up, so that the later ones of its study can go.
    pub async fn discard(&self, id: &str) -> Result<()> {
        self.finish(id)?;
        self.wake();
        self.store.sync().await
    }

    /// Removes a result that was delivered or discarded.
    pub(super) fn finish(&self, id: &str) -> Result<()> {
        // A decision is withdrawn only once.
        if let Some(result) = self.get(id)?.filter(|it| it.kind == ResultKind::RecognitionWithdrawal) {
            let _addressing = lock(&self.addressing);
            let mut all = self.addressees(result.key())?;
            if all.remove(&result.destination).is_some() {
                self.store.write(Prefix::ResultAddressees, result.key(), &all)?;
            }
        }
        self.remove(id)
    }

    pub(super) fn remove(&self, id: &str) -> Result<()> {
        lock(&self.failures).remove(id);
        self.store.remove(Prefix::QueuedResults, id.as_bytes()).map(drop)
    }

    /// By destination: the patient and order under which a case's or prompt's last result may have arrived.
    pub(super) fn addressees(&self, id: &[u8]) -> Result<BTreeMap<String, Addressee>> {
        Ok(self.store.get(Prefix::ResultAddressees, id)?.unwrap_or_default())
    }

    /// Returns whether the addressee is new.
    pub(super) fn remember(&self, result: &Queued, addressee: &Addressee) -> Result<bool> {
        let _addressing = lock(&self.addressing);
        let mut all = self.addressees(result.key())?;
        let is_new = all.insert(result.destination.clone(), addressee.clone()).as_ref() != Some(addressee);
        if is_new {
            self.store.write(Prefix::ResultAddressees, result.key(), &all)?;
        }
        Ok(is_new)
    }
}
