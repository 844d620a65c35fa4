//! Decides whether an object may be a result that came through a PACS.
//!
//! Catalogue key, after `ZA`: `s<study>` the [`Suspects`] of a study for which a PACS may have results.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::capture;
use tessera_storage::engine::View;

use super::forwarded::{has_result_class, is_of, is_picture, is_titled_as_result};
use super::{Algorithm, MARKED_RECEIPT, Mode, Result, Task, UNCERTAIN_RECEIPT, Verdict};
use super::{all, is_result, jobs, key, output, source};
use crate::catalogue::keys::read;
use crate::catalogue::{self, Description, ObjectRecord, annotations};

/// The series that were results or were kept out.
pub(super) type Suspects = BTreeMap<[u8; 8], Suspect>;

/// The order of fields is part of the journal's format.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Suspect {
    pub rejection: Option<Verdict>,
    /// The label and task of the algorithm that made it, and whether that ran unseen.
    pub maker: Option<(String, Task, bool)>,
}

/// Values of Image Type that scanners give their own reconstructions.
const ROUTINE_TYPES: [&str; 13] = [
    "LOCALIZER",
    "REFORMATTED",
    "MPR",
    "SPO",
    "MIP",
    "PROJECTION",
    "PJN",
    "ADC",
    "DIFFUSION",
    "DIXON",
    "SUB",
    "DOSE",
    "PROT",
];
const ROUTINE_TITLES: [&str; 6] =
    ["DOSE REPORT", "DOSE INFO", "DOSE RECORD", "EXAM SUMMARY", "PATIENT PROTOCOL", "剂量报告"];
/// Key object selections and structured dose reports.
const EXEMPT_CLASSES: [&str; 2] = ["88.59", "88.67"];
/// These do not tell what was examined.
const GENERAL_MODALITIES: [&str; 9] = ["", "OT", "SC", "SR", "DOC", "SEG", "PR", "RTSTRUCT", "M3D"];

/// Whether a series is named like the dose report or protocol page that a scanner adds to each examination.
pub(crate) fn has_routine_title(series: &Description) -> bool {
    let title = series.series_description.to_uppercase();
    ROUTINE_TITLES.iter().any(|routine| title.contains(routine))
}

/// What an object claims to be.
enum Claim {
    Acquired,
    /// A scanner's reconstruction, dose page or raw data.
    Routine,
    /// A secondary radiograph or video frame. Some devices write nothing else.
    Captured,
    Derived,
}

impl Claim {
    fn of(object: &ObjectRecord, image_type: &str) -> Self {
        let it = &object.description;
        let has = |word: &str| image_type.split(['\\', ' ', '_']).any(|it| it.eq_ignore_ascii_case(word));
        let is_planar = matches!(&*it.modality, "CR" | "DX" | "MG" | "US" | "ES" | "XA" | "RF");
        if has_result_class(object) && !is_picture(object) {
            Self::Derived
        } else if has_routine_title(it) {
            Self::Routine
        } else if is_planar && (is_picture(object) || has("SECONDARY")) {
            Self::Captured
        } else if is_picture(object) {
            Self::Derived
        } else if it.rows > 0 && (is_planar || !has("DERIVED")) {
            Self::Acquired
        } else if it.rows == 0 || ROUTINE_TYPES.into_iter().any(has) {
            Self::Routine
        } else {
            Self::Derived
        }
    }
}

pub(super) fn suspects_key(study: &str) -> Vec<u8> {
    key(b's', study, &[])
}

pub(super) fn suspects(view: &dyn View, study: &str) -> Result<Option<Suspects>> {
    read(view, &suspects_key(study))
}

pub(super) fn series_id(it: &Description) -> [u8; 8] {
    blake3::hash(it.series.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

fn is_suspect(view: &dyn View, it: &Description) -> Result<bool> {
    Ok(suspects(view, &it.study)?.is_some_and(|all| all.contains_key(&series_id(it))))
}

/// The algorithms of an object's site that also send to a PACS.
fn forwarders(view: &dyn View, object: &ObjectRecord) -> Result<Vec<Algorithm>> {
    let mut found = all(view)?;
    found.retain(|it| it.sends_to_pacs);
    if !found.is_empty() {
        let study = catalogue::study(view, &object.description.study)?;
        found.retain(|it| it.site.as_str() == study.as_ref().map_or(&object.receipt.site, |it| &it.site));
    }
    Ok(found)
}

/// Whether a PACS may have results for an object's study. It may have sent the study to an algorithm itself.
pub(super) fn is_exposed(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    let (it, algorithms) = (&object.description, forwarders(view, object)?);
    let is_noted = suspects(view, &it.study)?.is_some();
    if is_noted || algorithms.is_empty() {
        return Ok(is_noted);
    }
    let mut modalities = vec![it.modality.clone()];
    modalities.extend(catalogue::study(view, &it.study)?.into_iter().flat_map(|it| it.modalities));
    modalities.retain(|it| !GENERAL_MODALITIES.contains(&it.as_str()));
    let takes = |by: &Algorithm| modalities.is_empty() || modalities.iter().any(|it| by.rule.takes(it));
    let jobs = jobs(view, &it.study)?;
    let was_sent = |by: &Algorithm| jobs.iter().any(|job| job.algorithm == by.id());
    Ok(algorithms.iter().any(|by| (by.mode != Mode::Stopped && takes(by)) || was_sent(by)))
}

/// Whether an administrator vouches for one of an object's names.
fn is_listed(view: &dyn View, object: &ObjectRecord, names: &[&String]) -> Result<bool> {
    let is_stated = |listed: &String| names.iter().any(|it| source::folded(it) == source::folded(listed));
    Ok(all(view)?.iter().any(|it| it.site.as_str() == object.receipt.site && it.trusted_sources.iter().any(is_stated)))
}

/// Whether this node made an object, or its sender is trusted.
fn has_trusted_sender(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    let (it, sender) = (&object.description, &object.receipt.calling_ae);
    Ok((sender.is_empty() && (it.manufacturer == "Tessera" || it.device_model == capture::MODEL))
        || is_listed(view, object, &[sender])?)
}

/// An algorithm may copy these, so its mark outranks them.
fn has_trusted_content(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    is_listed(view, object, &[&object.description.device_model, &object.description.series_description])
}

fn is_marked(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    let algorithms = forwarders(view, object)?;
    Ok(algorithms.iter().flat_map(|it| &it.result_marks).any(|mark| source::has_mark(&object.description, mark)))
}

/// Whether only a mark had an object held, and that mark is gone.
pub(super) fn was_marked_wrongly(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    Ok(object.receipt.version == MARKED_RECEIPT && !is_marked(view, object)?)
}

/// Whether the study has got the beginning of a held object's series after all: an operator has released it from the
/// quarantine, or it came after a mark was corrected. Half a series would pass for a whole one.
fn completes_series(view: &dyn View, held: &ObjectRecord) -> Result<bool> {
    let identity =
        |it: &Description| [&it.series, &it.sop_class, &it.series_number, &it.series_description].map(String::clone);
    let mut series = catalogue::series_of(view, &held.description.study)?.into_iter().map(|it| it.description);
    let Some(first) = series.find(|it| identity(it) == identity(&held.description)) else { return Ok(false) };
    let Some(first) = catalogue::object(view, &first.sop_instance)? else { return Ok(false) };
    Ok(output(view, &first.description)?.is_none()
        && (first.receipt.version == held.receipt.version || was_marked_wrongly(view, held)?))
}

/// Whether a held object no longer needs a doctor. The removal of a mark alone does not show that it was wrong.
pub(super) fn is_cleared(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    // Lost or withdrawn settings clear nothing.
    let has_settings = forwarders(view, object)?.iter().any(|it| it.mode != Mode::Stopped);
    Ok(!is_suspect(view, &object.description)?
        && (has_trusted_sender(view, object)?
            || (has_trusted_content(view, object)? && !is_marked(view, object)?)
            || (has_settings && !is_exposed(view, object)?)
            || completes_series(view, object)?))
}

fn annotates_copy(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    match catalogue::study(view, &object.description.study)? {
        None => Ok(annotations::disposition(view, object)?.is_some()),
        Some(own) if own.site == object.receipt.site => Ok(false),
        Some(own) => annotations::is_for_copy(view, &own, &object.receipt.site, &object.description),
    }
}

/// The version of an arriving object's receipt, if it may be a result.
pub(super) fn doubt(view: &dyn View, object: &ObjectRecord, image_type: &str) -> Result<Option<u8>> {
    if object.receipt.fetched_from.is_some() || !is_exposed(view, object)? || annotates_copy(view, object)? {
        return Ok(None);
    }
    if is_suspect(view, &object.description)? {
        return Ok(Some(UNCERTAIN_RECEIPT));
    }
    if has_trusted_sender(view, object)? {
        return Ok(None);
    }
    let is_exempt = is_of(&EXEMPT_CLASSES, object) || has_trusted_content(view, object)?;
    if !is_exempt && is_unlike_acquisition(view, object, image_type)? {
        return Ok(Some(UNCERTAIN_RECEIPT));
    }
    Ok(is_marked(view, object)?.then_some(MARKED_RECEIPT))
}

/// Compares an object with the series that its study has.
fn is_unlike_acquisition(view: &dyn View, object: &ObjectRecord, image_type: &str) -> Result<bool> {
    let (it, mut acquired, mut is_only_series) = (&object.description, Vec::<Description>::new(), true);
    for known in catalogue::series_of(view, &it.study)?.into_iter().map(|it| it.description) {
        is_only_series &= known.series == it.series;
        // An accepted result does not vouch for the next one.
        if known.rows > 0 && !is_result(view, &known)? {
            acquired.push(known);
        }
    }
    let alike = Vec::from_iter(acquired.iter().filter(|known| source::is_same(known, it)));
    let continues = alike.iter().any(|known| known.series == it.series && known.sop_class == it.sop_class);
    let has_other_source = alike.is_empty() && !acquired.is_empty();
    let stands_out = has_other_source || is_titled_as_result(it);
    Ok(match Claim::of(object, image_type) {
        Claim::Derived => true,
        _ if continues => false,
        Claim::Captured => stands_out || !is_only_series,
        Claim::Routine => stands_out,
        // Until the study was complete, its first series may be the result. That is numbered after its input.
        Claim::Acquired => {
            let number = |it: &Description| it.series_number.trim().parse::<i64>().ok();
            let is_input = |known: &Description| known.modality == it.modality && number(known) <= number(it);
            (has_other_source && acquired.iter().any(is_input))
                || (stands_out && jobs(view, &it.study)?.iter().any(|job| job.attempts > 0))
        }
    })
}
