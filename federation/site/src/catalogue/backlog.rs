//! The backlog: old studies that await their first registration, newest first.
//!
//! A *deferred* study is open but has no `w` key, so nothing reads it until its turn comes or it changes.
//!
//! Catalogue keys: `H\x17<study>` its site and date, `H\x18<date>\0<study>` and `H\x12<site>\0<date>\0<study>` the
//! order, `H\x13` the [`Tally`], `H\x14<device>` what a harvest's first pass has [`Listed`], `H\x20<device>` what
//! a harvest leaves [`Unlisted`]. The order of fields and variants is part of the disk format.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::declared::{self, Job, Lane};
use super::keys::{CATALOGUE, harvest_key as key, load, read, read_all, receiving_key, store};
use super::{Catalogue, CatalogueError, Phase, RECEIVING_MAX, StudyRecord, receiving_from, study};
use crate::lock;

const PLACE: u8 = 23;
const BY_DATE: u8 = 24;
const BY_SITE: u8 = 18;
const TALLY: u8 = 19;
const LISTED: u8 = 20;
const UNLISTED: u8 = 32;
/// Patients for whom one PACS has yet to be asked. The studies of further ones are listed in their turn.
const WANTED_MAX: usize = 16_384;
/// The site in a cloud's reports, which concern all of the node's.
pub(crate) const ALL_SITES: &str = "";

type Result<T> = std::result::Result<T, CatalogueError>;

/// Which of a site's studies are complete. A greater value lacks more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Coverage {
    All,
    /// Those that have a date.
    Dated,
    From(Day),
}

impl Coverage {
    pub const fn first_day(self) -> Option<Day> {
        if let Self::From(day) = self { Some(day) } else { None }
    }
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Tally {
    pub waiting: u64,
    /// Since this backlog began.
    pub done: u64,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Listed {
    pub device: String,
    pub site: String,
    pub coverage: Coverage,
}

/// What a harvest cannot list.
#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Unlisted {
    pub site: String,
    /// What no gap reaches into.
    pub gaps: Coverage,
    /// When the last finished pass over all dates began. A poll's gap counts until the next one finishes.
    pub pass_ms: u64,
    /// The day of the last poll, if that is too long ago.
    pub stale_since: Option<Day>,
    /// What no unusable study or unreadable match reaches into.
    pub skipped: Coverage,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Place {
    pub study: String,
    site: String,
    pub day: Option<Day>,
}

impl Place {
    fn keys(&self) -> [Vec<u8>; 3] {
        let (uid, date) = (&*self.study, self.day.map(Day::compact).unwrap_or_default());
        [key(BY_DATE, &[&date, uid]), key(BY_SITE, &[&self.site, &date, uid]), key(PLACE, &[uid])]
    }
}

fn place(view: &dyn View, uid: &str) -> Result<Option<Place>> {
    read(view, &key(PLACE, &[uid]))
}

pub(crate) fn contains(view: &dyn View, uid: &str) -> Result<bool> {
    Ok(place(view, uid)?.is_some())
}

pub(crate) fn is_deferred(view: &dyn View, uid: &str) -> Result<bool> {
    Ok(contains(view, uid)? && view.get(CATALOGUE, &receiving_key(uid))?.is_none())
}

pub(crate) fn tally(view: &dyn View) -> Result<Tally> {
    Ok(read(view, &key(TALLY, &[]))?.unwrap_or_default())
}

/// The UIDs of at most `limit` studies.
pub(super) fn uids(view: &dyn View, limit: usize) -> Result<Vec<String>> {
    Ok(read_all::<Place>(view, &key(PLACE, &[]), limit)?.into_iter().map(|it| it.study).collect())
}

/// The next studies, newest first and undated last.
pub(crate) fn page(view: &dyn View, after: Option<&Place>, limit: usize) -> Result<Vec<Place>> {
    let end = after.map_or_else(|| key(BY_DATE + 1, &[]), |it| it.keys()[0].clone());
    view.scan_back(CATALOGUE, &key(BY_DATE, &[]), Some(&end), limit)?.iter().map(|(_, value)| load(value)).collect()
}

/// The harvests whose first pass is under way.
pub(crate) fn listings(view: &dyn View) -> Result<Vec<Listed>> {
    read_all(view, &key(LISTED, &[]), usize::MAX)
}

pub(crate) fn is_listing(view: &dyn View, device: &str) -> Result<bool> {
    Ok(view.get(CATALOGUE, &key(LISTED, &[device]))?.is_some())
}

pub(crate) fn unlisted(view: &dyn View, device: &str) -> Result<Option<Unlisted>> {
    read(view, &key(UNLISTED, &[device]))
}

pub(crate) fn all_unlisted(view: &dyn View) -> Result<Vec<Unlisted>> {
    read_all(view, &key(UNLISTED, &[]), usize::MAX)
}

/// What is neither in the backlog nor still to be listed.
pub(crate) fn coverage(view: &dyn View, site: &str) -> Result<Coverage> {
    // In this order, because a harvest adds its studies before it reports them as listed.
    let listed = listings(view)?.into_iter().filter(|it| it.site == site || it.site == ALL_SITES).map(|it| it.coverage);
    let newest = view.scan_back(CATALOGUE, &key(BY_SITE, &[site, ""]), Some(&key(BY_SITE, &[site, "~"])), 1)?.pop();
    let newest = newest.map(|(_, value)| load::<Place>(&value)).transpose()?;
    let registered = newest.map(|it| it.day.map_or(Coverage::Dated, |day| Coverage::From(day.plus(1))));
    Ok(listed.chain(registered).max().unwrap_or(Coverage::All))
}

/// Adds a study, or moves it to its present date. A date in the future counts as none. Hold the writer lock.
fn put(view: &dyn View, batch: &mut Batch, study: &StudyRecord, now_ms: u64) -> Result<()> {
    let (uid, mut tally) = (&study.description.study, tally(view)?);
    match place(view, uid)? {
        Some(old) => old.keys().into_iter().for_each(|name| _ = batch.delete(CATALOGUE, name)),
        None if tally.waiting == 0 && listings(view)?.is_empty() => tally = Tally { waiting: 1, done: 0 },
        None => tally.waiting += 1,
    }
    let day = Day::parse(&study.description.study_date).filter(|day| *day <= Day::at(now_ms, 0).plus(1));
    let new = Place { study: uid.clone(), site: study.site.clone(), day };
    new.keys().into_iter().for_each(|name| store(batch, name, &new));
    store(batch, key(TALLY, &[]), &tally);
    Ok(())
}

/// Leaves an open study to the backlog. Hold the writer lock.
pub(crate) fn defer(view: &dyn View, batch: &mut Batch, study: &StudyRecord, now_ms: u64) -> Result<()> {
    batch.delete(CATALOGUE, receiving_key(&study.description.study));
    batch.delete(CATALOGUE, super::phases::reopened_key(&study.description.study));
    put(view, batch, study, now_ms)
}

pub(crate) fn open_study(view: &dyn View, uid: &str) -> Result<Option<StudyRecord>> {
    Ok(study(view, uid)?.filter(|it| matches!(it.phase, Phase::Receiving { .. })))
}

/// Those that write take the writer lock.
impl Catalogue {
    /// How many studies are receiving or in the backlog. It does not read the backlog.
    pub fn open_studies(&self) -> Result<u64> {
        let mut count = 0;
        for uid in receiving_from(self.view(), "", RECEIVING_MAX)? {
            count += u64::from(!contains(self.view(), &uid)?);
        }
        Ok(count + tally(self.view())?.waiting)
    }

    /// Adds a study of a PACS's stock.
    pub(crate) fn add_to_backlog(&self, uid: &str, now_ms: u64) -> Result<()> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        open_study(self.view(), uid)?.map_or(Ok(()), |it| put(self.view(), &mut batch, &it, now_ms))?;
        Ok(self.submit(batch).map(drop)?)
    }

    /// Removes a study that has been closed or deleted.
    pub(crate) fn remove_from_backlog(&self, uid: &str) -> Result<()> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        let Some(old) = place(self.view(), uid)? else { return Ok(()) };
        let Tally { waiting, done } = tally(self.view())?;
        old.keys().into_iter().for_each(|name| _ = batch.delete(CATALOGUE, name));
        store(&mut batch, key(TALLY, &[]), &Tally { waiting: waiting.saturating_sub(1), done: done + 1 });
        Ok(self.submit(batch).map(drop)?)
    }

    /// Has a study that waits for its registration or its retrieval treated as live work.
    pub(crate) fn bring_forward(&self, uid: &str) -> Result<()> {
        if contains(self.view(), uid)? {
            self.register_at_once(uid)?;
        }
        if declared::job(self.view(), Lane::Backlog, uid)?.is_some() {
            self.schedule(uid, Lane::Live, Job::default())?;
            self.reschedule(uid, Lane::Backlog, None)?;
        }
        Ok(())
    }

    /// Records how far a harvest's first pass is.
    pub(crate) fn set_listed(&self, new: &Listed) -> Result<()> {
        self.set_report(key(LISTED, &[&new.device]), Some(new).filter(|it| it.coverage != Coverage::All))
    }

    pub(crate) fn set_unlisted(&self, device: &str, new: Option<&Unlisted>) -> Result<()> {
        let new = new.filter(|it| it.gaps.max(it.skipped) != Coverage::All || it.stale_since.is_some());
        self.set_report(key(UNLISTED, &[device]), new)
    }

    /// Wakes the registrar, which publishes it, only for a change.
    fn set_report<T: PartialEq + Serialize + DeserializeOwned>(&self, name: Vec<u8>, new: Option<&T>) -> Result<()> {
        if read::<T>(self.view(), &name)?.as_ref() == new {
            return Ok(());
        }
        let mut batch = Batch::new();
        match new {
            Some(new) => store(&mut batch, name, new),
            None => _ = batch.delete(CATALOGUE, name),
        }
        self.submit(batch)?;
        self.wake_registrar();
        Ok(())
    }

    /// Has a PACS asked for a patient ID ahead of its first pass. A restart forgets it.
    pub(crate) fn want_patient(&self, device: &str, patient_id: &str) {
        let mut wanted = lock(&self.wanted);
        let ids = wanted.entry(device.to_owned()).or_default();
        if ids.len() < WANTED_MAX && !ids.iter().any(|it| it == patient_id) {
            ids.push_back(patient_id.to_owned());
        }
    }

    pub(crate) fn take_wanted_patient(&self, device: &str) -> Option<String> {
        lock(&self.wanted).get_mut(device)?.pop_front()
    }
}
