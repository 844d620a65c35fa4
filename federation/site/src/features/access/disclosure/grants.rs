//! The requester's view of which grants a fetch can rest on. Only the holder knows which one it counts.

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::history::{FoundConsent, History};
use tessera_federation::policy_site;
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_policy::{ConsentDecision, ConsentId, Purpose, Uid};

use super::WorkingCopies;
use super::copies::PARTIAL_LOOKUP_LIFETIME_MS;
use crate::Result;
use crate::catalogue::copies::CopyId;

/// What is fetched, by whom, from where, why and when.
pub(crate) struct FetchScope<'a> {
    pub requester: SiteId,
    pub holder: &'a SiteId,
    pub study: &'a Uid,
    pub purpose: Purpose,
    pub at: UnixMillis,
}

impl WorkingCopies {
    /// The grants in force whose evidence the holder can count: its own code, or its own attestation. Each comes with
    /// whether it was revoked at this site.
    fn grants<'a>(&self, found: &'a [FoundConsent], scope: &FetchScope<'_>) -> Result<Vec<(&'a ConsentDetails, bool)>> {
        let is_holders = |site: &SiteId| site == scope.holder;
        let applies = |ConsentDetails { terms, proof, author, .. }: &&ConsentDetails| {
            terms.decision() == ConsentDecision::Grant
                && terms.purposes().covers(scope.purpose)
                && terms.covers_requester(&policy_site(&scope.requester), scope.purpose)
                && terms.not_after().is_none_or(|end| scope.at.0 < end.as_u64())
                && (matches!(proof, EvidenceProof::Code { site, .. } if is_holders(site)) || is_holders(author))
                && self.validity.concerns(terms, scope.study)
        };
        let in_force = found.iter().filter(|found| found.revoked.is_none()).map(|found| &found.details);
        in_force.filter(applies).map(|grant| Ok((grant, self.consents.is_revoked_here(&grant.consent)?))).collect()
    }

    /// When the first of the usable grants ends. An end that is too early only costs another request to the holder.
    pub(super) fn granted_until(&self, found: &History, scope: &FetchScope<'_>) -> Result<Option<u64>> {
        let usable = self.grants(&found.consents, scope)?.into_iter().filter(|(_, is_revoked_here)| !is_revoked_here);
        Ok(usable.filter_map(|(grant, _)| grant.terms.not_after()).map(|end| end.as_u64()).min())
    }

    /// Whether a fetch at the certified size `seen` rests on a grant that this site cannot read, and that may have ended.
    /// Such a grant lies under an identifier that the lookup did not reach, or whose link had not arrived yet.
    pub(super) fn may_have_lost_grant(&self, copy: &CopyId, scope: &FetchScope<'_>, seen: u64) -> Result<bool> {
        let facts = self.validity.facts(copy, scope.study.as_str())?;
        let Some(found) = &facts.partly_read else { return Ok(false) };
        let age_ms = self.clock.wall().max(self.clock.lower_bound()).since(scope.at);
        Ok(self.grants(found, scope)?.is_empty()
            && (age_ms >= PARTIAL_LOOKUP_LIFETIME_MS || self.validity.has_any_restriction_since(seen)?))
    }

    /// One of the grants, if there are any and all of them were revoked at this site.
    pub(crate) fn all_revoked_here(&self, found: &History, scope: &FetchScope<'_>) -> Result<Option<ConsentId>> {
        let grants = self.grants(&found.consents, scope)?;
        let are_all_revoked = grants.iter().all(|(_, is_revoked_here)| *is_revoked_here);
        Ok(grants.last().filter(|_| are_all_revoked).map(|(grant, _)| grant.consent))
    }
}
