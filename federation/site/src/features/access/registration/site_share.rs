//! Holds a site's new studies to its share of the node's ledger entries and keys.

use std::collections::{BTreeMap, BTreeSet};

use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_policy::Resolution;

use super::Registrar;
use crate::catalogue::StudyRecord;
use crate::catalogue::backlog::{self, Coverage};
use crate::patient_keys::{Caching, KeyError};
use crate::{Result, SiteError, lock};

/// With those that follow from its registration.
const ENTRIES_OF_STUDY: usize = 8;

/// Each site's studies that had to wait, by what they leave complete. The first rounds after a restart find them again.
pub(super) type HeldStudies = BTreeMap<String, BTreeSet<(Coverage, String)>>;

impl Registrar {
    /// What the studies that wait for a budget leave complete.
    pub(super) fn beyond_held(&self, site: &SiteId) -> Result<Coverage> {
        let (view, mut worker) = (self.catalogue.view(), lock(&self.worker));
        let Some(held) = worker.held.get_mut(site.as_str()) else { return Ok(Coverage::All) };
        while let Some((coverage, uid)) = held.last() {
            if backlog::open_study(view, uid)?.is_some() && self.registrations.get(uid)?.is_none() {
                return Ok(*coverage);
            }
            held.pop_last();
        }
        Ok(Coverage::All)
    }

    /// Charges a study to its site, or returns `false` if it must wait. Revisions and corrections never wait.
    pub(super) async fn draw_share(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let is_drawn = self.try_draw_share(study, resolution).await?;
        self.set_held(study, !is_drawn);
        Ok(is_drawn)
    }

    /// The other sites are told of a study that waits for a budget.
    pub(super) fn set_held(&self, study: &StudyRecord, is_held: bool) {
        let (newest, day) = (Day::at(self.clock.now().0, 0).plus(1), Day::parse(&study.description.study_date));
        let coverage = day.map_or(Coverage::Dated, |it| Coverage::From(it.min(newest).plus(1)));
        let (entry, mut worker) = ((coverage, study.description.study.clone()), lock(&self.worker));
        let held = worker.held.entry(study.site.clone()).or_default();
        if is_held {
            held.insert(entry);
        } else if held.last() != Some(&entry) {
            // The newest stays until it is registered.
            held.remove(&entry);
        }
    }

    async fn try_draw_share(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let uid = &study.description.study;
        if self.config.sites.len() == 1
            || self.registrations.get(uid)?.is_some()
            || !self.registrations.withdrawals(uid)?.earlier.is_empty()
        {
            return Ok(true);
        }
        let (site, shares) = (study.site.parse::<SiteId>()?, &self.keys.shares);
        let level = self.ledger.entry_level(self.commands.outbox().waiting())?;
        if !shares.may_draw(&site, level) {
            return Ok(false);
        }
        let is_on_reserve = self.keys.is_on_reserve()?;
        for identifier in resolution.linked.iter().chain([&resolution.local]).filter(|_| is_on_reserve) {
            match self.keys.within_share(&site, identifier, Caching::Store).await {
                // Failures would end the round before it reaches the siblings' studies.
                Err(SiteError::Keys(KeyError::BudgetExhausted { retry_in_ms: None, .. })) => return Ok(false),
                keys => drop(keys?),
            }
        }
        shares.draw(&site, level, ENTRIES_OF_STUDY);
        Ok(true)
    }
}
