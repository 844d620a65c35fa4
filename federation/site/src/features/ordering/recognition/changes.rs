//! Finds out what has become of a study since a prompt offered it.

use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::recognition::Assessed;
use tessera_federation::wire::v1::Tag;

use super::{AlertKind, PriorStudy, Prompt};
use crate::Result;
use crate::catalogue::copies::{self, Closed};
use crate::features::assessment::Published;
use crate::features::disclosure::WorkingCopies;
use crate::features::persons::Persons;
use crate::features::validity::{Ground, Validity, Viewer};
use crate::patient_keys::Caching;

/// For all keys that one page needs.
const KEYS_WAIT: Duration = Duration::from_secs(2);

/// A change, with the assessment that is the cause.
pub(super) type Change = (AlertKind, Option<Assessed>);

pub struct StudyChanges {
    pub(crate) published: Arc<Published>,
    pub(crate) copies: Arc<WorkingCopies>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) validity: Arc<Validity>,
}

impl StudyChanges {
    /// Asks the core for those keys of the prompts' patients that this node lacks, as after a restart or in a new year.
    pub(crate) async fn obtain_keys(&self, prompts: &[&Prompt]) {
        let mut wanted = Vec::new();
        for prompt in prompts.iter().filter(|prompt| !prompt.is_outdated) {
            wanted.extend(prompt.identifiers.iter().map(|identifier| (&prompt.site, identifier)));
        }
        let obtain = async {
            for (site, identifier) in wanted {
                if let Err(error) = self.persons.keys.within_share(site, identifier, Caching::Forget).await {
                    tracing::debug!(%error, "failed to obtain the keys of a prompt's patient");
                }
            }
        };
        self.persons.runtime.timeout(KEYS_WAIT, Box::pin(obtain)).await;
    }

    /// Whether this node has the keys to read what the prompt's patient has refused.
    pub(crate) fn can_read_refusals(&self, prompt: &Prompt) -> Result<bool> {
        for identifier in &prompt.identifiers {
            if !self.persons.keys.has_all_at_hand(identifier)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The prompt's candidates that are still as they were offered, and that the patient is known not to have refused.
    pub fn unchanged(&self, prompt: &Prompt) -> Result<Vec<PriorStudy>> {
        let mut unchanged = Vec::new();
        let can_read_refusals = self.can_read_refusals(prompt)?;
        for study in prompt.candidates.iter().filter(|_| !prompt.is_outdated) {
            let is_unchanged = self.of(prompt, study, (&study.tag, Some(&study.salt)))?.is_empty();
            if is_unchanged && (can_read_refusals || self.has_open_copy(study)?) {
                unchanged.push(study.clone());
            }
        }
        if !unchanged.is_empty() {
            let person = self.persons.reread_consents(&prompt.identifiers)?;
            let view = self.validity.consents.view_from(&prompt.site, &person, self.validity.clock.now())?;
            unchanged.retain(|study| view.may_offer(&study.uid));
        }
        Ok(unchanged)
    }

    /// Its holder closes a copy after a refusal, so a doctor who has fetched a study can decide without the core.
    fn has_open_copy(&self, study: &PriorStudy) -> Result<bool> {
        let Some(copy) = copies::copy(self.validity.catalogue.view(), &study.copy())? else { return Ok(false) };
        Ok(self.copies.why_closed(&copy, None)?.is_none())
    }

    /// Whether an accepted study is still known to be the patient's.
    pub(crate) fn may_cite(&self, prompt: &Prompt, study: &PriorStudy) -> Result<bool> {
        let present = self.of(prompt, study, (&study.tag, None))?;
        let mut kinds = present.iter().map(|it| it.0).chain(prompt.alerts.iter().map(|it| it.kind));
        Ok(!kinds.any(|it| matches!(it, AlertKind::Unlinked | AlertKind::InDoubt | AlertKind::Withdrawn)))
    }

    /// Whether a link or row that may have led from the prompt's patient to the study has ended.
    pub(super) fn is_unlinked(&self, prompt: &Prompt, offered: &PriorStudy) -> Result<bool> {
        let numbers =
            offered.mapped_to.iter().map(|it| Ground::Number { patient: prompt.patient.clone(), number: it.clone() });
        let identity = Vec::from_iter(offered.links.iter().copied().map(Ground::Link).chain(numbers));
        Ok(self.validity.check(Viewer::Node, &identity)?.is_some())
    }

    /// Compares a record, which may be a later revision, with the study as it was offered.
    pub(super) fn of(
        &self,
        prompt: &Prompt,
        offered: &PriorStudy,
        (tag, salt): (&Tag, Option<&[u8; 16]>),
    ) -> Result<Vec<Change>> {
        let unlinked = self.is_unlinked(prompt, offered)?.then_some((AlertKind::Unlinked, None));
        let changed = match self.validity.check(Viewer::Node, &[Ground::Record(*tag)])? {
            Some(Closed::Withdrawn) => vec![(AlertKind::Withdrawn, None)],
            Some(_) => vec![(AlertKind::Revised, None)],
            None => {
                let present = salt.map(|salt| self.published.assessment(tag, salt)).transpose()?.flatten();
                present.map(|now| reassessments(prompt, offered, now)).unwrap_or_default()
            }
        };
        Ok(unlinked.into_iter().chain(changed).collect())
    }
}

fn reassessments(prompt: &Prompt, offered: &PriorStudy, now: Assessed) -> Vec<Change> {
    let then = offered.assessed.clone().unwrap_or_default();
    let is_worse = now.quality_obstacle(prompt.item.required_grade).is_some()
        || then.items.iter().any(|item| !now.items.contains(item));
    let unreported = (then.has_report && !now.has_report).then_some((AlertKind::ReportWithdrawn, None));
    let worse = is_worse.then_some((AlertKind::Reassessed, Some(Assessed { has_report: false, ..now })));
    unreported.into_iter().chain(worse).collect()
}
