//! Holds that pause the disclosure of a study while it may be catalogued under the wrong patient.
//!
//! Catalogue keys: `c<study>\0<quarantine key>` an object of the study was resent under another patient ID and awaits
//! review; `k<study>` the study was corrected and its old ledger record is not withdrawn yet; `c` alone marks a
//! catalogue that has these keys. `c<study>\0\xff<device>` a PACS lists the study under other patients, which is its
//! *claim*; `H\x06<study>\0<device>` the patients whom an operator has ruled out.

use tessera_storage::engine::{Batch, Engine, View};

use super::keys::{self, CATALOGUE, PAGE, key};
use super::quarantine::{self, Item, Reason};
use super::replay::{lost_correction, uncorrected_studies};
use super::{
    Catalogue, CatalogueError, Description, LocalPatient, ObjectRecord, Quarantine, STUDY_OBJECTS_MAX, patient_of,
    queries, reopen, summary,
};

/// Patients that are kept of one claim, and as ruled out.
const CLAIMED_MAX: usize = 16;
/// Takes a PACS's place in the claim of an undone merge. No AE title has a backslash.
pub(crate) const UNDONE_MERGE: &str = "\\merge";

fn resend_prefix(study: &str) -> Vec<u8> {
    key(b'c', &[study.as_bytes(), b""])
}

pub(super) fn resend_key(object: &ObjectRecord) -> Vec<u8> {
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
    Ok(is_corrected(view, study)? || is_disputed(view, study)?)
}

/// Whether a resend, a PACS, an undone merge or a lost correction names another patient, and nobody has decided yet.
pub fn is_disputed(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(!view.scan_prefix(CATALOGUE, &resend_prefix(study), 1)?.is_empty() || lost_correction(view, study)?.is_some())
}

fn claim_key(study: &str, device: &str) -> Vec<u8> {
    [&resend_prefix(study), &b"\xff"[..], device.as_bytes()].concat()
}

fn dismissed_key(study: &str, device: &str) -> Vec<u8> {
    [b"H\x06", study.as_bytes(), b"\0", device.as_bytes()].concat()
}

/// Each PACS that lists the study under other patients, with what it lists.
pub fn claims(view: &dyn View, study: &str) -> Result<Vec<(String, Vec<Description>)>, CatalogueError> {
    keys::read_all(view, &claim_key(study, ""), PAGE)
}

/// The other patients whose study it may be, because their merge with its patient was undone.
pub(crate) fn unmerged(view: &dyn View, study: &str) -> Result<Vec<Description>, CatalogueError> {
    let claim: Option<(String, Vec<Description>)> = keys::read(view, &claim_key(study, UNDONE_MERGE))?;
    Ok(claim.map(|(_, patients)| patients).unwrap_or_default())
}

/// The study as claims and resends describe it, the newest resend last.
pub fn disputing(view: &dyn View, study: &str) -> Result<Vec<Description>, CatalogueError> {
    let resent = resends(view, study)?.into_iter().map(|item| item.record.description);
    Ok(claims(view, study)?
        .into_iter()
        .flat_map(|(_, listed)| listed)
        .chain(lost_correction(view, study)?)
        .chain(resent)
        .collect())
}

pub(crate) fn dismissed(view: &dyn View, study: &str, device: &str) -> Result<Vec<LocalPatient>, CatalogueError> {
    Ok(keys::read(view, &dismissed_key(study, device))?.unwrap_or_default())
}

/// Ends the claims on a study that an operator keeps or moves, and returns whether there were any. The PACS may go on
/// listing their patients, and the present one, without raising them again.
pub fn dismiss_claims(view: &dyn View, study: &str, batch: &mut Batch) -> Result<bool, CatalogueError> {
    let (claims, present) = (claims(view, study)?, queries::study(view, study)?.map(|it| it.patient));
    for (device, listed) in &claims {
        let patients = listed.iter().map(patient_of).chain(present.clone()).chain(dismissed(view, study, device)?);
        keys::store(batch, dismissed_key(study, device), &Vec::from_iter(patients.take(2 * CLAIMED_MAX)));
        batch.delete(CATALOGUE, claim_key(study, device));
    }
    Ok(!claims.is_empty())
}

impl Catalogue {
    /// Records the other patients under whom a PACS lists a study now. Returns whether any of them awaits a decision.
    /// Takes the writer lock.
    pub(crate) fn set_claim(
        &self,
        uid: &str,
        device: &str,
        mut others: Vec<Description>,
    ) -> Result<bool, CatalogueError> {
        let (_writing, mut batch, view) = (self.lock(), Batch::new(), self.view());
        let (dismissed, key) = (dismissed(view, uid, device)?, claim_key(uid, device));
        if others.is_empty() && !dismissed.is_empty() {
            batch.delete(CATALOGUE, dismissed_key(uid, device));
        }
        others.retain(|it| !dismissed.contains(&patient_of(it)));
        others.truncate(CLAIMED_MAX);
        let claim = (!others.is_empty()).then(|| (device.to_owned(), others));
        if claim != keys::read(view, &key)? {
            match &claim {
                Some(claim) => keys::store(&mut batch, key, claim),
                None => _ = batch.delete(CATALOGUE, key),
            }
            queries::study(view, uid)?.iter_mut().for_each(|study| reopen(study, &mut batch));
        }
        if !batch.is_empty() {
            self.submit(batch)?;
        }
        Ok(claim.is_some())
    }

    /// Lifts the holds of retrieved objects whose patient was ruled out, and counts them. They stay in the quarantine.
    pub(crate) fn lift_dismissed(&self, uid: &str, device: &str) -> Result<usize, CatalogueError> {
        let (dismissed, mut items) = (dismissed(self.view(), uid, device)?, resends(self.view(), uid)?);
        items.retain(|item| dismissed.contains(&patient_of(&item.record.description)));
        if !items.is_empty() {
            let mut batch = Batch::new();
            items.iter().for_each(|item| remove_resend(&mut batch, item));
            self.submit(batch)?;
        }
        Ok(items.len())
    }
}

/// The quarantined objects that were resent for this study under another patient ID, oldest first.
pub fn resends(view: &dyn View, study: &str) -> Result<Vec<Item>, CatalogueError> {
    let prefix = resend_prefix(study);
    let keys = view.scan_prefix(CATALOGUE, &prefix, STUDY_OBJECTS_MAX)?;
    keys.iter().filter_map(|(key, _)| quarantine::item_at(view, &key[prefix.len()..]).transpose()).collect()
}

/// The UIDs of at most `limit` [disputed](is_disputed) studies.
pub fn studies_with_resends(view: &dyn View, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let (mut studies, mut from) = (Vec::new(), b"c\x01".to_vec());
    while studies.len() < limit
        && let Some((key, _)) = view.scan(CATALOGUE, &from, Some(b"d"), 1)?.pop()
    {
        let study = key[1..].split(|byte| *byte == 0).next().unwrap_or_default();
        from = [b"c", study, b"\x01"].concat();
        studies.push(String::from_utf8_lossy(study).into_owned());
    }
    studies.extend(uncorrected_studies(view)?);
    studies.sort();
    studies.dedup();
    studies.truncate(limit);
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
