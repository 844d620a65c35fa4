//! Lists results for doctors and technologists, and records their decisions.

use std::sync::Arc;

use tessera_storage::engine::Batch;

use super::{AlgorithmError, Algorithms};
use crate::catalogue::algorithms::{self as records, Backlog, Job, Output, Task, Verdict};
use crate::catalogue::{self, Description, StudyRecord};
use crate::features::audit::{Action, Concerning};
use crate::{Caller, Result};

const LISTED_MAX: usize = 100;

/// A job with its study and its results.
pub struct Run {
    pub job: Job,
    pub study: StudyRecord,
    pub outputs: Vec<Output>,
    /// A held object that names another patient than the study does.
    pub mismatch: Option<Description>,
}

pub struct Decision {
    pub study: String,
    pub job: u32,
    /// How many results the person was shown. One that came later must not be accepted unseen.
    pub results: u32,
    pub is_accepted: bool,
}

impl Algorithms {
    /// The jobs of a study, newest first, or else the site's undecided ones.
    pub async fn runs(self: &Arc<Self>, caller: &Caller, task: Task, study: Option<String>) -> Result<Vec<Run>> {
        let (this, asker) = (self.clone(), caller.clone());
        let runs = self.runtime.offload(move || this.find(&asker, task, study.as_deref())).await?;
        let shown = Vec::from_iter(runs.iter().map(|it| Concerning::filed(&it.study)));
        self.audit.record_listed(caller, "algorithm results", shown).await?;
        Ok(runs)
    }

    fn find(&self, caller: &Caller, task: Task, study: Option<&str>) -> Result<Vec<Run>> {
        let (view, mut runs) = (self.catalogue.view(), Vec::new());
        let mut jobs = match study {
            Some(uid) => Vec::from_iter(records::visible_jobs(view, uid)?.into_iter().rev()),
            None => records::undecided(view, &caller.site, task)?,
        };
        jobs.retain(|it| it.task == task && caller.may_see(it.site.as_str()) && (it.results > 0 || !it.is_cancelled));
        for job in jobs {
            let Some(study) = catalogue::study(view, &job.study)?.filter(|it| job.fits(it)) else { continue };
            let mut outputs = records::outputs(view, &job.study)?;
            outputs.retain(|it| it.job == job.number && it.content.is_some());
            let mut held =
                outputs.iter().filter(|it| job.is_uncertain() && !it.is_filed).map(|it| &it.object.description);
            let mismatch = held.find(|it| records::differs(view, &study, it).unwrap_or(true)).cloned();
            runs.push(Run { job, study, outputs, mismatch });
            if runs.len() == LISTED_MAX {
                break;
            }
        }
        Ok(runs)
    }

    /// Accepts or rejects a job's results for good. The worker then files the accepted ones.
    pub async fn decide(&self, caller: &Caller, task: Task, decision: Decision) -> Result<()> {
        let job = self.put_verdict(caller, task, &decision)?;
        let (label, site) = (&job.label, &job.site);
        self.consultations.reorder();
        let detail = match decision.is_accepted {
            true if job.is_uncertain() => "added a series of uncertain origin to its study".to_owned(),
            false if job.is_uncertain() => "kept a series of uncertain origin out of its study".to_owned(),
            true => format!("accepted the results of {label}"),
            false => format!("rejected the results of {label}"),
        };
        let about = Concerning::Study(decision.study);
        self.audit.record_change(&caller.acting_for(site), Action::AlgorithmDecided, about, detail).await;
        self.audit.store.sync().await
    }

    fn put_verdict(&self, caller: &Caller, task: Task, decision: &Decision) -> Result<Job> {
        let (_writing, view, mut batch) = (self.catalogue.lock(), self.catalogue.view(), Batch::new());
        let is_meant = |it: &Job| it.number == decision.job && it.task == task && caller.may_see(it.site.as_str());
        let job = records::visible_jobs(view, &decision.study)?.into_iter().find(is_meant);
        let mut job = job.filter(|it| it.results > 0).ok_or(AlgorithmError::NotFound)?;
        if !job.may_become(decision.is_accepted) || job.results != decision.results {
            return Err(AlgorithmError::Changed.into());
        }
        job.verdict =
            Some(Verdict { is_accepted: decision.is_accepted, by: caller.user.clone(), at_ms: self.now_ms() });
        records::put_job(view, &mut batch, &job)?;
        self.catalogue.journal_verdict(&mut batch, &job)?;
        Backlog::RESULTS.insert(&mut batch, &job.study);
        self.catalogue.submit(batch)?;
        Ok(job)
    }
}
