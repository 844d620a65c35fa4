//! Marks the filed reports whose critical finding was withdrawn after signing, here and at the sites that fetch them.
//!
//! The marks are in the catalogue, where the archive reads them. They travel beside each offer of the study.
//! A disclosure whose offer lacked one is recalled, so that its readers are told and must fetch the study again.
//!
//! A marked report is read only as text under a warning. Its files cannot carry one, so they are not handed out,
//! and whoever asked for the study's files is told so.

use tessera_clinical::facts::is_report;
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::Reading;
use tessera_federation::wire::v1::Manifest;
use tessera_storage::engine::{Batch, View};

use crate::Result;
use crate::catalogue::feed::Change;
use crate::catalogue::{self, Catalogue, CatalogueError, Description, ObjectRecord, retired};

/// Before the report's SOP instance UID and, for a fetched one, its holder.
const PREFIX: &[u8] = b"Zw";

fn key(sop: &str, holder: Option<&str>) -> Vec<u8> {
    [PREFIX, sop.as_bytes(), b"/", holder.unwrap_or_default().as_bytes()].concat()
}

/// No UID begins with `#`.
fn disclosure_key(disclosure: DisclosureId) -> Vec<u8> {
    let mut key = PREFIX.to_vec();
    key.push(b'#');
    key.extend_from_slice(disclosure.as_bytes());
    key
}

fn is_marked(view: &dyn View, key: &[u8]) -> Result<bool, CatalogueError> {
    Ok(catalogue::read::<bool>(view, key)?.is_some())
}

/// Writes a new mark together with `batch`. A withdrawal is final, so no mark is ever removed.
fn mark(catalogue: &Catalogue, key: Vec<u8>, mut batch: Batch) -> Result<()> {
    if !is_marked(catalogue.view(), &key)? {
        catalogue::store(&mut batch, key, &true);
        catalogue.submit(batch)?;
    }
    Ok(())
}

/// It covers no object, so earlier releases ignore it.
fn offered_mark(place: u32) -> Reading {
    Reading { first: place, count: 0, character_set: "FINDING WITHDRAWN".into() }
}

/// The SOP instance UIDs of a manifest's reports, with their places.
fn reports_in(manifest: &Manifest) -> Vec<(u32, &str)> {
    let reports = (0u32..).zip(&manifest.objects).filter(|(_, listed)| is_report(listed.sop_class.as_str()));
    reports.map(|(place, listed)| (place, listed.sop_instance.as_str())).collect()
}

/// Marks a report of an own study, and has the study's disclosures checked.
pub(crate) fn mark_withdrawn_finding(catalogue: &Catalogue, sop: &str) -> Result<()> {
    let mut batch = Batch::new();
    if let Some(filed) = catalogue::object(catalogue.view(), sop)? {
        Change::Study(filed.description.study).note(&mut batch);
    }
    mark(catalogue, key(sop, None), batch)
}

/// Whether an object is a marked report. `holder` is the site that it was fetched from.
pub fn has_withdrawn_finding(
    view: &dyn View,
    object: &Description,
    holder: Option<&str>,
) -> Result<bool, CatalogueError> {
    Ok(is_report(&object.sop_class) && is_marked(view, &key(&object.sop_instance, holder))?)
}

/// The objects that may be handed out as files.
pub fn without_withdrawn_findings(
    view: &dyn View,
    objects: Vec<ObjectRecord>,
) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let mut unmarked = Vec::with_capacity(objects.len());
    for object in objects {
        if !has_withdrawn_finding(view, &object.description, object.receipt.fetched_from.as_deref())? {
            unmarked.push(object);
        }
    }
    Ok(unmarked)
}

/// How many reports of an own study are marked. It includes those that have left the study, so it never falls.
pub(crate) fn marked_count(view: &dyn View, study: &str) -> Result<usize> {
    // Each filed report has a series of its own.
    let present = catalogue::series_of(view, study)?.into_iter().map(|series| series.description);
    let gone = retired::of_study(view, study)?.into_iter().map(|retired| retired.object.description);
    let mut count = 0;
    for object in present.chain(gone) {
        count += usize::from(has_withdrawn_finding(view, &object, None)?);
    }
    Ok(count)
}

/// For the offer of an own study.
pub(crate) fn withdrawal_marks(view: &dyn View, manifest: &Manifest) -> Result<Vec<Reading>> {
    let mut marks = Vec::new();
    for (place, sop) in reports_in(manifest) {
        if is_marked(view, &key(sop, None))? {
            marks.push(offered_mark(place));
        }
    }
    Ok(marks)
}

/// Records how many marks a disclosure's offer had.
pub(crate) fn note_offered_marks(catalogue: &Catalogue, disclosure: DisclosureId, count: usize) -> Result<()> {
    if count > 0 {
        let mut batch = Batch::new();
        catalogue::store(&mut batch, disclosure_key(disclosure), &count);
        catalogue.submit(batch)?;
    }
    Ok(())
}

/// Whether a report of a disclosed manifest was marked after the offer.
pub(crate) fn has_unoffered_mark(view: &dyn View, disclosure: DisclosureId, manifest: &Manifest) -> Result<bool> {
    let offered = catalogue::read::<usize>(view, &disclosure_key(disclosure))?.unwrap_or(0);
    Ok(withdrawal_marks(view, manifest)?.len() > offered)
}

/// Stores the marks of another site's offer.
pub fn keep_withdrawal_marks(catalogue: &Catalogue, manifest: &Manifest, readings: &[Reading]) -> Result<()> {
    for (place, sop) in reports_in(manifest) {
        if readings.contains(&offered_mark(place)) {
            mark(catalogue, key(sop, Some(manifest.site.as_str())), Batch::new())?;
        }
    }
    Ok(())
}
