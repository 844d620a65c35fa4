//! Decides whether a working copy may enter a site's own devices, and under which of the site's patient IDs.

use tessera_consensus::SiteId;
use tessera_policy::Purpose;

use super::WorkingCopies;
use crate::Result;
use crate::catalogue::LocalPatient;
use crate::catalogue::copies::CopyRecord;
use crate::features::identity::PatientInput;

/// A PACS is the record of the patient's care, and keeps what it gets. A copy for any other purpose must end with it.
pub const EXPORT_PURPOSES: [Purpose; 3] = [Purpose::Treatment, Purpose::Recognition, Purpose::Emergency];

impl WorkingCopies {
    /// Whether the holder disclosed a copy to `site` for the patient's care, and that still holds. It may block.
    pub fn may_export(&self, copy: &CopyRecord, site: &SiteId) -> Result<bool> {
        for purpose in EXPORT_PURPOSES {
            if self.origins.site_for(&copy.id, purpose)? == *site && self.why_closed(copy, Some(purpose))?.is_none() {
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
        input.local_patients(site, &self.origins.identifiers(&copy.id)?, typed)
    }
}
