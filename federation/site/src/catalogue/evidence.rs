//! Evidence copies: the objects of another site's study that a clinical decision rested on.
//!
//! They outlast the working copy that they were taken from, and no gateway shows them. Their keys in the table
//! [`COPIES`] are `E<study>\0<copy><sop>`.
//!
//! A *pin* is such a copy of an own study, which is kept for another site's report. Its revision is 0.

use std::collections::BTreeSet;

use tessera_storage::engine::{Batch, View};

use super::copies::{self, COPIES, CopyId, CopyRecord};
use super::{CatalogueError, ObjectRecord, STUDY_OBJECTS_MAX};

/// Evidence copies of one study whose objects are protected from deletion.
const REVISIONS_MAX: usize = 1_000;
pub(crate) const PIN_REVISION: u32 = 0;

fn study_prefix(study: &str) -> Vec<u8> {
    [b"E", study.as_bytes(), b"\0"].concat()
}

/// Adds the records that keep a complete copy's objects, and returns how many. The caller holds the study's lock.
pub fn keep(view: &dyn View, copy: &CopyRecord, batch: &mut Batch) -> Result<u32, CatalogueError> {
    let objects = copies::objects(view, &copy.id, None)?;
    objects.iter().for_each(|it| put(batch, &copy.id, it));
    Ok(objects.len() as u32)
}

pub(super) fn object_key(study: &str, copy: &CopyId, sop: &str) -> Vec<u8> {
    [study_prefix(study), copy.bytes(), sop.as_bytes().to_vec()].concat()
}

/// Whether this key of an object is a pin's.
pub(super) fn is_pin(name: &[u8], object: &ObjectRecord) -> bool {
    let copy = name.strip_suffix(object.description.sop_instance.as_bytes());
    copy.is_some_and(|it| it.ends_with(&PIN_REVISION.to_be_bytes()))
}

/// Lists a stored object in an evidence copy.
pub fn put(batch: &mut Batch, copy: &CopyId, object: &ObjectRecord) {
    copies::store(batch, object_key(&object.description.study, copy, &object.description.sop_instance), object);
}

/// Takes an object out of an evidence copy. Its bytes are deleted unless something else has them too.
pub fn remove(batch: &mut Batch, copy: &CopyId, object: &ObjectRecord) {
    batch.delete(COPIES, object_key(&object.description.study, copy, &object.description.sop_instance));
    super::removal::free(batch, object);
}

pub(crate) fn object(
    view: &dyn View,
    study: &str,
    copy: &CopyId,
    sop: &str,
) -> Result<Option<ObjectRecord>, CatalogueError> {
    view.get(COPIES, &object_key(study, copy, sop))?.map(|it| copies::load(&it)).transpose()
}

pub fn objects(view: &dyn View, study: &str, copy: &CopyId) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let pairs = view.scan_prefix(COPIES, &[study_prefix(study), copy.bytes()].concat(), STUDY_OBJECTS_MAX)?;
    pairs.iter().map(|(_, value)| copies::load(value)).collect()
}

/// The hashes of the objects in all of a study's evidence copies.
pub fn hashes(view: &dyn View, study: &str) -> Result<BTreeSet<[u8; 32]>, CatalogueError> {
    Ok(of_study(view, study)?.iter().map(|it| it.hash).collect())
}

pub(super) fn of_study(view: &dyn View, study: &str) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let pairs = view.scan_prefix(COPIES, &study_prefix(study), REVISIONS_MAX * STUDY_OBJECTS_MAX)?;
    pairs.iter().map(|(_, value)| copies::load(value)).collect()
}

/// Deletes an evidence copy, and frees its bytes.
pub fn delete(view: &dyn View, study: &str, copy: &CopyId, batch: &mut Batch) -> Result<(), CatalogueError> {
    for (name, value) in view.scan_prefix(COPIES, &[study_prefix(study), copy.bytes()].concat(), STUDY_OBJECTS_MAX)? {
        batch.delete(COPIES, name);
        super::removal::free(batch, &copies::load(&value)?);
    }
    Ok(())
}
