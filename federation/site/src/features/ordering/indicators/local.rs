//! A hospital's own figures: one record for each group. The caller's lock keeps two writers of one kind apart.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::wire::encode;
use tessera_federation::wire::v2::{DecisionStatistics, PromptStep};
use tessera_storage::engine::Batch;

use super::{ClinicianGroup, Indicators, PromptCounts, PromptGroup, QualityCounts, QualityGroup, QualityMark};
use crate::store::{Prefix, Store};
use crate::{Caller, Result};

const GROUPS_MAX: usize = 250_000;

pub struct LocalCounts {
    pub(crate) store: Arc<Store>,
}

impl LocalCounts {
    /// A batch may change each group only once.
    fn change<G, C>(&self, batch: &mut Batch, prefix: Prefix, group: &G, change: impl FnOnce(&mut C)) -> Result<()>
    where
        G: Serialize + DeserializeOwned,
        C: Serialize + DeserializeOwned + Default + PartialEq,
    {
        let name = encode(group);
        let mut counts = self.store.get::<(G, C)>(prefix, &name)?.map(|(_, counts)| counts).unwrap_or_default();
        change(&mut counts);
        match counts == C::default() {
            true => self.store.delete(batch, prefix, &name),
            false => self.store.put(batch, prefix, &name, &(group, counts)),
        }
        Ok(())
    }

    pub(crate) fn replace_study(
        &self,
        batch: &mut Batch,
        before: Option<QualityMark>,
        after: QualityMark,
    ) -> Result<()> {
        let (same, other): (Vec<_>, Vec<_>) = before.into_iter().partition(|before| before.group == after.group);
        for before in other {
            self.change(batch, Prefix::QualityCounts, &before.group, |it: &mut QualityCounts| it.count(&before, -1))?;
        }
        self.change(batch, Prefix::QualityCounts, &after.group, |counts: &mut QualityCounts| {
            same.iter().for_each(|before| counts.count(before, -1));
            counts.count(&after, 1);
        })
    }

    pub fn add_steps(
        &self,
        batch: &mut Batch,
        group: &PromptGroup,
        steps: &[(PromptStep, Option<DecisionStatistics>)],
    ) -> Result<()> {
        self.change_prompts(batch, group, |counts| {
            steps.iter().for_each(|(step, decision)| counts.count(*step, decision.as_ref()));
        })
    }

    pub(crate) fn change_prompts(
        &self,
        batch: &mut Batch,
        group: &PromptGroup,
        change: impl FnOnce(&mut PromptCounts),
    ) -> Result<()> {
        self.change(batch, Prefix::PromptCounts, group, change)
    }

    /// This doctor's group, in whichever department, that has counted such a decision.
    pub(crate) fn group_with(
        &self,
        like: ClinicianGroup,
        decision: &DecisionStatistics,
    ) -> Result<Option<ClinicianGroup>> {
        let has_it = |counts: &PromptCounts| match decision {
            DecisionStatistics::Accepted { price_fen } => counts.accepted > 0 && counts.cost_avoided_fen >= *price_fen,
            DecisionStatistics::Repeated { reason, .. } => counts.reasons.contains_key(reason),
        };
        let all = self.store.all::<(ClinicianGroup, PromptCounts)>(Prefix::ClinicianCounts, GROUPS_MAX)?.into_iter();
        let found = all.filter(|(it, counts)| it.within == like.within && it.user == like.user && has_it(counts));
        Ok(found.map(|(group, _)| group).min())
    }

    pub(crate) fn change_clinician(
        &self,
        batch: &mut Batch,
        group: &ClinicianGroup,
        change: impl FnOnce(&mut PromptCounts),
    ) -> Result<()> {
        self.change(batch, Prefix::ClinicianCounts, group, change)
    }

    /// The prompts of the sites that the caller may see, by doctor. It may block.
    pub fn by_clinician(&self, caller: &Caller) -> Result<BTreeMap<ClinicianGroup, PromptCounts>> {
        let all = self.store.all::<(ClinicianGroup, PromptCounts)>(Prefix::ClinicianCounts, GROUPS_MAX)?;
        Ok(all.into_iter().filter(|(group, _)| caller.may_see(group.within.site.as_str())).collect())
    }

    /// The figures of the sites that the caller may see. It may block.
    pub fn indicators(&self, caller: &Caller) -> Result<Indicators> {
        let prompts = self.store.all::<(PromptGroup, _)>(Prefix::PromptCounts, GROUPS_MAX)?.into_iter();
        let quality = self.store.all::<(QualityGroup, _)>(Prefix::QualityCounts, GROUPS_MAX)?.into_iter();
        Ok(Indicators {
            prompts: prompts.filter(|(group, _)| caller.may_see(group.site.as_str())).collect(),
            quality: quality.filter(|(group, _)| caller.may_see(group.site.as_str())).collect(),
        })
    }
}
