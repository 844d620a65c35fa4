//! Recognises a result that a PACS forwards before the algorithm's own copy arrives.
//!
//! Catalogue key, after `ZA`: `e<algorithm>\0<hash>` a manufacturer and model that the algorithm has stated.

use tessera_storage::engine::{Batch, View};

use super::{Job, RESULT_RECEIPT, Result, Task, job, jobs, key};
use crate::DAY_MS;
use crate::catalogue::keys::{CATALOGUE, store};
use crate::catalogue::{self, Description, ObjectRecord};

/// Below the root of storage classes: segmentations and CAD reports.
const RESULT_CLASSES: [&str; 6] = ["66.4", "66.5", "66.7", "88.50", "88.65", "88.69"];
/// The documents that doctors and scanners write too.
const DOCUMENT_CLASSES: [&str; 5] = ["88.11", "88.22", "88.33", "88.34", "104.1"];
/// Secondary captures and presentation states, which workstations save too.
const PICTURE_CLASSES: [&str; 7] = ["7", "7.1", "7.2", "7.3", "7.4", "11.1", "11.2"];
/// Parametric maps, contours, meshes and further presentation states, which are seldom an algorithm's.
const RARE_CLASSES: [&str; 9] = ["11.3", "11.4", "11.8", "30", "91.1", "104.2", "104.3", "104.4", "481.3"];
const PICTURE_PHRASES: [&str; 3] = ["人工智能", "智能分析", "辅助诊断"];

pub(super) fn is_of(classes: &[&str], object: &ObjectRecord) -> bool {
    object.description.sop_class.strip_prefix("1.2.840.10008.5.1.4.1.1.").is_some_and(|it| classes.contains(&it))
}

pub fn is_picture(object: &ObjectRecord) -> bool {
    is_of(&PICTURE_CLASSES, object)
}

fn is_general(object: &ObjectRecord) -> bool {
    is_picture(object) || is_of(&DOCUMENT_CLASSES, object)
}

/// Whether algorithms write objects of this class.
pub(super) fn has_result_class(object: &ObjectRecord) -> bool {
    is_general(object) || is_of(&RESULT_CLASSES, object) || is_of(&RARE_CLASSES, object)
}

pub(super) fn is_titled_as_result(it: &Description) -> bool {
    let title = &it.series_description;
    title.split(|it: char| !it.is_ascii_alphanumeric()).any(|word| word.eq_ignore_ascii_case("AI"))
        || PICTURE_PHRASES.iter().any(|phrase| title.contains(phrase))
}

fn names_scanner(view: &dyn View, it: &Description) -> Result<bool> {
    let scanner = catalogue::study(view, &it.study)?.map(|study| study.description);
    Ok(!it.manufacturer.is_empty()
        && scanner.is_none_or(|by| by.manufacturer == it.manufacturer && by.device_model == it.device_model))
}

fn equipment_key(algorithm: &str, it: &Description) -> Vec<u8> {
    let name = format!("{}\0{}", it.manufacturer, it.device_model);
    key(b'e', algorithm, blake3::hash(name.as_bytes()).as_bytes())
}

/// Remembers the equipment that an algorithm states in what it sends itself, unless it has copied the scanner's.
pub(crate) fn note_equipment(view: &dyn View, object: &ObjectRecord, batch: &mut Batch) -> Result<()> {
    let (it, receipt) = (&object.description, &object.receipt);
    if !receipt.known_sender || it.manufacturer.is_empty() || !(is_general(object) || is_of(&RESULT_CLASSES, object)) {
        return Ok(());
    }
    if let Some(job) = jobs(view, &it.study)?.into_iter().rfind(|job| job.senders.contains(&receipt.calling_ae))
        && !names_scanner(view, it)?
    {
        store(batch, equipment_key(&job.algorithm, it), &true);
    }
    Ok(())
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
pub(super) fn needs_author(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    Ok(is_general(object) && !awaiting(view, object)?.is_empty() && !names_scanner(view, &object.description)?)
}

/// The jobs of which an ordinary device's object may be a result.
pub(super) fn candidates(view: &dyn View, object: &ObjectRecord) -> Result<Vec<Job>> {
    if !is_general(object) {
        return if is_of(&RESULT_CLASSES, object) { awaiting(view, object) } else { Ok(Vec::new()) };
    }
    let (it, all) = (&object.description, awaiting(view, object)?);
    let mut is_generated = (is_picture(object) && is_titled_as_result(it)) || object.receipt.version == RESULT_RECEIPT;
    for job in &all {
        is_generated |= view.get(CATALOGUE, &equipment_key(&job.algorithm, it))?.is_some() && !names_scanner(view, it)?;
    }
    Ok(if is_generated { all } else { Vec::new() })
}

/// The last job, if all are one algorithm's and a doctor can add its results to the study. A guess could show a shadow
/// version's result, or hide a workstation's object.
pub(super) fn attribute(mut candidates: Vec<Job>) -> Option<Job> {
    let last = candidates.pop()?;
    let is_only = candidates.iter().all(|it| it.algorithm == last.algorithm);
    (is_only && !last.is_shadow && last.task == Task::Diagnosis).then_some(last)
}
