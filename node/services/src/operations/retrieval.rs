//! `tessera fetch`, and the fetches that the web pages start. Each is put in the queue, and waits for one attempt.

use std::time::{Duration, Instant};

use anyhow::Context;
use tessera_api::access::{OfferedStudy, RestrictedQuery};
use tessera_api::progress::{Progress, Reporter};
use tessera_api::transfers::{FetchApi, FetchCall, FetchDone};
use tessera_api::{Error, Result};
use tessera_archive::export::export;
use tessera_base::internal::spawn_blocking;
use tessera_federation::wire::v2;
use tessera_policy::{Identifier, Uid};
use tessera_site::catalogue::StudyGuard;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::disclosure::{FetchStudy, Fetched};
use tessera_site::features::transfers::{Attempted, Phase, Record, Snapshot, Source, Submitted, TransferError};
use tessera_site::store::{Page, Paging};
use tessera_site::{Caller, message};

use super::{InvalidField, Operations, parse_field, parse_purpose};

const REPORT_PAUSE: Duration = Duration::from_millis(100);

/// Adds that the transfer with this ID is retried.
fn continuing(error: Error, id: &str) -> Error {
    let note = message!("transfer {id} continues in the background");
    let (message, text) = (message!("{}; {note}", error.coded(&error.message)), message!("{note}: {error}"));
    error.for_clients(message).for_operator(text)
}

impl FetchApi for Operations {
    async fn fetch_study(&self, call: FetchCall) -> Result<FetchDone> {
        self.fetch_locked(call, None).await
    }

    async fn fetch_progress(&self, study: String) -> Result<Option<Progress>> {
        Ok(self.running(&study).map(|it| self.progress_of(&it)))
    }

    async fn fetch_for_review(&self, assignment: String) -> Result<()> {
        let found = self.answer(self.site.exchange.peer_review.to_review(&self.caller(), &assignment))?;
        let source = Source::Review { assignment: assignment.trim().to_owned() };
        self.fetch_as_reader(&found.terms.study.study_uid, source).await
    }

    async fn restricted_studies(&self, query: RestrictedQuery) -> Result<Vec<OfferedStudy>> {
        let (holder, purpose) = (parse_field("holder", &query.holder)?, parse_field("purpose", &query.purpose)?);
        let (caller, patient) = (self.caller(), self.patient(&query.patient));
        let offered = self.site.disclosure.retrieval.restricted_studies(&caller, &patient, holder, purpose).await;
        Ok(OfferedStudy::list(self.answer(offered)?))
    }
}

impl Operations {
    pub(crate) async fn restricted_page(
        &self,
        query: RestrictedQuery,
        paging: Paging,
    ) -> Result<(Page<v2::OfferedStudy>, bool)> {
        let (holder, purpose) = (parse_field("holder", &query.holder)?, parse_field("purpose", &query.purpose)?);
        let (caller, patient) = (self.caller(), self.patient(&query.patient));
        self.answer(self.site.disclosure.retrieval.restricted_page(&caller, &patient, holder, purpose, paging).await)
    }

    fn progress_of(&self, transfer: &Snapshot) -> Progress {
        let counts = transfer.record.counts;
        let stage = match (transfer.phase, &transfer.record.holder) {
            (Phase::Running, _) if transfer.estimate.has_begun() => "fetching".to_owned(),
            (Phase::Running, Some(holder)) => format!("asking {}", self.site_name(holder)),
            (Phase::Running, None) => "looking up".to_owned(),
            _ => "queued".to_owned(),
        };
        Progress {
            stage,
            objects_done: counts.objects_done,
            objects_total: counts.objects_total,
            bytes_done: counts.bytes_done,
            bytes_total: counts.bytes_total,
            remaining_s: transfer.estimate.remaining_s(),
        }
    }

    fn running(&self, study: &str) -> Option<Snapshot> {
        let running = self.queue.select(|it| it.phase == Phase::Running && it.record.study == study.trim());
        running.into_iter().max_by_key(|it| (it.estimate.has_begun(), it.record.counts.bytes_done))
    }

    /// Whether a holder has accepted a running transfer of the study.
    pub fn is_arriving(&self, study: &str) -> bool {
        self.running(study).is_some_and(|it| it.estimate.has_begun())
    }

    /// Whether the signed-in caller's transfer of the study has failed an attempt, and is retried.
    pub fn is_retried(&self, study: &str) -> bool {
        let caller = self.caller_named("");
        let own = self.queue.select(|it| it.record.study == study.trim() && it.record.is_of(&caller));
        own.iter().any(|it| it.record.end.is_none() && it.record.error.is_some())
    }

    pub(super) fn fetch_record(&self, call: &FetchCall, is_background: bool) -> Result<Record> {
        let purpose = parse_purpose(&call.purpose).map_err(|error| InvalidField::new("purpose", error))?;
        let source = Source::Study { patient: self.patient(&call.id), purpose, holder: call.holder.clone() };
        Ok(self.queue.request(self.caller_named(&call.user), call.study.clone(), source, is_background))
    }

    async fn await_attempt(&self, submitted: &mut Submitted, reporter: &Reporter) -> Result<Attempted> {
        loop {
            match tokio::time::timeout(REPORT_PAUSE, &mut submitted.attempt).await {
                Ok(attempted) => return Ok(attempted.context("the node is stopping")?),
                Err(_) => {
                    // It may be queued behind another user's transfer of the same study.
                    let shown = self.queue.get(&submitted.id).map(|own| self.running(&own.record.study).unwrap_or(own));
                    shown.iter().for_each(|it| reporter.step(self.progress_of(it)));
                }
            }
        }
    }

    /// Queues a fetch, and returns its next attempt if that succeeds.
    async fn attempt(&self, record: Record, lock: Option<StudyGuard>, reporter: &Reporter) -> Result<Attempted> {
        let submit = |lock| self.queue.submit(record.clone(), lock).map_err(|error| self.transfer_failed(error));
        let mut submitted = submit(lock)?;
        let mut attempted = self.await_attempt(&mut submitted, reporter).await?;
        match (&mut attempted.result, submitted.joined_at) {
            (Ok(Some(fetched)), Some(bytes)) => fetched.resumed_bytes = fetched.resumed_bytes.max(bytes),
            // What made an earlier attempt fail may have been put right before this request.
            (Err(TransferError::Site(_)), Some(_)) => {
                attempted.lock = None;
                submitted = submit(None)?;
                attempted = self.await_attempt(&mut submitted, reporter).await?;
            }
            _ => {}
        }
        match attempted.result {
            Ok(_) => Ok(attempted),
            Err(error) if attempted.is_retried && self.queue.sync().await.is_ok() => {
                Err(continuing(self.transfer_failed(error), &submitted.id))
            }
            Err(error) => {
                Err(self.attempt_failed(error, self.queue.get(&submitted.id).and_then(|it| it.record.holder).as_ref()))
            }
        }
    }

    /// `lock` is the study's, if the caller has taken it. The study stays locked until it is exported, so that it is not
    /// evicted meanwhile.
    pub async fn fetch_locked(&self, call: FetchCall, lock: Option<StudyGuard>) -> Result<FetchDone> {
        let started = Instant::now();
        let Attempted { result, lock: _lock, .. } =
            self.attempt(self.fetch_record(&call, false)?, lock, &self.reporter).await?;
        let fetched = result.map_err(|error| self.transfer_failed(error))?.context("the fetch gave no result")?;
        let about = Concerning::Copy(fetched.copy.clone(), call.study.clone());
        let mut done = FetchDone {
            study: call.study,
            holder: self.site_name(&fetched.copy.holder),
            disclosure: fetched.disclosure.to_string(),
            objects: fetched.objects.into(),
            bytes: fetched.bytes,
            resumed_bytes: fetched.resumed_bytes,
            elapsed_ms: started.elapsed().as_millis() as u64,
            files: Vec::new(),
        };
        if let Some(directory) = call.to {
            self.record_for(&call.user, Action::Export, about, "to files".into()).await;
            let archive = self.archive.clone();
            done.files = spawn_blocking(move || export(&archive, &fetched.copy, &directory)).await??;
        }
        Ok(done)
    }

    /// Audits the failure of a fetch that is not queued.
    pub(super) async fn audited(
        &self,
        caller: &Caller,
        request: &FetchStudy,
        fetched: tessera_site::Result<Fetched>,
    ) -> Result<Fetched> {
        if let Err(error) = &fetched {
            self.queue.audit_failure(caller, request.clone(), error.code()).await;
        }
        self.answer(fetched)
    }

    async fn fetch_as_reader(&self, study: &Uid, source: Source) -> Result<()> {
        let record = self.queue.request(self.caller(), study.to_string(), source, false);
        self.attempt(record, None, &Reporter::silent()).await.map(drop)
    }

    /// Fetches a study that the holder offered in one of the caller's break-glass cases.
    pub async fn fetch_in_emergency(&self, case: &str, study: &str) -> Result<()> {
        let study = parse_field::<Uid>("study", study)?;
        let found = self.answer(self.site.access.break_glass.active_case(&self.caller(), case))?;
        let patient = found.patient.first().map(Identifier::reveal_command_form).unwrap_or_default();
        self.fetch_as_reader(&study, Source::Emergency { case: case.trim().to_owned(), patient }).await
    }

    /// Fetches a study of a consultation that is assigned to the signed-in caller.
    pub async fn fetch_for_case(&self, case: &str, study: &str) -> Result<()> {
        let (caller, consultations) = (self.caller(), self.consultations());
        let study = self.answer(consultations.study(&caller, case, study))?;
        if self.answer(consultations.is_current(&caller, &study))? {
            return Ok(());
        }
        self.fetch_as_reader(&study.uid, Source::consultation(case.trim().to_owned(), &study)).await
    }
}
