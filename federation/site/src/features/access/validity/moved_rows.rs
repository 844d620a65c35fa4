//! Tells a crosswalk row that a site's move has left at another node from one that was removed as wrong.

use tessera_policy::Identifier;

use super::Validity;
use crate::Result;
use crate::catalogue::LocalPatient;

impl Validity {
    /// Grounds name the rows of all sites that shared the node. After a move, a former sibling's row is like any other
    /// hospital's: its removal ends its link in the ledger.
    pub(super) fn is_row_elsewhere(&self, one: &Identifier, other: &Identifier) -> Result<bool> {
        let mut has_moves = self.catalogue.has_moved_sites();
        for site in &self.config.sites {
            has_moves |= self.ledger.moved_here(&site.id)?.is_some();
        }
        Ok(has_moves
            && !self.identities.were_separated(one, other)?
            && (self.is_foreign_id(one)? || self.is_foreign_id(other)?))
    }

    fn is_foreign_id(&self, local: &Identifier) -> Result<bool> {
        let (issuers, issuer) = (&self.identities.issuers, local.issuer());
        let is_shared = self.config.shared_issuers.iter().any(|it| it.eq_ignore_ascii_case(issuer.as_str()));
        for site in self.config.sites.iter().filter(|_| !is_shared) {
            let has_issuer = LocalPatient::of(&site.issuer, "").issuer == issuer.as_str()
                || issuers.is_scoped_to(site.id.as_str(), issuer)
                || issuers.former_site(issuer) == Some(site.id.as_str());
            if has_issuer && !self.store.is_moving(&self.ledger, &site.id)? {
                return Ok(false);
            }
        }
        Ok(!local.kind().is_person_wide() && self.identities.studies_of(local)?.is_empty())
    }
}
