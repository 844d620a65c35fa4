//! Evidence copies: the objects of another site's study that a clinical decision rested on.
//!
//! They outlast the working copy that they were taken from, and no gateway shows them. Their keys in the table
//! [`COPIES`] are `E<study>\0<copy><sop>`.

use std::collections::BTreeSet;

use tessera_storage::engine::{Batch, View};

use super::copies::{self, COPIES, CopyId, CopyRecord};
use super::{CatalogueError, ObjectRecord, STUDY_OBJECTS_MAX};

/// Evidence copies of one study whose objects are protected from deletion.
const REVISIONS_MAX: usize = 1_000;

fn study_prefix(study: &str) -> Vec<u8> {
    [b"E", study.as_bytes(), b"\0"].concat()
}

/// Adds the records that keep a complete copy's objects, and returns how many. The caller holds the study's lock.
pub fn keep(view: &dyn View, copy: &CopyRecord, batch: &mut Batch) -> Result<u32, CatalogueError> {
    let prefix = [study_prefix(&copy.study.description.study), copy.id.bytes()].concat();
    let objects = copies::objects(view, &copy.id, None)?;
    for object in &objects {
        copies::store(batch, [&prefix, object.description.sop_instance.as_bytes()].concat(), object);
    }
    Ok(objects.len() as u32)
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
