//! Obtains signatures and time stamps from the hospital's servers.
//!
//! Only a signer's own action queues a job, and the job pins the statement. The log comes from another hospital, so
//! nothing in it may cause a signature or change what is signed. After a restore, a job is queued again only if its
//! announcement has the tag that this node computed for exactly that statement.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use tessera_consensus::kernel::gates;
use tessera_federation::ConsultationId;
use tessera_federation::wire::v3;
use tessera_pki::{Signature, Verified, timestamp};
use tessera_storage::engine::Batch;

use super::wire::{self, Envelope};
use super::{ReportSignature, SignatureKind, digest, statement};
use crate::delivery::{Blocks, Deliveries, InTable, Outcome, Place, Policy, Queue};
use crate::features::audit::Action;
use crate::features::consultation::cases::ENTRIES_MAX;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Digest, Event, Person};
use crate::features::consultation::{Case, CaseState, ConsultationError, IssuedReport, MINUTE_MS, Signing};
use crate::ports::{PeerError, PeerReply};
use crate::store::moving::{Unfinished, moves};
use crate::store::tables;
use crate::store::wakeups::Audience;
use crate::{Caller, DAY_MS, Result, message};

const DECLINED: &str = "declined";
const POLL_MS: u64 = 2_000;
/// After this, the signer must ask again.
const JOB_LIFETIME_MS: u64 = 7 * DAY_MS;
const OVERDUE_MS: u64 = 10 * MINUTE_MS;
const POLICY: Policy = Policy {
    name: "signatures",
    action: "add a certificate signature",
    backoff_ms: (POLL_MS, MINUTE_MS),
    concurrency: 16,
    lifetime_ms: Some(JOB_LIFETIME_MS),
    awaits_copy: false,
};

tables! {
    /// Case and version: a report that awaits its certificate signature or time stamp.
    SIGNINGS: Table<(ConsultationId, u32), Job> {
        number: Prefix::Signings, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Recovered, correction: Impersonal,
        deletion: With(|case: &Case| case.state.reports.iter().filter_map(|it| Some((case.id(), it.version?)))),
    }
}

moves! {
    find [SIGNINGS] |packer, _: &Unfinished| {
        packer.scan(&SIGNINGS, |it| (&it.signer.site, (it.case, it.version)))?;
    }
}

pub(crate) type Signings = Arc<Queue<Job>>;

pub(crate) fn signings(deliveries: &Arc<Deliveries>) -> Signings {
    let place = |it: &Job| Place {
        rank: (0, it.queued.0),
        since: Some(it.queued),
        is_stopped: it.fault.is_some(),
        ..Place::default()
    };
    Queue::new(deliveries, POLICY, InTable(&SIGNINGS, |it| (it.case, it.version)), place)
}

/// The hospital's signature and time-stamp servers. Every call has a time limit, and a failed one is repeated.
pub trait Signer: Send + Sync + 'static {
    fn sign(&self, request: SignRequest) -> PeerReply<'_, SignReply>;
    /// The response to an RFC 3161 request; `None` if the hospital has no such server.
    fn stamp(&self, request: Vec<u8>) -> BoxFuture<'_, Option<Result<Vec<u8>, PeerError>>>;
}

pub struct SignRequest {
    /// The same in every repetition.
    pub id: String,
    pub signer: Person,
    /// For the doctor's phone. It names no patient.
    pub title: String,
    pub content: String,
}

pub enum SignReply {
    Signed {
        container: Vec<u8>,
        revocation_lists: Vec<Vec<u8>>,
    },
    /// The doctor has yet to confirm.
    Waiting,
    Declined,
}

/// The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Job {
    id: [u8; 16],
    case: ConsultationId,
    version: u32,
    signer: Person,
    statement: Digest,
    queued: UnixMillis,
    /// Why it has stopped.
    pub fault: Option<String>,
}

enum Progress {
    Done,
    /// With the error, if a server has failed.
    Again(Option<String>),
    Failed(&'static str),
}

impl Signing {
    pub(super) fn signing(&self, case: ConsultationId, version: u32) -> Result<Option<Job>> {
        SIGNINGS.get(&self.store, &(case, version))
    }

    /// Whether a signature server is set, but unused because release 0.2 would show its signatures as encoded text.
    pub fn signing_awaits_protocol(&self) -> bool {
        (self.signer)().is_some() && gates::protocol(self.ledger.state()).is_ok_and(|it| it < v3::PROTOCOL)
    }

    fn has_certificate(&self, person: &Person) -> bool {
        (self.signer)().is_some()
            && !self.signing_awaits_protocol()
            && !self.signature_trust().anchors(&person.site, &person.user).1.is_empty()
    }

    fn queue_signing(&self, case: &Case, change: &mut Change, report: &IssuedReport) {
        let (Some(version), Some(signer)) = (report.version, report.signer.clone()) else { return };
        let statement = digest(statement::of(case, report, &case.state.patient).as_bytes());
        let (id, queued) = (self.runtime.random(), self.clock.now());
        let job = Job { id, case: case.id(), version, signer, statement, queued, fault: None };
        self.signings.put(&mut change.batch, job);
    }

    /// Announces and queues the signature of a report, if it is to have one. The report must be the next entry.
    pub(crate) fn begin_signing(&self, case: &Case, change: &mut Change, by: &Person, report: &Event) -> Result<()> {
        if !self.has_certificate(by) {
            return Ok(());
        }
        let entry = self.writer.entry(Some(by.clone()), report.clone());
        // The change may skip version numbers.
        let after = CaseState::of(change.record.entries().chain([&entry]), |_, _, _| {});
        let Some(issued) = after.as_ref().and_then(CaseState::signed).filter(|it| it.id == entry.id) else {
            return Ok(());
        };
        self.queue_signing(case, change, issued);
        let tag = self.signing_tag(&digest(statement::of(case, issued, &case.state.patient).as_bytes()));
        self.writer.append(change, Some(by.clone()), wire::announcement(&tag))
    }

    /// A keyed hash, which no other node can compute.
    fn signing_tag(&self, statement: &Digest) -> String {
        let input = [b"tessera-signing-tag-1".as_slice(), statement.as_slice()].concat();
        format!("{:016x}", self.store.vault().name_hash(&input))
    }

    /// Queues the job of the newest signed report again, if a restore has lost it.
    pub(super) fn resume_signing(&self, case: &Case) -> Result<()> {
        let is_recent = |it: &&IssuedReport| self.clock.now().since(it.at) < JOB_LIFETIME_MS;
        let Some(report) = case.state.signed().filter(|_| self.store.restored().is_some()).filter(is_recent) else {
            return Ok(());
        };
        let (Some(version), Some(signer)) = (report.version, report.signer.clone()) else { return Ok(()) };
        let is_announced = |it: &Digest| case.announced_tag(report) == Some(self.signing_tag(it));
        let Some(content) = statement::find_by(case, report, is_announced) else { return Ok(()) };
        let is_unfinished =
            |it: ReportSignature| matches!(it.kind, SignatureKind::Pending | SignatureKind::Certificate);
        if self.signing(case.id(), version)?.is_some() || !self.signature(case, report)?.is_some_and(is_unfinished) {
            return Ok(());
        }
        let (id, statement) = (self.runtime.random(), digest(content.as_bytes()));
        let job = Job { id, case: case.id(), version, signer, statement, queued: report.at, fault: None };
        self.write_signing(job)
    }

    fn write_signing(&self, job: Job) -> Result<()> {
        let (mut batch, signer) = (Batch::new(), job.signer.clone());
        self.signings.put(&mut batch, job);
        self.messages.submit(batch).map(|_| self.book.announce(Audience::User(&signer.site, &signer.user)))
    }

    fn is_signing_overdue(&self, job: &Job) -> bool {
        job.fault.is_some() || (OVERDUE_MS..JOB_LIFETIME_MS).contains(&self.clock.now().since(job.queued))
    }

    /// Whether the newest signed report is the caller's, and its certificate signature has failed or is late.
    pub(crate) fn lacks_signature_of(&self, caller: &Caller, case: &Case) -> bool {
        let report = case.state.signed().filter(|it| case.envelopes(it).is_empty());
        let job = report.and_then(|it| self.signing(case.id(), it.version?).ok().flatten());
        job.is_some_and(|it| it.signer.is(&caller.site, &caller.user) && self.is_signing_overdue(&it))
    }

    /// The cases for which [`Self::lacks_signature_of`] holds, active or not.
    pub(crate) fn unsigned_cases(&self, caller: &Caller) -> BTreeMap<ConsultationId, Arc<Case>> {
        let own = self.signings.select(|it| it.signer.is(&caller.site, &caller.user)).into_iter().flatten();
        let cases = own.filter_map(|it| self.book.get(&it.case).ok().flatten());
        let cases = cases.filter(|it| it.assignment_to(caller).is_some() && self.lacks_signature_of(caller, it));
        cases.map(|it| (it.id(), it)).collect()
    }

    /// Whether the caller may add a certificate signature to their report, which has `present`.
    pub fn may_sign(&self, caller: &Caller, case: &Case, report: &IssuedReport, present: &ReportSignature) -> bool {
        let is_caller = |it: &Person| it.is(&caller.site, &caller.user) && self.has_certificate(it);
        let is_idle = |it: Option<Job>| it.is_none_or(|it| it.fault.is_some());
        present.verified.is_none()
            && report.signer.as_ref().is_some_and(is_caller)
            && self.cases.steps_open_to(caller, case).contains(&"correct")
            && !(report.is_withdrawn || case.state.is_superseded(report))
            && case.entries().count() < ENTRIES_MAX
            && report.version.is_some_and(|it| self.signing(case.id(), it).is_ok_and(is_idle))
    }

    /// Asks for a signature after a refusal or a restore, or for a report from before the signer had a certificate.
    pub async fn sign_again(&self, caller: &Caller, id: &str, version: u32) -> Result<Arc<Case>> {
        let (case, ticket) = {
            let (_updating, case) = (self.book.lock(), self.cases.find(caller, id)?);
            let report = case.state.version(version).ok_or(ConsultationError::NotFound)?;
            if !self.signature(&case, report)?.is_some_and(|it| self.may_sign(caller, &case, report, &it)) {
                return Err(ConsultationError::NotAllowed("sign").into());
            }
            let mut change = Change::of(&case);
            self.queue_signing(&case, &mut change, report);
            let detail = message!("requested a certificate signature for {}", case.id());
            self.audit.stage(&mut change.batch, caller, Action::Consultation, &case.subject(), &detail)?;
            self.writer.commit(change)?
        };
        self.audit.durable(ticket).await.map(|()| case.shown_to(caller))
    }

    /// The number of reports whose signature or time stamp has failed or is late.
    pub fn overdue_signatures(&self, caller: &Caller) -> Result<usize> {
        Ok(self.signings.select(|it| self.is_signing_overdue(it) && caller.may_see(it.signer.site.as_str()))?.len())
    }

    /// The worker. A job is repeated less often as it ages, and at least every minute.
    pub async fn obtain_signatures(self: Arc<Self>) -> Result<()> {
        self.signings.run(|job| self.attempt_signing(job)).await
    }

    /// Tries every job, and returns whether there were any.
    #[cfg(test)]
    pub(crate) async fn signing_round(&self) -> Result<bool> {
        self.signings.round(|_| true, |job| self.attempt_signing(job)).await
    }

    async fn attempt_signing(&self, job: Arc<Job>) -> Result<Outcome> {
        let progress = self.advance_signing(&job).await?;
        let _updating = self.book.lock();
        match progress {
            Progress::Again(error) => {
                let pause_ms = (self.clock.now().since(job.queued) / 30).clamp(POLL_MS, MINUTE_MS);
                Ok(Outcome::Retry {
                    blocks: Blocks::Key,
                    error: error.map(Into::into),
                    pause: Some(Duration::from_millis(pause_ms)),
                })
            }
            Progress::Failed(fault) if self.signing(job.case, job.version)?.is_some_and(|it| it.id == job.id) => {
                tracing::warn!(case = %job.case, fault, "a report got no certificate signature");
                if let Some(case) = self.book.get(&job.case)?.filter(|_| fault != DECLINED) {
                    let mut change = Change::of(&case);
                    self.writer.append(&mut change, Some(job.signer.clone()), wire::refusal(job.version, fault))?;
                    self.writer.commit(change).map(drop)?;
                }
                // The stopped job replaces this one.
                self.write_signing(Job { fault: Some(fault.to_owned()), ..Job::clone(&job) }).map(|()| Outcome::Done)
            }
            Progress::Done | Progress::Failed(_) => Ok(Outcome::Done),
        }
    }

    async fn advance_signing(&self, job: &Job) -> Result<Progress> {
        let Some(case) = self.book.committed(&job.case)? else { return Ok(Progress::Done) };
        let Some(report) = case.state.version(job.version).filter(|it| !it.is_withdrawn) else {
            return Ok(Progress::Done);
        };
        let Some(content) = statement::find(&case, report, &job.statement) else { return Ok(Progress::Done) };
        let Some(server) = (self.signer)().filter(|_| job.fault.is_none()) else {
            return Ok(if case.state.is_superseded(report) { Progress::Done } else { Progress::Again(None) });
        };
        let sent = self.signature(&case, report)?.and_then(|it| it.verified);
        let is_sent = sent.is_some();
        let signed = match sent {
            Some(it) if it.signature.timestamp.is_some() => return Ok(Progress::Done),
            Some(it) => it,
            None => match self.ask_signer(&server, job, case.number(), &content).await {
                Ok(it) => it,
                Err(progress) => return Ok(progress),
            },
        };
        let response = server.stamp(timestamp::request(&signed)).await;
        let stamped = response.map(|response| {
            let timestamp = Some(timestamp::token(&response?).unwrap_or_default());
            let signature = Signature { timestamp, ..signed.signature.clone() };
            self.verify_own(job, &signature, &content).map_err(|it| PeerError(it.into()))
        });
        let (signature, progress) = match stamped {
            None => (signed.signature, Progress::Done),
            Some(Ok(it)) => (it.signature, Progress::Done),
            Some(Err(error)) => (signed.signature, Progress::Again(Some(format!("no time stamp: {error}")))),
        };
        let is_new = !is_sent || signature.timestamp.is_some();
        if is_new && !self.send_signature((job.case, job.version), &job.signer, &content, signature)? {
            return Ok(Progress::Failed("too-large"));
        }
        Ok(progress)
    }

    async fn ask_signer(
        &self,
        server: &Arc<dyn Signer>,
        job: &Job,
        number: String,
        content: &str,
    ) -> Result<Verified, Progress> {
        let (id, title) = (hex::encode(job.id), format!("影像报告{number}（第{}版）", job.version));
        match server.sign(SignRequest { id, signer: job.signer.clone(), title, content: content.into() }).await {
            Ok(SignReply::Signed { container, revocation_lists }) => {
                let signature = Signature { container, revocation_lists, timestamp: None };
                self.verify_own(job, &signature, content).map_err(Progress::Failed)
            }
            Ok(SignReply::Waiting) => Err(Progress::Again(None)),
            Ok(SignReply::Declined) => Err(Progress::Failed(DECLINED)),
            Err(error) => Err(Progress::Again(Some(error.0))),
        }
    }

    fn verify_own(&self, job: &Job, signature: &Signature, content: &str) -> Result<Verified, &'static str> {
        self.verify(
            signature,
            content,
            self.signature_trust().anchors(&job.signer.site, &job.signer.user),
            self.clock.now(),
        )
    }

    /// Adds a signature to the log. Returns whether it fits.
    pub(crate) fn send_signature(
        &self,
        (case, version): (ConsultationId, u32),
        by: &Person,
        statement: &str,
        signature: Signature,
    ) -> Result<bool> {
        let Some(event) = Envelope::event(version, digest(statement.as_bytes()), signature) else { return Ok(false) };
        let (_updating, case) = (self.book.lock(), self.book.get(&case)?.ok_or(ConsultationError::NotFound)?);
        let mut change = Change::of(&case);
        self.writer.append(&mut change, Some(by.clone()), event)?;
        self.verify_arrived(&self.writer.commit(change)?.0, case.record.log.len()).map(|()| true)
    }
}
