//! Finds and removes this site's links that no supported crosswalk row backs any more.

use tessera_federation::wire::v1::LinkDetails;
use tessera_policy::Identifier;

use super::Links;
use super::links::Unlinked;
use super::refiling::Filing;
use crate::Result;

impl Links {
    /// Whether supported rows pair two identifiers, or give both to one patient ID. A removed link is written again
    /// exactly if this holds, so a link that is stale must never pass it: the registrar would wait for ever.
    pub(crate) fn is_backed(&self, one: &Identifier, other: &Identifier) -> Result<bool> {
        let identities = &self.identities;
        Ok(identities.rows.crosswalk_around(one)?.states(one, other)
            && (identities.supported_pairs(one)?.any(|it| it == *other)
                || identities.share_a_patient_id(one, other)?))
    }

    /// The stale links from or for a patient ID.
    pub(crate) fn stale(&self, local: &Identifier) -> Result<Vec<(Identifier, Identifier)>> {
        let identities = &self.identities;
        let crosswalk = identities.rows.crosswalk_of(local)?;
        let (mut kept, mut dropped) = (Vec::new(), identities.former_identifiers(local)?);
        for other in crosswalk.identifiers_of(local) {
            let is_disputed = !crosswalk.states(local, other) && other.defect().is_none();
            dropped.retain(|former| former != other);
            match is_disputed || identities.is_supported(Filing::Current, &crosswalk, local, other)? {
                true => kept.push(other.clone()),
                false => dropped.push(other.clone()),
            }
        }
        let all = || kept.iter().chain(&dropped);
        let mut candidates: Vec<(&Identifier, &Identifier)> = Vec::new();
        // Also links between two of the patient's other identifiers. Another patient ID's rows may back any of them.
        for (one, other) in dropped.iter().flat_map(|one| all().chain([local]).map(move |other| (one, other))) {
            if one != other && !self.is_backed(one, other)? {
                candidates.extend([(other, one), (one, other)]);
            }
        }
        let unscoped = identities.unscoped(local);
        candidates.extend(unscoped.iter().flat_map(|unscoped| all().map(move |other| (unscoped, other))));
        let mut stale = Vec::new();
        for (one, other) in candidates {
            // A link is looked up under its second end, and the half under a patient ID names no document.
            let pair = match LinkDetails::named_under(other, one) {
                Some(_) => (one.clone(), other.clone()),
                None => (other.clone(), one.clone()),
            };
            if self.is_linked(one, other)? && !stale.contains(&pair) {
                stale.push(pair);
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
