//! Studies whose records a restore brought without all of their images. They count as incomplete everywhere.
//!
//! Catalogue key: `H\x28<study>` its `Loss`. The order of fields is part of the disk format.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use super::declared::Shortfall;
use super::keys::harvest_key as key;
use super::{
    CATALOGUE, Catalogue, CatalogueError, Phase, Retirement, StudyRecord, holds, load, object, read, reopen, retired,
    store, study,
};

pub(super) const LOSS: u8 = 40;

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Loss {
    /// Current objects without bytes.
    missing: u32,
    /// Whether missing objects were retired. They still count, until they are received again.
    is_written_off: bool,
}

pub(super) fn shortfall(view: &dyn View, uid: &str) -> Result<Option<Shortfall>, CatalogueError> {
    let Some(loss) = read::<Loss>(view, &key(LOSS, &[uid]))? else { return Ok(None) };
    let objects = study(view, uid)?.map_or(0, |it| it.objects);
    let (held, mut expected) = (objects.saturating_sub(loss.missing), objects);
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

impl Catalogue {
    /// Records how many of a study's objects have no bytes. It is registered again when that begins or ends.
    pub fn set_missing(&self, uid: &str, missing: u32) -> Result<(), CatalogueError> {
        let (_writing, mut batch, name) = (self.lock(), Batch::new(), key(LOSS, &[uid]));
        let before: Loss = read(self.view(), &name)?.unwrap_or_default();
        match (Loss { missing, ..before }) {
            loss if loss == before => return Ok(()),
            loss if loss == Loss::default() => _ = batch.delete(CATALOGUE, name),
            loss => store(&mut batch, name, &loss),
        }
        if (before.missing == 0 || missing == 0)
            && let Some(mut record) = study(self.view(), uid)?.filter(|it| !it.is_declared())
        {
            reopen(&mut record, &mut batch);
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Retires a study's missing objects, in one write with `batch`. Without any other, its ledger record is withdrawn.
    pub fn write_off(&self, mut batch: Batch, uid: &str, sops: &[String], now_ms: u64) -> Result<(), CatalogueError> {
        let _writing = self.lock();
        if let Some(record) = study(self.view(), uid)?.filter(|_| !sops.is_empty()) {
            retired::retire(self.view(), uid, sops, (Retirement::Trimmed, now_ms), &mut batch)?;
            store(&mut batch, key(LOSS, &[uid]), &Loss { missing: 0, is_written_off: true });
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
        assert_eq!(tessera_consensus::wire::encode(&Loss { missing: 3, is_written_off: true }), [3, 1]);
    }
}
