//! The durable queue of changed studies that have yet to be compared with their patients' prompts.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_storage::engine::Batch;

use crate::Result;
use crate::clock::Clock;
use crate::retry::Trigger;
use crate::store::{Prefix, Store};

const PAGE: usize = 256;

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(crate) struct Entry {
    pub study: String,
    /// A time and a number, so that removing this entry loses no later change of the study.
    change: (u64, u64),
}

pub(crate) struct AssessedStudies {
    pub store: Arc<Store>,
    pub clock: Arc<Clock>,
    pub next: AtomicU64,
    /// Fire it after submitting a batch with an entry.
    pub added: Trigger,
}

impl AssessedStudies {
    pub fn put(&self, batch: &mut Batch, study: &str) {
        let entry =
            Entry { study: study.to_owned(), change: (self.clock.wall().0, self.next.fetch_add(1, Ordering::SeqCst)) };
        self.store.put(batch, Prefix::AssessedStudies, &encode(&entry), &entry);
    }

    pub fn add(&self, study: &str) -> Result<()> {
        let mut batch = Batch::new();
        self.put(&mut batch, study);
        self.store.submit(batch).map(|_| self.added.fire())
    }

    pub fn page(&self) -> Result<Vec<Entry>> {
        self.store.all(Prefix::AssessedStudies, PAGE)
    }

    pub fn remove(&self, entry: &Entry) -> Result<()> {
        self.store.remove(Prefix::AssessedStudies, &encode(entry)).map(drop)
    }
}
