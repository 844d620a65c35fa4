//! Declared studies, whose images are still in a harvested PACS, and their pinning.
//!
//! A declared study has a study record and series records with the attributes and counts that the PACS states. It stays
//! declared while objects arrive, and is pinned once they are all here. Catalogue keys: `D<study>` what became of a
//! listed study, `E<device>` a PACS's counts, `F<study>` a pinned study that is not registered again yet.

mod presence;
mod retrievals;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_clinical::facts::is_report;
use tessera_storage::engine::{Batch, Ticket, View};

pub use self::presence::{Absences, Presence, Sighting, absences, is_deleted, missing, presence, sighting};
pub(super) use self::retrievals::forget_retrievals;
pub(crate) use self::retrievals::job;
pub use self::retrievals::{
    INCOMPLETE_MARK, Job, Lane, Shortfall, incomplete, incomplete_mark, is_arriving, is_incomplete, is_scheduled,
    jobs_after, shortfall, was_new,
};
use super::keys::{CATALOGUE, key, read, receiving_key, store};
use super::ownership::{self, Ownership};
use super::quarantine::Justification;
use super::records::insert_bounded;
use super::retired::{self, Retirement};
use super::{
    Catalogue, CatalogueError, Description, LocalPatient, ObjectRecord, STUDY_OBJECTS_MAX, SeriesRecord, StudyRecord,
    copies, corrections, garbled, holds, objects_of, outside, patient_of, put_study, put_totals, reopen, series_of,
    stated_issuers, study, summary, totals,
};

/// What a PACS states about a study. A count is 0 if the PACS does not give it.
#[derive(Clone, Default)]
pub struct Listing {
    /// Has no series or instance attributes.
    pub description: Description,
    pub modalities: Vec<String>,
    pub series_count: u32,
    pub objects: u32,
    pub series: Vec<SeriesRecord>,
    /// A hash of the study-level answer, to recognise an unchanged study without listing its series.
    pub fingerprint: [u8; 16],
}

/// What became of a study that a PACS lists. The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Declared,
    /// Pinned by retrieving it from the PACS.
    Retrieved,
    /// Pinned because a device sent all of its objects.
    Received,
    /// This archive had it already.
    Held,
    /// Another site's study.
    Outside,
    /// Its UID is invalid, it is too large, or the PACS does not list its series.
    Unusable,
}

impl State {
    /// The states of the studies that are in the catalogue, and follow the PACS's corrections.
    pub const INDEXED: [Self; 4] = [Self::Declared, Self::Retrieved, Self::Received, Self::Held];
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// The PACS's AE title.
    pub device: String,
    pub state: State,
    /// The patient that the PACS last named.
    pub patient: LocalPatient,
    pub fingerprint: [u8; 16],
    /// Objects, other than attached reports, that have arrived while the study was declared.
    pub arrived: u32,
}

impl Entry {
    /// Whether the harvest has yet to catch up with the PACS's last listing, as after a failed retrieval.
    pub(crate) fn is_unsettled(&self) -> bool {
        self.fingerprint == [0; 16]
    }
}

/// A PACS's studies in each [`State`].
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Counts([u64; 6]);

impl Counts {
    pub fn of(&self, state: State) -> u64 {
        self.0[state as usize]
    }
}

impl StudyRecord {
    /// Whether some or all of the study's images are still in a PACS.
    pub fn is_declared(&self) -> bool {
        self.description.sop_instance.is_empty()
    }
}

fn entry_key(study: &str) -> Vec<u8> {
    key(b'D', &[study.as_bytes()])
}

pub(super) fn pinned_key(study: &str) -> Vec<u8> {
    key(b'F', &[study.as_bytes()])
}

fn series_key(series: &Description) -> Vec<u8> {
    key(b'r', &[series.study.as_bytes(), series.series.as_bytes()])
}

pub fn entry(view: &dyn View, study: &str) -> Result<Option<Entry>, CatalogueError> {
    read(view, &entry_key(study))
}

/// The UIDs of at most `limit` listed studies that sort after `after`.
pub fn listed_after(view: &dyn View, after: &str, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let pairs = view.scan(CATALOGUE, &[entry_key(after), vec![0]].concat(), Some(b"E"), limit)?;
    Ok(pairs.iter().map(|(key, _)| String::from_utf8_lossy(&key[1..]).into_owned()).collect())
}

pub fn counts(view: &dyn View, device: &str) -> Result<Counts, CatalogueError> {
    Ok(read(view, &key(b'E', &[device.as_bytes()]))?.unwrap_or_default())
}

pub fn is_declared(view: &dyn View, uid: &str) -> Result<bool, CatalogueError> {
    Ok(study(view, uid)?.is_some_and(|study| study.is_declared()))
}

/// Whether a study was pinned after its last revision was closed. Somebody is then waiting for the next one.
pub fn is_newly_pinned(view: &dyn View, study: &str) -> Result<bool, CatalogueError> {
    Ok(view.get(CATALOGUE, &pinned_key(study))?.is_some())
}

/// The UIDs of at most `limit` such studies.
pub fn newly_pinned(view: &dyn View, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let pairs = view.scan_prefix(CATALOGUE, b"F", limit)?;
    Ok(pairs.iter().map(|(key, _)| String::from_utf8_lossy(&key[1..]).into_owned()).collect())
}

/// The reports that an operator has taken out of a study, and the results beside it. The PACS may still count them.
pub(crate) fn excluded(
    view: &dyn View,
    study: &str,
) -> Result<impl Iterator<Item = ObjectRecord> + use<>, CatalogueError> {
    let retired = retired::of_study(view, study)?.into_iter().filter(|it| it.why != Retirement::Trimmed);
    let beside = super::algorithms::outputs(view, study)?.into_iter().filter(|it| !it.is_filed);
    Ok(retired.map(|it| it.object).chain(beside.map(|it| it.object)))
}

/// The objects of a series that are here, or were taken out here.
pub fn objects_held(view: &dyn View, series: &Description) -> Result<u32, CatalogueError> {
    let prefix = key(b'i', &[series.study.as_bytes(), series.series.as_bytes(), b""]);
    let excluded = excluded(view, &series.study)?.filter(|it| it.description.series == series.series).count();
    Ok((view.scan_prefix(CATALOGUE, &prefix, STUDY_OBJECTS_MAX)?.len() + excluded) as u32)
}

/// Whether an object is a report that was attached at this node, and that the PACS therefore does not count.
pub fn is_attached(object: &ObjectRecord) -> bool {
    object.receipt.address.is_empty() && is_report(&object.description.sop_class)
}

/// The study attributes that a PACS can correct after pinning.
pub(crate) const fn labels(it: &Description) -> [&String; 3] {
    [&it.study_description, &it.accession, &it.study_date]
}

/// A PACS that answers in the wrong character set drops or replaces characters, which is no correction.
pub(crate) fn is_correction(text: &str, known: &str) -> bool {
    text.contains(char::is_alphanumeric)
        && !text.contains(['?', char::REPLACEMENT_CHARACTER])
        && !garbled::is_name(text)
        && !garbled::is_form_of(text, known)
}

/// Stores an entry, and moves the study between the counts.
pub(super) fn put_entry(view: &dyn View, study: &str, new: &Entry, batch: &mut Batch) -> Result<(), CatalogueError> {
    let old = entry(view, study)?;
    for device in old.iter().chain([new]).map(|it| &it.device).collect::<BTreeSet<_>>() {
        let Counts(mut counts) = counts(view, device)?;
        if let Some(old) = old.as_ref().filter(|old| old.device == *device) {
            counts[old.state as usize] = counts[old.state as usize].saturating_sub(1);
        }
        counts[new.state as usize] += u64::from(new.device == *device);
        store(batch, key(b'E', &[device.as_bytes()]), &Counts(counts));
    }
    store(batch, entry_key(study), new);
    Ok(())
}

/// Stops counting a study as unusable.
pub(super) fn forget_unusable(
    view: &dyn View,
    device: &str,
    study: &str,
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    if entry(view, study)?.is_some_and(|it| it.state == State::Unusable && it.device == device) {
        let Counts(mut counts) = counts(view, device)?;
        counts[State::Unusable as usize] = counts[State::Unusable as usize].saturating_sub(1);
        store(batch, key(b'E', &[device.as_bytes()]), &Counts(counts));
        batch.delete(CATALOGUE, entry_key(study));
    }
    Ok(())
}

/// Counts an object that arrives for a declared study. The PACS's count stands unless more have arrived.
pub(super) fn add_object(
    view: &dyn View,
    study: &mut StudyRecord,
    object: &ObjectRecord,
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    if let Some(mut entry) = entry(view, &study.description.study)?.filter(|_| !is_attached(object)) {
        entry.arrived += 1;
        study.objects = study.objects.max(entry.arrived);
        store(batch, entry_key(&study.description.study), &entry);
    }
    Ok(())
}

fn under_patient_of(study: &StudyRecord, series: &SeriesRecord) -> SeriesRecord {
    SeriesRecord { description: series.description.with_patient_of(&study.description), objects: series.objects }
}

/// Stores a series of a declared study, under that study's patient.
pub(super) fn put_series(batch: &mut Batch, study: &StudyRecord, series: &SeriesRecord) {
    store(batch, series_key(&series.description), &under_patient_of(study, series));
}

/// Keeps the known name and description where the PACS now garbles them.
fn keep_legible(stated: &mut Description, known: &Description) {
    for (text, known) in
        [(&mut stated.patient_name, &known.patient_name), (&mut stated.study_description, &known.study_description)]
    {
        if !known.is_empty() && (garbled::is_name(text) || garbled::is_form_of(text, known)) {
            text.clone_from(known);
        }
    }
}

/// Gives a declared study the PACS's attributes and series.
fn apply(
    view: &dyn View,
    device: &str,
    study: &mut StudyRecord,
    listing: &Listing,
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    let mut series = BTreeSet::new();
    for old in series_of(view, &study.description.study)? {
        match objects_held(view, &old.description)? {
            0 => _ = batch.delete(CATALOGUE, series_key(&old.description)),
            _ => _ = series.insert(old.description.series),
        }
    }
    let mut description = listing.description.clone();
    if patient_of(&description) != study.patient && stated_issuers::names_patient(view, study, &description)? {
        description.issuer.clone_from(&study.description.issuer);
    }
    if patient_of(&description) != study.patient
        && series.is_empty()
        && let Some(replacement) = stated_issuers::replace(view, &study.site, device, &mut description)?
    {
        replacement.put(batch, &description.study);
    }
    if patient_of(&description) != study.patient {
        // Once objects are here, only an operator changes the patient.
        if series.is_empty() {
            holds::add_correction(batch, &description.study);
            summary::mark_listing_corrected(batch, &description.study);
        } else {
            description = description.with_patient_of(&study.description);
        }
    } else {
        keep_legible(&mut description, &study.description);
    }
    if series.is_empty() {
        (study.modalities, study.body_parts) = Default::default();
    }
    summary::replace_description(study, description, batch);
    listing.modalities.iter().for_each(|modality| insert_bounded(&mut study.modalities, modality));
    for record in &listing.series {
        insert_bounded(&mut study.modalities, &record.description.modality);
        insert_bounded(&mut study.body_parts, &record.description.body_part);
        series.insert(record.description.series.clone());
        put_series(batch, study, record);
    }
    study.series = listing.series_count.max(series.len() as u32);
    study.objects = listing.objects_stated();
    Ok(())
}

impl Listing {
    /// The study's objects, by its own count or by its series'.
    pub fn objects_stated(&self) -> u32 {
        self.series.iter().map(|series| series.objects).fold(0, u32::saturating_add).max(self.objects)
    }

    fn entry(&self, device: &str, state: State, arrived: u32) -> Entry {
        let (patient, fingerprint) = (patient_of(&self.description), self.fingerprint);
        Entry { device: device.to_owned(), state, patient, fingerprint, arrived }
    }
}

impl Catalogue {
    /// Declares or updates a study of `site`, unless it is here already or another site's. Takes the writer lock.
    pub fn declare(&self, device: &str, site: &str, listing: &Listing, now_ms: u64) -> Result<State, CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        let (view, uid) = (self.view(), &listing.description.study);
        let (before, mut arrived) = entry(view, uid)?.map_or((None, 0), |it| (Some(it.state), it.arrived));
        let state = match study(view, uid)? {
            Some(known)
                if known.is_declared()
                    || ownership::after_listing(view, &known, site, listing)? == Ownership::PassesToSender =>
            {
                let mut study = known.clone();
                if ownership::after_listing(view, &known, site, listing)? == Ownership::PassesToSender {
                    let mut filed = listing.description.clone();
                    if let Some(replacement) = stated_issuers::replace(view, site, device, &mut filed)? {
                        replacement.put(&mut batch, uid);
                    }
                    ownership::pass_to(site, &filed, &mut study, &mut batch);
                }
                apply(view, device, &mut study, listing, &mut batch)?;
                // Some may have been trimmed since.
                arrived = objects_of(view, uid, None)?.iter().filter(|it| !is_attached(it)).count() as u32;
                study.objects = study.objects.max(arrived);
                let listed = Vec::from_iter(listing.series.iter().map(|series| under_patient_of(&study, series)));
                if study != known || series_of(view, uid)? != listed {
                    reopen(&mut study, &mut batch);
                }
                State::Declared
            }
            Some(_) => before.filter(|it| matches!(it, State::Retrieved | State::Received)).unwrap_or(State::Held),
            // A working copy may have left as a file, which has no mark.
            None if before == Some(State::Outside)
                || outside::is_study(view, uid)?
                || super::annotations::is_foreign(view, &listing.description)?
                || !copies::of_study(view, uid)?.is_empty() =>
            {
                State::Outside
            }
            None => {
                let mut description = listing.description.clone();
                if let Some(replacement) = stated_issuers::replace(view, site, device, &mut description)? {
                    replacement.put(&mut batch, uid);
                }
                let mut study = StudyRecord::empty(description, site, now_ms);
                let mut totals = totals(view)?;
                apply(view, device, &mut study, listing, &mut batch)?;
                totals.studies += 1;
                put_totals(&mut batch, &totals);
                batch.put(CATALOGUE, receiving_key(uid), []);
                put_study(&mut batch, &study);
                State::Declared
            }
        };
        put_entry(view, uid, &listing.entry(device, state, arrived), &mut batch)?;
        self.submit(batch)?;
        Ok(state)
    }

    /// Makes a present study follow another PACS, whose next pass reconciles it. Takes the writer lock.
    pub(crate) fn follow_pacs(&self, mut batch: Batch, uid: &str, device: &str) -> Result<(), CatalogueError> {
        let (_writing, view) = (self.lock(), self.view());
        let old = entry(view, uid)?.ok_or(CatalogueError::Damaged)?;
        put_entry(view, uid, &Entry { device: device.to_owned(), fingerprint: [0; 16], ..old }, &mut batch)?;
        Ok(self.submit(batch).map(drop)?)
    }

    /// Keeps a study's images from eviction for good. Returns `false` unless all are here. Takes the writer lock.
    pub(crate) fn keep_images(&self, uid: &str) -> Result<bool, CatalogueError> {
        let (_writing, mut batch, view) = (self.lock(), Batch::new(), self.view());
        if is_declared(view, uid)? || super::cache::is_evicted(view, uid)? {
            return Ok(false);
        }
        super::cache::forget(&mut batch, uid, &objects_of(view, uid, None)?);
        if let Some(old) = entry(view, uid)?.filter(|it| it.state == State::Retrieved) {
            put_entry(view, uid, &Entry { state: State::Received, ..old }, &mut batch)?;
        }
        Ok(self.submit(batch).map(|_| true)?)
    }

    /// Records why a study that is not in the catalogue is not declared either. Takes the writer lock.
    pub fn skip_listed(&self, device: &str, listing: &Listing, state: State) -> Result<(), CatalogueError> {
        let (_writing, mut batch, uid) = (self.lock(), Batch::new(), &listing.description.study);
        if study(self.view(), uid)?.is_none() {
            put_entry(self.view(), uid, &listing.entry(device, state, 0), &mut batch)?;
            self.submit(batch)?;
        }
        Ok(())
    }

    /// Ends a study's declaration: its objects now describe it, and it is registered again. The caller has checked that
    /// they are all here, or has marked it incomplete. Takes the writer lock.
    pub fn pin(&self, uid: &str, state: State) -> Result<Ticket, CatalogueError> {
        let (_writing, mut batch, view) = (self.lock(), Batch::new(), self.view());
        let (mut study, objects) = (study(view, uid)?.ok_or(CatalogueError::Damaged)?, objects_of(view, uid, None)?);
        if objects.iter().all(is_attached) {
            return Err(CatalogueError::EmptyStudy);
        }
        if study.is_declared() {
            series_of(view, uid)?.iter().for_each(|it| _ = batch.delete(CATALOGUE, series_key(&it.description)));
            summary::rebuild_declared(view, &mut study, &objects, &mut batch)?;
            study.series = objects.chunk_by(|a, b| a.description.series == b.description.series).count() as u32;
            study.objects = objects.len() as u32;
            batch.put(CATALOGUE, pinned_key(uid), []);
            reopen(&mut study, &mut batch);
        } else {
            // Its check may have waited for evicted images.
            super::mark_changed(&mut batch, uid);
        }
        if let Some(entry) = entry(view, uid)? {
            put_entry(view, uid, &Entry { state, ..entry }, &mut batch)?;
        }
        Ok(self.submit(batch)?)
    }

    /// Has an open study registered without waiting for its quiet period. Takes the writer lock.
    pub(crate) fn register_at_once(&self, uid: &str) -> Result<(), CatalogueError> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        if super::backlog::open_study(self.view(), uid)?.is_some() {
            batch.put(CATALOGUE, pinned_key(uid), []);
            batch.put(CATALOGUE, receiving_key(uid), []);
        }
        Ok(self.submit(batch).map(drop)?)
    }

    /// Gives a pinned study the description, accession number and date that its PACS states, and returns whether that
    /// changed it. Takes the writer lock.
    pub(crate) fn relabel(&self, mut batch: Batch, stated: &Description) -> Result<bool, CatalogueError> {
        let _writing = self.lock();
        let mut study = study(self.view(), &stated.study)?.ok_or(CatalogueError::Damaged)?;
        let mut new = study.description.clone();
        let fields = [&mut new.study_description, &mut new.accession, &mut new.study_date];
        fields
            .into_iter()
            .zip(labels(stated))
            .filter(|(it, to)| is_correction(to, it))
            .for_each(|(it, to)| it.clone_from(to));
        if new == study.description {
            return Ok(false);
        }
        // The record shows the date, but gets a new revision only for other objects.
        if new.study_date != study.description.study_date {
            holds::add_correction(&mut batch, &stated.study);
        }
        summary::replace_description(&mut study, new, &mut batch);
        reopen(&mut study, &mut batch);
        Ok(self.submit(batch).map(|_| true)?)
    }

    /// Pins a declared study if devices have sent all that the PACS counts, and returns whether it did.
    pub fn pin_if_received(&self, study: &StudyRecord) -> Result<bool, CatalogueError> {
        let (view, uid) = (self.view(), &study.description.study);
        if !study.is_declared() || study.bytes == 0 || entry(view, uid)?.is_none_or(|it| it.arrived < study.objects) {
            return Ok(false);
        }
        for series in series_of(view, uid)? {
            if series.objects == 0 || objects_held(view, &series.description)? < series.objects {
                return Ok(false);
            }
        }
        self.pin(uid, State::Received).map(|_| true)
    }

    /// Like [`Self::replace_objects`] for a declared study, which stays declared and may have no objects.
    pub fn correct_declared(
        &self,
        corrected: Description,
        (originals, copies): (&[ObjectRecord], &[ObjectRecord]),
        justification: &Justification,
        now_ms: u64,
    ) -> Result<Ticket, CatalogueError> {
        let (_writing, mut batch, view, uid) = (self.lock(), Batch::new(), self.view(), corrected.study.clone());
        let (originals, copies) = &self.leave_reports(&corrected, (originals, copies), now_ms)?;
        let study = study(view, &uid)?.filter(StudyRecord::is_declared);
        let mut study = study.ok_or(CatalogueError::ChangedDuringCorrection)?;
        let [old, new] = [&study.description, &corrected].map(corrections::patient_line);
        corrections::supersede_all(view, &mut study, originals, copies, &mut batch)?;
        if patient_of(&corrected) != study.patient {
            holds::dismiss_claims(view, &uid, &mut batch)?;
        }
        summary::replace_description(&mut study, corrected, &mut batch);
        summary::store_statements(&mut batch, &study, &Vec::new());
        series_of(view, &uid)?.iter().for_each(|series| put_series(&mut batch, &study, series));
        holds::add_correction(&mut batch, &uid);
        summary::mark_listing_corrected(&mut batch, &uid);
        self.settle_patient(&mut batch, &study.description);
        reopen(&mut study, &mut batch);
        self.log_decision(&mut batch, now_ms, justification, &uid, format!("moved from {old} to {new}"));
        Ok(self.submit(batch)?)
    }
}
