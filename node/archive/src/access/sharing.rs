//! The sharing mark that a working copy carries when it leaves the node.

use tessera_base::time::{now_ms, rfc3339};
use tessera_dicom::correction::Correction;
use tessera_site::catalogue::ObjectRecord;

use super::{Access, AccessError, CopyUnavailable, StudyAccess};

impl Access {
    /// The rewriting that marks a working copy's objects, or `None` for an own study. It first notes them durably, so
    /// that they are recognised if they come back. Blocks for the disk.
    pub fn sharing_mark(
        &self,
        proof: &StudyAccess,
        objects: &[ObjectRecord],
    ) -> Result<Option<Correction>, AccessError> {
        let Some(copy) = proof.copy() else { return Ok(None) };
        let stated = |purpose| proof.purpose().is_none_or(|stated| stated == purpose);
        let newest = copy.authorisations.iter().filter(|it| stated(it.purpose)).max_by_key(|it| it.fetched_ms);
        let authorisation = newest.ok_or(AccessError::CopyClosed(CopyUnavailable::Evicted))?;
        self.archive.note_outside(objects).map_err(|error| AccessError::Internal(error.to_string()))?;
        Ok(Some(Correction {
            time: format!("{}+0000", rfc3339(now_ms()).replace(|c: char| !c.is_ascii_digit(), "")),
            institution: self.federated.site_name(&copy.id.holder),
            sharing_id: Some(authorisation.disclosure.to_string()),
            ..Correction::default()
        }))
    }
}
