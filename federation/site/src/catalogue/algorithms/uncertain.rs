//! Holds what may be a result that came through a PACS without any sign of its [origin], until a doctor has seen it.
//!
//! Each such series is a job without an algorithm, so it is shown, decided on and erased like results.
//! Catalogue key, after `ZA`: `p<study>\0<item>` an object that awaits its study in the quarantine.

use tessera_consensus::SiteId;
use tessera_storage::engine::{Batch, View};

use super::{Backlog, JOB_RESULTS_MAX, Job, Output, Result, STUDY_JOBS_MAX, Task, Verdict};
use super::{job, jobs, key, origin, output_key, outputs, put_job};
use crate::catalogue::keys::{CATALOGUE, quarantine_key, superseded_key};
use crate::catalogue::quarantine::{self, Decision, Justification, Outcome};
use crate::catalogue::summary::{demographics, is_same_patient};
use crate::catalogue::{
    self, Catalogue, Description, Disposition, ObjectRecord, Quarantine, STUDY_OBJECTS_MAX, StudyRecord, Totals,
    arrival,
};

/// In place of an algorithm's ID, for a known result that has come back. It counts in no version's figures.
const RETURNED: &str = "returned";

fn series_hash(it: &Description) -> [u8; 32] {
    *blake3::hash(it.series.as_bytes()).as_bytes()
}

/// Whether objects of this one's series await a doctor.
pub(super) fn holds_series(view: &dyn View, it: &Description) -> Result<bool> {
    let holds = |job: &Job| job.is_uncertain() && job.verdict.is_none() && job.input == series_hash(it);
    Ok(job(view, &it.study, 1)?.is_some() && jobs(view, &it.study)?.iter().any(holds))
}

/// The job that holds an object's series, or a new one. `None` if the study is missing or has no room.
pub(super) fn job_for(view: &dyn View, object: &ObjectRecord) -> Result<Option<Job>> {
    let (it, receipt) = (&object.description, &object.receipt);
    let (jobs, input) = (jobs(view, &it.study)?, series_hash(it));
    // A rejection covers the series when it comes again, as after a restore.
    let suspect = origin::suspects(view, &it.study)?.and_then(|mut all| all.remove(&origin::series_id(it)));
    let origin::Suspect { rejection: verdict, maker } = suspect.unwrap_or_default();
    let algorithm = if maker.is_some() { RETURNED } else { "" };
    if let Some(open) =
        jobs.iter().rfind(|job| job.algorithm == algorithm && job.input == input && job.verdict == verdict)
    {
        return Ok((open.results < JOB_RESULTS_MAX).then(|| open.clone()));
    }
    let study = catalogue::study(view, &it.study)?.filter(|_| jobs.len() < STUDY_JOBS_MAX);
    let Some((Ok(site), study)) = study.map(|it| (it.site.parse(), it)) else { return Ok(None) };
    let source = [receipt.calling_ae.as_str(), &it.manufacturer, &it.device_model];
    let source = Vec::from_iter(source.into_iter().filter(|it| !it.is_empty())).join(" · ");
    let (label, task, is_shadow) = maker.unwrap_or((source, Task::Diagnosis, false));
    Ok(Some(Job {
        algorithm: algorithm.to_owned(),
        label,
        is_shadow,
        // It is never sent, and never overdue.
        is_cancelled: true,
        verdict,
        ..Job::new(site, &study, jobs.len(), task, input, receipt.received_ms)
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

/// Whether an object names another patient than its study now has, or contradicts that patient's data.
pub(crate) fn differs(view: &dyn View, study: &StudyRecord, it: &Description) -> Result<bool> {
    let agrees = demographics(&study.description).disagreements(&demographics(it)).is_empty();
    Ok(!agrees || !is_same_patient(view, study, it)?)
}

pub(crate) fn note_early(batch: &mut Batch, object: &ObjectRecord) {
    let item = quarantine_key(object);
    batch.put(CATALOGUE, key(b'p', &object.description.study, &item), item);
}

pub(super) fn has_early(view: &dyn View, study: &str) -> Result<bool> {
    Ok(!view.scan_prefix(CATALOGUE, &key(b'p', study, &[]), 1)?.is_empty())
}

/// Queues a site's studies with held series, whose sources may have become trusted.
pub(crate) fn review_held(view: &dyn View, site: &SiteId, batch: &mut Batch) -> Result<()> {
    let undecided = super::undecided::diagnostic_jobs(view, site)?;
    undecided.iter().filter(|it| it.is_uncertain()).for_each(|it| Backlog::RESULTS.insert(batch, &it.study));
    Ok(())
}

/// Each of these takes the writer lock.
impl Catalogue {
    /// Holds the objects that came before their study. Those that do not fit it stay quarantined.
    pub(crate) fn hold_early(&self, study: &str, now_ms: u64) -> Result<()> {
        for (name, item) in self.view().scan_prefix(CATALOGUE, &key(b'p', study, &[]), STUDY_OBJECTS_MAX)? {
            let (_writing, view, mut batch) = (self.lock(), self.view(), Batch::new());
            batch.delete(CATALOGUE, name);
            if let Some(item) = quarantine::item_at(view, &item)?
                && let found @ (Disposition::New | Disposition::Known) = arrival::classify(view, &item.record)?
            {
                let mut totals = catalogue::totals(view)?;
                totals.quarantined = totals.quarantined.saturating_sub(1);
                arrival::record(view, &item.record, &found, now_ms, &mut totals, &mut batch)?;
                catalogue::put_totals(&mut batch, &totals);
                let reason = "所属检查已收到 (its study has arrived)".to_owned();
                let decision = Decision {
                    justification: Justification { by: "Tessera".to_owned(), reason },
                    decided_ms: now_ms,
                    outcome: if found == Disposition::New { Outcome::Filed } else { Outcome::KnownAlready },
                    reason: item.reason,
                    record: item.record.clone(),
                };
                quarantine::put_decision(&mut batch, &item, &decision);
            }
            self.submit(batch)?;
        }
        Ok(())
    }

    /// Accepts the held series of a study that no longer need a doctor.
    pub(crate) fn accept_cleared(&self, uid: &str, at_ms: u64) -> Result<()> {
        let (_writing, view) = (self.lock(), self.view());
        let (Some(study), outputs) = (catalogue::study(view, uid)?, outputs(view, uid)?) else { return Ok(()) };
        for job in jobs(view, uid)?.into_iter().filter(|it| it.is_uncertain() && it.verdict.is_none()) {
            let mut is_cleared = job.results > 0;
            for Output { object, .. } in outputs.iter().filter(|it| it.job == job.number) {
                is_cleared =
                    is_cleared && origin::is_cleared(view, object)? && !differs(view, &study, &object.description)?;
            }
            if is_cleared {
                let (verdict, mut batch) = (Verdict { is_accepted: true, by: String::new(), at_ms }, Batch::new());
                put_job(view, &mut batch, &Job { verdict: Some(verdict), ..job })?;
                self.submit(batch)?;
            }
        }
        Ok(())
    }
}
