//! The site's encrypted local records. They share one engine with the catalogue and the outbox, so that a change and
//! the command it causes are one atomic write.
//!
//! Features read and write through a [`Table`]. The functions that take a [`Prefix`] remain for released programs.

mod continuous;
mod former;
mod index;
pub(crate) mod journal;
mod memory_copy;
pub(crate) mod moving;
pub mod node_tables;
mod ordered;
mod page;
mod prefix;
mod records;
pub(crate) mod schema;
mod survey;
mod sweep;
mod table;
#[cfg(test)]
mod tests;
mod vault;
pub(crate) mod wakeups;

use std::sync::Arc;

use futures::channel::oneshot;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::wire::encode;
use tessera_storage::engine::{Batch, Engine, EngineError, Ticket};
use zeroize::Zeroizing;

pub use continuous::{ContinuousCopy, in_this_request};
pub(crate) use index::{Entry, Index};
pub use journal::{JournalFiles, LogEnd, MemoryFiles, ReplayedLog, Restore};
pub use memory_copy::{CopyLink, MemoryCopy};
pub(crate) use ordered::Ordered;
pub use page::{Cursor, Page, Paging};
pub use prefix::Prefix;
pub(crate) use schema::{OwnStudy, WithdrawnStudy, tables};
pub use survey::TableCount;
pub(crate) use sweep::{Sweep, SweepMark};
pub use table::{NodeValue, Table};

pub use vault::{NameHash, VAULT, Vault, VaultError};

use crate::Result;
use crate::idleness::Busy;

pub struct Store {
    pub(crate) journal: journal::Journal,
    pub(crate) wakeups: wakeups::Wakeups,
    /// Fires when something is exchanged with another node, which may then be due a point of reconciliation.
    pub(crate) exchanged: crate::retry::Trigger,
    /// The sites that have left this node, each with the name of its new one.
    pub(crate) moved_sites: std::sync::OnceLock<Vec<(tessera_consensus::SiteId, String)>>,
    /// Whether a moved site's data was still here at the start. Its release may then delete records in this run.
    pub(crate) awaited_release: std::sync::OnceLock<bool>,
    engine: Arc<dyn Engine>,
    vault: Vault,
}

impl Store {
    pub fn new(engine: Arc<dyn Engine>, vault: Vault) -> Arc<Self> {
        Arc::new(Self {
            journal: Default::default(),
            wakeups: Default::default(),
            exchanged: Default::default(),
            moved_sites: Default::default(),
            awaited_release: Default::default(),
            engine,
            vault,
        })
    }

    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    pub fn vault(&self) -> &Vault {
        &self.vault
    }

    pub fn get<T: Serialize + DeserializeOwned>(&self, prefix: Prefix, name: &[u8]) -> Result<Option<T>> {
        Ok(self.vault.get(&*self.engine, prefix, name)?)
    }

    /// At most `limit` records under a prefix, in no meaningful order.
    pub fn all<T: Serialize + DeserializeOwned>(&self, prefix: Prefix, limit: usize) -> Result<Vec<T>> {
        Ok(self.vault.all(&*self.engine, prefix, limit)?)
    }

    pub fn put<T: Serialize>(&self, batch: &mut Batch, prefix: Prefix, name: &[u8], value: &T) {
        self.change(batch, prefix.table(name), name, Some(&Zeroizing::new(encode(value))));
    }

    pub fn delete(&self, batch: &mut Batch, prefix: Prefix, name: &[u8]) {
        self.change(batch, prefix.table(name), name, None);
    }

    /// Applies a batch at once. It survives a power failure only after [`Self::durable`].
    pub fn submit(&self, batch: Batch) -> Result<Ticket> {
        Ok(self.engine.submit(batch)?)
    }

    /// Submits a batch with this one record.
    pub fn write<T: Serialize>(&self, prefix: Prefix, name: &[u8], value: &T) -> Result<Ticket> {
        let mut batch = Batch::new();
        self.put(&mut batch, prefix, name, value);
        self.submit(batch)
    }

    /// Submits a batch that deletes this one record.
    pub fn remove(&self, prefix: Prefix, name: &[u8]) -> Result<Ticket> {
        let mut batch = Batch::new();
        self.delete(&mut batch, prefix, name);
        self.submit(batch)
    }

    /// Waits until the write with this ticket, and every earlier one, survives a power failure.
    /// Their restrictions then survive the loss of the database too.
    pub async fn durable(&self, ticket: Ticket) -> Result<()> {
        self.synced(ticket).await?;
        self.file_new_entries().await
    }

    async fn synced(&self, ticket: Ticket) -> Result<()> {
        let _busy = Busy::current();
        let (sender, receiver) = oneshot::channel();
        self.engine.on_durable(ticket, Box::new(move |result| drop(sender.send(result))));
        let closed = |_| EngineError::Dead { cause: "closed before the batch was durable".to_owned() };
        Ok(receiver.await.map_err(closed)??)
    }

    /// Waits until every write so far is durable.
    pub async fn sync(&self) -> Result<()> {
        self.durable(self.submit(Batch::new())?).await
    }
}

/// The name of one party's record. Between two sites of this node, both parties' records have the same ID, so the one
/// that was asked has a suffix.
pub(crate) fn side_name(id: &[u8], is_asked_by_sibling: bool) -> Vec<u8> {
    id.iter().copied().chain(is_asked_by_sibling.then_some(1)).collect()
}
