//! Studies whose records a restore brought without all of their images. They count as incomplete everywhere.
//!
//! Catalogue key: `H\x28<study>` its `Loss`. The order of fields is part of the disk format.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use super::copies::{self, COPIES};
use super::declared::Shortfall;
use super::keys::{PAGE, harvest_key as key};
use super::{
    CATALOGUE, Catalogue, CatalogueError, ObjectRecord, Phase, Retirement, STUDY_OBJECTS_MAX, StudyRecord, holds, load,
    object, read, reopen, retired, store, study,
};

pub(super) const LOSS: u8 = 40;

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Loss {
    /// Current objects without bytes.
    missing: u32,
    /// Whether missing objects were retired. They still count, until they are received again.
    is_written_off: bool,
    /// Accepted results, and objects that may be such, which join the study once their bytes are back.
    unfiled: u32,
}

pub(super) fn shortfall(view: &dyn View, uid: &str) -> Result<Option<Shortfall>, CatalogueError> {
    let Some(loss) = read::<Loss>(view, &key(LOSS, &[uid]))? else { return Ok(None) };
    let objects = study(view, uid)?.map_or(0, |it| it.objects);
    let (held, mut expected) = (objects.saturating_sub(loss.missing), objects.saturating_add(loss.unfiled));
    for it in retired::of_study(view, uid)?.iter().filter(|it| loss.is_written_off && it.why == Retirement::Trimmed) {
        expected += u32::from(object(view, &it.object.description.sop_instance)?.is_none());
    }
    Ok((held < expected).then_some(Shortfall { held, expected }))
}

/// The UIDs of the studies that wait to be sent again.
pub fn studies(view: &dyn View) -> Result<Vec<String>, CatalogueError> {
    let mut studies = Vec::new();
    for (name, value) in view.scan_prefix(CATALOGUE, &key(LOSS, &[]), usize::MAX)? {
        studies.extend((load::<Loss>(&value)?.missing > 0).then(|| String::from_utf8_lossy(&name[2..]).into_owned()));
    }
    Ok(studies)
}

/// An [evidence](super::evidence) or a [de-identified](super::deidentified) copy, as the prefix of its objects' keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeptCopy(Vec<u8>);

impl KeptCopy {
    /// Those that have one of these objects, each with its study's UID. Scans them all.
    pub fn with_any(view: &dyn View, hashes: &BTreeSet<[u8; 32]>) -> Result<BTreeSet<(String, Self)>, CatalogueError> {
        let mut found = BTreeSet::new();
        for kind in *b"EP" {
            let mut from = vec![kind];
            while let page = view.scan(COPIES, &from, Some(&[kind + 1]), PAGE)?
                && let Some((last, _)) = page.last()
            {
                from = [last.as_slice(), b"\0"].concat();
                for (name, value) in &page {
                    let ObjectRecord { description: it, hash, .. } = copies::load(value)?;
                    let own_bytes = it.sop_instance.len() + if kind == b'P' { it.series.len() + 1 } else { 0 };
                    let prefix = &name[..name.len().saturating_sub(own_bytes)];
                    found.extend(hashes.contains(&hash).then(|| (it.study, Self(prefix.to_vec()))));
                }
            }
        }
        Ok(found)
    }

    pub fn is_deidentified(&self) -> bool {
        self.0.starts_with(b"P")
    }

    pub fn objects(&self, view: &dyn View) -> Result<Vec<ObjectRecord>, CatalogueError> {
        view.scan_prefix(COPIES, &self.0, STUDY_OBJECTS_MAX)?.iter().map(|(_, it)| copies::load(it)).collect()
    }
}

impl Catalogue {
    /// Records how many of a study's objects have no bytes.
    pub fn set_missing(&self, uid: &str, missing: u32) -> Result<(), CatalogueError> {
        self.change_loss(uid, |before| Loss { missing, ..before })
    }

    /// The same for accepted results that are not in the study yet.
    pub(crate) fn set_unfiled(&self, uid: &str, unfiled: u32) -> Result<(), CatalogueError> {
        self.change_loss(uid, |before| Loss { unfiled, ..before })
    }

    /// The study is registered again when a loss begins or ends. Takes the writer lock.
    fn change_loss(&self, uid: &str, change: impl FnOnce(Loss) -> Loss) -> Result<(), CatalogueError> {
        let (_writing, mut batch, name) = (self.lock(), Batch::new(), key(LOSS, &[uid]));
        let before: Loss = read(self.view(), &name)?.unwrap_or_default();
        let after = change(before);
        match after {
            loss if loss == before => return Ok(()),
            loss if loss == Loss::default() => _ = batch.delete(CATALOGUE, name),
            loss => store(&mut batch, name, &loss),
        }
        if [before, after].iter().any(|it| it.missing == 0 && it.unfiled == 0)
            && let Some(mut record) = study(self.view(), uid)?.filter(|it| !it.is_declared())
        {
            reopen(&mut record, &mut batch);
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Retires a study's missing objects, in one write with `batch`. Without any other, its ledger record is withdrawn.
    pub fn write_off(&self, mut batch: Batch, uid: &str, sops: &[String], now_ms: u64) -> Result<(), CatalogueError> {
        let _writing = self.lock();
        self.withdraw_predecessors(uid, sops, now_ms)?;
        if let Some(record) = study(self.view(), uid)?.filter(|_| !sops.is_empty()) {
            retired::retire(self.view(), uid, sops, (Retirement::Trimmed, now_ms), &mut batch)?;
            let before: Loss = read(self.view(), &key(LOSS, &[uid]))?.unwrap_or_default();
            store(&mut batch, key(LOSS, &[uid]), &Loss { missing: 0, is_written_off: true, ..before });
            if !record.is_declared() && record.objects as usize == sops.len() {
                // Retiring has made it a declared study, but no PACS is known to have it.
                let (Phase::Complete { revision } | Phase::Receiving { revision }) = record.phase;
                let phase = Phase::Receiving { revision };
                reopen(&mut StudyRecord { objects: 0, series: 0, bytes: 0, phase, ..record }, &mut batch);
                holds::add_correction(&mut batch, uid);
            }
        }
        Ok(self.submit(batch).map(drop)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_frozen() {
        assert_eq!(key(LOSS, &["1.2"]), b"H\x281.2");
        assert_eq!(tessera_consensus::wire::encode(&Loss { missing: 3, is_written_off: true, unfiled: 2 }), [3, 1, 2]);
    }
}
