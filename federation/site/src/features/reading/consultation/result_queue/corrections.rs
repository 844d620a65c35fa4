//! Queues what a destination must be told when a case's study moves or is deleted, or an accepted study is recalled.

use tessera_consensus::UnixMillis;
use tessera_federation::{ConsultationId, RecognitionId};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::queue::{DECLINED_PROMPTS, Restatement, Subject};
use super::{Addressee, Queued, ResultKind, ResultQueue};
use crate::catalogue::{LocalPatient, StudyRecord};
use crate::features::consultation::Case;
use crate::features::consultation::wire::EntryId;
use crate::features::patients::PatientInput;
use crate::features::recognition::{DecisionOutlet, Prompt};
use crate::features::validity::Validity;
use crate::store::tables;
use crate::{Result, lock};

/// A PACS that deletes a study longer than this after its report is taken to be freeing space.
const DELETION_WINDOW_MS: u64 = 30 * 86_400_000;

tables! {
    /// Case ID: how often its study has moved since it had results, and to which patient last.
    RESULT_MOVES: Table<ConsultationId, (u64, LocalPatient)> {
        number: Prefix::ResultMoves, scope: Node, key: By(|id| id.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Follows, deletion: With(|case: &ConsultationId| [*case]),
    }
}

/// A deletion in the PACS is recorded as a move to this patient.
fn nobody() -> LocalPatient {
    LocalPatient::of("", "")
}

fn result_of(case: &Case, kind: ResultKind, at: UnixMillis, subject: Subject) -> Queued {
    let (mut result, main) = (Queued::new(case.state.owner(), kind, at, subject), case.state.study());
    (result.study, result.accession) = (main.uid.to_string(), main.accession.clone());
    result
}

/// Adds the patient IDs that share a resident ID or similar number with these identifiers.
pub(crate) fn with_patient_ids(input: &PatientInput, ids: &[Identifier]) -> Result<Vec<Identifier>> {
    let mut all = ids.to_vec();
    for number in ids.iter().filter(|it| it.kind().is_person_wide()) {
        all.extend(input.aliases(number)?);
    }
    Ok(all)
}

pub(crate) fn ids_of(input: &PatientInput, prompt: &Prompt) -> Result<Vec<Identifier>> {
    with_patient_ids(input, &[input.meanings(&prompt.patient)?, input.aliases(&prompt.patient)?].concat())
}

/// Whether an acceptance no longer holds for the patient ID that got it.
pub(crate) fn is_void(input: &PatientInput, prompt: &Prompt, to: &Addressee) -> Result<bool> {
    let (ids, filed) = (ids_of(input, prompt)?, LocalPatient::of(&to.patient.issuer, &to.patient.patient_id));
    Ok(prompt.is_recalled() || input.filed_as(prompt.site.as_str(), &filed).is_some_and(|it| !ids.contains(&it)))
}

impl DecisionOutlet for ResultQueue {
    fn put_decision(&self, batch: &mut Batch, validity: &Validity, prompt: &Prompt, corrections: usize) -> Result<()> {
        if let Some(decision) = prompt.decision.as_ref().filter(|_| !self.destinations().is_empty()) {
            let subject = Subject::Decision(prompt.id, validity.of_patient(&prompt.patient)?);
            // A withdrawal has the number 1.
            let number = 2 * corrections as u64;
            self.put(batch, &Queued::new(&prompt.site, ResultKind::Recognition, decision.at, subject), number);
        }
        Ok(())
    }

    fn put_decline(&self, batch: &mut Batch, prompt: &RecognitionId) {
        if !self.destinations().is_empty() {
            DECLINED_PROMPTS.put(&self.store, batch, prompt, prompt);
        }
    }

    /// A new alert is enough, since the decision may be on its way.
    fn put_recall(
        &self,
        batch: &mut Batch,
        input: &PatientInput,
        prompt: &Prompt,
        has_new_alert: bool,
        now: UnixMillis,
    ) -> Result<()> {
        let mut is_due = has_new_alert && prompt.is_recalled();
        for to in self.addressees(prompt.id.as_bytes())?.values() {
            is_due |= is_void(input, prompt, to)?;
        }
        if is_due {
            let subject = Subject::Decision(prompt.id, Vec::new());
            self.put(batch, &Queued::new(&prompt.site, ResultKind::RecognitionWithdrawal, now, subject), 1);
        }
        Ok(())
    }

    fn wake(&self) {
        self.waiting.wake();
    }
}

impl ResultQueue {
    /// How often a case's study has moved, and to whom last.
    pub(crate) fn moves(&self, case: &ConsultationId) -> Result<Option<(u64, LocalPatient)>> {
        RESULT_MOVES.get(&self.store, case)
    }

    /// Queues a withdrawal and the results, once for each move of a case's study. `first` is its patient at the request.
    pub(crate) fn follow_move(
        &self,
        case: &Case,
        first: &LocalPatient,
        study: &StudyRecord,
        is_deleted: bool,
        now: UnixMillis,
    ) -> Result<()> {
        let (id, state, main) = (case.id(), &case.state, case.state.study());
        let has_results = state.reports.iter().any(|it| it.version.is_some()) || !state.critical.is_empty();
        if !has_results || self.destinations().is_empty() || main.uid.as_str() != study.description.study {
            return Ok(());
        }
        let _addressing = lock(&self.addressing);
        let (earlier, last) = self.moves(&id)?.unwrap_or_else(|| (0, first.clone()));
        let is_recent = now.since(state.signed().map_or(state.began, |it| it.at)) < DELETION_WINDOW_MS;
        let patient = if is_deleted && (is_recent || last == nobody()) { nobody() } else { study.patient.clone() };
        if last == patient {
            return Ok(());
        }
        let (mut batch, count) = (Batch::new(), earlier + 1);
        if last != nobody() {
            self.put(&mut batch, &result_of(case, ResultKind::Withdrawal, now, Subject::Move(id, count)), 2 * count);
        }
        if patient != nobody() {
            state.critical.iter().for_each(|it| self.put_finding(&mut batch, case, count, it.id, now));
            self.put(&mut batch, &result_of(case, ResultKind::Report, now, Subject::Move(id, count)), 2 * count + 1);
        }
        RESULT_MOVES.put(&self.store, &mut batch, &id, &(count, patient));
        self.store.submit(batch).map(|_| self.wake())
    }

    /// Has a case's report sent again, if the study is its main one. Call it after [`Self::follow_move`].
    pub(crate) fn restate(&self, case: &Case, study: &str, why: Restatement, now: UnixMillis) -> Result<()> {
        let Some(report) = case.state.signed().filter(|it| !it.is_withdrawn) else { return Ok(()) };
        if case.state.study().uid.as_str() != study || self.is_deleted(&case.id())? {
            return Ok(());
        }
        let subject = Subject::Restated(case.id(), self.moves(&case.id())?.map_or(0, |it| it.0), report.id, why);
        self.put_once(&result_of(case, ResultKind::Correction, now, subject))
    }

    fn put_finding(&self, batch: &mut Batch, case: &Case, count: u64, finding: EntryId, at: UnixMillis) {
        let result = result_of(case, ResultKind::CriticalFinding, at, Subject::MovedFinding(case.id(), count, finding));
        self.put(batch, &result, finding.wrapping_add(count));
    }

    /// Queues a moved study's undelivered finding behind the withdrawal. It may have been raised after the move.
    pub(crate) fn redirect(&self, case: &Case, study: &StudyRecord, finding: EntryId, now: UnixMillis) -> Result<()> {
        let (first, mut batch) = (LocalPatient::of(&case.state.patient.issuer, &case.state.patient.id), Batch::new());
        self.follow_move(case, &first, study, false, now)?;
        self.put_finding(&mut batch, case, self.moves(&case.id())?.map_or(1, |it| it.0), finding, now);
        self.store.submit(batch).map(|_| self.wake())
    }

    /// Whether a case's results are withdrawn because the PACS has deleted its study.
    pub(crate) fn is_deleted(&self, case: &ConsultationId) -> Result<bool> {
        Ok(self.moves(case)?.is_some_and(|it| it.1 == nobody()))
    }
}
