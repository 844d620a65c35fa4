//! Objects that were taken out of their study. Their bytes are kept like those of superseded objects.
//!
//! Catalogue keys: `X<study>\0<sop>` a retired object, `X<study>\x01<sop>` a report that was retired before it arrived.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tessera_clinical::capture::{CaptureKind, MODEL};
use tessera_storage::engine::{Batch, Ticket, View};

use super::keys::{CATALOGUE, key, object_key, read, read_all, store, superseded_key};
use super::{
    Catalogue, CatalogueError, Disposition, ObjectRecord, Phase, STUDY_OBJECTS_MAX, SeriesRecord, StudyRecord,
    declared, put_totals, queries, reopen, summary,
};

/// Why an object left its study. The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retirement {
    /// The PACS no longer has it. It returns if it is received again.
    Trimmed,
    /// A withdrawn report or capture, or a report that a withdrawn one had replaced. It never returns.
    Withdrawn,
    /// A report for the patient from whom the study was moved. It returns if the study does.
    OtherPatient,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Retired {
    pub object: ObjectRecord,
    pub why: Retirement,
    pub at_ms: u64,
}

impl Retired {
    pub fn is_withdrawn_report(&self) -> bool {
        let it = &self.object.description;
        self.why == Retirement::Withdrawn
            && (it.device_model != MODEL || it.series_description == CaptureKind::Report.title())
    }
}

pub(super) fn retired_key(study: &str, sop: &str) -> Vec<u8> {
    key(b'X', &[study.as_bytes(), sop.as_bytes()])
}

pub(super) fn barred_key(study: &str, sop: &str) -> Vec<u8> {
    [b"X", study.as_bytes(), b"\x01", sop.as_bytes()].concat()
}

pub fn get(view: &dyn View, study: &str, sop: &str) -> Result<Option<Retired>, CatalogueError> {
    read(view, &retired_key(study, sop))
}

/// Whether an object may not join its study again, even one that a restore has lost.
pub fn is_barred(view: &dyn View, study: &str, sop: &str) -> Result<bool, CatalogueError> {
    Ok(match get(view, study, sop)? {
        Some(it) => it.why != Retirement::Trimmed,
        None => view.get(CATALOGUE, &barred_key(study, sop))?.is_some(),
    })
}

/// Whether this report is known to have replaced another, even if a restore has lost it.
pub fn is_replacement(view: &dyn View, study: &str, sop: &str) -> Result<bool, CatalogueError> {
    Ok(super::replaced::of_study(view, study)?.iter().any(|it| it.by == sop))
}

/// The later versions of a report that are in its study.
pub fn later_versions(view: &dyn View, report: &ObjectRecord) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let all = super::replaced::of_study(view, &report.description.study)?;
    let later = super::replaced::successors(&all, &report.description.sop_instance);
    later.into_iter().filter_map(|sop| queries::object(view, sop).transpose()).collect()
}

pub fn of_study(view: &dyn View, study: &str) -> Result<Vec<Retired>, CatalogueError> {
    read_all(view, &retired_key(study, ""), STUDY_OBJECTS_MAX)
}

/// What becomes of an arriving object that must stay out of its study; `None` if it may join.
pub(super) fn disposition(view: &dyn View, arriving: &ObjectRecord) -> Result<Option<Disposition>, CatalogueError> {
    let (study, sop) = (&arriving.description.study, &arriving.description.sop_instance);
    let Some(retired) = get(view, study, sop)? else {
        return Ok(view.get(CATALOGUE, &barred_key(study, sop))?.map(|_| Disposition::Variant));
    };
    let is_kept = queries::is_own(view, sop, &arriving.hash)?;
    // Crash recovery replays receipts from before the retirement.
    let is_replayed = arriving.receipt.received_ms < retired.at_ms || arriving.receipt == retired.object.receipt;
    Ok(match retired.why {
        Retirement::Trimmed => (is_kept && is_replayed).then_some(Disposition::Known),
        _ if is_kept => Some(Disposition::Known),
        _ => Some(Disposition::Variant),
    })
}

/// Updates the series and counts. Those of a declared study are the PACS's, apart from attached reports.
fn subtract(
    view: &dyn View,
    study: &mut StudyRecord,
    gone: &[ObjectRecord],
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    let mut lost = BTreeMap::<&str, u32>::new();
    for object in gone.iter().filter(|it| !study.is_declared() || declared::is_attached(it)) {
        *lost.entry(&object.description.series).or_default() += 1;
    }
    study.modalities.retain(|modality| gone.iter().all(|it| it.description.modality != *modality));
    for SeriesRecord { description, objects } in queries::series_of(view, &study.description.study)? {
        if lost.get(&*description.series).is_some_and(|lost| *lost >= objects) {
            batch.delete(CATALOGUE, key(b'r', &[description.study.as_bytes(), description.series.as_bytes()]));
            study.series = study.series.saturating_sub(1);
        } else {
            super::records::insert_bounded(&mut study.modalities, &description.modality);
        }
    }
    let (mut totals, bytes) = (queries::totals(view)?, gone.iter().map(|it| it.size).sum());
    totals.objects = totals.objects.saturating_sub(gone.len() as u64);
    (totals.bytes, study.bytes) = (totals.bytes.saturating_sub(bytes), study.bytes.saturating_sub(bytes));
    put_totals(batch, &totals);
    Ok(())
}

/// Adds the changes of [`Catalogue::retire_objects`] to the batch. The caller holds the writer lock.
pub(super) fn retire(
    view: &dyn View,
    uid: &str,
    sops: &[String],
    (why, at_ms): (Retirement, u64),
    batch: &mut Batch,
) -> Result<(), CatalogueError> {
    let (Some(mut study), sops) = (queries::study(view, uid)?, BTreeSet::from_iter(sops)) else { return Ok(()) };
    let objects = queries::objects_of(view, uid, None)?.into_iter();
    let (gone, rest): (Vec<_>, Vec<_>) = objects.partition(|it| sops.contains(&it.description.sop_instance));
    for sop in sops.iter().filter(|_| why == Retirement::Withdrawn) {
        match get(view, uid, sop)? {
            Some(earlier) => store(batch, retired_key(uid, sop), &Retired { why, ..earlier }),
            None if queries::object(view, sop)?.is_none() => _ = batch.put(CATALOGUE, barred_key(uid, sop), []),
            None => {}
        }
    }
    if gone.is_empty() {
        return Ok(());
    }
    for object in &gone {
        let (series, sop) = (&object.description.series, &object.description.sop_instance);
        batch.delete(CATALOGUE, object_key(sop));
        super::cache::unmark(batch, &object.description);
        batch.delete(CATALOGUE, key(b'i', &[uid.as_bytes(), series.as_bytes(), sop.as_bytes()]));
        store(batch, superseded_key(object), object);
        store(batch, retired_key(uid, sop), &Retired { object: object.clone(), why, at_ms });
    }
    subtract(view, &mut study, &gone, batch)?;
    if !study.is_declared() {
        let patient = study.patient.clone();
        study.objects = rest.len() as u32;
        // Withdrawing a report must not drop what the PACS stated, or settle a conflict.
        match why {
            Retirement::Trimmed if rest.is_empty() => study.description.sop_instance.clear(),
            Retirement::Trimmed => summary::rebuild(&mut study, patient, &rest, batch),
            // A manifest cannot be empty, so the record is withdrawn.
            _ if rest.is_empty() => super::holds::add_correction(batch, uid),
            _ => recount_series(&rest, batch),
        }
    }
    if let Phase::Complete { revision } = study.phase {
        study.phase = Phase::Receiving { revision };
    }
    reopen(&mut study, batch);
    Ok(())
}

/// Stores the series of these objects, which are ordered by series.
fn recount_series(objects: &[ObjectRecord], batch: &mut Batch) {
    for series in objects.chunk_by(|a, b| a.description.series == b.description.series) {
        let description = series[0].description.clone();
        let name = key(b'r', &[description.study.as_bytes(), description.series.as_bytes()]);
        store(batch, name, &SeriesRecord { description, objects: series.len() as u32 });
    }
}

impl Catalogue {
    /// Takes objects out of a study, and reopens it for a revision without them. Idempotent. Takes the writer lock.
    pub fn retire_objects(
        &self,
        study: &str,
        sops: &[String],
        why: Retirement,
        now_ms: u64,
    ) -> Result<Ticket, CatalogueError> {
        self.retire_objects_with(Batch::new(), study, sops, (why, now_ms))
    }

    /// The same, in one write with `batch`.
    pub(crate) fn retire_objects_with(
        &self,
        mut batch: Batch,
        study: &str,
        sops: &[String],
        (why, now_ms): (Retirement, u64),
    ) -> Result<Ticket, CatalogueError> {
        let _writing = self.lock();
        self.withdraw_predecessors(study, sops, now_ms)?;
        retire(self.view(), study, sops, (why, now_ms), &mut batch)?;
        for sop in sops.iter().filter(|_| why == Retirement::Withdrawn) {
            self.journal_withdrawal(&mut batch, study, sop);
        }
        Ok(self.submit(batch)?)
    }
}
