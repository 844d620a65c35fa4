//! The index of undecided jobs. Keys and lengths are readable on a stolen disk, so neither depends on a job's flag.
//!
//! Catalogue keys, after `ZA`: `U<site>\0<task><time><study><number>` an entry, and `F<site>\0<task><time>` the number
//! of flagged entries in a period. That number only lets a list skip periods, so it may be too high, as after a deletion.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_storage::engine::{Batch, View};

use super::{Job, Result, Task, job, key};
use crate::catalogue::Catalogue;
use crate::catalogue::keys::{CATALOGUE, load, read, read_all, store};

const ENTRY: u8 = b'U';
const PERIOD: u8 = b'F';
const PERIOD_MS: u64 = 86_400_000;
/// A position is the inverse of a job's time, with this bit added to the time if the job is flagged.
const FLAGGED: u64 = 1 << 56;
/// Records that are read at a time. The wanted one is usually among the first.
const PAGE: usize = 16;

#[derive(Serialize, Deserialize)]
struct Entry {
    study: String,
    number: u32,
    created_ms: u64,
    is_flagged: bool,
}

#[derive(Serialize, Deserialize)]
struct Period {
    start_ms: u64,
    /// Big-endian, because an integer's encoding would vary in length.
    flagged: [u8; 4],
}

fn key_at(kind: u8, site: &SiteId, task: Task, ms: u64) -> Vec<u8> {
    key(kind, site.as_str(), &[&[task as u8][..], &ms.to_be_bytes()].concat())
}

pub(super) fn entry_key(job: &Job) -> Vec<u8> {
    [&key_at(ENTRY, &job.site, job.task, job.created_ms)[..], job.study.as_bytes(), &job.number.to_be_bytes()].concat()
}

/// Adds, updates or removes a job's entry. Its period is rewritten even if the count stays.
pub(super) fn update(view: &dyn View, batch: &mut Batch, job: &Job) -> Result<()> {
    let name = entry_key(job);
    let is_undecided = job.results > 0 && !job.is_shadow && job.verdict.is_none();
    let old = read::<Entry>(view, &name)?;
    if is_undecided {
        let Job { number, created_ms, is_flagged, .. } = *job;
        store(batch, name, &Entry { study: job.study.clone(), number, created_ms, is_flagged });
    } else if old.is_some() {
        batch.delete(CATALOGUE, name);
    } else {
        return Ok(());
    }
    let start_ms = job.created_ms - job.created_ms % PERIOD_MS;
    let name = key_at(PERIOD, &job.site, job.task, start_ms);
    let before = read::<Period>(view, &name)?.map_or(0, |it| u32::from_be_bytes(it.flagged));
    let others = before.saturating_sub(u32::from(old.is_some_and(|it| it.is_flagged)));
    let flagged = others + u32::from(is_undecided && job.is_flagged);
    store(batch, name, &Period { start_ms, flagged: flagged.to_be_bytes() });
    Ok(())
}

/// The first time that `pick` returns, going backwards through the records between two keys.
fn find_back<T: Serialize + DeserializeOwned>(
    view: &dyn View,
    [from, mut to]: [Vec<u8>; 2],
    pick: impl Fn(T) -> Result<Option<u64>>,
) -> Result<Option<u64>> {
    loop {
        let page = view.scan_back(CATALOGUE, &from, Some(&to), PAGE)?;
        for (_, value) in &page {
            if let Some(found) = pick(load(value)?)? {
                return Ok(Some(found));
            }
        }
        let Some((last, _)) = page.get(PAGE - 1) else { return Ok(None) };
        to.clone_from(last);
    }
}

/// The flag and time of the jobs at the first position from `from` on.
fn first_from(view: &dyn View, site: &SiteId, task: Task, from: u64) -> Result<Option<(bool, u64)>> {
    let keys = |kind: u8, times: [u64; 2]| times.map(|ms| key_at(kind, site, task, ms));
    let newest = |is_flagged: bool, times: [u64; 2]| {
        find_back(view, keys(ENTRY, times), |it: Entry| Ok((it.is_flagged == is_flagged).then_some(it.created_ms)))
    };
    if let Some(last_ms) = (!from).checked_sub(FLAGGED) {
        let within = |it: Period| match u32::from_be_bytes(it.flagged) {
            0 => Ok(None),
            _ => newest(true, [it.start_ms, (it.start_ms + PERIOD_MS).min(last_ms + 1)]),
        };
        if let Some(ms) = find_back(view, keys(PERIOD, [0, last_ms + 1]), within)? {
            return Ok(Some((true, ms)));
        }
    }
    // A quality check that found nothing needs no decision.
    if task == Task::Quality {
        return Ok(None);
    }
    Ok(newest(false, [0, (!from).min(FLAGGED - 1) + 1])?.map(|ms| (false, ms)))
}

fn jobs_under(view: &dyn View, prefix: &[u8]) -> Result<Vec<Job>> {
    let entries = read_all::<Entry>(view, prefix, usize::MAX)?;
    entries.iter().filter_map(|it| job(view, &it.study, it.number).transpose()).collect()
}

/// The undecided jobs at the first position from `from` on. Flagged ones come first, and then the newest.
pub(crate) fn undecided(view: &dyn View, site: &SiteId, task: Task, from: u64) -> Result<Option<(u64, Vec<Job>)>> {
    let Some((is_flagged, ms)) = first_from(view, site, task, from)? else { return Ok(None) };
    let mut jobs = jobs_under(view, &key_at(ENTRY, site, task, ms))?;
    jobs.retain(|it| it.is_flagged == is_flagged);
    Ok(Some((!(u64::from(is_flagged) * FLAGGED + ms), jobs)))
}

pub(super) fn diagnostic_jobs(view: &dyn View, site: &SiteId) -> Result<Vec<Job>> {
    jobs_under(view, &key(ENTRY, site.as_str(), &[Task::Diagnosis as u8]))
}

impl Catalogue {
    /// Replaces the index `ZAu` of releases 0.3 and 0.4, whose keys held the flag. It is safe to repeat. Takes the
    /// writer lock.
    pub(crate) fn upgrade_undecided(&self) -> crate::Result<()> {
        if self.view().scan_prefix(CATALOGUE, b"ZAu", 1)?.is_empty() {
            return Ok(());
        }
        let _writing = self.lock();
        let view = self.view();
        let mut from = b"ZAj".to_vec();
        while let Some((name, value)) = view.scan(CATALOGUE, &from, Some(b"ZAk"), 1)?.pop() {
            let mut batch = Batch::new();
            update(view, &mut batch, &load::<Job>(&value)?)?;
            if !batch.is_empty() {
                self.submit(batch)?;
            }
            from = [name.as_slice(), &[0]].concat();
        }
        let mut batch = Batch::new();
        batch.delete_range(CATALOGUE, b"ZAu", b"ZAv");
        Ok(self.submit(batch).map(drop)?)
    }
}
