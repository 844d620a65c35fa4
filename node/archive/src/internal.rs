//! What the node's other crates need. It is no interface, and may change in any release.

use tessera_api::images::MissingImages;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::features::reports::Standing;
use tessera_site::internal::has_withdrawn_finding;
use tessera_site::text::Message;

use crate::Archive;
use crate::access::{Access, AccessError, StudyAccess};
use crate::cold::Cold;
pub use crate::inspection::device_serial;
use crate::reports::StoredReport;

/// Like [`Access::objects`], with the reports whose critical finding was withdrawn. Show them only through
/// [`Archive::read_reports`], which adds the warning.
pub fn objects_to_read(
    access: &Access,
    proof: &StudyAccess,
    instance: Option<&str>,
) -> Result<Vec<ObjectRecord>, AccessError> {
    access.all_objects(proof, None, instance)
}

/// The SOP instance UIDs of the current reports that [`Access::objects`] leaves out of a study. Whoever is given its
/// files must be told. Blocks for the disk.
pub fn withheld_reports(access: &Access, proof: &StudyAccess) -> Result<Vec<String>, AccessError> {
    withheld_among(access.archive(), &access.all_objects(proof, None, None)?)
}

/// Like [`withheld_reports`], among all objects of a study.
pub fn withheld_among(archive: &Archive, objects: &[ObjectRecord]) -> Result<Vec<String>, AccessError> {
    let mut marked = Vec::new();
    for ObjectRecord { description, receipt, .. } in objects {
        if has_withdrawn_finding(archive.catalogue().view(), description, receipt.fetched_from.as_deref())? {
            marked.push(description.sop_instance.clone());
        }
    }
    if !marked.is_empty() {
        let standings = archive.report_standings(objects);
        marked.retain(|sop| standings.get(sop) != Some(&Standing::Replaced));
    }
    Ok(marked)
}

/// Like [`Archive::read_reports`], without warnings, which a parser would take for the doctor's advice.
pub fn reports_to_parse(archive: &Archive, objects: Vec<ObjectRecord>) -> Vec<StoredReport> {
    archive.read_as_stored(objects)
}

/// The warning that evicted images cannot be read from this copy, if there is one.
pub fn read_warning(cold: &Cold, copy: &str) -> Option<Message> {
    cold.read_warning(copy)
}

/// Like [`Archive::missing_images`], with the studies that damage has made incomplete. Blocks for the disk.
pub fn images_to_resend(archive: &Archive) -> anyhow::Result<MissingImages> {
    Ok(archive.images_to_resend()?)
}
