//! Makes a change and its audit record one write.
//!
//! The chain has one writer, while changes are submitted under many locks. So a change carries its record in a staging
//! table, from which a second write moves it into the chain. After a crash between the two, the next start does that.

use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Ticket};

use super::{Event, LookupLog};
use crate::store::tables;
use crate::text::Message;
use crate::{Caller, Result, lock};

const USER_CHARS_MAX: usize = 200;

tables! {
    /// Time and number: the audit record of a change.
    STAGED_AUDIT_RECORDS: Table<(u64, u64), (u64, Unchained)> {
        number: 258, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("it is in the audit trail"),
    }
}

/// A record before it has its place in the chain.
#[derive(Serialize, Deserialize)]
pub(super) struct Unchained {
    pub time_ms: u64,
    pub user: String,
    /// With its detail.
    pub event: (Event, Message),
    pub identifiers: Vec<Identifier>,
}

impl LookupLog {
    pub(super) fn unchained(
        &self,
        caller: &Caller,
        event: (Event, Message),
        identifiers: Vec<Identifier>,
    ) -> Unchained {
        let user = caller.user.trim().chars().take(USER_CHARS_MAX).collect();
        Unchained { time_ms: self.clock.now().0, user, event, identifiers }
    }

    /// Adds an event to the batch of its change.
    pub(crate) fn stage(
        &self,
        batch: &mut Batch,
        caller: &Caller,
        event: (Event, Message),
        identifiers: Vec<Identifier>,
    ) {
        self.stage_record(batch, self.unchained(caller, event, identifiers));
    }

    pub(super) fn stage_record(&self, batch: &mut Batch, record: Unchained) {
        let number = self.staged.fetch_add(1, Ordering::SeqCst);
        STAGED_AUDIT_RECORDS.put(&self.store, batch, &(record.time_ms, number), &(number, record));
        self.appended.fire();
    }

    /// Moves the staged records into the chain, oldest first. Returns the ticket of the last.
    pub(crate) fn chain_staged(&self) -> Result<Ticket> {
        let _appending = lock(&self.appending);
        let mut staged = STAGED_AUDIT_RECORDS.all(&self.store)?;
        staged.sort_by_key(|(number, record)| (record.time_ms, *number));
        staged.into_iter().try_fold(Ticket::ZERO, |_, (number, record)| {
            let mut batch = Batch::new();
            STAGED_AUDIT_RECORDS.delete(&self.store, &mut batch, &(record.time_ms, number));
            self.append(record, 0, batch)
        })
    }

    /// Like [`Self::chain_staged`], but records that cannot be moved wait for the worker.
    pub(crate) fn try_chain_staged(&self) -> Ticket {
        let chained = self.chain_staged();
        chained.inspect_err(|error| tracing::error!(%error, "failed to write to the audit log")).unwrap_or_default()
    }
}
