//! What a harvest knows of a study's reports.
//!
//! A PACS's listing does not say whether a document is a final report. The harvest retrieves each new study, and what
//! is added to it later, so nothing here asks the PACS for more.

use tessera_clinical::facts::is_report;
use tessera_storage::engine::View;

use crate::Result;
use crate::catalogue::algorithms::has_routine_title;
use crate::catalogue::declared::{self, Presence};
use crate::catalogue::{self, StudyRecord};

/// Listings have no SOP class, and some systems file a PDF under `OT`.
const REPORT_MODALITIES: [&str; 3] = ["SR", "DOC", "OT"];

/// Whether a study's PACS lists something that is not here, and that may be a report.
pub(super) fn may_have_unretrieved_report(view: &dyn View, study: &StudyRecord) -> Result<bool> {
    let uid = &study.description.study;
    let Some(entry) = declared::entry(view, uid)? else { return Ok(false) };
    if declared::presence(view, uid)? != Presence::Present {
        return Ok(false);
    }
    if !study.is_declared() {
        // The catalogue does not record what kind of objects a pinned study lacks.
        return Ok(entry.is_unsettled() || declared::is_incomplete(view, uid)?);
    }
    for series in catalogue::series_of(view, uid)? {
        let may_be_report = REPORT_MODALITIES.contains(&series.description.modality.as_str())
            && !has_routine_title(&series.description);
        if may_be_report && declared::objects_held(view, &series.description)? < series.objects.max(1) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether a study has a report from its PACS, and was no new examination when the harvest first listed it.
pub(super) fn has_historic_report(view: &dyn View, uid: &str) -> Result<bool> {
    let Some(entry) = declared::entry(view, uid)? else { return Ok(false) };
    if declared::was_new(view, uid)? {
        return Ok(false);
    }
    let objects = catalogue::objects_of(view, uid, None)?;
    let mut reports = objects.iter().filter(|object| is_report(&object.description.sop_class));
    Ok(reports.any(|report| report.receipt.calling_ae == entry.device))
}
