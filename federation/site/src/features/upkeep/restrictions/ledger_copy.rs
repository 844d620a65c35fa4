//! The journal's copy in the ledger, from protocol 3 on. It is permanent, so it gets no credential.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use tessera_consensus::{Epoch, Lane, kernel};
use tessera_federation::machine::journal;
use tessera_federation::wire::Format;
use tessera_federation::wire::v3::{JOURNAL_ENTRY, JournalEntryPublic};
use tessera_storage::engine::Batch;

use super::Restrictions;
use crate::Result;
use crate::features::accounts::without_secrets;
use crate::retry::Round;
use crate::store::journal::wire::{self, Reader};
use crate::store::journal::{PAGE, Source, UNPUBLISHED};
use crate::store::tables;
use crate::submission::CommandContext;

/// Begins the ID of each piece without secrets. The IDs of release 0.3 are random throughout.
const REDACTED_ID: &[u8] = b"rdct";

tables! {
    /// How many of the journal's pieces in the ledger have been read.
    PIECES_READ: Table<(), u64> {
        number: Prefix::RestrictionLedger, scope: Federation, key: Fixed(b"cursor"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// The epoch of the last core recovery after which the restrictions were checked against the ledger.
    CHECKED_RECOVERY: Table<(), Epoch> {
        number: 758, scope: Federation, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// The ID of the piece that was queued last.
    LAST_PIECE: Table<(), [u8; 16]> {
        number: Prefix::RestrictionLedger, scope: Federation, key: Fixed(b"last"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

impl Restrictions {
    /// The ledger of a node on its own is lost with its disk.
    fn can_publish(&self) -> Result<bool> {
        Ok(!self.ledger.is_observer() && self.ledger.has_protocol_3()? && kernel::nodes(self.ledger.state())?.len() > 1)
    }

    /// Catching up with a ledger that has no journal shows no revocation, so restricted mode then depends on the files.
    pub(super) fn check_sources(&self) -> Result<()> {
        let is_unread = self.store.awaits_confirmation()
            && self.store.lacks_journal_files()
            && !self.can_publish()?
            && self.accounts.has_credentials()?;
        self.store.journal.is_unread.store(is_unread, Ordering::SeqCst);
        Ok(())
    }

    /// Whether the core has certified every entry.
    pub fn is_in_ledger(&self) -> Result<bool> {
        let has_begun = PIECES_READ.get(&self.store, &())?.is_some();
        if !has_begun || !UNPUBLISHED.is_empty(&self.store)? {
            return Ok(false);
        }
        let Some(last) = LAST_PIECE.get(&self.store, &())? else { return Ok(true) };
        let index = journal::appended_at(self.ledger.state(), &self.ledger.node(), &last)?;
        Ok(index.is_some_and(|index| self.ledger.is_certified(index)))
    }

    fn piece_id(&self) -> [u8; 16] {
        let mut id: [u8; 16] = self.runtime.random();
        id[..REDACTED_ID.len()].copy_from_slice(REDACTED_ID);
        id
    }

    /// Empties the pieces that release 0.3 has left in the outbox. Without its cursor, the node then publishes every
    /// entry that the ledger lacks. The bulk lane waits until this has succeeded.
    pub(super) fn empty_unredacted_pieces(&self) -> Result<()> {
        let mut batch = Batch::new();
        PIECES_READ.delete(&self.store, &mut batch, &());
        LAST_PIECE.delete(&self.store, &mut batch, &());
        let empty = |public: &[u8]| {
            let is_old = JournalEntryPublic::from_bytes(public).is_ok_and(|it| !it.id.starts_with(REDACTED_ID));
            is_old.then(|| {
                JournalEntryPublic::new(self.piece_id(), wire::seal(self.store.vault(), &[]).concat()).to_bytes()
            })
        };
        let emptied = self.commands.outbox().replace_waiting((Lane::Bulk, JOURNAL_ENTRY), empty, batch);
        self.commands.is_bulk_held.store(emptied.is_err(), Ordering::SeqCst);
        Ok(emptied?)
    }

    pub(super) fn publish(&self) -> Result<Round> {
        if UNPUBLISHED.is_empty(&self.store)? || !self.can_publish()? {
            return Ok(Round::Done);
        }
        let queued = UNPUBLISHED.scan(&self.store).take(PAGE).map(|entry| without_secrets(entry?));
        let (mut entries, mut batch) = (queued.collect::<Result<Vec<_>>>()?, Batch::new());
        entries.iter().for_each(|entry| UNPUBLISHED.delete(&self.store, &mut batch, &entry.id()));
        let round = if entries.len() == PAGE { Round::Retry } else { Round::Done };
        entries.retain(|entry| !self.store.is_counter(entry));
        if entries.is_empty() {
            return self.store.submit(batch).map(|_| round);
        }
        let draft = |piece| {
            let id = self.piece_id();
            LAST_PIECE.put(&self.store, &mut batch, &(), &id);
            // A flood of corrections must not use up the quota for revocations.
            CommandContext::None.draft(Lane::Bulk, JOURNAL_ENTRY, JournalEntryPublic::new(id, piece).to_bytes(), None)
        };
        let drafts = wire::seal(self.store.vault(), &entries).into_iter().map(draft).collect();
        self.commands.enqueue(drafts, batch)?;
        Ok(round)
    }

    /// A recovery of the core may have voided certified entries, so what the ledger lacks is submitted again after each.
    pub(super) fn check_recoveries(&self) -> Result<Round> {
        let (mut epoch, mut recovered) = (Epoch(0), Epoch(0));
        while let Some(end) = kernel::epochs::end(self.ledger.state(), epoch)? {
            epoch = end.next;
            if !end.is_handover {
                recovered = epoch;
            }
        }
        if !self.ledger.progress().caught_up || CHECKED_RECOVERY.get(&self.store, &())? == Some(recovered) {
            return Ok(Round::Done);
        }
        if recovered > Epoch(0) && !self.ledger.is_observer() {
            // A waiting command would be taken for a voided one.
            if self.commands.outbox().oldest(Lane::Urgent).is_some() {
                return Ok(Round::Retry);
            }
            self.queue_all_commands()?;
            PIECES_READ.remove(&self.store, &())?;
        }
        CHECKED_RECOVERY.write(&self.store, &(), &recovered).map(|_| Round::Done)
    }

    /// Merges this node's newly certified pieces.
    pub(super) fn read_ledger(&self) -> Result<()> {
        let (state, node) = (self.ledger.state(), self.ledger.node());
        let length = journal::len(state, &node)?;
        let saved = PIECES_READ.get(&self.store, &())?;
        let cursor = saved.filter(|it| *it <= length);
        if cursor != saved {
            self.queue_all_commands()?;
        }
        if cursor.is_none() {
            // The federation is new to this node, or its core was recovered without some entries.
            self.store.write_each(self.store.journal_entries()?, |batch, entry| {
                UNPUBLISHED.put(&self.store, batch, &entry.id(), &entry);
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
            PIECES_READ.write(&self.store, &(), &read)?;
        }
        Ok(())
    }
}
