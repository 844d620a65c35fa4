//! The notices and report filings that cases cause. Each is stored with its change, and stays until it is delivered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use crate::delivery::{Blocks, Deliveries, InTable, Outcome, Place, Policy, Queue};
use crate::features::consultation::wire::EntryId;
use crate::features::consultation::{Case, CaseBook};
use crate::store::moving::{Unfinished, moves};
use crate::store::{Table, tables};
use crate::{DAY_MS, Result};

tables! {
    /// An alert about a case that the webhook has not taken.
    NOTICES: Table<Notice, Notice> {
        number: Prefix::Notices, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Impersonal, deletion: When("it is taken, or after 24 hours"),
    }
    /// An urgent alert about a case that the SMS gateway has not taken.
    SMS_NOTICES: Table<Notice, Notice> {
        number: Prefix::SmsNotices, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Impersonal,
        deletion: When("it is taken or no longer needed, or after 24 hours"),
    }
    /// Case and version: a signed report that is yet to be stored with its study.
    FILINGS: Table<Filing, Filing> {
        number: Prefix::Filings, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Recovered,
        correction: Impersonal, deletion: When("the report is filed, withdrawn or void"),
    }
}

moves! {
    find [FILINGS] |packer, _: &Unfinished| {
        packer.each(&FILINGS, |packer, it| {
            let case = super::book::CONSULTATIONS.get(packer.store, &it.case)?;
            if case.is_some_and(|it| it.owner() == Some(packer.site)) { packer.take(&FILINGS, &it) } else { Ok(()) }
        })?;
    }
}

/// The most pressing first. The order is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum NoticeKind {
    CriticalFinding,
    CriticalEscalated,
    Assigned,
    Unassigned,
    Escalated,
    Overdue,
    MaterialRequested,
    Reported,
    Corrected,
    StudyChanged,
    /// The study was withdrawn, or has moved to another patient.
    Cancelled,
    IdentityInDoubt,
    ReportWithdrawn,
    /// A study in doubt was not sent for hosted reading. There is no case, so the notice's is zero.
    Held,
    CriticalUndelivered,
    Undelivered,
}

/// It names no patient.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Notice {
    pub kind: NoticeKind,
    pub at: UnixMillis,
    pub case: ConsultationId,
    pub entry: EntryId,
    /// Who at this node should act.
    pub site: SiteId,
    pub user: String,
}

/// A signed report that is to be stored with its study.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Filing {
    pub case: ConsultationId,
    pub version: u32,
}

impl CaseBook {
    /// A case with the change that is being committed. A queue can have that change's item before [`Self::get`] has
    /// the change, and would take the item for obsolete.
    pub(crate) fn committed(&self, id: &ConsultationId) -> Result<Option<Arc<Case>>> {
        let _updating = self.lock();
        self.get(id)
    }
}

#[derive(Clone)]
pub struct Backlog<T> {
    pub(crate) queue: Arc<Queue<T>>,
    is_enabled: Arc<AtomicBool>,
}

impl Backlog<Notice> {
    pub(crate) fn webhook(deliveries: &Arc<Deliveries>) -> Self {
        Self::of_notices(deliveries, "webhook", &NOTICES)
    }

    pub(crate) fn sms(deliveries: &Arc<Deliveries>) -> Self {
        Self::of_notices(deliveries, "sms", &SMS_NOTICES)
    }

    fn of_notices(deliveries: &Arc<Deliveries>, name: &'static str, table: &'static Table<Notice, Notice>) -> Self {
        let (action, backoff_ms) = ("send a notice", (1_000, 30_000));
        let policy = Policy { name, action, backoff_ms, concurrency: 1, lifetime_ms: Some(DAY_MS), awaits_copy: false };
        let place = |it: &Notice| Place { rank: (it.kind as u8, it.at.0), since: Some(it.at), ..Place::default() };
        Self {
            queue: Queue::new(deliveries, policy, InTable(table, Notice::clone), place),
            is_enabled: Arc::new(false.into()),
        }
    }

    /// The worker. `send` makes one attempt. The most pressing notices go first, and a refused one holds up no other.
    pub async fn deliver<F: Future<Output = Result<(), String>>>(&self, send: impl Fn(Arc<Notice>) -> F) -> Result<()> {
        let failed = |error| Outcome::failed(Blocks::Key, error);
        self.queue.run(|it| async { Ok(send(it).await.err().map_or(Outcome::Done, failed)) }).await
    }

    /// The notices from before this time that still wait.
    pub fn older_than(&self, time: UnixMillis) -> Result<Vec<Arc<Notice>>> {
        self.queue.select(|it| it.at < time)
    }
}

impl Backlog<Filing> {
    pub(crate) fn filings(deliveries: &Arc<Deliveries>) -> Self {
        let (name, action) = ("filings", "file a report");
        let policy =
            Policy { name, action, backoff_ms: (1_000, 30_000), concurrency: 1, lifetime_ms: None, awaits_copy: true };
        let place = |it: &Filing| Place {
            key: Some(it.case.as_bytes().to_vec()),
            rank: (0, it.version.into()),
            ..Place::default()
        };
        Self {
            queue: Queue::new(deliveries, policy, InTable(&FILINGS, Filing::clone), place),
            is_enabled: Arc::new(true.into()),
        }
    }
}

impl<T: Ord + Serialize + DeserializeOwned> Backlog<T> {
    /// Until this is called, a backlog that nobody may be working on takes no items.
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }

    pub(crate) fn put(&self, batch: &mut Batch, item: &T)
    where
        T: Clone,
    {
        if self.is_enabled.load(Ordering::Relaxed) {
            self.queue.put(batch, item.clone());
        }
    }

    /// In their order.
    pub fn all(&self) -> Result<Vec<T>> {
        let mut items = self.queue.stored()?;
        items.sort();
        Ok(items)
    }

    pub fn remove(&self, item: &T) -> Result<()> {
        self.queue.remove(Batch::new(), item)
    }
}
