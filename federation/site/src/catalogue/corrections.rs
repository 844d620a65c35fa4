//! Records operators' decisions on which patient a study belongs to.
//!
//! A correction replaces every object of a study with a corrected copy. One write makes the copies current, keeps the
//! originals as superseded and pauses disclosure until the old ledger record is withdrawn. Catalogue key:
//! `m<time><subject>` the log of decisions.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, Ticket, View};

use super::keys::{self, CATALOGUE};
use super::quarantine::Justification;
use super::{
    Catalogue, CatalogueError, Description, ObjectRecord, StudyRecord, cache, holds, patient_of, put_totals, queries,
    reopen, summary,
};

/// An operator's decision on patient identity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoggedDecision {
    pub decided_ms: u64,
    pub justification: Justification,
    /// The Study Instance UID or patient ID that the decision concerns.
    pub subject: String,
    pub what: String,
}

/// The result of a correction.
#[derive(Clone, Copy, Debug, Default)]
pub struct Corrected {
    pub objects: u64,
    /// Resent objects that joined the study, and those that are now variants of its objects.
    pub released: u64,
    pub variants: u64,
}

/// Adds a decision to the log.
pub fn log(batch: &mut Batch, now_ms: u64, justification: &Justification, subject: &str, what: String) {
    let decision =
        LoggedDecision { decided_ms: now_ms, justification: justification.clone(), subject: subject.to_owned(), what };
    let key = [&b"m"[..], &decision.decided_ms.to_be_bytes(), subject.as_bytes()].concat();
    keys::store(batch, key, &decision);
}

/// Returns the newest `limit` decisions, newest first.
pub fn logged(view: &dyn View, limit: usize) -> Result<Vec<LoggedDecision>, CatalogueError> {
    view.scan_back(CATALOGUE, b"m", Some(b"n"), limit)?.iter().map(|(_, value)| keys::load(value)).collect()
}

/// The versions of an object that corrections have replaced.
pub(crate) fn superseded(view: &dyn View, sop: &str) -> Result<Vec<ObjectRecord>, CatalogueError> {
    keys::read_all(view, &keys::key(b'z', &[sop.as_bytes(), &[]]), usize::MAX)
}

/// Formats a study's patient as one line. The log stores this text.
pub fn patient_line(description: &Description) -> String {
    let Description { issuer, patient_id, patient_name, sex, birth_date, .. } = description;
    let stated = [patient_name, sex, birth_date].map(|field| if field.is_empty() { "-" } else { field });
    format!("{issuer}/{patient_id} ({})", stated.join(", "))
}

/// Makes the copies current, unless `originals` are no longer the study's objects. The caller stores the study.
pub(super) fn supersede_all(
    view: &dyn View,
    study: &mut StudyRecord,
    originals: &[ObjectRecord],
    copies: &[ObjectRecord],
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    if queries::objects_of(view, &study.description.study, None)? != originals {
        return Err(CatalogueError::ChangedDuringCorrection);
    }
    for (original, copy) in originals.iter().zip(copies) {
        cache::unmark(batch, &original.description);
        keys::store(batch, keys::superseded_key(original), original);
        keys::store(batch, keys::object_key(&copy.description.sop_instance), copy);
    }
    let (mut totals, bytes) = (queries::totals(view)?, copies.iter().map(|copy| copy.size).sum::<u64>());
    totals.bytes = totals.bytes.saturating_sub(study.bytes) + bytes;
    study.bytes = bytes;
    put_totals(batch, &totals);
    Ok(())
}

/// Records that wait for the write of a decision, each with the decision's study and justification.
pub(super) type Attached = Vec<(String, Justification, Batch)>;

impl Catalogue {
    /// Runs `decide`, and adds `records` to the write that corrects, moves or keeps the study. They cannot be passed,
    /// because the archive makes that write behind a port. If there is no such write, they are dropped.
    pub(crate) fn attaching<T>(
        &self,
        records: Batch,
        study: &str,
        why: &Justification,
        decide: impl FnOnce() -> T,
    ) -> T {
        let own = (study.to_owned(), why.clone(), records);
        crate::lock(&self.attached).push(own.clone());
        let decided = decide();
        crate::lock(&self.attached).retain(|it| *it != own);
        decided
    }

    /// Adds a decision's log entry and attached records to its batch.
    pub(super) fn log_decision(&self, batch: &mut Batch, now_ms: u64, why: &Justification, study: &str, what: String) {
        if let Some((.., records)) = crate::lock(&self.attached).iter().find(|it| it.0 == study && it.1 == *why) {
            batch.extend(records.clone());
        }
        log(batch, now_ms, why, study, what);
    }

    /// Replaces a study's objects with their corrected `copies`, which are in the same order. Fails if `originals` are
    /// no longer the study's current objects. Takes the writer lock.
    pub fn replace_objects(
        &self,
        originals: &[ObjectRecord],
        copies: &[ObjectRecord],
        justification: &Justification,
        now_ms: u64,
    ) -> Result<Ticket, CatalogueError> {
        let first = &copies.first().ok_or(CatalogueError::EmptyStudy)?.description;
        let _writing = self.lock();
        // The originals must be kept, and may have been evicted while they were copied.
        if cache::is_evicted(self.view(), &first.study)? {
            return Err(CatalogueError::ChangedDuringCorrection);
        }
        let (originals, copies) = &self.leave_reports(first, (originals, copies), now_ms)?;
        let mut study = queries::study(self.view(), &first.study)?.ok_or(CatalogueError::ChangedDuringCorrection)?;
        let (before, mut batch) = (study.clone(), Batch::new());
        supersede_all(self.view(), &mut study, originals, copies, &mut batch)?;
        summary::rebuild(&mut study, patient_of(first), copies, &mut batch);
        super::algorithms::note_correction(self.view(), &study.description.study, &mut batch)?;
        reopen(&mut study, &mut batch);
        summary::mark_corrected(&mut batch, &first.study);
        holds::add_correction(&mut batch, &first.study);
        self.settle_patient(&mut batch, &study.description);
        if study.patient != before.patient {
            holds::dismiss_claims(self.view(), &first.study, &mut batch)?;
        }
        let verb = if study.patient == before.patient { "corrected" } else { "moved" };
        let (old, new) = (patient_line(&before.description), patient_line(&study.description));
        self.log_decision(&mut batch, now_ms, justification, &first.study, format!("{verb} from {old} to {new}"));
        Ok(self.submit(batch)?)
    }

    /// Keeps a study with its patient although it was resent under another, and lifts the hold. The resent objects
    /// stay in the quarantine. Returns their number, or `None` if no resend awaits review.
    pub fn keep_with_patient(
        &self,
        study: &str,
        justification: &Justification,
        now_ms: u64,
    ) -> Result<Option<(u64, Ticket)>, CatalogueError> {
        let resends = holds::resends(self.view(), study)?;
        let mut batch = Batch::new();
        let was_corrected = self.dismiss_lost_correction(&mut batch, study)?;
        if !holds::dismiss_claims(self.view(), study, &mut batch)? && !was_corrected && resends.is_empty() {
            return Ok(None);
        }
        resends.iter().for_each(|item| holds::remove_resend(&mut batch, item));
        let what = match resends.len() {
            0 if was_corrected => "kept with its patient despite a correction that a restore has lost".to_owned(),
            0 if !holds::unmerged(self.view(), study)?.is_empty() => "kept after an undone merge".to_owned(),
            0 => "kept with its patient although the PACS names another".to_owned(),
            count => format!("kept with its patient despite {count} resent objects"),
        };
        self.log_decision(&mut batch, now_ms, justification, study, what);
        Ok(Some((resends.len() as u64, self.submit(batch)?)))
    }
}
