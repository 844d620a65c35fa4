//! What a site's crosswalk and own studies say of a patient's name, sex and birth date.

use tessera_policy::{Demographics, Identifier};

use super::PatientInput;
use crate::catalogue::summary;
use crate::{Caller, Result};

impl PatientInput {
    /// The statements under these identifiers that the caller may see: the crosswalk's, and then the newest study's first.
    pub(crate) fn statements(&self, caller: &Caller, identifiers: &[Identifier]) -> Result<Vec<Demographics>> {
        // Rows name no site, so on a node of several only those under the site's own issuer count.
        let issuer = self.issuer_of(self.config.site_or_default(caller.site.as_str()));
        let is_visible = |it: &&Identifier| !self.config.hides_sites_from(caller) || *it.issuer() == issuer;
        let mut all = Vec::new();
        for local in identifiers.iter().filter(is_visible) {
            all.extend(self.identities.rows.of(local)?.iter().map(|row| row.parsed.demographics().clone()));
        }
        let mut studies = self.identities.studies_under(identifiers)?;
        studies.sort_by(|one, other| other.description.study_date.cmp(&one.description.study_date));
        for study in studies {
            if caller.may_see(&study.site) && !self.identities.has_noted_doubt(&study.description.study)? {
                all.push(summary::demographics(&study.description));
            }
        }
        Ok(all)
    }
}
