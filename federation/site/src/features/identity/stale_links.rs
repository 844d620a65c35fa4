//! Finds and removes this site's links that no supported crosswalk row backs any more.

use tessera_policy::Identifier;

use super::Links;
use super::links::Unlinked;
use crate::Result;

impl Links {
    /// The stale links from or for a patient ID.
    pub(super) fn stale(&self, local: &Identifier) -> Result<Vec<(Identifier, Identifier)>> {
        let identities = &self.identities;
        let crosswalk = identities.rows.crosswalk_of(local)?;
        let (mut kept, mut dropped) = (Vec::new(), identities.former_identifiers(local)?);
        for other in crosswalk.identifiers_of(local) {
            let is_disputed = !crosswalk.states(local, other) && other.defect().is_none();
            dropped.retain(|former| former != other);
            match is_disputed || identities.is_supported(&crosswalk, local, other)? {
                true => kept.push(other.clone()),
                false => dropped.push(other.clone()),
            }
        }
        let all = || kept.iter().chain(&dropped);
        let mut candidates: Vec<(&Identifier, &Identifier)> = dropped.iter().map(|other| (local, other)).collect();
        // Links between two of the patient's other identifiers, unless another patient ID has both.
        for (one, other) in dropped.iter().flat_map(|one| all().map(move |other| (one, other))) {
            if one != other && !identities.share_a_patient_id(one, other)? {
                candidates.extend([(one, other), (other, one)]);
            }
        }
        let unscoped = identities.unscoped(local);
        candidates.extend(unscoped.iter().flat_map(|unscoped| all().map(move |other| (unscoped, other))));
        let mut stale = Vec::new();
        for (one, other) in candidates {
            if self.is_linked(one, other)? {
                stale.push((one.clone(), other.clone()));
            }
        }
        Ok(stale)
    }

    /// Queues the removal of a patient's stale links. Returns `false` if one is still pending and must be retried.
    pub(crate) async fn remove_stale(&self, local: &Identifier) -> Result<bool> {
        let mut is_done = true;
        for (one, other) in self.stale(local)? {
            // A denial may lie at either end.
            self.identities.add_former(local, &one)?;
            self.identities.add_former(local, &other)?;
            is_done &= self.unlink(&one, &other).await? != Unlinked::NotYet;
        }
        Ok(is_done)
    }
}
