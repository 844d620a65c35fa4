//! `tessera fetch`, and the fetches that the web pages start.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tessera_policy::{Identifier, Purpose, Uid};
use tessera_site::catalogue::StudyGuard;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::disclosure::{FetchStudy, Fetched};

use super::{Operations, parse_field, parse_purpose};
use crate::archive::export::export;
use crate::control::access::{OfferedStudy, RestrictedQuery};
use crate::control::server::Reporter;
use crate::control::wire::{FetchCall, FetchDone, Progress};

/// Lists a fetch's progress until it ends or is cancelled.
struct Running {
    table: Arc<Mutex<BTreeMap<String, Progress>>>,
    study: String,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Running {
    fn observer(&self, reporter: Reporter) -> impl Fn(Progress) + use<> {
        let (table, study) = (self.table.clone(), self.study.clone());
        lock(&table).insert(study.clone(), Progress::default());
        move |progress| {
            lock(&table).entry(study.clone()).and_modify(|listed| listed.clone_from(&progress));
            reporter.step(progress);
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        lock(&self.table).remove(&self.study);
    }
}

impl Operations {
    pub fn fetch_progress(&self, study: &str) -> Option<Progress> {
        lock(&self.fetching).get(study).cloned()
    }

    /// The study stays locked until it is exported, so that it is not evicted meanwhile.
    pub async fn fetch(&self, call: FetchCall, reporter: Reporter) -> anyhow::Result<FetchDone> {
        let guard = self.archive.catalogue().lock_study(&call.study).await;
        self.fetch_locked(call, reporter, &guard).await
    }

    pub async fn fetch_locked(
        &self,
        call: FetchCall,
        reporter: Reporter,
        guard: &StudyGuard,
    ) -> anyhow::Result<FetchDone> {
        let (started, caller) = (Instant::now(), self.caller(&call.user));
        let request = FetchStudy {
            purpose: parse_purpose(&call.purpose)?,
            patient: self.patient(&call.id),
            study: call.study,
            holder: call.holder,
        };
        let running = Running { table: self.fetching.clone(), study: request.study.clone() };
        let progress = self.report_to(running.observer(reporter));
        let fetched = self.site.disclosure.retrieval.fetch(&caller, &request, progress, guard).await;
        let fetched = self.audited(&caller.user, &request, fetched).await?;
        let about = Concerning::Copy(fetched.copy.clone(), request.study.clone());
        let mut done = FetchDone {
            study: request.study,
            holder: self.site_name(&fetched.copy.holder),
            disclosure: fetched.disclosure.to_string(),
            objects: fetched.objects.into(),
            bytes: fetched.bytes,
            resumed_bytes: fetched.resumed_bytes,
            elapsed_ms: started.elapsed().as_millis() as u64,
            files: Vec::new(),
        };
        if let Some(directory) = call.to {
            self.record(&caller.user, Action::Export, about, "to files".into()).await;
            let archive = self.archive.clone();
            done.files = tokio::task::spawn_blocking(move || export(&archive, &fetched.copy, &directory)).await??;
        }
        Ok(done)
    }

    pub(super) async fn audited(
        &self,
        user: &str,
        request: &FetchStudy,
        fetched: tessera_site::Result<Fetched>,
    ) -> anyhow::Result<Fetched> {
        let (action, about, detail) = match &fetched {
            Ok(Fetched { copy, .. }) => {
                let about = Concerning::Copy(copy.clone(), request.study.clone());
                (Action::Fetch, about, format!("from {} for {}", copy.holder, request.purpose))
            }
            Err(error) => {
                let detail = format!("{} for {}: {}", request.study, request.purpose, error.code());
                (Action::FetchFailed, Concerning::Patient(request.patient.clone()), detail)
            }
        };
        self.record(user, action, about, detail).await;
        self.answer(fetched)
    }

    /// Fetches a study that the holder offered in one of the caller's break-glass cases.
    pub async fn fetch_in_emergency(&self, case: &str, study: &str) -> anyhow::Result<()> {
        let (caller, study) = (self.caller(""), parse_field::<Uid>("study", study)?.to_string());
        let found = self.answer(self.site.access.break_glass.active_case(&caller, case))?;
        let patient = found.patient.first().map(Identifier::reveal_command_form).unwrap_or_default();
        let guard = self.archive.catalogue().lock_study(&study).await;
        let running = Running { table: self.fetching.clone(), study: study.clone() };
        let progress = self.report_to(running.observer(Reporter::silent()));
        let fetched = self.site.access.break_glass.fetch(&caller, case, progress, &guard).await;
        let request = FetchStudy { patient, study, purpose: Purpose::Emergency, holder: None };
        self.audited(&caller.user, &request, fetched).await.map(drop)
    }

    /// Fetches the study of one of the caller's peer review assignments.
    pub async fn fetch_for_review(&self, assignment: &str) -> anyhow::Result<()> {
        let (caller, review) = (self.caller(""), &self.site.exchange.peer_review);
        let study = self.answer(review.to_review(&caller, assignment))?.terms.study.study_uid.to_string();
        let guard = self.archive.catalogue().lock_study(&study).await;
        let running = Running { table: self.fetching.clone(), study: study.clone() };
        let progress = self.report_to(running.observer(Reporter::silent()));
        let fetched = review.fetch(&caller, assignment, progress, &guard).await;
        let request = FetchStudy { patient: String::new(), study, purpose: Purpose::QualityReview, holder: None };
        self.audited(&caller.user, &request, fetched).await.map(drop)
    }

    /// Fetches a study of a consultation that is assigned to the signed-in caller.
    pub async fn fetch_for_case(&self, case: &str, study: &str) -> anyhow::Result<()> {
        let running = Running { table: self.fetching.clone(), study: study.trim().to_owned() };
        let progress = self.report_to(running.observer(Reporter::silent()));
        self.answer(self.consultations().fetch(&self.caller(""), case, study, progress).await)
    }

    pub async fn restricted_studies(&self, user: &str, query: RestrictedQuery) -> anyhow::Result<Vec<OfferedStudy>> {
        let (holder, purpose) = (parse_field("holder", &query.holder)?, parse_field("purpose", &query.purpose)?);
        let (caller, patient) = (self.caller(user), self.patient(&query.patient));
        let offered = self.site.disclosure.retrieval.restricted_studies(&caller, &patient, holder, purpose).await;
        Ok(self.answer(offered)?.into_iter().map(Into::into).collect())
    }
}
