//! The cache of images that were retrieved from a PACS.
//!
//! Eviction frees only bytes. The objects' records and hashes stay, and with them the study's revision and assessment.
//! An object is cached only if the PACS sent it in a retrieval, and no longer once anybody else has sent it.
//!
//! Catalogue keys: `H\x08<study>` its last retrieval, `H\x09<study>\0<sop>` the hash of a cached object,
//! `H\x0a<study>\0<sop>` that of an evicted one, `H\x0b<study>` its [`Usage`].

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use super::keys::{CATALOGUE, PAGE, harvest_key as key, load, read, read_all, store, superseded_key, variant_key};
use super::moves::is_document;
use super::removal::free;
use super::{
    Catalogue, CatalogueError, Description, Disposition, ObjectRecord, STUDY_OBJECTS_MAX, StudyRecord, Totals,
    declared, is_changed, object, objects_of, supersede,
};

const RETRIEVAL: u8 = 8;
const CACHED: u8 = 9;
const EVICTED: u8 = 10;
const USAGE: u8 = 11;
/// A retrieval whose end was not recorded counts as running for this long.
const RETRIEVAL_MAX_MS: u64 = 6 * 3_600_000;
/// What the PACS sends this soon after a retrieval is still part of it.
const LATE_MS: u64 = 60_000;
/// A study is not evicted for this long after it was opened or disclosed.
const IN_USE_MS: u64 = 6 * 3_600_000;
/// How often a use is written.
const USE_PRECISION_MS: u64 = 600_000;

#[derive(Serialize, Deserialize)]
struct Retrieval {
    device: String,
    until_ms: u64,
}

/// A study's share of the cache. The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct Usage {
    pub study: String,
    pub study_date: String,
    pub bytes: u64,
    /// 0 if nobody has opened it.
    pub opened_ms: u64,
}

fn object_key(kind: u8, it: &Description) -> Vec<u8> {
    key(kind, &[&it.study, &it.sop_instance])
}

fn is_marked(view: &dyn View, kind: u8, it: &Description, hash: &[u8; 32]) -> Result<bool, CatalogueError> {
    Ok(read::<[u8; 32]>(view, &object_key(kind, it))? == Some(*hash))
}

fn retrieval(view: &dyn View, study: &str) -> Result<Option<Retrieval>, CatalogueError> {
    read(view, &key(RETRIEVAL, &[study]))
}

fn usage(view: &dyn View, it: &Description) -> Result<Usage, CatalogueError> {
    let unused = || Usage { study: it.study.clone(), study_date: it.study_date.clone(), bytes: 0, opened_ms: 0 };
    Ok(read(view, &key(USAGE, &[&it.study]))?.unwrap_or_else(unused))
}

/// Whether a retrieval into the cache was ever begun for a study.
pub fn was_requested(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(retrieval(view, study)?.is_some())
}

/// Whether this node may drop, or has dropped, an object's bytes.
pub fn is_evictable(view: &dyn View, it: &ObjectRecord) -> Result<bool, CatalogueError> {
    Ok(is_marked(view, CACHED, &it.description, &it.hash)? || is_object_evicted(view, &it.description, &it.hash)?)
}

pub fn is_object_evicted(view: &dyn View, it: &Description, hash: &[u8; 32]) -> Result<bool, CatalogueError> {
    is_marked(view, EVICTED, it, hash)
}

/// Whether any of a study's objects is evicted.
pub fn is_evicted(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(was_requested(view, study)? && !view.scan_prefix(CATALOGUE, &key(EVICTED, &[study, ""]), 1)?.is_empty())
}

/// The SOP Instance UIDs of a study's evicted objects, sorted.
pub fn evicted(view: &dyn View, study: &str) -> Result<Vec<String>, CatalogueError> {
    let prefix = key(EVICTED, &[study, ""]);
    let pairs = view.scan_prefix(CATALOGUE, &prefix, STUDY_OBJECTS_MAX)?;
    Ok(pairs.iter().map(|(name, _)| String::from_utf8_lossy(&name[prefix.len()..]).into_owned()).collect())
}

/// Whether a study must be retrieved before its images can be read.
pub fn is_in_pacs(view: &dyn View, study: &StudyRecord) -> Result<bool, CatalogueError> {
    Ok(study.is_declared() || is_evicted(view, &study.description.study)?)
}

pub fn cached_hashes(view: &dyn View, study: &str) -> Result<Vec<[u8; 32]>, CatalogueError> {
    read_all(view, &key(CACHED, &[study, ""]), STUDY_OBJECTS_MAX)
}

/// The studies in the cache, whose size bounds their number.
pub fn usages(view: &dyn View) -> Result<Vec<Usage>, CatalogueError> {
    let (mut all, mut from, end) = (Vec::new(), key(USAGE, &[]), key(USAGE + 1, &[]));
    while let page = view.scan(CATALOGUE, &from, Some(&end), PAGE)?
        && let Some((last, _)) = page.last()
    {
        from = [last.as_slice(), b"\0"].concat();
        for (_, value) in &page {
            all.push(load::<Usage>(value)?);
        }
    }
    Ok(all)
}

/// Takes an object out of the cache's care.
pub(super) fn unmark(batch: &mut Batch, it: &Description) {
    batch.delete(CATALOGUE, object_key(CACHED, it));
    batch.delete(CATALOGUE, object_key(EVICTED, it));
}

/// Keeps a cached or evicted object for good if its bytes are released from the quarantine.
pub fn keep_released(view: &dyn View, it: &ObjectRecord, batch: &mut Batch) -> Result<(), CatalogueError> {
    if is_evictable(view, it)? {
        unmark(batch, &it.description);
    }
    Ok(())
}

/// Whether a variant, or an object that was once retired, has the same bytes. A device may have sent those.
fn is_shared(view: &dyn View, it: &ObjectRecord) -> Result<bool, CatalogueError> {
    Ok(view.get(CATALOGUE, &variant_key(it))?.is_some() || view.get(CATALOGUE, &superseded_key(it))?.is_some())
}

/// Forgets a study that is emptied of these objects.
pub(super) fn forget(batch: &mut Batch, study: &str, objects: &[ObjectRecord]) {
    objects.iter().for_each(|it| unmark(batch, &it.description));
    batch.delete(CATALOGUE, key(RETRIEVAL, &[study]));
    batch.delete(CATALOGUE, key(USAGE, &[study]));
}

/// Marks an object as cached, in place of `replaced_bytes`.
fn admit(view: &dyn View, it: &ObjectRecord, replaced_bytes: u64, batch: &mut Batch) -> Result<(), CatalogueError> {
    let mut usage = usage(view, &it.description)?;
    usage.bytes = usage.bytes.saturating_sub(replaced_bytes) + it.size;
    store(batch, key(USAGE, &[&usage.study]), &usage);
    batch.delete(CATALOGUE, object_key(EVICTED, &it.description));
    store(batch, object_key(CACHED, &it.description), &it.hash);
    Ok(())
}

/// Updates the cache for an arriving object. Returns its disposition if nothing else is left to record.
pub(super) fn record(
    view: &dyn View,
    arriving: &ObjectRecord,
    disposition: &Disposition,
    at_ms: u64,
    totals: &mut Totals,
    batch: &mut Batch,
) -> Result<Option<Disposition>, CatalogueError> {
    let ObjectRecord { description: it, receipt, .. } = arriving;
    let Some(last) = retrieval(view, &it.study)?.filter(|_| !is_document(arriving)) else { return Ok(None) };
    let is_retrieved = receipt.calling_ae == last.device && receipt.received_ms <= last.until_ms + LATE_MS;
    if is_retrieved
        && *disposition == Disposition::New
        && crate::catalogue::algorithms::keeper(view, arriving)?.is_none()
    {
        return admit(view, arriving, 0, batch).map(|()| None);
    }
    let Some(current) = object(view, &it.sop_instance)? else { return Ok(None) };
    if !is_evictable(view, &current)? {
        return Ok(None);
    }
    let is_gone = is_object_evicted(view, it, &current.hash)?;
    let cached_bytes = if is_gone { 0 } else { current.size };
    match disposition {
        Disposition::Known if current.hash != arriving.hash => {}
        Disposition::Known if is_retrieved => admit(view, arriving, cached_bytes, batch)?,
        Disposition::Known => unmark(batch, it),
        Disposition::Variant if is_retrieved && current.description.series == it.series => {
            // Crash recovery replays older receipts, and C-GET may convert what C-MOVE has brought already.
            let is_older = receipt.received_ms < current.receipt.received_ms;
            if !is_gone && (is_older || receipt.transfer_syntax != current.receipt.transfer_syntax) {
                free(batch, arriving);
                return Ok(Some(Disposition::Known));
            }
            supersede(view, &current, arriving, at_ms, totals, batch)?;
            if is_gone {
                batch.delete(CATALOGUE, superseded_key(&current));
            }
            return admit(view, arriving, cached_bytes, batch).map(|()| Some(Disposition::New));
        }
        _ => {}
    }
    Ok(None)
}

pub(crate) fn mark_evicted(batch: &mut Batch, it: &ObjectRecord) {
    batch.delete(CATALOGUE, object_key(CACHED, &it.description));
    store(batch, object_key(EVICTED, &it.description), &it.hash);
}

/// Each of these may take the writer lock.
impl Catalogue {
    /// Caches what `device` now sends of a study, unless that was received here or pinned by release 0.2.
    pub(crate) fn begin_retrieval(&self, uid: &str, device: &str, now_ms: u64) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        if declared::is_declared(self.view(), uid)? || was_requested(self.view(), uid)? {
            let running = Retrieval { device: device.to_owned(), until_ms: now_ms + RETRIEVAL_MAX_MS };
            store(&mut batch, key(RETRIEVAL, &[uid]), &running);
            self.submit(batch)?;
        }
        Ok(())
    }

    pub(crate) fn end_retrieval(&self, uid: &str, now_ms: u64) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        if let Some(running) = retrieval(self.view(), uid)?.filter(|it| it.until_ms > now_ms) {
            store(&mut batch, key(RETRIEVAL, &[uid]), &Retrieval { until_ms: now_ms, ..running });
            self.submit(batch)?;
        }
        Ok(())
    }

    /// Keeps a study's images from eviction for a while, and returns whether they must be retrieved first.
    pub fn reserve_images(&self, study: &StudyRecord, now_ms: u64) -> Result<bool, CatalogueError> {
        let (view, it) = (self.view(), &study.description);
        if !study.is_declared() && !was_requested(view, &it.study)? {
            return Ok(false);
        }
        if usage(view, it)?.opened_ms.abs_diff(now_ms) >= USE_PRECISION_MS {
            let (_writing, mut batch) = (self.lock(), Batch::new());
            store(&mut batch, key(USAGE, &[&it.study]), &Usage { opened_ms: now_ms, ..usage(view, it)? });
            // A full disk must not keep anybody from reading.
            self.submit(batch).ok();
        }
        is_in_pacs(view, study)
    }

    /// Evicts a study's cached objects. Returns `false` while it is being read, retrieved or assessed.
    pub(crate) fn evict(&self, study: &Description, now_ms: u64) -> Result<bool, CatalogueError> {
        let (_writing, mut batch, view, uid) = (self.lock(), Batch::new(), self.view(), study.study.as_str());
        if usage(view, study)?.opened_ms.abs_diff(now_ms) < IN_USE_MS
            || retrieval(view, uid)?.is_some_and(|it| it.until_ms > now_ms)
            || is_changed(view, uid)?
            || declared::is_arriving(view, uid)?
        {
            return Ok(false);
        }
        for it in objects_of(view, uid, None)? {
            if is_marked(view, CACHED, &it.description, &it.hash)? && !is_shared(view, &it)? {
                mark_evicted(&mut batch, &it);
                free(&mut batch, &it);
            } else {
                batch.delete(CATALOGUE, object_key(CACHED, &it.description));
            }
        }
        batch.delete(CATALOGUE, key(USAGE, &[uid]));
        Ok(self.submit(batch).map(|_| true)?)
    }

    /// Has a cached object whose bytes are damaged or lost retrieved again, if the PACS still has its study.
    pub fn refetch(&self, lost: &ObjectRecord) -> Result<(), CatalogueError> {
        let (view, it) = (self.view(), &lost.description);
        {
            let (_writing, mut batch) = (self.lock(), Batch::new());
            if !is_marked(view, CACHED, it, &lost.hash)?
                || declared::presence(view, &it.study)? != declared::Presence::Present
            {
                return Ok(());
            }
            mark_evicted(&mut batch, lost);
            let mut usage = usage(view, it)?;
            usage.bytes = usage.bytes.saturating_sub(lost.size);
            store(&mut batch, key(USAGE, &[&it.study]), &usage);
            self.submit(batch)?;
        }
        self.schedule(&it.study, declared::Lane::Live, declared::Job::default())
    }

    /// Undoes [`Self::refetch`] for a repaired study, which then opens without the PACS.
    pub fn readmit(&self, uid: &str, has_bytes: impl Fn(&ObjectRecord) -> bool) -> Result<(), CatalogueError> {
        // Bytes are deleted under this lock too.
        let (_writing, view) = (self.lock(), self.view());
        for sop in evicted(view, uid)? {
            if let Some(it) = object(view, &sop)?.filter(&has_bytes) {
                let mut batch = Batch::new();
                admit(view, &it, 0, &mut batch)?;
                self.submit(batch)?;
            }
        }
        Ok(())
    }
}
