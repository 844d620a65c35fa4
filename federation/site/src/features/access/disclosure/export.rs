//! Decides whether a working copy may enter a site's own devices, and under which of the site's patient IDs.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_policy::Purpose;

use super::WorkingCopies;
use crate::Result;
use crate::catalogue::LocalPatient;
use crate::catalogue::copies::CopyRecord;
use crate::features::patients::PatientInput;

/// A PACS is the record of the patient's care, and keeps what it gets. A copy for any other purpose must end with it.
pub const EXPORT_PURPOSES: [Purpose; 3] = [Purpose::Treatment, Purpose::Recognition, Purpose::Emergency];

impl WorkingCopies {
    /// Whether the holder disclosed a copy to `site` for the patient's care, and that still holds. It may block.
    pub fn may_export(&self, copy: &CopyRecord, site: &SiteId) -> Result<bool> {
        let copy = self.origins.at_site(site, copy.clone());
        for purpose in EXPORT_PURPOSES {
            if self.why_closed(&copy, Some(purpose))?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The patient IDs at `site` of the person for whom a copy was fetched; see [`PatientInput::local_patients`].
    pub fn local_patients(
        &self,
        input: &PatientInput,
        copy: &CopyRecord,
        site: &SiteId,
        typed: Option<&str>,
    ) -> Result<Vec<LocalPatient>> {
        input.local_patients(site, &self.origins.fetchers.identifiers(&copy.id)?, typed)
    }

    /// The copies for which [`Self::local_patients`] can give this patient ID. It is far cheaper than asking that of each.
    pub fn candidates_for(
        &self,
        input: &PatientInput,
        site: &SiteId,
        issuers: &BTreeSet<&str>,
        patient_id: &str,
    ) -> Result<Vec<CopyRecord>> {
        let (person, mut found) = (input.leading_to(site, issuers, patient_id)?, Vec::new());
        for copy in self.records_of(self.origins.fetchers.copies_under(person.iter())?)? {
            if self.origins.fetchers.identifiers(&copy.id)?.iter().any(|it| person.contains(&it.unified())) {
                found.push(copy);
            }
        }
        Ok(found)
    }
}
