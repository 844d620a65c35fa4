//! Removes a study from the catalogue in two steps: it is emptied at once, and its record goes when the registrar has
//! withdrawn it from the ledger. An object that arrives in between makes it a study again.
//!
//! Catalogue key: `Z\0<study>` an emptied study.

use std::collections::BTreeSet;

use tessera_storage::engine::{Batch, View};

use super::feed::Change;
use super::keys::{CATALOGUE, PAGE, key, load, object_key, store, study_key};
use super::{
    Catalogue, CatalogueError, ObjectRecord, Phase, RECEIVING_MAX, STUDY_OBJECTS_MAX, StudyRecord, Totals, holds,
    put_totals, queries, reopen, retired,
};

fn emptied_key(study: &str) -> Vec<u8> {
    key(b'Z', &[b"", study.as_bytes()])
}

pub(crate) fn is_emptied(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(view.get(CATALOGUE, &emptied_key(study))?.is_some()
        && queries::study(view, study)?.is_some_and(|it| it.objects == 0))
}

pub(super) fn delete_below(view: &dyn View, kind: u8, study: &str, batch: &mut Batch) -> Result<(), CatalogueError> {
    for (name, _) in view.scan_prefix(CATALOGUE, &key(kind, &[study.as_bytes(), b""]), STUDY_OBJECTS_MAX)? {
        batch.delete(CATALOGUE, name);
    }
    Ok(())
}

/// Takes the current objects out of a study, and returns them. The caller holds the writer lock.
pub(super) fn empty(
    view: &dyn View,
    mut study: StudyRecord,
    mut totals: Totals,
    batch: &mut Batch,
) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let uid = study.description.study.clone();
    let objects = queries::objects_of(view, &uid, None)?;
    objects.iter().for_each(|it| _ = batch.delete(CATALOGUE, object_key(&it.description.sop_instance)));
    super::cache::forget(batch, &uid, &objects);
    super::declared::forget_retrievals(batch, &uid);
    b"ir".iter().try_for_each(|kind| delete_below(view, *kind, &uid, batch))?;
    totals.objects = totals.objects.saturating_sub(objects.len() as u64);
    totals.bytes = totals.bytes.saturating_sub(study.bytes);
    put_totals(batch, &totals);
    (study.series, study.objects, study.bytes) = (0, 0, 0);
    batch.put(CATALOGUE, emptied_key(&uid), []);
    holds::add_correction(batch, &uid);
    reopen(&mut study, batch);
    Ok(objects)
}

/// A study's variants, retired objects and the originals of corrected ones, with their keys.
pub fn other_versions(view: &dyn View, uid: &str) -> Result<Vec<(Vec<u8>, ObjectRecord)>, CatalogueError> {
    let retired = retired::of_study(view, uid)?.into_iter().map(|it| it.object);
    let (all, mut found) = (queries::objects_of(view, uid, None)?.into_iter().chain(retired), Vec::new());
    for sop in BTreeSet::from_iter(all.map(|it| it.description.sop_instance)) {
        for kind in *b"vz" {
            for (name, value) in view.scan_prefix(CATALOGUE, &key(kind, &[sop.as_bytes(), b""]), PAGE)? {
                found.push((name, load::<ObjectRecord>(&value)?));
            }
        }
    }
    found.retain(|(_, it)| it.description.study == uid);
    Ok(found)
}

/// Queues an object like a discarded one: its bytes are deleted unless something else has them too.
pub(super) fn free(batch: &mut Batch, object: &ObjectRecord) {
    store(batch, key(b'g', &[b"Z", &object.hash]), object);
}

/// Empties a study, and frees every version of its objects. The caller holds the writer lock.
pub fn delete(view: &dyn View, study: StudyRecord, batch: &mut Batch) -> Result<(), CatalogueError> {
    let mut totals = queries::totals(view)?;
    for (name, object) in other_versions(view, &study.description.study)? {
        totals.variants = totals.variants.saturating_sub(name.starts_with(b"v").into());
        batch.delete(CATALOGUE, name);
        free(batch, &object);
    }
    super::algorithms::delete(view, &study.description.study, batch)?;
    delete_below(view, b'X', &study.description.study, batch)?;
    empty(view, study, totals, batch)?.iter().for_each(|it| free(batch, it));
    Ok(())
}

/// Deletes an emptied study's record, and returns whether it did. The caller holds the writer lock.
pub(crate) fn finish(view: &dyn View, uid: &str, batch: &mut Batch) -> Result<bool, CatalogueError> {
    let (true, Some(study)) = (is_emptied(view, uid)?, queries::study(view, uid)?) else { return Ok(false) };
    let marks = b"etwAFKRY".map(|kind| key(kind, &[uid.as_bytes()]));
    for name in marks.into_iter().chain(super::summary::index_keys(&study)).chain([study_key(uid), emptied_key(uid)]) {
        batch.delete(CATALOGUE, name);
    }
    batch.delete(CATALOGUE, super::stated_issuers::replacement_key(uid));
    b"ce".iter().try_for_each(|kind| delete_below(view, *kind, uid, batch))?;
    let totals = queries::totals(view)?;
    put_totals(batch, &Totals { studies: totals.studies.saturating_sub(1), ..totals });
    Change::Study(uid.to_owned()).note(batch);
    Ok(true)
}

impl Catalogue {
    /// Reopens the emptied studies that are closed, so that the registrar finishes their removal. Release 0.4 could
    /// close one too early. Takes the writer lock.
    pub(crate) fn reopen_emptied(&self) -> Result<(), CatalogueError> {
        let prefix = emptied_key("");
        for (name, _) in self.view().scan_prefix(CATALOGUE, &prefix, RECEIVING_MAX)? {
            let uid = String::from_utf8_lossy(&name[prefix.len()..]);
            let _writing = self.lock();
            if let Some(mut study) = queries::study(self.view(), &uid)?
                && study.objects == 0
                && matches!(study.phase, Phase::Complete { .. })
            {
                let mut batch = Batch::new();
                reopen(&mut study, &mut batch);
                self.submit(batch)?;
            }
        }
        Ok(())
    }
}

/// The UIDs of the next studies that are undated or dated before `until`, oldest first. `cursor` starts empty.
pub(crate) fn next_dated_before(
    view: &dyn View,
    until: &str,
    cursor: &mut Vec<u8>,
) -> Result<Vec<String>, CatalogueError> {
    let page = view.scan(CATALOGUE, &key(b'd', &[cursor]), Some(&key(b'd', &[until.as_bytes()])), PAGE)?;
    if let Some((last, _)) = page.last() {
        *cursor = [&last[1..], b"\0"].concat();
    }
    let uids = page.iter().filter_map(|(name, _)| name.rsplit(|byte| *byte == 0).next());
    Ok(uids.map(|uid| String::from_utf8_lossy(uid).into_owned()).collect())
}
