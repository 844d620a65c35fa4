//! Work that the node does for consultations outside the site's ports: calling the webhook, and filing reports. An item is
//! stored with the change that causes it, and stays until the node has done it.

use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::wire::EntryId;
use crate::Result;
use crate::store::{Prefix, Store};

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

pub struct Backlog<T> {
    store: Arc<Store>,
    prefix: Prefix,
    is_enabled: AtomicBool,
    items: PhantomData<fn(T)>,
}

impl<T: Ord + Serialize + DeserializeOwned> Backlog<T> {
    pub(crate) fn new(store: Arc<Store>, prefix: Prefix, is_enabled: bool) -> Self {
        Self { store, prefix, is_enabled: is_enabled.into(), items: PhantomData }
    }

    /// Until this is called, a backlog that nobody may be working on takes no items.
    pub fn enable(&self) {
        self.is_enabled.store(true, Ordering::Relaxed);
    }

    pub(super) fn put(&self, batch: &mut Batch, item: &T) {
        if self.is_enabled.load(Ordering::Relaxed) {
            self.store.put(batch, self.prefix, &encode(item), item);
        }
    }

    /// In their order.
    pub fn all(&self) -> Result<Vec<T>> {
        let mut items = Vec::new();
        self.store.vault().for_each(&**self.store.engine(), self.prefix, |_, item| items.push(item))?;
        items.sort();
        Ok(items)
    }

    pub fn remove(&self, item: &T) -> Result<()> {
        self.store.remove(self.prefix, &encode(item)).map(drop)
    }
}
