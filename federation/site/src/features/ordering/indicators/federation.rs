//! What a certified entry changes in a regulator's figures.
//!
//! A prompt's step counts once, because the ledger takes it once. A study counts with the newest assessment of its
//! current revision, and no longer once it is withdrawn or erased.

use std::sync::Arc;

use tessera_clinical::{Grade, Outcome};
use tessera_consensus::LedgerIndex;
use tessera_consensus::wire::v1::{CommandBody, Leaf};
use tessera_federation::blind::SealingKey;
use tessera_federation::machine::{self, recognition};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentPublic, ErasurePublic, StudyPublic};
use tessera_federation::wire::v2::{
    self, AssessmentPublic, AssessmentStatistics, DecisionStatistics, PromptStep, StepPublic, StepStatistics,
};

use super::sealing::open_statistics;
use super::{Edits, Grouped, Indicators, PromptGroup, QualityCounts, QualityGroup, QualityMark};
use crate::Result;
use crate::ledger::Ledger;

pub(crate) enum Change {
    Step(PromptGroup, PromptStep, Option<DecisionStatistics>),
    Study(QualityMark, i64),
}

pub(crate) struct FederationCounts {
    pub ledger: Arc<Ledger>,
    pub sealing: Arc<SealingKey>,
}

impl Grouped for Indicators {
    fn groups(&self) -> usize {
        self.prompts.len() + self.quality.len()
    }
}

impl Edits<Indicators> {
    pub fn add(&mut self, change: Change) {
        match change {
            Change::Step(group, step, decision) => self.push((group.month, group.site.clone()), move |it| {
                it.prompts.entry(group).or_default().count(step, decision.as_ref());
            }),
            Change::Study(mark, by) => self.push((mark.group.month, mark.group.site.clone()), move |it| {
                let mut counts = it.quality.remove(&mark.group).unwrap_or_default();
                counts.count(&mark, by);
                it.quality.extend((counts != QualityCounts::default()).then_some((mark.group, counts)));
            }),
        }
    }

    /// Takes over the figures that an earlier release kept in one record.
    pub fn migrate(&mut self, earlier: Indicators) {
        for (group, counts) in earlier.prompts {
            self.push((group.month, group.site.clone()), move |it| _ = it.prompts.insert(group, counts));
        }
        for (group, counts) in earlier.quality {
            self.push((group.month, group.site.clone()), move |it| _ = it.quality.insert(group, counts));
        }
    }
}

impl FederationCounts {
    pub fn changes(&self, index: LedgerIndex, body: &CommandBody, sealed: Option<&[u8]>) -> Result<Vec<Change>> {
        let (state, public) = (self.ledger.state(), &body.public);
        let took_effect =
            || machine::applied_at(state, &body.stream.node, body.kind, public).map(|at| at == Some(index));
        let record = match body.kind {
            v2::RECOGNITION_STEP if took_effect()? => {
                let StepPublic { site, step, .. } = StepPublic::from_bytes(public)?;
                let opened = sealed.and_then(|sealed| open_statistics::<StepStatistics>(&self.sealing, body, sealed));
                let change = |it: StepStatistics| {
                    Change::Step(PromptGroup { month: it.month, site, modality: it.modality }, step, it.decision)
                };
                return Ok(Vec::from_iter(opened.map(change)));
            }
            v2::ASSESSMENT if took_effect()? => {
                let AssessmentPublic { of, number, .. } = AssessmentPublic::from_bytes(public)?;
                let replaced = self.removal(recognition::assessment(state, &of, number - 1)?)?;
                return Ok(replaced
                    .into_iter()
                    .chain(self.mark(body, sealed)?.map(|it| Change::Study(it, 1)))
                    .collect());
            }
            v1::STUDY => StudyPublic::from_bytes(public).ok().and_then(|it| it.supersedes),
            v1::AMENDMENT => AmendmentPublic::from_bytes(public).ok().map(|it| it.of),
            v1::ERASURE => ErasurePublic::from_bytes(public).ok().map(|it| it.tag),
            _ => None,
        };
        let Some(tag) = record else { return Ok(Vec::new()) };
        // Only the first entry that ends a record counts. The record takes no assessment after that.
        let ended = machine::tag(state, &tag)?.and_then(|it| it.ended.into_iter().chain(it.withdrawn).min());
        let newest = recognition::newest_assessment(state, &tag)?.filter(|_| ended == Some(index));
        Ok(Vec::from_iter(self.removal(newest.map(|(_, index)| index))?))
    }

    /// Takes back what an assessment's entry added.
    fn removal(&self, assessment: Option<LedgerIndex>) -> Result<Option<Change>> {
        let Some(entry) = assessment.map(|index| self.ledger.replica().kept_entry(index)).transpose()?.flatten() else {
            return Ok(None);
        };
        let mark = self.mark(&Leaf::from_bytes(&entry.leaf)?.command.body, entry.sealed.as_deref())?;
        Ok(mark.map(|mark| Change::Study(mark, -1)))
    }

    fn mark(&self, body: &CommandBody, sealed: Option<&[u8]>) -> Result<Option<QualityMark>> {
        let sites = self.ledger.sites_of(&body.stream.node)?;
        let opened = sealed.and_then(|sealed| open_statistics::<AssessmentStatistics>(&self.sealing, body, sealed));
        Ok(opened.filter(|it| sites.iter().any(|declared| declared.id == it.site)).map(|it| QualityMark {
            result: it.result.and_then(|number| Outcome::ALL.get(usize::from(number)).copied()),
            grade: it.grade.and_then(|number| Grade::ALL.get(usize::from(number)).copied()),
            group: QualityGroup {
                month: it.month,
                site: it.site,
                modality: it.modality,
                device: it.device,
                technologist: None,
            },
        }))
    }
}
