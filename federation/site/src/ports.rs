//! What the workflows need from the process that runs them. The node implements these traits with tokio, libp2p and
//! the pixel store; the simulator with simulated time, links and disks. Storage comes in as a
//! [`tessera_storage::engine::Engine`].

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::channel::oneshot;
use futures::future::{self, BoxFuture, Either};
use rand::Rng;
use rand_chacha::ChaCha20Rng;
use tessera_clinical::facts::ImageFacts;
use tessera_consensus::clock::Clocks;
use tessera_consensus::follow::{FollowReply, FollowRequest};
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{NodeId, SiteId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::outbox::SubmitOutcome;
use tessera_federation::retrieve::{Failure, Intent, Summary};
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest, HpkeSealed};
use tessera_federation::wire::v2::{SiteReply, SiteRequest};

use crate::catalogue::copies::CopyId;
use crate::catalogue::corrections::Corrected;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{LocalPatient, ObjectRecord, StudyRecord};
use crate::copy_port::CopyImages;
use crate::idleness::Busy;
use crate::ledger::Changes;
use crate::request_scope::Scope;

/// Time, tasks and randomness.
pub trait Runtime: Send + Sync + 'static {
    fn clocks(&self) -> Clocks;
    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()>;
    /// Starts a task. Services use the [supervisor](crate::supervisor) instead.
    fn spawn(&self, task: BoxFuture<'static, ()>);
    /// Starts `work` where it may block. Services use `offload` instead.
    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>);
    /// A freshly seeded generator that is fit for keys and nonces.
    fn rng(&self) -> ChaCha20Rng;
}

impl dyn Runtime {
    /// Time for timeouts and backoff: it never jumps, and its origin means nothing.
    pub fn monotonic(&self) -> UnixMillis {
        UnixMillis(self.clocks().boot_ms)
    }

    pub fn random<const N: usize>(&self) -> [u8; N] {
        self.rng().random()
    }

    /// Runs work that reads much or computes long without holding up other tasks. A panic continues in the caller.
    pub async fn offload<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let ((sender, receiver), scope) = (oneshot::channel(), Scope::current());
        let work = move || scope.run(work);
        self.spawn_blocking(Box::new(move || drop(sender.send(catch_unwind(AssertUnwindSafe(work))))));
        let _busy = Busy::current();
        match receiver.await {
            Ok(result) => result.unwrap_or_else(|panic| resume_unwind(panic)),
            // The runtime is shutting down, and is about to drop this task too.
            Err(oneshot::Canceled) => future::pending().await,
        }
    }

    /// A worker's pause between two rounds. Unlike in `sleep`, the worker counts as busy, because work may be due.
    /// A long pause, which follows a slow round, is a deadline like any other.
    pub(crate) async fn pace(&self, pause: Duration) {
        const BUSY_MAX: Duration = Duration::from_secs(4);
        let _busy = if pause <= BUSY_MAX { Busy::current() } else { None };
        self.sleep(pause).await;
    }

    /// The output of `work`, or `None` if it takes longer than `limit`.
    pub async fn timeout<T>(&self, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
        match future::select(pin!(work), self.sleep(limit)).await {
            Either::Left((output, _)) => Some(output),
            Either::Right(_) => None,
        }
    }
}

/// Why a peer gave no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PeerError(pub String);

pub type PeerReply<'a, T> = BoxFuture<'a, Result<T, PeerError>>;

/// Requests to other nodes. Every request ends within the transport's timeout.
pub trait Peers: Send + Sync + 'static {
    fn connected(&self) -> Vec<NodeId>;
    /// Submits to this node's own Raft instance; `None` if it is not a voter.
    fn submit_locally(&self, submissions: &[Submission]) -> Option<BoxFuture<'_, Vec<SubmitOutcome>>>;
    fn submit(&self, node: NodeId, submissions: Vec<Submission>) -> PeerReply<'_, Vec<SubmitOutcome>>;
    /// Asks a core node to evaluate blinded identifiers.
    fn evaluate(&self, node: NodeId, request: BlindRequest) -> PeerReply<'_, BlindAnswer>;
    /// Asks a core node for the blinding keys, sealed to this node; `None` if it has none to give.
    fn blinding_keys(&self, node: NodeId) -> PeerReply<'_, Option<HpkeSealed>>;
    /// Asks for ledger entries.
    fn follow(&self, node: NodeId, request: FollowRequest) -> PeerReply<'_, FollowReply>;
    /// Sends a request to the site services of another node.
    fn ask_site(&self, node: NodeId, request: SiteRequest) -> PeerReply<'_, SiteReply>;
    /// Sends a meeting's live signal, which may be lost. It must not block or call the site.
    fn signal(&self, _node: NodeId, _bytes: Vec<u8>) {}
    /// Reports that a peer sent something that no honest node sends.
    fn report_fault(&self, node: NodeId, what: &dyn Display);
}

/// Why the image store could not do what was asked.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct ImageError(pub String);

/// New patient attributes; `None` keeps one, and an empty one clears it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attributes {
    pub name: Option<String>,
    pub sex: Option<String>,
    pub birth_date: Option<String>,
}

/// The patient data that every object of a study is to have.
#[derive(Clone, Debug)]
pub struct StudyCorrection {
    pub patient: LocalPatient,
    pub attributes: Attributes,
    /// The study changes its patient, so no previous value may remain in the objects.
    pub is_move: bool,
    /// The legal name of the site that makes the correction.
    pub institution: String,
    pub justification: Justification,
}

/// What a structured report or a PDF object states about itself.
#[derive(Clone, Debug)]
pub struct ReportFacts {
    /// It is not an algorithm's result, a dose report or a saved measurement.
    pub is_doctors: bool,
    pub is_final: bool,
    /// The SOP Instance UIDs of the reports that it replaces.
    pub predecessors: Vec<String>,
    /// The content date and time, as DICOM writes them.
    pub issued: String,
}

/// The stored objects. Every method may block.
pub trait Images: Send + Sync + 'static {
    /// Stores corrected copies of a study's objects and makes them current with
    /// [`Catalogue::replace_objects`](crate::catalogue::Catalogue::replace_objects). `copied` counts the objects done.
    fn correct(
        &self,
        study: &StudyRecord,
        correction: &StudyCorrection,
        copied: &dyn Fn(u64),
    ) -> Result<Corrected, ImageError>;

    /// Stores a corrected copy of one object, and keeps it if `file` succeeds.
    fn correct_object(&self, _object: &ObjectRecord, _to: &StudyCorrection, _file: FileCopy) -> Result<(), ImageError> {
        Err(ImageError("this store has no bytes to correct".into()))
    }

    /// Reads an object's attributes, and samples its pixels if asked. `None` if its bytes are damaged.
    fn inspect(&self, object: &ObjectRecord, with_pixels: bool) -> Result<Option<ImageFacts>, ImageError>;

    /// Reads an object's Patient's Age. `None` if its bytes are damaged.
    fn stated_age(&self, _object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        Ok(None)
    }

    /// Reads an object's Device Serial Number. `None` if its bytes are damaged. No part of the public interface.
    #[doc(hidden)]
    fn device_serial(&self, _object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        Ok(None)
    }

    /// Reads an object of a report's SOP class. `None` if it is damaged. A store without bytes has only final reports.
    fn report_facts(&self, _object: &ObjectRecord) -> Result<Option<ReportFacts>, ImageError> {
        Ok(Some(ReportFacts { is_doctors: true, is_final: true, predecessors: Vec::new(), issued: String::new() }))
    }

    /// Reads a report's text. `None` for a PDF, and if it is damaged.
    fn report_wording(&self, _object: &ObjectRecord) -> Result<Option<String>, ImageError> {
        Ok(None)
    }

    /// Whether a restore has brought an object's record without its bytes, even if they were written off since.
    fn is_lost(&self, _object: &ObjectRecord) -> Result<bool, ImageError> {
        Ok(false)
    }

    /// `None` for a store without bytes, which makes no de-identified copies.
    fn copies(&self) -> Option<Box<dyn CopyImages>> {
        None
    }

    /// How long a reader keeps evidence after its holder has pinned it, so that the holder's backups take the pin.
    fn evidence_overlap_ms(&self) -> u64 {
        7 * crate::DAY_MS
    }

    /// Starts to bring one of this site's studies back from the cold tier, if it is there. Does not block.
    fn prefetch(&self, _study_uid: &str) {}

    /// Deletes the working copies that have expired, except those being fetched, and returns their IDs.
    fn evict_expired_copies(&self, now: UnixMillis) -> Result<Vec<CopyId>, ImageError>;
}

/// Records a stored copy in the catalogue.
pub type FileCopy<'a> = &'a dyn Fn(ObjectRecord) -> Result<(), ImageError>;

/// The stage of a long operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    Contacting(SiteId),
    Fetching,
    Correcting,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    pub stage: Stage,
    pub objects_done: u64,
    pub objects_total: u64,
    /// Includes `bytes_resumed`.
    pub bytes_done: u64,
    pub bytes_total: u64,
    /// Bytes that were here before this transfer began.
    pub bytes_resumed: u64,
    /// Bytes that crossed the link, after compression.
    pub wire_bytes: u64,
}

impl Progress {
    pub fn at(stage: Stage) -> Self {
        Self {
            stage,
            objects_done: 0,
            objects_total: 0,
            bytes_done: 0,
            bytes_total: 0,
            bytes_resumed: 0,
            wire_bytes: 0,
        }
    }
}

/// Receives the progress of a long operation. It must not block.
pub type OnProgress = Arc<dyn Fn(Progress) + Send + Sync>;

/// Who waits for a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    Reader,
    /// Nobody waits, so it pauses while a reader's transfer runs.
    Background,
}

/// A study to download into a working copy.
pub struct Transfer {
    pub copy: CopyId,
    pub priority: Priority,
    /// Leave out every object that is not a [report](tessera_clinical::facts::is_report).
    pub is_reports_only: bool,
    /// Get only the holder's decision, and write nothing: another transfer is bringing this copy.
    pub is_joining: bool,
    /// The request for the next attempt.
    pub next_intent: Box<dyn Fn() -> Intent + Send + Sync>,
    /// The time to date messages with; it does not jump during the transfer.
    pub now: Arc<dyn Fn() -> UnixMillis + Send + Sync>,
    pub progress: OnProgress,
    /// Called in each attempt once the holder's offer is verified and the copy exists. It must not block.
    pub offered: Arc<dyn Fn(DisclosureId) + Send + Sync>,
}

/// Image transfers between sites.
pub trait Transfers: Send + Sync + 'static {
    /// Downloads and verifies a study, and lists its objects in the catalogue's working copy.
    fn fetch(&self, transfer: Transfer) -> BoxFuture<'_, Result<Summary, Failure>>;

    /// Gives a copy's running transfer a reader's priority.
    fn hurry(&self, _copy: &CopyId) {}

    /// Whether bulk data may use the link now: no transfer does, and the bandwidth limit has room. It is then charged.
    fn take_spare(&self, _direction: Direction, _bytes: usize) -> bool {
        true
    }

    /// Tells the transfers that this node serves to ask for a new decision. It must not block or call the site.
    fn access_changed(&self, changes: Changes);
}

#[derive(Clone, Copy, Debug)]
pub enum Direction {
    Download,
    Upload,
}
