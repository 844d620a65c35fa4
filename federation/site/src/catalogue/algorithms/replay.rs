//! Journals the algorithms' settings and the decisions on their results, and replays those that a restore has lost.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use super::origin::{self, Suspect, Suspects};
use super::{Algorithm, Backlog, Job, Result, STUDY_JOBS_MAX, Verdict};
use crate::catalogue::keys::store;
use crate::catalogue::{Catalogue, objects_of};
use crate::store::journal::wire::Kind;

/// The order of fields is part of the journal's format.
#[derive(Serialize, Deserialize)]
pub(crate) struct Decided {
    study: String,
    /// A hash of the results' hashes.
    results: [u8; 32],
    verdict: Verdict,
}

/// It omits the job's number, which a restored node may give to another job.
fn subject_of(job: &Job) -> String {
    format!("{}/{}/{}", job.study, job.algorithm, hex::encode(job.input))
}

fn results_hash(view: &dyn View, job: &Job) -> Result<[u8; 32]> {
    let mut hasher = blake3::Hasher::new();
    for output in super::outputs(view, &job.study)?.iter().filter(|it| it.job == job.number) {
        hasher.update(&output.object.hash);
    }
    Ok(*hasher.finalize().as_bytes())
}

impl Catalogue {
    pub(crate) fn journal_algorithm(&self, batch: &mut Batch, id: &str, settings: Option<&Algorithm>) {
        self.restrict(batch, Kind::Algorithm, id, &settings);
    }

    /// Takes the writer lock.
    pub(crate) fn replay_algorithm(&self, id: &[u8], settings: Option<Algorithm>) -> Result<()> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        let mut all = super::all(self.view())?;
        all.retain(|it| it.id().as_bytes() != id);
        all.extend(settings);
        all.sort_by_key(Algorithm::label);
        super::put_all(&mut batch, &all);
        Ok(self.submit(batch).map(drop)?)
    }

    /// Notes that a PACS may get results for a study. After a restore, it may send them along with the lost study.
    /// Takes the writer lock.
    pub(crate) fn note_exposure(&self, study: &str, more: Suspects) -> Result<()> {
        let (_writing, mut batch) = (self.lock(), Batch::new());
        let known = origin::suspects(self.view(), study)?;
        let all = Suspects::from_iter(known.clone().into_iter().flatten().chain(more));
        if known.as_ref() != Some(&all) {
            store(&mut batch, origin::suspects_key(study), &all);
            self.restrict(&mut batch, Kind::AlgorithmInput, study, &all);
            self.submit(batch)?;
        }
        Ok(())
    }

    /// Notes the series of a study that a PACS must not bring back unseen. Takes the writer lock.
    pub(crate) fn note_suspects(&self, study: &str) -> Result<()> {
        let (view, mut suspects) = (self.view(), Suspects::new());
        let (jobs, mut outputs) = (super::jobs(view, study)?, super::outputs(view, study)?);
        if !outputs.first().map_or(Ok(false), |it| origin::is_exposed(view, &it.object))? {
            return Ok(());
        }
        let known = origin::suspects(view, study)?.unwrap_or_default();
        outputs.sort_by_key(|it| (it.job, origin::series_id(&it.object.description)));
        outputs.dedup_by_key(|it| (it.job, origin::series_id(&it.object.description)));
        for output in outputs.iter().take(STUDY_JOBS_MAX) {
            let Some(job) = jobs.iter().find(|it| it.number == output.job) else { continue };
            let (it, rejection) = (&output.object.description, job.verdict.clone().filter(|it| !it.is_accepted));
            // A result may have taken the UID of its input's series.
            let is_input = !output.is_filed && !objects_of(view, study, Some(&it.series))?.is_empty();
            let id = origin::series_id(it);
            let before = known.get(&id).cloned().unwrap_or_default();
            let maker = (!job.is_uncertain()).then(|| (job.label.clone(), job.task, job.is_shadow)).or(before.maker);
            if known.contains_key(&id) || (!is_input && (rejection.is_some() || maker.is_some())) {
                let rejection = rejection.or(before.rejection).filter(|_| !job.is_accepted());
                suspects.insert(id, Suspect { rejection, maker });
            }
        }
        self.note_exposure(study, suspects)
    }

    pub(crate) fn journal_verdict(&self, batch: &mut Batch, job: &Job) -> Result<()> {
        if let Some(verdict) = job.verdict.clone() {
            let decided = Decided { study: job.study.clone(), results: results_hash(self.view(), job)?, verdict };
            self.restrict(batch, Kind::AlgorithmVerdict, &subject_of(job), &decided);
        }
        Ok(())
    }

    /// Whether somebody has rejected what this version made of the same images.
    pub(crate) fn was_rejected(&self, job: &Job) -> crate::Result<bool> {
        let Some(store) = self.journal.get() else { return Ok(false) };
        let decided = store.restriction::<Decided>(Kind::AlgorithmVerdict, subject_of(job).as_bytes())?;
        Ok(decided.is_some_and(|it| !it.verdict.is_accepted))
    }

    /// An acceptance applies only to exactly the results that the person saw. Takes the writer lock.
    pub(crate) fn replay_verdict(&self, subject: &[u8], decided: &Decided) -> Result<()> {
        let (_writing, view, mut batch) = (self.lock(), self.view(), Batch::new());
        let job = super::jobs(view, &decided.study)?.into_iter().rfind(|it| subject_of(it).as_bytes() == subject);
        let Some(mut job) = job.filter(|it| it.may_become(decided.verdict.is_accepted)) else { return Ok(()) };
        if decided.verdict.is_accepted && results_hash(view, &job)? != decided.results {
            return Ok(());
        }
        job.is_cancelled |= job.is_open();
        job.verdict = Some(decided.verdict.clone());
        super::put_job(view, &mut batch, &job)?;
        Backlog::RESULTS.insert(&mut batch, &job.study);
        Ok(self.submit(batch).map(drop)?)
    }
}
