//! Holds what may be a result that came through a PACS without any sign of its origin, until a doctor has seen it.
//!
//! Each such series is a job without an algorithm, so it is shown, decided on and erased like results.
//! Catalogue key, after `ZA`: `s<study>` when it was first sent to an algorithm that also sends to a PACS.

use tessera_clinical::capture;
use tessera_storage::engine::{Batch, View};

use super::forwarded::{has_result_class, is_titled_as_result};
use super::{JOB_RESULTS_MAX, Job, Output, Result, STUDY_JOBS_MAX, Task, UNCERTAIN_RECEIPT};
use super::{all, job, jobs, key, output, output_key, put_job};
use crate::catalogue::keys::{CATALOGUE, read, store, superseded_key};
use crate::catalogue::summary::is_same_patient;
use crate::catalogue::{self, Description, ObjectRecord, Quarantine, Totals, annotations, arrival};

pub(super) fn exposed_ms(view: &dyn View, study: &str) -> Result<Option<u64>> {
    read(view, &key(b's', study, &[]))
}

pub(super) fn put_exposed(batch: &mut Batch, study: &str, at_ms: u64) {
    store(batch, key(b's', study, &[]), &at_ms);
}

/// Whether a PACS may have had results for an object's study when the object arrived.
fn is_exposed(view: &dyn View, object: &ObjectRecord) -> Result<bool> {
    let study = &object.description.study;
    if let Some(since_ms) = exposed_ms(view, study)? {
        return Ok(since_ms <= object.receipt.received_ms);
    }
    if job(view, study, 1)?.is_none() {
        return Ok(false);
    }
    // The setting may have been corrected since the study was sent.
    let (algorithms, jobs) = (all(view)?, jobs(view, study)?);
    Ok(algorithms.iter().any(|it| it.sends_to_pacs && jobs.iter().any(|job| job.algorithm == it.id())))
}

/// Whether this node made an object, or an administrator vouches for its sender or model.
fn is_trusted(view: &dyn View, ObjectRecord { description: it, receipt, .. }: &ObjectRecord) -> Result<bool> {
    let is_stated =
        |name: &String| [&receipt.calling_ae, &it.device_model].iter().any(|it| it.eq_ignore_ascii_case(name));
    Ok((receipt.calling_ae.is_empty() && (it.manufacturer == "Tessera" || it.device_model == capture::MODEL))
        || all(view)?.iter().any(|it| it.site.as_str() == receipt.site && it.trusted_sources.iter().any(is_stated)))
}

/// Whether an object may be a result. `is_secondary` is from its image type, which only its receipt remembers.
pub(super) fn is_uncertain(view: &dyn View, object: &ObjectRecord, is_secondary: bool) -> Result<bool> {
    let it = &object.description;
    if object.receipt.version == UNCERTAIN_RECEIPT {
        return Ok(true);
    }
    if object.receipt.fetched_from.is_some() || !is_exposed(view, object)? || is_trusted(view, object)? {
        return Ok(false);
    }
    // Another site of this node annotates its own copy.
    if let Some(own) = catalogue::study(view, &it.study)?
        && own.site != object.receipt.site
        && annotations::is_for_copy(view, &own, &object.receipt.site, it)?
    {
        return Ok(false);
    }
    let mut alike = Vec::from_iter(catalogue::series_of(view, &it.study)?.into_iter().map(|it| it.description));
    alike.retain(|known| known.sop_class == it.sop_class && !known.sop_instance.is_empty());
    let shares_equipment =
        |known: &Description| known.manufacturer == it.manufacturer && known.device_model == it.device_model;
    if let Some(series) = alike.iter().find(|known| known.series == it.series && shares_equipment(known)) {
        return Ok(output(view, series)?.is_some());
    }
    let has_other_equipment = it.rows > 0 && !alike.is_empty() && !alike.iter().any(shares_equipment);
    Ok(has_result_class(object) || is_secondary || has_other_equipment || is_titled_as_result(it))
}

/// The undecided job of an object's series, or a new one. `None` if the study is missing or has no room.
pub(super) fn job_for(view: &dyn View, object: &ObjectRecord) -> Result<Option<Job>> {
    let (it, receipt) = (&object.description, &object.receipt);
    let (jobs, input) = (jobs(view, &it.study)?, *blake3::hash(it.series.as_bytes()).as_bytes());
    if let Some(open) = jobs.iter().rfind(|job| job.is_uncertain() && job.input == input && job.verdict.is_none()) {
        return Ok((open.results < JOB_RESULTS_MAX).then(|| open.clone()));
    }
    let study = catalogue::study(view, &it.study)?.filter(|_| jobs.len() < STUDY_JOBS_MAX);
    let Some((Ok(site), study)) = study.map(|it| (it.site.parse(), it)) else { return Ok(None) };
    let source = [receipt.calling_ae.as_str(), &it.manufacturer, &it.device_model];
    Ok(Some(Job {
        label: Vec::from_iter(source.into_iter().filter(|it| !it.is_empty())).join(" · "),
        // It is never sent, and never overdue.
        is_cancelled: true,
        ..Job::new(site, &study, jobs.len(), Task::Diagnosis, input, receipt.received_ms)
    }))
}

/// The job that holds an output whose origin nobody has decided on.
pub(super) fn holder(view: &dyn View, held: &Output) -> Result<Option<Job>> {
    Ok(job(view, &held.object.description.study, held.job)?.filter(|it| it.is_uncertain() && it.verdict.is_none()))
}

/// Takes a held object out of its job. Without a cause to quarantine it, the caller keeps its bytes.
pub(super) fn withdraw(
    view: &dyn View,
    held: &Output,
    cause: Option<Quarantine>,
    totals: &mut Totals,
    batch: &mut Batch,
) -> Result<()> {
    if let Some(job) = job(view, &held.object.description.study, held.job)? {
        put_job(view, batch, &Job { results: job.results.saturating_sub(1), ..job })?;
    }
    let Some(cause) = cause else { return Ok(()) };
    batch.delete(CATALOGUE, output_key(&held.object.description));
    batch.delete(CATALOGUE, superseded_key(&held.object));
    arrival::put_quarantined(view, &held.object, cause, totals, batch)
}

/// Quarantines a held object whose study was moved to another patient, and returns whether it did.
pub(crate) fn quarantine_if_moved(view: &dyn View, held: &Output, batch: &mut Batch) -> Result<bool> {
    let (it, mut totals) = (&held.object.description, catalogue::totals(view)?);
    let Some(study) = catalogue::study(view, &it.study)? else { return Ok(false) };
    if is_same_patient(view, &study, it)? {
        return Ok(false);
    }
    withdraw(view, held, Some(Quarantine::PossibleResult), &mut totals, batch)?;
    catalogue::put_totals(batch, &totals);
    Ok(true)
}
