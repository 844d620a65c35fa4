//! Makes jobs of complete studies, and ends the jobs that are overdue.

use std::sync::Arc;
use std::time::Duration;

use futures::future;
use tessera_storage::engine::Batch;

use super::{Algorithms, Port};
use crate::Result;
use crate::catalogue::algorithms::{self as records, Algorithm, Backlog, Failure, Job, Mode, Rule, STUDY_JOBS_MAX};
use crate::catalogue::{self, ObjectRecord, Phase, StudyRecord};
use crate::retry::{Round, retry_on_error};

/// Bounds the load that arriving images cause.
const PAUSE: Duration = Duration::from_millis(50);
pub(super) const RETRY_MS: u64 = 4000;

fn mentions(text: &str, words: &[String]) -> bool {
    words.is_empty() || words.iter().any(|word| records::folded(text).contains(&records::folded(word)))
}

pub(super) fn input_hash(study: &StudyRecord, images: &[ObjectRecord]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&tessera_consensus::wire::encode(&(&study.patient, &study.description.patient_name)));
    for image in images {
        hasher.update(&image.hash);
    }
    *hasher.finalize().as_bytes()
}

impl Algorithms {
    pub(super) async fn run_planning(self: &Arc<Self>, port: &Arc<dyn Port>) -> Result<()> {
        loop {
            let changed = future::select(self.catalogue.on_algorithm_work(), self.catalogue.on_study_closed());
            let (this, port) = (self.clone(), port.clone());
            let answered = Backlog::RESULTS.studies(self.catalogue.view())?;
            let may_journal = !answered.is_empty();
            let next_ms = self.runtime.offload(move || this.round(&*port, answered)).await?;
            if may_journal {
                retry_on_error(self.audit.store.sync().await, "an algorithm's job")?;
            }
            self.wait(next_ms, changed).await;
            self.runtime.pace(PAUSE).await;
        }
    }

    /// The output of `event`, unless the wall clock reaches `until_ms` first.
    async fn wait<T>(&self, until_ms: Option<u64>, event: impl Future<Output = T>) -> Option<T> {
        match until_ms.map(|ms| ms.saturating_sub(self.now_ms()).min(RETRY_MS)) {
            Some(ms) => self.runtime.timeout(Duration::from_millis(ms), event).await,
            None => Some(event.await),
        }
    }

    /// Returns when the next round is due.
    fn round(&self, port: &dyn Port, answered: Vec<String>) -> Result<Option<u64>> {
        let (view, mut outcomes, mut times) = (self.catalogue.view(), Vec::new(), Vec::<u64>::new());
        for uid in Backlog::IMAGES.studies(view)? {
            outcomes.push(self.plan(&uid));
        }
        for uid in answered {
            outcomes.push(self.settle_results(port, &uid).map(|is_done| (!is_done).then(|| self.now_ms() + RETRY_MS)));
        }
        outcomes.push(self.expire());
        for outcome in outcomes {
            if retry_on_error(outcome.map(|next_ms| times.extend(next_ms)), "an algorithm's job")? == Round::Retry {
                times.push(self.now_ms() + RETRY_MS);
            }
        }
        Ok(times.into_iter().min())
    }

    /// The images of a study that a rule selects. It may block.
    pub(super) fn inputs(&self, rule: &Rule, study: &StudyRecord) -> Result<Vec<ObjectRecord>> {
        let (view, mut inputs) = (self.catalogue.view(), Vec::new());
        for series in catalogue::series_of(view, &study.description.study)?.into_iter().map(|it| it.description) {
            let examination = [study.description.study_description.as_str(), series.body_part.as_str()].join("\n");
            if !rule.takes(&series.modality)
                || !mentions(&examination, &rule.study_words)
                || !mentions(&series.series_description, &rule.series_words)
            {
                continue;
            }
            let mut images = Vec::new();
            for object in catalogue::objects_of(view, &series.study, Some(&series.series))? {
                if records::is_input(view, &object.description)? {
                    images.push(object);
                }
            }
            let frames: u64 = images.iter().map(|it| u64::from(it.description.frames.max(1))).sum();
            if frames >= u64::from(rule.images_min) && self.is_thin(rule, &images)? {
                inputs.extend(images);
            }
        }
        Ok(inputs)
    }

    fn is_thin(&self, rule: &Rule, series: &[ObjectRecord]) -> Result<bool> {
        let Some((most_um, image)) = rule.thickness_max_um.zip(series.get(series.len() / 2)) else { return Ok(true) };
        let thickness_mm = self.images.inspect(image, false)?.and_then(|it| it.thickness_mm);
        Ok(thickness_mm.is_some_and(|mm| (mm * 1000.0).round() <= most_um as f32))
    }

    /// Makes a study's jobs, or returns when to look at it again.
    fn plan(&self, uid: &str) -> Result<Option<u64>> {
        let (study, now_ms) = (catalogue::study(self.catalogue.view(), uid)?, self.now_ms());
        if let Some(study) = &study {
            // A study that cannot be registered, as in a partition, stays open. So its own quiet period counts.
            let quiet_ms = study.last_received_ms.saturating_add(self.audit.config.quiet_period_ms);
            if matches!(study.phase, Phase::Receiving { .. }) && now_ms < quiet_ms {
                return Ok(Some(quiet_ms));
            }
            for algorithm in self.running()?.iter().filter(|it| it.site.as_str() == study.site) {
                self.add_job(algorithm, study, now_ms)?;
            }
        }
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        if catalogue::study(self.catalogue.view(), uid)? != study {
            return Ok(Some(now_ms));
        }
        Backlog::IMAGES.remove(&mut batch, uid);
        self.catalogue.submit(batch)?;
        Ok(None)
    }

    /// Adds a job unless the algorithm's last one has the same input, or its results for that input were rejected.
    fn add_job(&self, algorithm: &Algorithm, study: &StudyRecord, now_ms: u64) -> Result<()> {
        let (view, images) = (self.catalogue.view(), self.inputs(&algorithm.rule, study)?);
        let (jobs, input) = (records::jobs(view, &study.description.study)?, input_hash(study, &images));
        let last = jobs.iter().rfind(|it| it.algorithm == algorithm.id());
        if images.is_empty() || last.is_some_and(|it| it.input == input && !it.is_cancelled) {
            return Ok(());
        }
        if jobs.len() >= STUDY_JOBS_MAX {
            tracing::warn!("a study has had {STUDY_JOBS_MAX} jobs, and is sent to no more algorithms");
            return Ok(());
        }
        if let Some(last) = last {
            self.update(last, |it, _| it.is_cancelled |= it.is_open())?;
        }
        let job = Job {
            algorithm: algorithm.id(),
            label: algorithm.label(),
            is_shadow: algorithm.mode == Mode::Shadow,
            due_ms: now_ms + u64::from(algorithm.deadline_s) * 1000,
            ..Job::new(algorithm.site.clone(), study, jobs.len(), algorithm.task, input, now_ms)
        };
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        if self.catalogue.was_rejected(&job)? {
            return Ok(());
        }
        records::put_job(view, &mut batch, &job)?;
        self.unsent.put(&mut batch, job);
        Ok(self.catalogue.submit(batch).map(|_| self.unsent.wake())?)
    }

    /// Ends the overdue jobs, and returns the next deadline.
    fn expire(&self) -> Result<Option<u64>> {
        while let Some(job) = records::first_due(self.catalogue.view())? {
            // A job from the future was made by a clock that was ahead, and its deadline is false too.
            if (job.created_ms.saturating_sub(crate::clock::FUTURE_MS)..job.due_ms).contains(&self.now_ms()) {
                return Ok(Some(job.due_ms));
            }
            let is_running = self.running()?.iter().any(|it| it.id() == job.algorithm);
            self.update(&job, |job, _| match job.sent_ms {
                _ if !job.is_open() => {}
                _ if !is_running => job.is_cancelled = true,
                None => job.failure = Some(Failure::Undelivered),
                Some(_) => job.failure = Some(Failure::Unanswered),
            })?;
        }
        Ok(None)
    }
}
