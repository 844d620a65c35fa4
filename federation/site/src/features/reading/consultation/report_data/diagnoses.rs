//! Asks for a final diagnosis, records it, and lets an author acknowledge a miss.

use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_policy::Role;

use super::ReportData;
use crate::catalogue::StudyRecord;
use crate::features::consultation::cases::ENTRIES_MAX;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::Person;
use crate::features::consultation::{Case, ConsultationError, DiagnosisStep, DiagnosisVerdict, invalid, required};
use crate::features::laboratory::Verdict;
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, DAY_MS, Result};

const DAYS_MAX: u32 = 730;
const DIAGNOSIS_CHARS_MAX: usize = 500;

tables! {
    /// Case: its final diagnosis in words, and the time of that verdict.
    FINAL_DIAGNOSES: Table<ConsultationId, (UnixMillis, String)> {
        number: 737, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Case, restore: Awaited, correction: Checked, deletion: With(|id: &ConsultationId| [id]),
    }
}

moves! {
    find [FINAL_DIAGNOSES] |packer, id: &ConsultationId| {
        packer.take(&FINAL_DIAGNOSES, id)?;
    }
}

impl Case {
    /// Those of `track`, `judge` and `learn` that are open to the caller.
    pub fn diagnosis_steps_open_to(&self, caller: &Caller) -> Vec<&'static str> {
        let Some(signed) = self.state.signed() else { return Vec::new() };
        let is_caller = |it: &Person| it.is(&caller.site, &caller.user);
        let may_add = matches!(caller.role, Role::Physician | Role::Radiologist) && self.state.entries < ENTRIES_MAX;
        let (is_requester, judgement) = (self.is_requested_by(caller), self.judgement());
        let steps = [
            ("track", may_add && (is_requester || (judgement.is_none() && signed.authors().any(is_caller)))),
            ("judge", may_add && is_requester),
            ("learn", judgement.is_some_and(|it| it.unaware.iter().any(is_caller))),
        ];
        steps.into_iter().filter_map(|(name, is_open)| is_open.then_some(name)).collect()
    }
}

impl ReportData {
    async fn take_step(
        &self,
        caller: &Caller,
        (id, name): (&str, &'static str),
        make: impl FnOnce(&Case, &mut Change) -> Option<DiagnosisStep>,
    ) -> Result<()> {
        if !self.cases.ledger.has_protocol_4()? {
            return Err(invalid("action", "final diagnoses need protocol 4; upgrade the nodes and activate it first"));
        }
        let event = |case: &Case, change: &mut Change| -> Result<_> {
            let step = if self.stands(case)? { make(case, change) } else { None };
            Ok(Some(step.ok_or(ConsultationError::NotAllowed(name))?.event()))
        };
        self.cases.change(caller, id, name, event).await.map(drop)
    }

    /// Makes the final diagnosis due in some days. The requesting site thereby takes its verdict back.
    pub async fn track(&self, caller: &Caller, id: &str, days: u32) -> Result<()> {
        if !(1..=DAYS_MAX).contains(&days) {
            return Err(invalid("days", "allow 1 to 730 days for the final diagnosis"));
        }
        let due = self.writer.clock.now().plus_ms(u64::from(days) * DAY_MS);
        self.take_step(caller, (id, "track"), |_, _| Some(DiagnosisStep::Awaited(due))).await
    }

    /// Compares a signed version with the final diagnosis. A later verdict replaces it.
    pub async fn judge(
        &self,
        caller: &Caller,
        id: &str,
        version: u32,
        verdict: DiagnosisVerdict,
        text: &str,
    ) -> Result<()> {
        let (text, at) = (required("diagnosis", text, DIAGNOSIS_CHARS_MAX)?, self.writer.clock.now());
        let seen = self.cases.find(caller, id)?;
        let is_withheld = seen.is_requested_by(caller) && self.cases.withholds_verdict(&seen).await?;
        let verdict = if is_withheld { DiagnosisVerdict::Withheld } else { verdict };
        self.take_step(caller, (id, "judge"), |case, change| {
            case.state.version(version)?.signer.as_ref()?;
            FINAL_DIAGNOSES.put(&self.store, &mut change.batch, &case.id(), &(at, text));
            Some(DiagnosisStep::Judged { version, verdict, at })
        })
        .await
    }

    /// The caller has read the verdict. It is refused if that has become another meanwhile.
    pub async fn learn(&self, caller: &Caller, id: &str, verdict: DiagnosisVerdict) -> Result<()> {
        self.take_step(caller, (id, "learn"), |case, _| {
            case.judgement().filter(|it| it.verdict == verdict).map(|it| DiagnosisStep::Seen(it.entry))
        })
        .await
    }

    /// Records a pathology review as the laboratory does, and passes its verdict to the study's cases.
    pub async fn review(&self, caller: &Caller, study: &StudyRecord, result: &str, verdict: Verdict) -> Result<bool> {
        let is_recorded = self.cases.laboratory.review(caller, study, result, verdict).await?;
        self.cases.follow_pathology(&study.description.study).await?;
        self.store.sync().await.map(|()| is_recorded)
    }

    pub(super) fn diagnosis_text(&self, caller: &Caller, case: &Case) -> Result<Option<String>> {
        let Some(judged) = case.judgement().filter(|_| case.is_requested_by(caller)) else { return Ok(None) };
        if judged.by.is_some() {
            return Ok(FINAL_DIAGNOSES.get(&self.store, &case.id())?.filter(|it| it.0 == judged.at).map(|it| it.1));
        }
        let Some(study) = self.cases.reported_study(case)? else { return Ok(None) };
        Ok(self.cases.laboratory.review_of(&study)?.filter(|it| it.at == judged.at).map(|it| it.conclusion.value))
    }
}
