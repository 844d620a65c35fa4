//! `tessera fetch`, and the fetches that the web pages start.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tessera_site::catalogue::StudyGuard;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::disclosure::FetchStudy;

use super::{Operations, parse_purpose};
use crate::archive::export::export;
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
        let fetched = match fetched {
            Ok(fetched) => fetched,
            Err(error) => {
                let detail = format!("{} for {}: {}", request.study, request.purpose, error.code());
                self.record(&caller.user, Action::FetchFailed, Concerning::Patient(request.patient), detail).await;
                return Err(self.failed(error));
            }
        };
        let about = Concerning::Copy(fetched.copy.clone(), request.study.clone());
        let detail = format!("from {} for {}", fetched.copy.holder, request.purpose);
        self.record(&caller.user, Action::Fetch, about.clone(), detail).await;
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
}
