//! Recognises a result that a PACS forwards before the algorithm's own copy arrives.
//!
//! Catalogue key, after `ZA`: `m<study>\0<sop>` a structured report whose content shows that it is no doctor's.

use tessera_storage::engine::{Batch, View};

use super::{Job, Result, Task, job, jobs, key};
use crate::DAY_MS;
use crate::catalogue::keys::{CATALOGUE, read_all, store};
use crate::catalogue::{self, ObjectRecord};

/// Below the root of storage classes: segmentations and CAD reports.
const RESULT_CLASSES: [&str; 6] = ["66.4", "66.5", "66.7", "88.50", "88.65", "88.69"];
/// The structured reports that doctors and scanners write too.
const GENERAL_CLASSES: [&str; 4] = ["88.11", "88.22", "88.33", "88.34"];

fn is_of(classes: &[&str], object: &ObjectRecord) -> bool {
    object.description.sop_class.strip_prefix("1.2.840.10008.5.1.4.1.1.").is_some_and(|it| classes.contains(&it))
}

/// The jobs that a device's new object could answer, oldest first.
fn awaiting(view: &dyn View, object: &ObjectRecord) -> Result<Vec<Job>> {
    let (it, receipt) = (&object.description, &object.receipt);
    let is_from_device = !receipt.calling_ae.is_empty() && receipt.fetched_from.is_none();
    if !is_from_device || job(view, &it.study, 1)?.is_none() || catalogue::object(view, &it.sop_instance)?.is_some() {
        return Ok(Vec::new());
    }
    let until_ms = |job: &Job| job.due_ms + if job.verdict.is_none() { DAY_MS } else { 0 };
    Ok(jobs(view, &it.study)?
        .into_iter()
        .filter(|job| job.attempts > 0 && receipt.received_ms <= until_ms(job))
        .collect())
}

/// Whether only an object's content can tell if it is a result. The scanner's own reports are none.
pub fn needs_author(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    if !is_of(&GENERAL_CLASSES, object) || awaiting(view, object)?.is_empty() {
        return Ok(false);
    }
    let it = &object.description;
    let scanner = catalogue::study(view, &it.study)?.map(|study| study.description);
    Ok(it.manufacturer.is_empty()
        || scanner.is_some_and(|by| by.manufacturer != it.manufacturer || by.device_model != it.device_model))
}

/// Notes that a report is no doctor's. Submit the batch before the report is classified.
pub fn note_generated(batch: &mut Batch, object: &ObjectRecord) {
    let it = &object.description;
    store(batch, key(b'm', &it.study, it.sop_instance.as_bytes()), &it.sop_instance);
}

/// The jobs of which an ordinary device's object may be a result.
pub(super) fn candidates(view: &dyn View, object: &ObjectRecord) -> Result<Vec<Job>> {
    let it = &object.description;
    let is_generated = is_of(&RESULT_CLASSES, object)
        || (is_of(&GENERAL_CLASSES, object)
            && view.get(CATALOGUE, &key(b'm', &it.study, it.sop_instance.as_bytes()))?.is_some());
    if is_generated { awaiting(view, object) } else { Ok(Vec::new()) }
}

/// The last job, if all are one algorithm's and a doctor can add its results to the study. A guess could show a shadow
/// version's result, or hide a workstation's object.
pub(super) fn attribute(mut candidates: Vec<Job>) -> Option<Job> {
    let last = candidates.pop()?;
    let is_only = candidates.iter().all(|it| it.algorithm == last.algorithm);
    (is_only && !last.is_shadow && last.task == Task::Diagnosis).then_some(last)
}

pub(super) fn delete(view: &dyn View, study: &str, batch: &mut Batch) -> Result<()> {
    for sop in read_all::<String>(view, &key(b'm', study, &[]), usize::MAX)? {
        batch.delete(CATALOGUE, key(b'm', study, sop.as_bytes()));
    }
    Ok(())
}
