//! A case's laboratory results. Each version is an entry without an author. So results reach exactly the sites that get
//! the log, and return with it after a restore.

use std::sync::Arc;

use tessera_federation::ConsultationId;
use tessera_policy::Role;

use super::grounds::assertion;
use super::{Cases, ENTRIES_MAX};
use crate::catalogue::StudyRecord;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Annotation, Entry, Event, Source};
use crate::features::consultation::{Case, invalid};
use crate::features::identity::PatientRecord;
use crate::features::laboratory::{LabResult, Reported, Status, keep_newest};
use crate::{Caller, Result, message};

const RESULTS_MAX: usize = 50;
/// A hosted request leaves room for the results that arrive while it is read.
const HOSTED_RESULTS_MAX: usize = 30;

fn event(result: &LabResult) -> Event {
    Event::Annotated(Annotation::LabResult(Box::new(result.clone())))
}

impl Entry {
    /// The version of a laboratory result that this entry carries.
    pub fn result(&self) -> Option<LabResult> {
        let Annotation::LabResult(result) = &*self.annotation()? else { return None };
        Some((**result).clone())
    }

    /// Whether it changes or withdraws a value that an earlier entry of this log gave.
    pub(crate) fn corrects_result(&self, log: &[Self]) -> bool {
        let Some(new) = self.result() else { return false };
        let earlier = log.iter().take_while(|it| it.id != self.id).filter_map(Self::result);
        let last = earlier.filter(|it| it.id == new.id).last();
        last.is_some_and(|old| new.status == Status::Withdrawn || old.value != new.value || old.unit != new.unit)
    }
}

impl Case {
    /// The newest version of each laboratory result. They go when the study is withdrawn.
    pub fn results(&self) -> Vec<LabResult> {
        if self.state.study().source == Source::Withdrawn {
            return Vec::new();
        }
        let mut all = Vec::from_iter(self.entries().filter_map(Entry::result));
        keep_newest(&mut all, |it| it);
        all
    }

    /// Whether the patient may have more recent results than hosting sends. The reading site cannot know for certain.
    pub fn may_lack_results(&self) -> bool {
        self.state.request.hosting.is_some() && self.results().len() >= HOSTED_RESULTS_MAX
    }
}

impl Cases {
    /// Stores a laboratory's results durably, and passes them on to the patient's cases. Returns warnings for the sender.
    pub async fn take_results(
        &self,
        program: &Caller,
        patient: &PatientRecord,
        reported: Vec<Reported>,
    ) -> Result<Vec<&'static str>> {
        let (studies, warnings) = self.laboratory.put(program, patient, reported)?;
        for study in &studies {
            if self.laboratory.review_of(study)?.is_some() {
                self.follow_pathology(&study.description.study).await?;
            }
            for case in self.book.with_study(&study.description.study)? {
                self.pass_results(&case.id()).await?;
            }
        }
        self.store.sync().await.map(|()| warnings)
    }

    /// The entries for the results that a requester has ticked.
    pub(crate) fn chosen_results(&self, study: &StudyRecord, keys: &[String]) -> Result<Vec<Event>> {
        let mut results = if keys.is_empty() { Vec::new() } else { self.laboratory.shown(study)? };
        if keys.len() > RESULTS_MAX || keys.iter().any(|key| results.iter().all(|it| it.key() != *key)) {
            return Err(invalid(
                "results",
                message!("choose at most {RESULTS_MAX} of this patient's recent results").carried(),
            ));
        }
        results.retain(|it| keys.contains(&it.key()));
        Ok(results.iter().map(event).collect())
    }

    pub(crate) fn hosted_results(&self, study: &StudyRecord) -> Result<Vec<Event>> {
        Ok(self.laboratory.recent(study)?.iter().take(HOSTED_RESULTS_MAX).map(event).collect())
    }

    /// The versions that an own case lacks. An open case under hosting also gets new results.
    fn lacking_results(&self, case: &Case) -> Result<Vec<LabResult>> {
        let (had, takes_new) = (case.results(), case.state.is_open && case.state.request.hosting.is_some());
        let study = if takes_new || !had.is_empty() { self.study_of(case)? } else { None };
        let Some(study) = study else { return Ok(Vec::new()) };
        let known = self.laboratory.of_study(&study)?;
        let mut lacking = Vec::from_iter(had.iter().filter_map(|it| known.successor(it)));
        lacking.extend(known.other_parts(&had));
        if takes_new && !known.results.is_empty() {
            let recent = self.laboratory.recent(&study)?.into_iter().take(HOSTED_RESULTS_MAX);
            let new = Vec::from_iter(recent.filter(|new| had.iter().chain(&lacking).all(|it| it.id != new.id)));
            lacking.extend(new.into_iter().take(RESULTS_MAX.saturating_sub(had.len())));
        }
        Ok(lacking)
    }

    /// The entries that take results back. They disclose nothing, so they need no decision.
    pub(super) fn withdrawn_results(&self, case: &Case) -> Result<Vec<Event>> {
        let lacking = if case.results().is_empty() { Vec::new() } else { self.lacking_results(case)? };
        Ok(lacking.iter().filter(|it| it.status == Status::Withdrawn).map(event).collect())
    }

    /// Whether the rules now refuse an expert elsewhere who would get the next entry, as after an opt-out.
    async fn refuses_a_party(&self, case: &Arc<Case>) -> Result<bool> {
        let (evidence, state) = (self.evidence(case, false).await?, &case.state);
        for it in state.assignments.iter().filter(|it| it.ended.is_none() && it.offer.expert.site != *state.owner()) {
            let user = assertion(&it.offer.expert, Role::Radiologist)?;
            if self.holder.authoriser.case_refusal(&evidence, &user)?.is_some_and(|it| it.is_lasting) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Brings a case's results up to date. Where a new value cannot be sent, the outdated one is withdrawn.
    pub(crate) async fn pass_results(&self, id: &ConsultationId) -> Result<()> {
        let Some(seen) = self.book.get(id)? else { return Ok(()) };
        if self.lacking_results(&seen)?.is_empty() {
            return Ok(());
        }
        let is_refused = self.refuses_a_party(&seen).await?;
        let _updating = self.book.lock();
        // In an open case, the refused assignment is about to end, and the next check sends the values.
        let Some(case) = self.book.get(id)?.filter(|it| !(is_refused && it.state.is_open)) else { return Ok(()) };
        let (mut change, mut versions) = (Change::of(&case), self.lacking_results(&case)?);
        if is_refused || case.entries().count() >= ENTRIES_MAX {
            let mut outdated = case.results();
            outdated.retain(|had| had.status != Status::Withdrawn && versions.iter().any(|it| it.id == had.id));
            versions = outdated.iter().map(LabResult::withdrawn).collect();
        }
        versions.iter().try_for_each(|it| self.writer.append(&mut change, None, event(it)))?;
        if versions.is_empty() { Ok(()) } else { self.writer.commit(change).map(drop) }
    }
}
