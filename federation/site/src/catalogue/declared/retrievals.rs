//! Which harvested studies are to be retrieved without a request, and which the PACS did not send completely.
//!
//! Catalogue keys: `H\x0c<study>` its [`Shortfall`], `H\x0d<study>` a study that was new when it was first listed,
//! `H\x0e<study>` and `H\x0f<study>` its [`Job`] in each [`Lane`], `H\x15<date>\0<study>` the order of the backlog's
//! jobs, `H\x16` that it has those of earlier releases. The order of fields is part of the disk format.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::{Entry, State, entry, is_declared, pinned_key, put_entry};
use crate::catalogue::keys::{PAGE, harvest_key as key};
use crate::catalogue::{
    CATALOGUE, Catalogue, CatalogueError, Retirement, cache, load, mark_changed, missing, read, reopen, store, study,
};

/// Begins the description of an incomplete study in a consultation or an offer. It is part of the protocol.
pub const INCOMPLETE_MARK: &str = "[图像不完整 / incomplete] ";
const SHORTFALL: u8 = 12;
const NEW: u8 = 13;
const BY_DATE: u8 = 21;
const IS_ORDERED: u8 = 22;

/// The PACS has sent only `held` objects of at least `expected`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shortfall {
    pub held: u32,
    pub expected: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    Live = 14,
    /// It runs only in the harvest's hours.
    Backlog = 15,
}

/// A pending look at a study. The default is due at once.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Job {
    /// The PACS may still be receiving the study.
    pub is_arriving: bool,
    /// The objects that the PACS had at the last look.
    pub seen: Option<u32>,
    pub looked_ms: u64,
    pub attempts: u32,
}

pub fn shortfall(view: &dyn View, study: &str) -> Result<Option<Shortfall>, CatalogueError> {
    read(view, &key(SHORTFALL, &[study]))?.map_or_else(|| missing::shortfall(view, study), |it| Ok(Some(it)))
}

pub fn is_incomplete(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(shortfall(view, study)?.is_some())
}

/// [`INCOMPLETE_MARK`], or nothing.
pub fn incomplete_mark(view: &dyn View, study: &str) -> Result<&'static str, CatalogueError> {
    Ok(if is_incomplete(view, study)? { INCOMPLETE_MARK } else { "" })
}

/// The UIDs of at most `limit` incomplete studies.
pub fn incomplete(view: &dyn View, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let pairs = view.scan_prefix(CATALOGUE, &key(SHORTFALL, &[]), limit)?;
    Ok(pairs.iter().map(|(name, _)| String::from_utf8_lossy(&name[2..]).into_owned()).collect())
}

/// Whether a study was a new examination, and not part of the PACS's stock, when it was first listed.
pub fn was_new(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(view.get(CATALOGUE, &key(NEW, &[study]))?.is_some())
}

fn order_key(view: &dyn View, uid: &str) -> Result<Vec<u8>, CatalogueError> {
    let day = study(view, uid)?.and_then(|it| Day::parse(&it.description.study_date));
    Ok(key(BY_DATE, &[&day.map(Day::compact).unwrap_or_default(), uid]))
}

pub(crate) fn job(view: &dyn View, lane: Lane, study: &str) -> Result<Option<Job>, CatalogueError> {
    read(view, &key(lane as u8, &[study]))
}

pub fn is_scheduled(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(job(view, Lane::Live, study)?.is_some() || job(view, Lane::Backlog, study)?.is_some())
}

/// Whether a study was retrieved although the PACS may still be receiving it.
pub fn is_arriving(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(job(view, Lane::Live, study)?.is_some_and(|it| it.is_arriving) && cache::was_requested(view, study)?)
}

/// At most `limit` jobs of studies whose UIDs sort after `after`.
pub fn jobs_after(
    view: &dyn View,
    lane: Lane,
    after: &str,
    limit: usize,
) -> Result<Vec<(String, Job)>, CatalogueError> {
    let pairs = view.scan(CATALOGUE, &key(lane as u8, &[after, ""]), Some(&key(lane as u8 + 1, &[])), limit)?;
    pairs.iter().map(|(name, value)| Ok((String::from_utf8_lossy(&name[2..]).into_owned(), load(value)?))).collect()
}

/// Forgets a study that is emptied.
pub(in crate::catalogue) fn forget_retrievals(batch: &mut Batch, study: &str) {
    for kind in [SHORTFALL, missing::LOSS, NEW, Lane::Live as u8, Lane::Backlog as u8] {
        batch.delete(CATALOGUE, key(kind, &[study]));
    }
}

/// Each of these may take the writer lock.
impl Catalogue {
    pub(crate) fn mark_new(&self, uid: &str) -> Result<(), CatalogueError> {
        let mut batch = Batch::new();
        batch.put(CATALOGUE, key(NEW, &[uid]), []);
        Ok(self.submit(batch).map(drop)?)
    }

    /// Adds a job unless one in that lane will retrieve the study. A declared study is then mapped.
    pub(crate) fn schedule(&self, uid: &str, lane: Lane, new: Job) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        if job(self.view(), lane, uid)?.is_some_and(|it| it.is_arriving || it.seen.is_none()) {
            return Ok(());
        }
        store(&mut batch, key(lane as u8, &[uid]), &new);
        if lane == Lane::Backlog {
            batch.put(CATALOGUE, order_key(self.view(), uid)?, []);
        }
        if is_declared(self.view(), uid)? {
            mark_changed(&mut batch, uid);
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Enters the backlog's jobs that earlier releases stored in its order.
    pub(crate) fn order_backlog_jobs(&self) -> Result<(), CatalogueError> {
        let mut after = String::new();
        while self.view().get(CATALOGUE, &key(IS_ORDERED, &[]))?.is_none() {
            let (page, mut batch) = (jobs_after(self.view(), Lane::Backlog, &after, PAGE)?, Batch::new());
            if page.is_empty() {
                batch.put(CATALOGUE, key(IS_ORDERED, &[]), []);
            }
            for (uid, _) in page {
                batch.put(CATALOGUE, order_key(self.view(), &uid)?, []);
                after = uid;
            }
            self.submit(batch)?;
        }
        Ok(())
    }

    /// The backlog's next jobs, newest study first. `cursor` is empty at the start, and again after the last page.
    pub(crate) fn backlog_jobs(&self, cursor: &mut String, limit: usize) -> Result<Vec<(String, Job)>, CatalogueError> {
        let (_writing, mut ended, mut jobs) = (self.lock(), Batch::new(), Vec::new());
        let end = key(BY_DATE + u8::from(cursor.is_empty()), &[cursor.as_str()]);
        let page = self.view().scan_back(CATALOGUE, &key(BY_DATE, &[]), Some(&end), limit)?;
        for (name, _) in &page {
            *cursor = String::from_utf8_lossy(&name[2..]).into_owned();
            let uid = cursor.rsplit('\0').next().unwrap_or_default();
            match job(self.view(), Lane::Backlog, uid)? {
                Some(job) => jobs.push((uid.to_owned(), job)),
                None => _ = ended.delete(CATALOGUE, name.clone()),
            }
        }
        if page.len() < limit {
            cursor.clear();
        }
        if jobs.len() < page.len() {
            self.submit(ended)?;
        }
        Ok(jobs)
    }

    /// Replaces or ends a job. What waited for the study to arrive then looks at it again.
    pub(crate) fn reschedule(&self, uid: &str, lane: Lane, new: Option<Job>) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        if job(self.view(), lane, uid)?.is_some_and(|it| it.is_arriving) != new.is_some_and(|it| it.is_arriving) {
            mark_changed(&mut batch, uid);
        }
        if lane == Lane::Backlog && new.is_none() {
            batch.delete(CATALOGUE, order_key(self.view(), uid)?);
        }
        match new {
            Some(new) => store(&mut batch, key(lane as u8, &[uid]), &new),
            None => _ = batch.delete(CATALOGUE, key(lane as u8, &[uid])),
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Marks a study as incomplete or complete. A change is registered at once.
    pub(crate) fn set_shortfall(&self, uid: &str, new: Option<Shortfall>) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        if read::<Shortfall>(self.view(), &key(SHORTFALL, &[uid]))? == new {
            return Ok(());
        }
        match new {
            Some(new) => store(&mut batch, key(SHORTFALL, &[uid]), &new),
            None => _ = batch.delete(CATALOGUE, key(SHORTFALL, &[uid])),
        }
        if let Some(mut record) = study(self.view(), uid)?.filter(|it| !it.is_declared()) {
            batch.put(CATALOGUE, pinned_key(uid), []);
            reopen(&mut record, &mut batch);
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Makes an evicted study a declared one again, so that it can be corrected without its images.
    pub(crate) fn redeclare(&self, uid: &str, now_ms: u64) -> Result<(), CatalogueError> {
        let view = self.view();
        {
            let (_writing, mut batch) = (self.lock(), Batch::new());
            let (mut record, listed) = study(view, uid)?.zip(entry(view, uid)?).ok_or(CatalogueError::Damaged)?;
            record.description.sop_instance.clear();
            put_entry(view, uid, &Entry { state: State::Declared, arrived: 0, ..listed }, &mut batch)?;
            reopen(&mut record, &mut batch);
            self.submit(batch)?;
        }
        self.retire_objects(uid, &cache::evicted(view, uid)?, Retirement::Trimmed, now_ms)?;
        self.schedule(uid, Lane::Live, Job { looked_ms: now_ms, ..Job::default() })
    }
}
