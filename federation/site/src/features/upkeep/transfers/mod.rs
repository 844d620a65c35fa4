//! The durable queue of fetches, which run independently of the requests that start them.
//!
//! Each unfinished transfer has one [driver](driver::Driver). Whoever ends or restarts a transfer aborts the driver
//! under the table's lock, after which that driver changes nothing.

mod driver;
mod estimate;
mod pool;
mod prefetch;
mod record;
mod retry;
mod slots;
mod upkeep;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use futures::channel::oneshot;
use futures::future::AbortHandle;
use tessera_storage::engine::Batch;

use crate::catalogue::{Catalogue, StudyGuard};
use crate::features::accounts::Tokens;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::break_glass::BreakGlass;
use crate::features::consultation::CaseImages;
use crate::features::disclosure::{FetchStudy, Fetched, Retrieval};
use crate::features::history::Persons;
use crate::features::orders::OrderFollowUp;
use crate::features::peer_review::PeerReview;
use crate::ledger::{AccessChanges, Ledger};
use crate::ports::{Peers, Runtime, Transfers};
use crate::retry::Trigger;
use crate::store::{Store, tables};
use crate::text::Message;
use crate::{
    AccessServices, Base, Caller, ExchangeServices, FeedServices, LookupServices, SiteError, UserServices, lock,
    message,
};

use driver::Driver;
pub use estimate::Estimate;
pub use record::{Counts, End, Record, Source};
pub use upkeep::{STUCK_MINUTES, Totals};

/// One site's unfinished transfers. Background ones may fill half of it, and an emergency is never refused.
const UNFINISHED_MAX: usize = 1_000;
/// A transfer is given up this long after it was requested.
const AGE_HOURS_MAX: u64 = 24;

tables! {
    /// Transfer: who requested which study, and its progress. Each attempt is decided again.
    TRANSFERS: Table<str, Record> {
        number: Prefix::Transfers, scope: Federation, key: By(text), format: Frozen, indexes: [], owner: Copy,
        restore: Backup, correction: Kept, deletion: When("it has been over for a day"),
    }
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum TransferError {
    #[error(transparent)]
    Site(#[from] SiteError),
    #[error("no such transfer; an ended one is listed for a day")]
    NotFound,
    #[error("only the user who started a transfer, or the node's operator, can cancel or retry it")]
    NotYours,
    #[error("the transfer has already completed")]
    Completed,
    #[error("too many transfers are waiting; cancel some, or wait until they end")]
    QueueFull,
    #[error("the transfer was cancelled")]
    Cancelled,
    #[error("{}", message!(
        "the transfer did not complete within {AGE_HOURS_MAX} hours; retry it if the study is still needed"
    ))]
    TooOld,
    #[error("the user's account is disabled, or no longer has the role in which the study was requested")]
    UserChanged,
    #[error("the order is no longer open")]
    OrderClosed,
    #[error("internal error; see the node's log")]
    Crashed,
}

impl TransferError {
    pub fn code(&self) -> &'static str {
        match self {
            Self::Site(error) => error.code(),
            Self::NotFound => "transfer.not_found",
            Self::NotYours => "transfer.not_yours",
            Self::Completed => "transfer.completed",
            Self::QueueFull => "transfer.queue_full",
            Self::Cancelled => "transfer.cancelled",
            Self::TooOld => "transfer.too_old",
            Self::UserChanged => "transfer.user_changed",
            Self::OrderClosed => "transfer.order_closed",
            Self::Crashed => "transfer.crashed",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It waits for a slot, or for another transfer of the study.
    Queued,
    Running,
    /// Until this monotonic time.
    Waiting(u64),
    Ended(End),
}

/// A transfer at one moment.
#[derive(Clone)]
pub struct Snapshot {
    pub record: Record,
    pub phase: Phase,
    pub estimate: Estimate,
    /// The last error, unless the node has restarted since.
    pub cause: Option<TransferError>,
}

/// How an attempt ended.
#[derive(Clone)]
pub struct Attempted {
    /// A consultation's fetch gives no details.
    pub result: Result<Option<Fetched>, TransferError>,
    pub is_retried: bool,
    /// It keeps the copy from being evicted while the requester reads it.
    pub lock: Option<Arc<StudyGuard>>,
}

/// A requester's handle on a transfer. Dropping it cancels nothing.
pub struct Submitted {
    pub id: String,
    /// If an attempt was running already: the bytes that were here.
    pub joined_at: Option<u64>,
    pub attempt: oneshot::Receiver<Attempted>,
}

struct Entry {
    now: Snapshot,
    driver: Option<AbortHandle>,
    slot: Option<pool::Slot>,
    waiters: Vec<oneshot::Sender<Attempted>>,
}

impl Entry {
    fn new(record: Record) -> Self {
        let phase = record.end.map_or(Phase::Waiting(0), |(end, _)| Phase::Ended(end));
        let now = Snapshot { record, phase, estimate: Estimate::default(), cause: None };
        Self { now, driver: None, slot: None, waiters: Vec::new() }
    }

    /// Tells the waiters, and ends the transfer unless it is retried.
    fn conclude(&mut self, attempted: &Attempted, now_ms: u64) {
        let (now, error) = (&mut self.now, attempted.result.as_ref().err());
        now.record.error = error.map(|error| (error.code().to_owned(), error.to_string()));
        (now.cause, now.estimate, self.slot) = (error.cloned(), Estimate::default(), None);
        if !attempted.is_retried {
            let end = match error {
                None => End::Completed,
                Some(TransferError::Cancelled | TransferError::OrderClosed) => End::Cancelled,
                Some(_) => End::Failed,
            };
            (now.phase, now.record.end) = (Phase::Ended(end), Some((end, now_ms)));
            self.driver.iter().for_each(AbortHandle::abort);
        }
        self.waiters.drain(..).for_each(|waiter| drop(waiter.send(attempted.clone())));
    }

    fn stop(&mut self, error: TransferError, now_ms: u64) {
        self.conclude(&Attempted { result: Err(error), is_retried: false, lock: None }, now_ms);
    }
}

type Table = BTreeMap<String, Entry>;

pub struct Queue {
    this: Weak<Self>,
    table: Mutex<Table>,
    slots: slots::Slots,
    totals: Mutex<Totals>,
    submitted: Trigger,
    retrieval: Arc<Retrieval>,
    orders: Arc<OrderFollowUp>,
    break_glass: BreakGlass,
    peer_review: Arc<PeerReview>,
    case_images: Arc<CaseImages>,
    persons: Arc<Persons>,
    tokens: Tokens,
    audit: Arc<Audit>,
    catalogue: Arc<Catalogue>,
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    changes: Arc<AccessChanges>,
    peers: Arc<dyn Peers>,
    transfers: Arc<dyn Transfers>,
    runtime: Arc<dyn Runtime>,
}

fn failure_detail(request: &FetchStudy, code: &str) -> Message {
    message!("{} for {}: {code}", request.study, request.purpose)
}

fn check_room(table: &Table, record: &Record) -> Result<(), TransferError> {
    let limit = if record.is_background { UNFINISHED_MAX / 2 } else { UNFINISHED_MAX };
    let has_room =
        table.values().filter(|it| it.now.record.end.is_none() && it.now.record.site == record.site).count() < limit;
    if has_room || matches!(record.source, Source::Emergency { .. }) { Ok(()) } else { Err(TransferError::QueueFull) }
}

impl Queue {
    /// Loads the transfers. [`Self::run`] resumes them.
    pub(crate) fn open(
        base: &Base,
        lookups: &LookupServices,
        users: &UserServices,
        access: &AccessServices,
        exchange: &ExchangeServices,
        feeds: &FeedServices,
    ) -> crate::Result<Arc<Self>> {
        let records = TRANSFERS.all(&base.store)?;
        Ok(Arc::new_cyclic(|this| Self {
            this: this.clone(),
            table: Mutex::new(records.into_iter().map(|record| (record.id.clone(), Entry::new(record))).collect()),
            slots: Default::default(),
            totals: Mutex::default(),
            submitted: Trigger::default(),
            retrieval: access.break_glass.retrieval.clone(),
            orders: feeds.follow_up.clone(),
            break_glass: access.break_glass.clone(),
            peer_review: exchange.peer_review.clone(),
            case_images: exchange.consultations.images.clone(),
            persons: lookups.persons.clone(),
            tokens: users.tokens.clone(),
            audit: users.audit.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            changes: base.changes.clone(),
            peers: base.ports.peers.clone(),
            transfers: base.ports.transfers.clone(),
            runtime: base.ports.runtime.clone(),
        }))
    }

    /// A new request to [submit](Self::submit).
    pub fn request(&self, caller: Caller, study: String, source: Source, is_background: bool) -> Record {
        Record::new(hex::encode(self.runtime.random::<6>()), caller, study, source, is_background, self.now_ms())
    }

    /// Starts a transfer, with the study's lock if the requester has it. An earlier one that asks the same is joined
    /// or tried again at once. The record is durable after [`Self::sync`], and before any image that it brings.
    pub fn submit(&self, request: Record, guard: Option<StudyGuard>) -> Result<Submitted, TransferError> {
        let mut table = lock(&self.table);
        let earlier = table.values().map(|it| &it.now.record).find(|it| it.asks_the_same(&request));
        let (id, is_unfinished) = earlier.map_or((request.id.clone(), false), |it| (it.id.clone(), it.end.is_none()));
        if !is_unfinished {
            check_room(&table, &request)?;
        }
        let mut record = earlier.unwrap_or(&request).clone();
        record.renew(&request, self.now_ms());
        self.save(&record)?;
        let entry = table.entry(id.clone()).or_insert_with(|| Entry::new(request));
        let joined_at = (entry.now.phase == Phase::Running).then_some(record.counts.bytes_done);
        let keeps_place = entry.now.phase == Phase::Queued && entry.now.record.is_background == record.is_background;
        entry.now.record = record;
        if joined_at.is_none() && !keeps_place {
            entry.now.phase = Phase::Queued;
            Driver::replace(self, entry).start(guard);
        }
        let (waiter, attempt) = oneshot::channel();
        entry.waiters.retain(|it| !it.is_canceled());
        entry.waiters.push(waiter);
        self.submitted.fire();
        Ok(Submitted { id, joined_at, attempt })
    }

    pub async fn sync(&self) -> Result<(), TransferError> {
        Ok(self.audit.sync().await?)
    }

    /// Stops a transfer. What has arrived is kept for as long as any partial copy.
    pub async fn cancel(&self, caller: &Caller, id: &str) -> Result<(), TransferError> {
        let record = self.owned(caller, id)?;
        self.stop(caller, &record.id, TransferError::Cancelled, |it| it.record.end.is_none())?;
        self.sync().await
    }

    /// Makes the next attempt now, also of a failed or cancelled transfer.
    pub async fn retry(&self, caller: &Caller, id: &str) -> Result<(), TransferError> {
        self.submit(self.owned(caller, id)?, None)?;
        self.sync().await
    }

    /// Adds a failed fetch to the audit trail.
    pub async fn audit_failure(&self, caller: &Caller, request: FetchStudy, code: &str) {
        let detail = failure_detail(&request, code);
        self.audit.log_change(caller, Action::FetchFailed, Concerning::Patient(request.patient), detail).await;
    }

    /// An incomplete transfer that the caller may change.
    fn owned(&self, caller: &Caller, id: &str) -> Result<Record, TransferError> {
        match self.find(caller, id)?.record {
            record if caller.is_confined && !record.is_of(caller) => Err(TransferError::NotYours),
            Record { end: Some((End::Completed, _)), .. } => Err(TransferError::Completed),
            record => Ok(record),
        }
    }

    /// A user sees a colleague's transfer only if it is an ordinary one, of a patient whom the user may look up.
    fn is_visible(&self, caller: &Caller, record: &Record) -> bool {
        let may_look_up = |patient| self.persons.may_look_up(caller, patient).unwrap_or(false);
        match &record.source {
            _ if !caller.is_confined || record.is_of(caller) => true,
            Source::Study { patient, .. } | Source::Prior { patient, .. } => {
                record.site == caller.site && may_look_up(patient)
            }
            Source::Emergency { .. } | Source::Review { .. } | Source::Consultation { .. } => false,
        }
    }

    pub fn get(&self, id: &str) -> Option<Snapshot> {
        lock(&self.table).get(id.trim()).map(|entry| entry.now.clone())
    }

    pub fn find(&self, caller: &Caller, id: &str) -> Result<Snapshot, TransferError> {
        self.get(id).filter(|it| self.is_visible(caller, &it.record)).ok_or(TransferError::NotFound)
    }

    pub fn select(&self, is_wanted: impl Fn(&Snapshot) -> bool) -> Vec<Snapshot> {
        lock(&self.table).values().map(|entry| &entry.now).filter(|it| is_wanted(it)).cloned().collect()
    }

    /// The transfers that the caller may see: the unfinished ones first, and then the newest. It may block.
    pub fn list(&self, caller: &Caller, is_wanted: impl Fn(&Snapshot) -> bool) -> Vec<Snapshot> {
        let mut found = self.select(is_wanted);
        found.retain(|it| self.is_visible(caller, &it.record));
        found.sort_by_key(|it| (it.record.end.is_some(), std::cmp::Reverse(it.record.requested_ms)));
        found
    }

    fn now_ms(&self) -> u64 {
        self.runtime.clocks().wall.0
    }

    fn shared(&self) -> Arc<Self> {
        self.this.upgrade().expect("the queue exists only in its Arc")
    }

    fn save(&self, record: &Record) -> crate::Result<()> {
        TRANSFERS.write(&self.store, &record.id, record).map(drop)
    }

    /// Ends a transfer if it still exists and `is_due`, in one write with its audit record.
    fn stop(
        &self,
        caller: &Caller,
        id: &str,
        why: TransferError,
        is_due: impl Fn(&Snapshot) -> bool,
    ) -> crate::Result<()> {
        let (mut table, mut batch) = (lock(&self.table), Batch::new());
        let Some(entry) = table.get_mut(id).filter(|it| is_due(&it.now)) else { return Ok(()) };
        let request = entry.now.record.fetch_request();
        let (detail, about) = (failure_detail(&request, why.code()), Concerning::Patient(request.patient));
        self.audit.stage(&mut batch, caller, Action::FetchFailed, &about, &detail)?;
        entry.stop(why, self.now_ms());
        TRANSFERS.put(&self.store, &mut batch, id, &entry.now.record);
        self.store.submit(batch).map(drop)
    }

    fn remove(&self, table: &mut Table, id: &str) -> crate::Result<()> {
        TRANSFERS.remove(&self.store, id)?;
        table.remove(id);
        Ok(())
    }
}
