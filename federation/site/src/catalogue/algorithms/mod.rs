//! Algorithms, their jobs and their results. A result is in none of its study's indexes, so no manifest, search or
//! export has it until it is accepted and filed.
//!
//! Catalogue keys, after `ZA`: `l` the algorithms, `f<algorithm>` figures, `j<study>\0<number>` a job,
//! `r<study>\0<sop>` a result, `a<study>` a study with new images, `w<study>` one with results to read or file.
//! `q`, `d` and `U` index the jobs that are to be sent, have a deadline, and are undecided. `t<site>\0<user>` is a
//! token from which a job has expected results.

mod forwarded;
mod origin;
mod records;
mod replay;
mod source;
mod uncertain;
mod undecided;

use tessera_consensus::SiteId;
use tessera_storage::engine::{Batch, View};

pub use forwarded::is_picture;
pub(super) use forwarded::note_equipment;
pub(crate) use origin::has_routine_title;
pub use records::{Algorithm, Content, Failure, Figures, Job, Mode, Output, Rule, Task, Verdict};
pub(crate) use source::{folded, narrow};
pub(crate) use uncertain::{differs, note_early, review_held};
pub(crate) use undecided::undecided;

use super::keys::{CATALOGUE, load, read, read_all, store, superseded_key};
use super::summary::{demographics, is_same_patient};
use super::{
    CatalogueError, Description, Disposition, ObjectRecord, Quarantine, RECEIVING_MAX, Receipt, StudyRecord, Totals,
};

type Result<T> = std::result::Result<T, CatalogueError>;

pub(crate) const STUDY_JOBS_MAX: usize = 256;
const JOB_RESULTS_MAX: u32 = 2048;
/// The version of a result's receipt. It has the fields of version 1.
const RESULT_RECEIPT: u8 = 2;
/// The same for an object of [uncertain] origin.
const UNCERTAIN_RECEIPT: u8 = 3;
/// The same if nothing but an algorithm's result mark makes it uncertain.
const MARKED_RECEIPT: u8 = 4;

fn key(kind: u8, first: &str, rest: &[u8]) -> Vec<u8> {
    [&[b'Z', b'A', kind][..], first.as_bytes(), &[0], rest].concat()
}

/// A durable set of studies that await the worker.
#[derive(Clone, Copy)]
pub(crate) struct Backlog(u8);

impl Backlog {
    pub const IMAGES: Self = Self(b'a');
    pub const RESULTS: Self = Self(b'w');

    pub fn insert(self, batch: &mut Batch, study: &str) {
        store(batch, key(self.0, study, &[]), &study);
    }

    pub fn remove(self, batch: &mut Batch, study: &str) {
        batch.delete(CATALOGUE, key(self.0, study, &[]));
    }

    pub fn studies(self, view: &dyn View) -> Result<Vec<String>> {
        read_all(view, &[b'Z', b'A', self.0], RECEIVING_MAX)
    }
}

pub fn is_result_receipt(receipt: &Receipt) -> bool {
    receipt.version == RESULT_RECEIPT
}

pub fn all(view: &dyn View) -> Result<Vec<Algorithm>> {
    Ok(read(view, &key(b'l', "", &[]))?.unwrap_or_default())
}

pub(crate) fn put_all(batch: &mut Batch, all: &[Algorithm]) {
    store(batch, key(b'l', "", &[]), &all);
}

/// Whether a site's user is an algorithm's token.
pub fn is_token(view: &dyn View, site: &SiteId, user: &str) -> Result<bool> {
    Ok(all(view)?.iter().any(|it| it.has_token(site.as_str(), user)))
}

/// Whether a site's user is an algorithm's token, or was one when a job was sent.
pub fn may_send_results(view: &dyn View, site: &SiteId, user: &str) -> Result<bool> {
    Ok(is_token(view, site, user)? || view.get(CATALOGUE, &key(b't', site.as_str(), user.as_bytes()))?.is_some())
}

/// Counts an attempt to send a job, and remembers who may answer it.
pub(crate) fn note_attempt(job: &mut Job, algorithm: &Algorithm, batch: &mut Batch) {
    job.attempts += 1;
    job.senders.push(algorithm.device.clone());
    if !algorithm.token.is_empty() {
        let user = format!("{}@token", algorithm.token);
        store(batch, key(b't', job.site.as_str(), user.as_bytes()), &true);
        job.senders.push(user);
    }
    job.senders.sort();
    job.senders.dedup();
}

pub(crate) fn figures(view: &dyn View, algorithm: &str) -> Result<Figures> {
    Ok(read(view, &key(b'f', algorithm, &[]))?.unwrap_or_default())
}

pub(crate) fn job(view: &dyn View, study: &str, number: u32) -> Result<Option<Job>> {
    read(view, &key(b'j', study, &number.to_be_bytes()))
}

/// Oldest first.
pub(crate) fn jobs(view: &dyn View, study: &str) -> Result<Vec<Job>> {
    read_all(view, &key(b'j', study, &[]), STUDY_JOBS_MAX)
}

pub(crate) fn has_jobs(view: &dyn View) -> Result<bool> {
    let first: Vec<Job> = read_all(view, b"ZAj", 1)?;
    Ok(!first.is_empty())
}

fn index_keys(job: &Job) -> Vec<Vec<u8>> {
    let at = |ms: u64| [&ms.to_be_bytes()[..], job.study.as_bytes(), &job.number.to_be_bytes()].concat();
    let mut keys = Vec::new();
    if job.is_open() {
        keys.push(key(b'd', "", &at(job.due_ms)));
        keys.extend(job.sent_ms.is_none().then(|| key(b'q', &job.algorithm, &at(job.created_ms))));
    }
    keys
}

/// Stores a job with its indexes and figures. The caller holds the writer lock, and puts one job in a batch.
pub(crate) fn put_job(view: &dyn View, batch: &mut Batch, new: &Job) -> Result<()> {
    let (mut figures, names) = (figures(view, &new.algorithm)?, index_keys(new));
    match job(view, &new.study, new.number)? {
        None => figures.jobs += 1,
        Some(old) => {
            figures.add(&old, new);
            if undecided::entry_key(&old) != undecided::entry_key(new) {
                batch.delete(CATALOGUE, undecided::entry_key(&old));
            }
            for name in index_keys(&old).into_iter().filter(|it| !names.contains(it)) {
                batch.delete(CATALOGUE, name);
            }
        }
    }
    names.into_iter().for_each(|name| store(batch, name, &(&new.study, new.number)));
    store(batch, key(b'f', &new.algorithm, &[]), &figures);
    store(batch, key(b'j', &new.study, &new.number.to_be_bytes()), new);
    undecided::update(view, batch, new)
}

/// The last jobs of an index, in descending order.
fn last_jobs(view: &dyn View, prefix: &[u8], limit: usize) -> Result<Vec<Job>> {
    let (end, mut found) = ([prefix, &[u8::MAX]].concat(), Vec::new());
    for (_, value) in view.scan_back(CATALOGUE, prefix, Some(&end), limit)? {
        let (study, number): (String, u32) = load(&value)?;
        found.extend(job(view, &study, number)?);
    }
    Ok(found)
}

/// Newest first, so that a backlog does not hold up the patient who is being examined.
pub(crate) fn unsent(view: &dyn View, algorithm: &str, limit: usize) -> Result<Vec<Job>> {
    last_jobs(view, &key(b'q', algorithm, &[]), limit)
}

/// The open job with the earliest deadline.
pub(crate) fn first_due(view: &dyn View) -> Result<Option<Job>> {
    let first = read_all::<(String, u32)>(view, &key(b'd', "", &[]), 1)?.pop();
    first.map_or(Ok(None), |(study, number)| job(view, &study, number))
}

fn output_key(it: &Description) -> Vec<u8> {
    key(b'r', &it.study, it.sop_instance.as_bytes())
}

pub(crate) fn output(view: &dyn View, object: &Description) -> Result<Option<Output>> {
    read(view, &output_key(object))
}

pub(crate) fn outputs(view: &dyn View, study: &str) -> Result<Vec<Output>> {
    read_all(view, &key(b'r', study, &[]), STUDY_JOBS_MAX * JOB_RESULTS_MAX as usize)
}

pub(crate) fn put_output(batch: &mut Batch, output: &Output) {
    store(batch, output_key(&output.object.description), output);
}

/// The jobs that a study's own staff may see.
pub(crate) fn visible_jobs(view: &dyn View, uid: &str) -> Result<Vec<Job>> {
    let mut jobs = jobs(view, uid)?;
    let study = if jobs.is_empty() { None } else { super::study(view, uid)? };
    jobs.retain(|it| !it.is_shadow && study.as_ref().is_some_and(|study| it.fits(study)));
    Ok(jobs)
}

/// The results of a visible job with one of these tasks that are not in the study itself.
pub fn beside(view: &dyn View, study: &str, number: u32, tasks: &[Task]) -> Result<Vec<ObjectRecord>> {
    if !visible_jobs(view, study)?.iter().any(|it| it.number == number && tasks.contains(&it.task)) {
        return Ok(Vec::new());
    }
    Ok(outputs(view, study)?.into_iter().filter(|it| it.job == number && !it.is_filed).map(|it| it.object).collect())
}

/// Whether a site's study has a suspected critical finding that no doctor has rejected.
pub(crate) fn is_suspected(view: &dyn View, site: &SiteId, study: &str) -> Result<bool> {
    let stands = |it: &Job| it.is_flagged && (it.verdict.is_none() || it.is_accepted());
    let mut flagged = jobs(view, study)?;
    flagged.retain(|job| !job.is_shadow && job.site == *site && job.task == Task::Diagnosis && stands(job));
    // Lists ask this of every case. The jobs are cached, and few studies have a flagged one.
    if flagged.is_empty() {
        return Ok(false);
    }
    Ok(super::study(view, study)?.is_some_and(|record| flagged.iter().any(|job| job.fits(&record))))
}

/// Queues a study whose image has arrived or was replaced, unless it comes from a PACS's archive.
pub(super) fn note_image(view: &dyn View, study: &StudyRecord, image: &Description, batch: &mut Batch) -> Result<()> {
    if (study.bytes == 0 && uncertain::has_early(view, &image.study)?) || uncertain::holds_series(view, image)? {
        Backlog::RESULTS.insert(batch, &image.study);
    }
    let is_running = |it: &Algorithm| it.mode != Mode::Stopped && it.site.as_str() == study.site;
    if all(view)?.iter().any(|it| is_running(it) && it.rule.takes(&image.modality))
        && !study.is_declared()
        && !super::cache::was_requested(view, &image.study)?
        && is_input(view, image)?
    {
        Backlog::IMAGES.insert(batch, &image.study);
    }
    Ok(())
}

/// Has the algorithms run again on a study whose patient is corrected.
pub(super) fn note_correction(view: &dyn View, study: &str, batch: &mut Batch) -> Result<()> {
    if jobs(view, study)?.iter().any(|it| !it.is_uncertain()) {
        Backlog::IMAGES.insert(batch, study);
    }
    Ok(())
}

/// Neither results nor documents are input, so one algorithm never triggers another.
pub(crate) fn is_input(view: &dyn View, object: &Description) -> Result<bool> {
    Ok(!super::annotations::is_derived(object) && !is_result(view, object)?)
}

/// Whether an object is or may be a result. A doctor adds results too, so only changed settings show that it is none.
fn is_result(view: &dyn View, object: &Description) -> Result<bool> {
    let Some(output) = output(view, object)? else { return Ok(false) };
    let job = job(view, &object.study, output.job)?.filter(|it| it.is_uncertain() && it.is_accepted());
    let Some(verdict) = job.and_then(|it| it.verdict) else { return Ok(true) };
    Ok(!verdict.by.is_empty() && !origin::was_marked_wrongly(view, &output.object)?)
}

/// What an arriving object is to the algorithms.
pub(super) enum Intake {
    Unrelated,
    Answers(Box<Job>),
    Settled(Disposition),
}

pub(super) fn intake(view: &dyn View, arriving: &ObjectRecord) -> Result<Intake> {
    let (it, receipt) = (&arriving.description, &arriving.receipt);
    let quarantine = |why| Ok(Intake::Settled(Disposition::Quarantined(why)));
    let repeat = |known: &ObjectRecord| match known.hash == arriving.hash {
        true => Ok(Intake::Settled(Disposition::Known)),
        false => quarantine(Quarantine::ResultRepeatsUid),
    };
    let mut senders = all(view)?;
    senders.retain(|it| it.device == receipt.calling_ae || it.has_token(&receipt.site, &receipt.calling_ae));
    // A result may arrive after its version was removed, or was given another device or token.
    let expects = |job: &Job| {
        job.senders.contains(&receipt.calling_ae)
            && (job.site.as_str() == receipt.site || !receipt.calling_ae.ends_with("@token"))
    };
    let known_jobs = if job(view, &it.study, 1)?.is_some() { jobs(view, &it.study)? } else { Vec::new() };
    let is_direct = !senders.is_empty() || known_jobs.iter().any(expects);
    let was_sent = |job: &Job| expects(job) || (job.attempts > 0 && senders.iter().any(|it| it.id() == job.algorithm));
    let is_expected = known_jobs.iter().rfind(|it| was_sent(it)).is_some_and(|it| it.verdict.is_none());
    // A PACS may forward a result that it got from the algorithm too. The algorithm's copy settles an uncertain origin.
    if let Some(known) = output(view, it)?
        && !(is_expected && uncertain::holder(view, &known)?.is_some())
    {
        let is_in_study = known.is_filed && super::object(view, &it.sop_instance)?.is_some();
        return if is_in_study { Ok(Intake::Unrelated) } else { repeat(&known.object) };
    }
    let candidates = forwarded::candidates(view, arriving)?;
    if !is_direct && candidates.is_empty() {
        return Ok(Intake::Unrelated);
    }
    if let Some(known) = super::object(view, &it.sop_instance)? {
        return repeat(&known);
    }
    let job = if is_direct { known_jobs.into_iter().rfind(was_sent) } else { forwarded::attribute(candidates) };
    let job = job.filter(|it| it.verdict.is_none() && it.results < JOB_RESULTS_MAX);
    let Some((job, study)) = job.zip(super::study(view, &it.study)?) else {
        return quarantine(Quarantine::ResultWithoutJob);
    };
    let agrees = demographics(&study.description).conflicts(&demographics(it)).is_empty();
    match agrees && job.fits(&study) && is_same_patient(view, &study, it)? {
        true => Ok(Intake::Answers(Box::new(job))),
        false => quarantine(Quarantine::ResultOfAnotherPatient),
    }
}

/// Marks the receipt of a result before it is stored. A rebuilt catalogue has nothing else to tell a result by.
pub fn mark_receipt(
    view: &dyn View,
    receipt: &mut Receipt,
    of: &Description,
    image_type: &str,
    seems_generated: impl FnOnce(&ObjectRecord) -> bool,
) -> Result<()> {
    let unstored =
        ObjectRecord { description: of.clone(), receipt: receipt.clone(), hash: [0; 32], size: 0, is_damaged: false };
    if !matches!(intake(view, &unstored)?, Intake::Unrelated)
        || (forwarded::needs_author(view, &unstored)? && seems_generated(&unstored))
    {
        receipt.version = RESULT_RECEIPT;
    } else if let Some(version) = origin::doubt(view, &unstored, image_type)? {
        receipt.version = version;
    }
    Ok(())
}

/// The job that keeps a new object out of its study, if any does.
pub(super) fn keeper(view: &dyn View, object: &ObjectRecord) -> Result<Option<Job>> {
    match intake(view, object)? {
        Intake::Answers(job) => Ok(Some(*job)),
        _ if matches!(object.receipt.version, UNCERTAIN_RECEIPT | MARKED_RECEIPT) => uncertain::job_for(view, object),
        _ => Ok(None),
    }
}

/// Why an object is quarantined that is or may be a result, but has no job to keep it, as after a rebuild.
pub(super) fn orphan_cause(
    view: &dyn View,
    object: &ObjectRecord,
    otherwise: &Disposition,
) -> Result<Option<Quarantine>> {
    Ok(match (object.receipt.version, otherwise) {
        (RESULT_RECEIPT, Disposition::New) => {
            matches!(intake(view, object)?, Intake::Unrelated).then_some(Quarantine::ResultWithoutJob)
        }
        // An algorithm's mistake must not put the study's patient in doubt.
        (RESULT_RECEIPT, Disposition::Quarantined(Quarantine::StudyOfAnotherPatient)) => {
            Some(Quarantine::ResultOfAnotherPatient)
        }
        (UNCERTAIN_RECEIPT | MARKED_RECEIPT, Disposition::New) => {
            keeper(view, object)?.is_none().then_some(Quarantine::PossibleResult)
        }
        _ => None,
    })
}

/// Keeps a result beside its study.
pub(super) fn keep(
    view: &dyn View,
    mut job: Job,
    object: &ObjectRecord,
    totals: &mut Totals,
    batch: &mut Batch,
) -> Result<()> {
    if let Some(held) = output(view, &object.description)?.filter(|it| !it.is_filed) {
        let cause = (held.object.hash != object.hash).then_some(Quarantine::ResultRepeatsUid);
        uncertain::withdraw(view, &held, cause, totals, batch)?;
    }
    job.results += 1;
    job.answered_ms = job.answered_ms.or(Some(object.receipt.received_ms));
    // This key protects the bytes from deletion.
    store(batch, superseded_key(object), object);
    put_output(batch, &Output { job: job.number, object: object.clone(), content: None, is_filed: false });
    Backlog::RESULTS.insert(batch, &job.study);
    put_job(view, batch, &job)
}

/// Adds an accepted result to its study, unless its UID has been taken or the study is full.
pub(crate) fn file(view: &dyn View, output: Output, at_ms: u64, batch: &mut Batch) -> Result<()> {
    let (it, mut totals) = (&output.object.description, super::totals(view)?);
    let has_room = super::study(view, &it.study)?.is_some_and(|it| (it.objects as usize) < super::STUDY_OBJECTS_MAX);
    if has_room && super::object(view, &it.sop_instance)?.is_none() {
        super::arrival::record_new(view, &output.object, at_ms, &mut totals, batch)?;
        super::put_totals(batch, &totals);
        put_output(batch, &Output { is_filed: true, ..output });
    }
    Ok(())
}

/// Deletes a study's jobs, and frees their results.
pub(super) fn delete(view: &dyn View, study: &str, batch: &mut Batch) -> Result<()> {
    for job in jobs(view, study)? {
        batch.delete(CATALOGUE, undecided::entry_key(&job));
        for name in index_keys(&job).into_iter().chain([key(b'j', study, &job.number.to_be_bytes())]) {
            batch.delete(CATALOGUE, name);
        }
    }
    for Output { object, .. } in outputs(view, study)? {
        batch.delete(CATALOGUE, output_key(&object.description));
        batch.delete(CATALOGUE, superseded_key(&object));
        super::removal::free(batch, &object);
    }
    Ok(())
}
