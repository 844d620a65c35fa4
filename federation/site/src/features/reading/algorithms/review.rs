//! Lists results for doctors and technologists, and records their decisions.

use std::sync::Arc;

use tessera_storage::engine::{Batch, Ticket};

use super::{AlgorithmError, Algorithms};
use crate::catalogue::algorithms::{self as records, Backlog, Job, Output, Task, Verdict};
use crate::catalogue::{self, Description, StudyRecord};
use crate::features::audit::{Action, Concerning};
use crate::store::{Cursor, Page, Paging};
use crate::text::Message;
use crate::{Caller, Result, message};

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
        Ok(self.page(caller, task, study, Paging::ALL).await?.items)
    }

    /// A page of [`Self::runs`].
    pub async fn page(
        self: &Arc<Self>,
        caller: &Caller,
        task: Task,
        study: Option<String>,
        paging: Paging,
    ) -> Result<Page<Run>> {
        let (this, asker) = (self.clone(), caller.clone());
        let page = self.runtime.offload(move || this.find(&asker, task, study.as_deref(), paging)).await?;
        let shown = Vec::from_iter(page.items.iter().map(|it| Concerning::filed(&it.study)));
        self.audit.record_listed(caller, "algorithm results", shown).await?;
        Ok(page)
    }

    fn find(&self, caller: &Caller, task: Task, study: Option<&str>, paging: Paging) -> Result<Page<Run>> {
        if study.is_none() {
            // A full disk may have prevented this at the start.
            self.catalogue.upgrade_undecided()?;
        }
        let (view, mut runs) = (self.catalogue.view(), Vec::new());
        let run = |position, job: Job| {
            let cursor = Cursor::of(position, &(&job.study, job.number));
            let is_wanted = job.task == task && caller.may_see(job.site.as_str()) && Some(cursor) > paging.after;
            if is_wanted { self.run_of(job).map(|run| run.map(|it| (cursor, it))) } else { Ok(None) }
        };
        for job in study.map(|uid| records::visible_jobs(view, uid)).transpose()?.into_iter().flatten() {
            runs.extend(run(!u64::from(job.number), job)?);
        }
        let mut next = study.is_none().then(|| paging.after.map_or(0, Cursor::position));
        while let Some(from) = next.filter(|_| runs.len() <= paging.limit)
            && let Some((position, jobs)) = records::undecided(view, &caller.site, task, from)?
        {
            jobs.into_iter().try_for_each(|job| run(position, job).map(|it| runs.extend(it)))?;
            next = position.checked_add(1);
        }
        paging.take(Cursor::sorted(runs))
    }

    fn run_of(&self, job: Job) -> Result<Option<Run>> {
        let (view, is_shown) = (self.catalogue.view(), job.results > 0 || !job.is_cancelled);
        let Some(study) = catalogue::study(view, &job.study)?.filter(|it| is_shown && job.fits(it)) else {
            return Ok(None);
        };
        let mut outputs = records::outputs(view, &job.study)?;
        outputs.retain(|it| it.job == job.number && it.content.is_some());
        let mut held = outputs.iter().filter(|it| job.is_uncertain() && !it.is_filed).map(|it| &it.object.description);
        let mismatch = held.find(|it| records::differs(view, &study, it).unwrap_or(true)).cloned();
        Ok(Some(Run { job, study, outputs, mismatch }))
    }

    /// Accepts or rejects a job's results for good. The worker then files the accepted ones.
    pub async fn decide(&self, caller: &Caller, task: Task, decision: Decision) -> Result<()> {
        let ticket = self.put_verdict(caller, task, &decision)?;
        self.triage.reorder(&decision.study);
        self.audit.durable(ticket).await
    }

    fn put_verdict(&self, caller: &Caller, task: Task, decision: &Decision) -> Result<Ticket> {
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
        let (label, about) = (&job.label, Concerning::Study(job.study.clone()));
        let detail = match decision.is_accepted {
            true if job.is_uncertain() => Message::from("added a series of uncertain origin to its study"),
            false if job.is_uncertain() => Message::from("kept a series of uncertain origin out of its study"),
            true => message!("accepted the results of {label}"),
            false => message!("rejected the results of {label}"),
        };
        self.audit.stage(&mut batch, &caller.acting_for(&job.site), Action::AlgorithmDecided, &about, &detail)?;
        Ok(self.catalogue.submit(batch)?)
    }
}
