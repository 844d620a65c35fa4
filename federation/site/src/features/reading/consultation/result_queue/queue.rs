//! The results that have not been acknowledged, and which events make one. They are stored as postcard.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::{ConsultationId, RecognitionId};
use tessera_storage::engine::Batch;

use super::{Addressee, Cause, Destination, Failure, ResultKind};
use crate::delivery::{Deliveries, InTable, Place, Policy, Queue};
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::consultation::findings::DirectFinding;
use crate::features::consultation::wire::{Entry, EntryId, Event};
use crate::features::consultation::{CaseBook, CaseState, Remark, ReportStatus};
use crate::features::provenance::Ground;
use crate::features::recognition::Prompt;
use crate::store::moving::{Unfinished, moves};
use crate::store::{Store, tables};
use crate::{Caller, Result, lock, message};

/// In hexadecimal, this fills the 20 characters of an HL7 control ID.
const ID_BYTES: usize = 10;
const POLICY: Policy = Policy {
    name: "results",
    action: "deliver a result",
    backoff_ms: (500, 30_000),
    concurrency: 1,
    lifetime_ms: None,
    awaits_copy: true,
};

tables! {
    /// Result ID: a report, critical finding or recognition decision that the HIS has not acknowledged.
    QUEUED_RESULTS: Table<String, Queued> {
        number: Prefix::QueuedResults, scope: Node, key: By(|id| text(id)), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Checked, deletion: When("it is acknowledged, obsolete or discarded"),
    }
    /// Case or prompt ID: the patient and order under which each destination got its last result. A prompt's record
    /// is deleted once its decision can no longer be withdrawn.
    pub(crate) RESULT_ADDRESSEES: Table<[u8; 16], BTreeMap<String, Addressee>> {
        number: Prefix::ResultAddressees, scope: Node, key: By(|id| id.to_vec()), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Kept, deletion: With(|case: &ConsultationId| [*case.as_bytes()]),
    }
    /// Prompt: that its examination was repeated, so that its addressees are to be deleted.
    pub(crate) DECLINED_PROMPTS: Table<RecognitionId, RecognitionId> {
        number: 968, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("its addressees are, or it is accepted"),
    }
}

moves! {
    find [QUEUED_RESULTS] |packer, _: &Unfinished| {
        packer.scan(&QUEUED_RESULTS, |it| (&it.site, it.id.clone()))?;
    }
    find [RESULT_ADDRESSEES] |packer, prompt: &Prompt| {
        packer.take(&RESULT_ADDRESSEES, prompt.id.as_bytes())?;
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Subject {
    Case(ConsultationId, EntryId),
    /// With the crosswalk rows that the patient had then.
    Decision(RecognitionId, Vec<Ground>),
    /// With the number of times that the case's study had moved.
    Move(ConsultationId, u64),
    /// A critical finding that follows such a move.
    MovedFinding(ConsultationId, u64, EntryId),
    /// A critical finding without a case, and its revision.
    Direct(ConsultationId, u64),
    /// A report that is sent again with the same text: the number of its study's moves, and its entry.
    Restated(ConsultationId, u64, EntryId, Restatement),
}

/// Why a report is sent again. It is stored: append variants only.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Restatement {
    Restriction,
    LateDeletion,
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
    pub(crate) subject: Subject,
    sequence: u64,
}

impl Queued {
    pub(crate) fn new(site: &SiteId, kind: ResultKind, at: UnixMillis, subject: Subject) -> Self {
        let (id, destination, study, accession) = Default::default();
        Self { id, destination, site: site.clone(), kind, at, study, accession, subject, sequence: 0 }
    }

    /// The ID of its consultation or prompt.
    pub fn about(&self) -> String {
        match &self.subject {
            Subject::Case(case, _)
            | Subject::Move(case, _)
            | Subject::MovedFinding(case, ..)
            | Subject::Restated(case, ..) => case.to_string(),
            Subject::Decision(prompt, _) => prompt.to_string(),
            Subject::Direct(finding, _) => finding.to_string(),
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

    /// The ID of the result that a destination gets for an entry of the same case or prompt.
    pub(crate) fn id_for(&self, destination: &str, entry: EntryId) -> String {
        let hash = blake3::hash(&encode(&(destination, self.about(), entry)));
        hex::encode(&hash.as_bytes()[..ID_BYTES])
    }

    fn key(&self) -> &[u8; 16] {
        match &self.subject {
            Subject::Case(case, _)
            | Subject::Move(case, _)
            | Subject::MovedFinding(case, ..)
            | Subject::Restated(case, ..) => case.as_bytes(),
            Subject::Decision(prompt, _) => prompt.as_bytes(),
            Subject::Direct(finding, _) => finding.as_bytes(),
        }
    }

    fn place(&self) -> Place {
        let key = (!self.study.is_empty()).then(|| encode(&self.study));
        Place {
            destination: encode(&(&self.destination, &self.site)),
            key,
            rank: (0, self.sequence),
            since: Some(self.at),
            ..Place::default()
        }
    }

    pub(crate) fn is_for(&self, destination: &Destination) -> bool {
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
    pub(crate) store: Arc<Store>,
    destinations: OnceLock<Vec<Destination>>,
    next: AtomicU64,
    /// Each result's last failure in this run. It may name a patient, so the queue's status has only its cause.
    pub(crate) failures: Mutex<BTreeMap<String, Failure>>,
    pub(crate) waiting: Arc<Queue<Queued>>,
    pub(super) addressing: Mutex<()>,
}

impl ResultQueue {
    pub(crate) fn open(store: Arc<Store>, deliveries: &Arc<Deliveries>) -> Result<Self> {
        let (destinations, next, failures, addressing) = Default::default();
        let waiting = Queue::new(deliveries, POLICY, InTable(&QUEUED_RESULTS, |it| it.id.clone()), Queued::place);
        let this = Self { store, destinations, next, failures, waiting, addressing };
        this.next.store(this.waiting.select(|_| true)?.last().map_or(0, |it| it.sequence + 1), Ordering::SeqCst);
        Ok(this)
    }

    /// Call it once, before the site takes requests. Without a destination nothing is queued.
    pub fn configure(&self, destinations: Vec<Destination>) {
        self.destinations.get_or_init(|| destinations);
    }

    pub(crate) fn destinations(&self) -> &[Destination] {
        self.destinations.get().map(Vec::as_slice).unwrap_or_default()
    }

    pub(super) fn put(&self, batch: &mut Batch, result: &Queued, entry: EntryId) {
        // A finding's withdrawal concerns only those who take findings.
        let kind =
            if matches!(result.subject, Subject::Direct(..)) { ResultKind::CriticalFinding } else { result.kind };
        for to in self.destinations().iter().filter(|it| it.site == result.site && it.kinds.contains(&kind)) {
            let (id, sequence) = (result.id_for(&to.name, entry), self.next.fetch_add(1, Ordering::SeqCst));
            self.waiting.put(batch, Queued { id, destination: to.name.clone(), sequence, ..result.clone() });
        }
    }

    /// Queues a restatement once for each destination that may have the report and can express the news.
    pub(super) fn put_once(&self, result: &Queued) -> Result<()> {
        let (_addressing, mut batch) = (lock(&self.addressing), Batch::new());
        let (told, hash) = (self.addressees(result.key())?, blake3::hash(&encode(&result.subject)));
        let number = u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]));
        let is_for_all = matches!(result.subject, Subject::Restated(.., Restatement::LateDeletion));
        for to in self.destinations().iter().filter(|it| it.site == result.site && it.kinds.contains(&result.kind)) {
            let id = result.id_for(&to.name, number);
            // A report that is on its way as a normal document may have no addressee yet.
            let is_concerned =
                if is_for_all { told.contains_key(&to.name) } else { to.transport.states_confidentiality() };
            if is_concerned && !told.contains_key(&id) && self.get(&id)?.is_none() {
                let sequence = self.next.fetch_add(1, Ordering::SeqCst);
                self.waiting.put(&mut batch, Queued { id, destination: to.name.clone(), sequence, ..result.clone() });
            }
        }
        if batch.is_empty() { Ok(()) } else { self.store.submit(batch).map(|_| self.waiting.wake()) }
    }

    /// Queues the result of a new entry in an own case, if it has one.
    pub(crate) fn put_entry(&self, batch: &mut Batch, case: ConsultationId, state: &CaseState, entry: &Entry) {
        let Some(kind) = kind_of(state, entry) else { return };
        let (study, accession) = (state.study().uid.to_string(), state.study().accession.clone());
        let result = Queued::new(state.owner(), kind, entry.at, Subject::Case(case, entry.id));
        self.put(batch, &Queued { study, accession, ..result }, entry.id);
    }

    pub(crate) fn put_direct(&self, batch: &mut Batch, it: &DirectFinding, kind: ResultKind, at: UnixMillis) {
        let result = Queued::new(&it.by.site, kind, at, Subject::Direct(it.id, it.revision));
        let number = 2 * it.revision + u64::from(kind == ResultKind::Withdrawal);
        self.put(batch, &Queued { study: it.study.clone(), accession: it.accession.clone(), ..result }, number);
    }

    pub fn get(&self, id: &str) -> Result<Option<Queued>> {
        QUEUED_RESULTS.get(&self.store, &id.to_owned())
    }

    /// Oldest first.
    pub fn undelivered(&self) -> Result<Vec<(Queued, Failure)>> {
        let explained = |result: Queued| {
            let is_known = self.destinations().iter().any(|it| result.is_for(it));
            let untried = Failure::from(if is_known { Cause::Queued } else { Cause::NoDestination });
            let failure = lock(&self.failures).get(&result.id).cloned().unwrap_or(untried);
            (result, failure)
        };
        Ok(self.waiting.select(|_| true)?.into_iter().map(Arc::unwrap_or_clone).map(explained).collect())
    }

    /// Has a result tried without its pause. It still keeps its order, and is checked as before.
    pub fn retry(&self, id: &str) {
        lock(&self.failures).remove(id);
        if let Err(error) = self.get(id).and_then(|found| found.map_or(Ok(()), |it| self.waiting.retry(&it))) {
            tracing::warn!(%error, "failed to retry a result");
        }
    }

    /// Gives a result up, so that the later ones of its study can go.
    pub async fn discard(&self, id: &str) -> Result<()> {
        self.get(id)?.map_or(Ok(()), |it| self.finish(Batch::new(), &it))?;
        self.store.sync().await
    }

    /// The same, in one write with its audit record.
    pub async fn discard_as(&self, caller: &Caller, audit: &Audit, result: &Queued) -> Result<()> {
        let detail = message!("discarded result {} of {} for {}", result.id, result.about(), result.destination);
        let mut batch = Batch::new();
        audit.stage(&mut batch, caller, Action::QuarantineDecided, &Concerning::Nobody, &detail)?;
        self.finish(batch, result)?;
        audit.durable(self.store.submit(Batch::new())?).await
    }

    /// Removes a result that was delivered or discarded.
    pub(crate) fn finish(&self, mut batch: Batch, result: &Queued) -> Result<()> {
        let _addressing = lock(&self.addressing);
        // A decision is withdrawn only once.
        if result.kind == ResultKind::RecognitionWithdrawal {
            let mut all = self.addressees(result.key())?;
            all.remove(&result.destination);
            RESULT_ADDRESSEES.set(&self.store, &mut batch, result.key(), Some(&all).filter(|it| !it.is_empty()));
        } else if matches!(result.subject, Subject::Restated(..)) {
            // Its ID among the addressees keeps it from being queued again.
            let mut all = self.addressees(result.key())?;
            if !all.is_empty() {
                all.insert(result.id.clone(), Addressee::default());
                RESULT_ADDRESSEES.put(&self.store, &mut batch, result.key(), &all);
            }
        }
        lock(&self.failures).remove(&result.id);
        self.waiting.remove(batch, result)
    }

    /// By destination: the patient and order under which a case's or prompt's last result may have arrived.
    pub(crate) fn addressees(&self, id: &[u8; 16]) -> Result<BTreeMap<String, Addressee>> {
        Ok(RESULT_ADDRESSEES.get(&self.store, id)?.unwrap_or_default())
    }

    /// Deletes these prompts' addressees, except where a result still waits. Hold the prompt book's lock.
    pub(crate) fn delete_addressees(&self, prompts: &[RecognitionId]) -> Result<()> {
        let waiting = QUEUED_RESULTS.scan(&self.store).map(|it| Ok(*it?.key())).collect::<Result<BTreeSet<_>>>()?;
        let (_addressing, mut batch) = (lock(&self.addressing), Batch::new());
        for id in prompts.iter().filter(|id| !waiting.contains(id.as_bytes())) {
            RESULT_ADDRESSEES.delete(&self.store, &mut batch, id.as_bytes());
            DECLINED_PROMPTS.delete(&self.store, &mut batch, id);
        }
        self.store.submit(batch).map(drop)
    }

    /// The addressee of a withdrawal that was meant for a former HIS. It is kept under the result's ID.
    pub(crate) fn stranded(&self, result: &Queued) -> Result<Option<Addressee>> {
        Ok(self.addressees(result.key())?.remove(&result.id))
    }

    pub(crate) fn strand(&self, result: &Queued, addressee: &Addressee) -> Result<()> {
        if self.stranded(result)?.is_none() {
            self.remember(&Queued { destination: result.id.clone(), ..result.clone() }, addressee)?;
        }
        Ok(())
    }

    /// Returns whether the addressee is new.
    pub(crate) fn remember(&self, result: &Queued, addressee: &Addressee) -> Result<bool> {
        let _addressing = lock(&self.addressing);
        let mut all = self.addressees(result.key())?;
        let is_new = all.insert(result.destination.clone(), addressee.clone()).as_ref() != Some(addressee);
        if is_new {
            RESULT_ADDRESSEES.write(&self.store, result.key(), &all)?;
        }
        Ok(is_new)
    }
}
