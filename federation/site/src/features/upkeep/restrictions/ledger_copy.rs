//! The journal's copy in the ledger, from protocol 3 on.

use std::collections::BTreeSet;

use tessera_consensus::{Lane, kernel};
use tessera_federation::machine::journal;
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::{JOURNAL_ENTRY, JournalEntryPublic};
use tessera_storage::engine::Batch;

use super::Restrictions;
use crate::Result;
use crate::retry::Round;
use crate::store::Prefix;
use crate::store::journal::wire::{self, Entry, Reader};
use crate::store::journal::{PAGE, Source};
use crate::submission::CommandContext;

/// How many of this node's pieces have been read.
const CURSOR: &[u8] = b"cursor";
/// The ID of the piece that was queued last.
const LAST: &[u8] = b"last";

impl Restrictions {
    /// The ledger of a node on its own is lost with its disk.
    fn can_publish(&self) -> Result<bool> {
        Ok(!self.ledger.is_observer() && self.ledger.has_protocol_3()? && kernel::nodes(self.ledger.state())?.len() > 1)
    }

    /// Whether the core has certified every entry.
    pub fn is_in_ledger(&self) -> Result<bool> {
        let has_begun = self.store.get::<u64>(Prefix::RestrictionLedger, CURSOR)?.is_some();
        if !has_begun || !self.store.all::<Entry>(Prefix::UnpublishedRestrictions, 1)?.is_empty() {
            return Ok(false);
        }
        let Some(last) = self.store.get::<[u8; 16]>(Prefix::RestrictionLedger, LAST)? else { return Ok(true) };
        let index = journal::appended_at(self.ledger.state(), &self.ledger.node(), &last)?;
        Ok(index.is_some_and(|index| self.ledger.is_certified(index)))
    }

    pub(super) fn publish(&self) -> Result<Round> {
        let (entries, mut batch) = (self.store.all::<Entry>(Prefix::UnpublishedRestrictions, PAGE)?, Batch::new());
        if entries.is_empty() || !self.can_publish()? {
            return Ok(Round::Done);
        }
        entries.iter().for_each(|entry| self.store.delete(&mut batch, Prefix::UnpublishedRestrictions, &entry.id()));
        let draft = |piece| {
            let id: [u8; 16] = self.runtime.random();
            self.store.put(&mut batch, Prefix::RestrictionLedger, LAST, &id);
            // A flood of corrections must not use up the quota for revocations.
            CommandContext::None.draft(Lane::Bulk, JOURNAL_ENTRY, JournalEntryPublic::new(id, piece).to_bytes(), None)
        };
        let drafts = wire::seal(self.store.vault(), &entries).into_iter().map(draft).collect();
        self.commands.enqueue(drafts, batch)?;
        Ok(if entries.len() == PAGE { Round::Retry } else { Round::Done })
    }

    /// Merges this node's newly certified pieces.
    pub(super) fn read_ledger(&self) -> Result<()> {
        let (state, node) = (self.ledger.state(), self.ledger.node());
        let length = journal::len(state, &node)?;
        let cursor = self.store.get::<u64>(Prefix::RestrictionLedger, CURSOR)?.filter(|it| *it <= length);
        if cursor.is_none() {
            // The federation is new to this node, or its core was recovered without some entries.
            self.store.write_each(self.store.journal_entries()?, |batch, entry| {
                self.store.put(batch, Prefix::UnpublishedRestrictions, &entry.id(), &entry);
                Ok(())
            })?;
        }
        let (mut reader, mut entries, mut read) = (Reader::default(), BTreeSet::new(), cursor.unwrap_or(0));
        for position in cursor.unwrap_or(0)..length {
            let record = journal::entry(state, &node, position)?.filter(|it| self.ledger.is_certified(it.index));
            let Some(record) = record else { break };
            if let Some(found) = reader.push(self.store.vault(), &record.sealed) {
                entries.extend(found);
                read = position + 1;
            }
        }
        self.store.merge(&entries, Source::Ledger)?;
        if cursor != Some(read) {
            self.store.write(Prefix::RestrictionLedger, CURSOR, &read)?;
        }
        Ok(())
    }
}
