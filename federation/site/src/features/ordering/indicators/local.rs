//! A hospital's own figures: one record for each group. The caller's lock keeps two writers of one kind apart.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::{DecisionStatistics, PromptStep};
use tessera_storage::engine::Batch;

use super::{ClinicianGroup, Indicators, PromptCounts, PromptGroup, QualityCounts, QualityGroup, QualityMark};
use crate::store::moving::moves;
use crate::store::{Store, Table, tables};
use crate::{Caller, Result};

tables! {
    /// Month, site, modality, device and technologist: the results and grades of their studies.
    QUALITY_COUNTS: Table<QualityGroup, (QualityGroup, QualityCounts)> {
        number: Prefix::QualityCounts, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: When("its counts return to zero"),
    }
    /// Month, site and modality: the counts of their prompts and decisions.
    PROMPT_COUNTS: Table<PromptGroup, (PromptGroup, PromptCounts)> {
        number: Prefix::PromptCounts, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("its counts return to zero"),
    }
    /// Month, site, modality, doctor and department: the counts of their prompts and decisions.
    CLINICIAN_COUNTS: Table<ClinicianGroup, (ClinicianGroup, PromptCounts)> {
        number: Prefix::ClinicianCounts, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("its counts return to zero"),
    }
}

moves! {
    find [QUALITY_COUNTS, PROMPT_COUNTS] |packer, _: &SiteId| {
        packer.scan(&QUALITY_COUNTS, |it| (&it.0.site, it.0.clone()))?;
        packer.scan(&PROMPT_COUNTS, |it| (&it.0.site, it.0.clone()))?;
    }
    find [CLINICIAN_COUNTS] |packer, _: &SiteId| {
        packer.scan(&CLINICIAN_COUNTS, |it| (&it.0.within.site, it.0.clone()))?;
    }
    adopt QUALITY_COUNTS |to| {
        to.add(&QUALITY_COUNTS, |(_, sum), (_, it)| {
            let sums = sum.results.iter_mut().chain(&mut sum.grades);
            sums.zip(it.results.iter().chain(&it.grades)).for_each(|(sum, count)| *sum += count);
        })?;
    }
    adopt PROMPT_COUNTS |to| {
        to.add(&PROMPT_COUNTS, add_prompts)?;
    }
    adopt CLINICIAN_COUNTS |to| {
        to.add(&CLINICIAN_COUNTS, add_prompts)?;
    }
}

fn add_prompts<G>((_, sum): &mut (G, PromptCounts), (_, it): (G, PromptCounts)) {
    sum.prompted += it.prompted;
    sum.viewed += it.viewed;
    sum.accepted += it.accepted;
    sum.repeated += it.repeated;
    sum.exempt += it.exempt;
    sum.cost_avoided_fen += it.cost_avoided_fen;
    it.reasons.into_iter().for_each(|(reason, count)| *sum.reasons.entry(reason).or_default() += count);
}

pub struct LocalCounts {
    pub(crate) store: Arc<Store>,
}

impl LocalCounts {
    /// A batch may change each group only once.
    fn change<G, C>(
        &self,
        batch: &mut Batch,
        table: &Table<G, (G, C)>,
        group: &G,
        change: impl FnOnce(&mut C),
    ) -> Result<()>
    where
        G: Clone + Serialize + DeserializeOwned,
        C: Serialize + DeserializeOwned + Default + PartialEq,
    {
        let mut counts = table.get(&self.store, group)?.map(|(_, counts)| counts).unwrap_or_default();
        change(&mut counts);
        table.set(&self.store, batch, group, (counts != C::default()).then(|| (group.clone(), counts)).as_ref());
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
            self.change(batch, &QUALITY_COUNTS, &before.group, |it: &mut QualityCounts| it.count(&before, -1))?;
        }
        self.change(batch, &QUALITY_COUNTS, &after.group, |counts: &mut QualityCounts| {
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
        self.change(batch, &PROMPT_COUNTS, group, change)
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
        let is_doctors = |it: &ClinicianGroup| it.within == like.within && it.user == like.user;
        let found = CLINICIAN_COUNTS.select(&self.store, |(group, counts)| is_doctors(group) && has_it(counts))?;
        Ok(found.into_iter().map(|(group, _)| group).min())
    }

    pub(crate) fn change_clinician(
        &self,
        batch: &mut Batch,
        group: &ClinicianGroup,
        change: impl FnOnce(&mut PromptCounts),
    ) -> Result<()> {
        self.change(batch, &CLINICIAN_COUNTS, group, change)
    }

    /// The prompts of the sites that the caller may see, by doctor. It may block.
    pub fn by_clinician(&self, caller: &Caller) -> Result<BTreeMap<ClinicianGroup, PromptCounts>> {
        CLINICIAN_COUNTS.select(&self.store, |it| caller.may_see(it.0.within.site.as_str())).map(BTreeMap::from_iter)
    }

    /// The figures of the sites that the caller may see. It may block.
    pub fn indicators(&self, caller: &Caller) -> Result<Indicators> {
        let prompts = PROMPT_COUNTS.select(&self.store, |(group, _)| caller.may_see(group.site.as_str()))?;
        let quality = QUALITY_COUNTS.select(&self.store, |(group, _)| caller.may_see(group.site.as_str()))?;
        Ok(Indicators { prompts: BTreeMap::from_iter(prompts), quality: BTreeMap::from_iter(quality) })
    }
}
