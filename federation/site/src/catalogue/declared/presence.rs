//! Whether a harvested study is still in its PACS, and what the PACS last said of it.
//!
//! Catalogue keys: `H\x02<study>` its [`Sighting`], `H\x03<study>` its [`Presence`] unless it is present,
//! `H\x04<device>\0<study>` the index of missing studies, `H\x05<device>` a PACS's [`Absences`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use super::{entry, pinned_key};
use crate::DAY_MS;
use crate::catalogue::keys::harvest_key as key;
use crate::catalogue::{CATALOGUE, Catalogue, CatalogueError, Description, holds, read, reopen, store, study};
use crate::store::journal::wire::Kind;

/// What fits into one record.
const SERIES_MAX: usize = 4_000;

/// The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Presence {
    Present,
    /// The PACS says that it does not have the study, which is not withdrawn yet.
    Missing,
    /// Withdrawn until the PACS lists it again. Its objects stay.
    Deleted,
    /// Missing, but an operator has decided that this is no correction.
    Kept,
}

/// The PACS's last statement about a study.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Sighting {
    /// When the catalogue last agreed with the PACS; 0 while a known difference is not applied.
    pub confirmed_ms: u64,
    /// Kept only once objects are here.
    pub stated: Option<Description>,
    /// The PACS has changed study attributes, so its values replace the objects'.
    pub is_relabelled: bool,
    pub objects: u32,
    /// The objects of each series, by a hash of its UID; 0 if the PACS has not counted them.
    pub series: BTreeMap<[u8; 8], u32>,
}

/// A PACS's studies that are not present.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Absences {
    pub missing: u64,
    pub deleted: u64,
    /// The start of a period of one day, and the deletions in it.
    since_ms: u64,
    recent: u64,
}

impl Absences {
    pub const fn recently_deleted(&self, now_ms: u64) -> u64 {
        if now_ms.abs_diff(self.since_ms) < DAY_MS { self.recent } else { 0 }
    }

    fn count(&mut self, old: Presence, new: Presence, now_ms: u64) {
        let moved = |count: u64, it| (count + u64::from(new == it)).saturating_sub(u64::from(old == it));
        if self.recently_deleted(now_ms) == 0 {
            (self.since_ms, self.recent) = (now_ms, 0);
        }
        self.missing = moved(self.missing, Presence::Missing);
        self.deleted = moved(self.deleted, Presence::Deleted);
        self.recent = moved(self.recent, Presence::Deleted);
    }
}

pub fn sighting(view: &dyn View, study: &str) -> Result<Option<Sighting>, CatalogueError> {
    read(view, &key(2, &[study]))
}

pub fn presence(view: &dyn View, study: &str) -> Result<Presence, CatalogueError> {
    Ok(read(view, &key(3, &[study]))?.unwrap_or(Presence::Present))
}

/// Whether a study is withdrawn because it was deleted in its PACS.
pub fn is_deleted(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(presence(view, study)? == Presence::Deleted)
}

/// The UIDs of at most `limit` [missing](Presence::Missing) studies.
pub fn missing(view: &dyn View, device: &str, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let prefix = key(4, &[device, ""]);
    let pairs = view.scan_prefix(CATALOGUE, &prefix, limit)?;
    Ok(pairs.iter().map(|(key, _)| String::from_utf8_lossy(&key[prefix.len()..]).into_owned()).collect())
}

pub fn absences(view: &dyn View, device: &str) -> Result<Absences, CatalogueError> {
    Ok(read(view, &key(5, &[device]))?.unwrap_or_default())
}

impl Catalogue {
    /// Takes the writer lock.
    pub(crate) fn update_sighting(&self, uid: &str, change: impl FnOnce(&mut Sighting)) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        let mut sighting = sighting(self.view(), uid)?.unwrap_or_default();
        change(&mut sighting);
        while sighting.series.len() > SERIES_MAX {
            sighting.series.pop_last();
        }
        store(&mut batch, key(2, &[uid]), &sighting);
        Ok(self.submit(batch).map(drop)?)
    }

    /// Starts a new day's count, once an operator has looked at a PACS's absences. Takes the writer lock.
    pub(crate) fn reset_recent_deletions(&self, device: &str) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        store(&mut batch, key(5, &[device]), &Absences { recent: 0, ..absences(self.view(), device)? });
        Ok(self.submit(batch).map(drop)?)
    }

    /// Has the registrar withdraw a deleted study, and register one that is back. Returns the previous presence. Takes
    /// the writer lock.
    pub fn set_presence(&self, uid: &str, new: Presence, now_ms: u64) -> Result<Presence, CatalogueError> {
        self.set_presence_with(Batch::new(), uid, new, now_ms)
    }

    /// The same. `batch` is written with the change, and only if there is one.
    pub(crate) fn set_presence_with(
        &self,
        mut batch: Batch,
        uid: &str,
        new: Presence,
        now_ms: u64,
    ) -> Result<Presence, CatalogueError> {
        let (_writing, view) = (self.lock(), self.view());
        let old = presence(view, uid)?;
        if old == new {
            return Ok(old);
        }
        match new {
            Presence::Present => _ = batch.delete(CATALOGUE, key(3, &[uid])),
            _ => store(&mut batch, key(3, &[uid]), &new),
        }
        if [old, new].contains(&Presence::Deleted) {
            self.restrict(&mut batch, Kind::Deleted, uid, &(new == Presence::Deleted));
        }
        if let Some(device) = entry(view, uid)?.map(|it| it.device) {
            let mut absences = absences(view, &device)?;
            absences.count(old, new, now_ms);
            store(&mut batch, key(5, &[&device]), &absences);
            match new {
                Presence::Missing => _ = batch.put(CATALOGUE, key(4, &[&device, uid]), []),
                _ => _ = batch.delete(CATALOGUE, key(4, &[&device, uid])),
            }
        }
        if let Some(mut study) = study(view, uid)?.filter(|_| [old, new].contains(&Presence::Deleted)) {
            if old == Presence::Deleted {
                holds::add_correction(&mut batch, uid);
            } else if !study.is_declared() {
                // Other sites may have copies, so it waits for neither a backlog nor the quiet period.
                batch.put(CATALOGUE, pinned_key(uid), []);
            }
            reopen(&mut study, &mut batch);
        }
        self.submit(batch)?;
        Ok(old)
    }
}
