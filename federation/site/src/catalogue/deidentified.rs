//! The objects of de-identified copies. No search, history, worklist or figure reads them.
//!
//! Their keys in the table [`COPIES`] are `P<study>\0<site>\0<series>\0<sop>`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_storage::engine::{Batch, View};

use super::copies::{self, COPIES};
use super::{CatalogueError, Description, ObjectRecord, STUDY_OBJECTS_MAX, StudyRecord, key};

/// A copy's new Study Instance UID, and the site of this node that has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CopyKey {
    pub uid: String,
    pub site: SiteId,
}

impl CopyKey {
    pub fn new(uid: &str, site: &SiteId) -> Self {
        Self { uid: uid.to_owned(), site: site.clone() }
    }

    pub(crate) fn bytes(&self) -> Vec<u8> {
        self.with("")
    }

    fn with(&self, rest: &str) -> Vec<u8> {
        key(b'P', &[self.uid.as_bytes(), self.site.as_str().as_bytes(), rest.as_bytes()])
    }
}

pub fn put(batch: &mut Batch, copy: &CopyKey, object: &ObjectRecord) {
    let Description { series, sop_instance, .. } = &object.description;
    copies::store(batch, copy.with(&format!("{series}\0{sop_instance}")), object);
}

/// The objects of a copy, of one series, or one instance of a series, ordered by series.
pub fn objects(
    view: &dyn View,
    copy: &CopyKey,
    series: Option<&str>,
    instance: Option<&str>,
) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let series = series.map(|it| format!("{it}\0")).unwrap_or_default();
    if let Some(sop) = instance {
        return view.get(COPIES, &copy.with(&(series + sop)))?.iter().map(|it| copies::load(it)).collect();
    }
    view.scan_prefix(COPIES, &copy.with(&series), STUDY_OBJECTS_MAX)?.iter().map(|(_, it)| copies::load(it)).collect()
}

/// The hashes that the copies with this UID need, at any of the node's sites.
pub fn hashes(view: &dyn View, uid: &str) -> Result<BTreeSet<[u8; 32]>, CatalogueError> {
    let pairs = view.scan_prefix(COPIES, &key(b'P', &[uid.as_bytes(), b""]), 1_000 * STUDY_OBJECTS_MAX)?;
    pairs.iter().map(|(_, value)| copies::load(value).map(|it: ObjectRecord| it.hash)).collect()
}

/// Deletes all objects but those with the `kept` hashes, and frees their bytes.
pub(crate) fn delete(
    view: &dyn View,
    copy: &CopyKey,
    kept: &BTreeSet<[u8; 32]>,
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    for (name, value) in view.scan_prefix(COPIES, &copy.bytes(), STUDY_OBJECTS_MAX)? {
        let object: ObjectRecord = copies::load(&value)?;
        if !kept.contains(&object.hash) {
            batch.delete(COPIES, name);
            super::removal::free(batch, &object);
        }
    }
    Ok(())
}

pub(crate) fn summary(view: &dyn View, copy: &CopyKey, holder: &SiteId) -> Result<StudyRecord, CatalogueError> {
    let mut study = StudyRecord::empty(Description::default(), holder.as_str(), 0);
    super::copy_lifecycle::summarise(&mut study, 1, &objects(view, copy, None, None)?);
    Ok(study)
}
