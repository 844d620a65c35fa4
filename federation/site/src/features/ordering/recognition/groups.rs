//! The obstacles to recognition that follow from the directory's groups.

use std::sync::Arc;

use tessera_clinical::catalogue::Item;
use tessera_clinical::recognition::Obstacle;
use tessera_consensus::{LedgerSize, SiteId, UnixMillis};
use tessera_policy::Modality;

use super::PriorStudy;
use crate::features::policy::{Policy, PolicyDocument};
use crate::ledger::Directory;
use crate::{Result, SiteError};

/// An ordering site under one version of the directory.
pub(super) struct OrderingSite<'a> {
    pub id: &'a SiteId,
    policy: &'a Policy,
    directory: Arc<Directory>,
}

impl<'a> OrderingSite<'a> {
    pub fn now(policy: &'a Policy, id: &'a SiteId) -> Result<Self> {
        Ok(Self { id, policy, directory: policy.documents.ledger.directory()? })
    }

    /// Joining a group must not turn a site's earlier examinations into repeats. Before the versions that the state
    /// keeps, nobody is in any group.
    pub fn at(policy: &'a Policy, id: &'a SiteId, time: UnixMillis) -> Result<Self> {
        let (ledger, versions) =
            (&policy.documents.ledger, policy.documents.versions(&PolicyDocument::Directory.subject(id))?);
        let directory = match versions.iter().find(|it| it.time <= time && ledger.is_certified(it.index)) {
            Some(then) => ledger.directory_at(LedgerSize(then.index.0 + 1))?,
            None => Arc::default(),
        };
        Ok(Self { id, policy, directory })
    }

    pub fn obstacle(&self, ordered: &Item, study: &PriorStudy) -> Result<Option<Obstacle>> {
        if study.site == *self.id {
            return Ok(None);
        }
        let sites = [&study.site, self.id];
        let modalities = study.modalities.iter().filter_map(|it| Modality::parse(it).ok());
        let is_confined = match self.policy.in_force(&study.site) {
            // One holder's invalid rules must not fail the check of the other studies. Its refusal gives the cause.
            Err(SiteError::Policy(_)) => false,
            policy => policy?.confines(&self.directory, sites, &study.uid, modalities.collect())?,
        };
        let is_outside = !ordered.groups.is_empty() && !self.directory.are_together(&ordered.groups, sites);
        Ok(if is_confined { Some(Obstacle::NotShared) } else { is_outside.then_some(Obstacle::OutsideScope) })
    }
}
