//! Decides whether an object may be a result that came through a PACS.
//!
//! Catalogue key, after `ZA`: `s<study>` the [`Suspects`] of a study for which a PACS may have results.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::capture;
use tessera_storage::engine::View;

use super::forwarded::{has_result_class, is_of, is_picture, is_titled_as_result};
use super::{Algorithm, Mode, Result, Task, Verdict, all, jobs, key, output, source};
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
const ROUTINE_TYPES: [&str; 12] =
    ["LOCALIZER", "REFORMATTED", "MPR", "MIP", "PROJECTION", "PJN", "ADC", "DIFFUSION", "DIXON", "SUB", "DOSE", "PROT"];
const ROUTINE_TITLES: [&str; 5] = ["DOSE REPORT", "DOSE INFO", "DOSE RECORD", "PATIENT PROTOCOL", "剂量报告"];
/// Key object selections and structured dose reports.
const EXEMPT_CLASSES: [&str; 2] = ["88.59", "88.67"];
/// These do not tell what was examined.
const GENERAL_MODALITIES: [&str; 9] = ["", "OT", "SC", "SR", "DOC", "SEG", "PR", "RTSTRUCT", "M3D"];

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
        let (it, title) = (&object.description, object.description.series_description.to_uppercase());
        let has = |word: &str| image_type.split(['\\', ' ', '_']).any(|it| it.eq_ignore_ascii_case(word));
        let is_planar = matches!(&*it.modality, "CR" | "DX" | "MG" | "US" | "ES" | "XA" | "RF");
        if has_result_class(object) && !is_picture(object) {
            Self::Derived
        } else if ROUTINE_TITLES.iter().any(|it| title.contains(it)) {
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

/// Whether this node made an object, or an administrator vouches for its sender, model or series description.
fn is_trusted(view: &dyn View, ObjectRecord { description: it, receipt, .. }: &ObjectRecord) -> Result<bool> {
    let stated = [&receipt.calling_ae, &it.device_model, &it.series_description];
    let is_stated = |name: &String| stated.iter().any(|it| it.eq_ignore_ascii_case(name));
    Ok((receipt.calling_ae.is_empty() && (it.manufacturer == "Tessera" || it.device_model == capture::MODEL))
        || all(view)?.iter().any(|it| it.site.as_str() == receipt.site && it.trusted_sources.iter().any(is_stated)))
}

/// Whether a held object's source has become trusted, or its study has turned out to be of another modality.
pub(super) fn is_cleared(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    // Lost or withdrawn settings clear nothing.
    let has_settings = forwarders(view, object)?.iter().any(|it| it.mode != Mode::Stopped);
    Ok(!is_suspect(view, &object.description)?
        && (is_trusted(view, object)? || (has_settings && !is_exposed(view, object)?)))
}

fn annotates_copy(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    match catalogue::study(view, &object.description.study)? {
        None => Ok(annotations::disposition(view, object)?.is_some()),
        Some(own) if own.site == object.receipt.site => Ok(false),
        Some(own) => annotations::is_for_copy(view, &own, &object.receipt.site, &object.description),
    }
}

/// Whether an arriving object may be a result.
pub(super) fn is_uncertain(view: &dyn View, object: &ObjectRecord, image_type: &str) -> Result<bool> {
    let it = &object.description;
    if object.receipt.fetched_from.is_some() || !is_exposed(view, object)? || annotates_copy(view, object)? {
        return Ok(false);
    }
    if is_suspect(view, it)? {
        return Ok(true);
    }
    if is_trusted(view, object)? {
        return Ok(false);
    }
    if forwarders(view, object)?.iter().flat_map(|by| &by.result_marks).any(|mark| source::has_mark(it, mark)) {
        return Ok(true);
    }
    Ok(!is_of(&EXEMPT_CLASSES, object) && is_unlike_acquisition(view, object, image_type)?)
}

/// Compares an object with the series that its study has.
fn is_unlike_acquisition(view: &dyn View, object: &ObjectRecord, image_type: &str) -> Result<bool> {
    let (it, mut acquired, mut is_only_series) = (&object.description, Vec::<Description>::new(), true);
    for known in catalogue::series_of(view, &it.study)?.into_iter().map(|it| it.description) {
        is_only_series &= known.series == it.series;
        // An accepted result does not vouch for the next one.
        if known.rows > 0 && output(view, &known)?.is_none() {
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
