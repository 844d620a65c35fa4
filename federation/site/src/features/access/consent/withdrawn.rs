//! Finds out whether a patient has withdrawn consent from a site. An encounter must not undo that.

use tessera_consensus::SiteId;
use tessera_federation::history::FoundConsent;
use tessera_federation::policy_site;
use tessera_policy::{Purpose, Uid};

use super::ConsentRecords;
use super::terms::{denial_of, is_denial, overlap};
use crate::Result;

impl ConsentRecords {
    /// Whether a grant that let `requester` see `study` was revoked, and none was given afterwards. `is_proven` says
    /// whether a new grant that the requester recorded itself counts.
    pub(crate) fn is_withdrawn_from(
        &self,
        consents: &[FoundConsent],
        (requester, study, purpose): (&SiteId, &Uid, Purpose),
        is_proven: impl Fn(&FoundConsent) -> bool,
    ) -> Result<bool> {
        let (site, mut revoked, mut standing) = (policy_site(requester), Vec::new(), Vec::new());
        for grant in consents {
            let terms = &grant.details.terms;
            if is_denial(terms) || !terms.covers_requester(&site, purpose) || !terms.studies().covers(study) {
                continue;
            }
            match self.revoked_at(grant, consents)? {
                Some(index) => revoked.push((terms, index)),
                None if grant.place.certified && (grant.details.author != *requester || is_proven(grant)) => {
                    standing.push(grant);
                }
                None => {}
            }
        }
        Ok(revoked.into_iter().any(|(withdrawn, index)| {
            !standing.iter().any(|new| {
                let terms = &new.details.terms;
                new.place.index.0 >= index && (overlap(terms, withdrawn) || terms.purposes().covers(purpose))
            })
        }))
    }

    /// The ledger position of a grant's revocation. Another site revokes with a denial of the same terms, which counts
    /// here even after it has expired with the grant.
    pub(super) fn revoked_at(&self, grant: &FoundConsent, all: &[FoundConsent]) -> Result<Option<u64>> {
        let mirror = denial_of(&grant.details.terms)?;
        let denials = || all.iter().filter(|other| other.details.terms == mirror);
        let denied = denials().find(|denial| denial.revoked.is_none()).map(|denial| denial.place.index.0);
        // Lifting the denial gives the grant back, also at the site where the patient had withdrawn it.
        let here = self.revoked_here_at(&grant.details.consent)?.filter(|_| denials().next().is_none());
        Ok(grant.revoked.map(|index| index.0).or(denied).or(here))
    }
}
