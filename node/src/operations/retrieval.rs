//! `tessera fetch`, and the fetches that the web pages start.

use std::time::Instant;

use tessera_site::catalogue::StudyGuard;
use tessera_site::features::disclosure::FetchStudy;

use super::{Operations, parse_purpose};
use crate::archive::export::export;
use crate::control::server::Reporter;
use crate::control::wire::{FetchCall, FetchDone};

impl Operations {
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
            patient: call.id,
            study: call.study,
            holder: call.holder,
        };
        let fetched = self.site.disclosure.retrieval.fetch(&caller, &request, self.report_to(reporter), guard).await;
        let fetched = fetched.map_err(|error| self.failed(error))?;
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
            let archive = self.archive.clone();
            done.files = tokio::task::spawn_blocking(move || export(&archive, &fetched.copy, &directory)).await??;
        }
        Ok(done)
    }
}
