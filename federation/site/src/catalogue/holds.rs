//! Holds that pause the disclosure of a study while it may be catalogued under the wrong patient.
//!
//! Catalogue keys: `c<study>\0<quarantine key>` an object of the study was resent under another patient ID and awaits
//! review; `k<study>` the study was corrected and its old ledger record is not withdrawn yet; `c` alone marks a
//! catalogue that has these keys.

use tessera_storage::engine::{Batch, Engine, View};

use super::keys::{self, CATALOGUE, PAGE, key};
use super::quarantine::{self, Item, Reason};
use super::{CatalogueError, ObjectRecord, Quarantine, STUDY_OBJECTS_MAX, queries, summary};

fn resend_prefix(study: &str) -> Vec<u8> {
    key(b'c', &[study.as_bytes(), b""])
}

fn resend_key(object: &ObjectRecord) -> Vec<u8> {
    [resend_prefix(&object.description.study), keys::quarantine_key(object)].concat()
}

fn correction_key(study: &str) -> Vec<u8> {
    key(b'k', &[study.as_bytes()])
}

pub(super) fn add_resend(batch: &mut Batch, object: &ObjectRecord) {
    batch.put(CATALOGUE, resend_key(object), []);
}

pub(super) fn remove_resend(batch: &mut Batch, item: &Item) {
    batch.delete(CATALOGUE, resend_key(&item.record));
}

pub(super) fn add_correction(batch: &mut Batch, study: &str) {
    batch.put(CATALOGUE, correction_key(study), []);
}

pub fn remove_correction(batch: &mut Batch, study: &str) {
    batch.delete(CATALOGUE, correction_key(study));
}

/// Whether the study was corrected after its ledger record was written.
pub fn is_corrected(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(view.get(CATALOGUE, &correction_key(study))?.is_some())
}

/// Whether the study must not be disclosed now.
pub fn is_paused(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(is_corrected(view, study)? || !view.scan_prefix(CATALOGUE, &resend_prefix(study), 1)?.is_empty())
}

/// The quarantined objects that were resent for this study under another patient ID, oldest first.
pub fn resends(view: &dyn View, study: &str) -> Result<Vec<Item>, CatalogueError> {
    let prefix = resend_prefix(study);
    let keys = view.scan_prefix(CATALOGUE, &prefix, STUDY_OBJECTS_MAX)?;
    keys.iter().filter_map(|(key, _)| quarantine::item_at(view, &key[prefix.len()..]).transpose()).collect()
}

/// The UIDs of at most `limit` studies with a resend that awaits review.
pub fn studies_with_resends(view: &dyn View, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let (mut studies, mut from) = (Vec::new(), b"c\x01".to_vec());
    while studies.len() < limit
        && let Some((key, _)) = view.scan(CATALOGUE, &from, Some(b"d"), 1)?.pop()
    {
        let study = key[1..].split(|byte| *byte == 0).next().unwrap_or_default();
        from = [b"c", study, b"\x01"].concat();
        studies.push(String::from_utf8_lossy(study).into_owned());
    }
    Ok(studies)
}

/// Brings a catalogue of release 8905e2b up to date, once: its resends pause their studies, and studies in which a
/// variant was released get that variant's attributes.
pub(super) fn upgrade(engine: &dyn Engine) -> Result<(), CatalogueError> {
    if engine.get(CATALOGUE, b"c")?.is_some() {
        return Ok(());
    }
    let mut resent = Vec::new();
    let is_resend = |item: &Item| item.reason == Reason::Quarantined(Quarantine::StudyOfAnotherPatient);
    quarantine::walk(engine, |item| resent.extend(is_resend(&item).then_some(item.record)))?;
    let mut batch = Batch::new();
    for object in resent {
        // One that only lacks the issuer can simply be released now.
        if let Some(study) = queries::study(engine, &object.description.study)?
            && !summary::is_same_patient(engine, &study, &object.description)?
        {
            add_resend(&mut batch, &object);
        }
    }
    let mut from = b"z".to_vec();
    while let page = engine.scan(CATALOGUE, &from, Some(b"{"), PAGE)?
        && let Some((last, _)) = page.last()
    {
        from = [last.as_slice(), b"\0"].concat();
        for (_, superseded) in &page {
            summary::mark_stale(&mut batch, &keys::load::<ObjectRecord>(superseded)?.description.study);
        }
    }
    batch.put(CATALOGUE, b"c", []);
    engine.submit(batch)?;
    Ok(())
}
