//! What a site's crosswalk and own studies say of a patient's name, sex and birth date.

use tessera_policy::{Demographics, Identifier};

use super::PatientInput;
use crate::catalogue::{StudyRecord, summary};
use crate::{Caller, Result};

impl PatientInput {
    /// The statements under these identifiers that the caller may see: the crosswalk's, and then the newest study's first.
    pub(crate) fn statements(&self, caller: &Caller, identifiers: &[Identifier]) -> Result<Vec<Demographics>> {
        self.statements_with(caller, identifiers, &self.identities.studies_under(identifiers)?)
    }

    /// The same, where the studies under these identifiers are already read.
    pub(crate) fn statements_with(
        &self,
        caller: &Caller,
        identifiers: &[Identifier],
        studies: &[StudyRecord],
    ) -> Result<Vec<Demographics>> {
        // Rows name no site, so on a node of several only those under the site's own issuer count.
        let issuer = self.issuer_of(self.config.site_or_default(caller.site.as_str()));
        let is_visible = |it: &&Identifier| !self.config.hides_sites_from(caller) || *it.issuer() == issuer;
        let mut all: Vec<Demographics> = Vec::new();
        for local in identifiers.iter().filter(is_visible) {
            all.extend(self.identities.rows.of(local)?.iter().map(|row| row.parsed.demographics().clone()));
        }
        let mut studies = Vec::from_iter(studies.iter().filter(|study| caller.may_see(&study.site)));
        studies.sort_by(|one, other| other.description.study_date.cmp(&one.description.study_date));
        for study in studies {
            let stated = summary::demographics(&study.description);
            // A repeated statement adds nothing, so its study's doubt is not read.
            if !all.contains(&stated) && !self.identities.has_noted_doubt(&study.description.study)? {
                all.push(stated);
            }
        }
        Ok(all)
    }
}
