//! Each node's restriction journal (protocol 3): opaque entries in the state, which pruning and snapshots keep.
//!
//! A node appends only to its own journal, and each ID once. State keys: `j` entry, `i` ID, `q` length. They are
//! hashed, so that a long journal spreads over the digest's buckets.

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::{Rejection, StateRead};
use tessera_consensus::wire::encode;
use tessera_consensus::{Hash, LedgerIndex, NodeId};
use tessera_storage::engine::EngineError;

use super::{Done, Step, key, rejections};
use crate::wire::v3::{self, JournalEntryPublic};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalRecord {
    pub index: LedgerIndex,
    pub id: [u8; 16],
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

fn journal_key(family: u8, author: &NodeId, rest: &[u8]) -> Vec<u8> {
    key(family, Hash::blake3(&[b"tessera/v3/journal\0", &encode(author), rest]).as_bytes())
}

/// The number of entries in a node's journal.
pub fn len(state: &(impl StateRead + ?Sized), author: &NodeId) -> Result<u64, EngineError> {
    Ok(state.value(&journal_key(b'q', author, &[]))?.unwrap_or(0))
}

/// One entry. Positions count from 0, in ledger order.
pub fn entry(
    state: &(impl StateRead + ?Sized),
    author: &NodeId,
    position: u64,
) -> Result<Option<JournalRecord>, EngineError> {
    state.value(&journal_key(b'j', author, &position.to_be_bytes()))
}

/// Where the node's entry with this ID took effect.
pub fn appended_at(
    state: &(impl StateRead + ?Sized),
    author: &NodeId,
    id: &[u8; 16],
) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&journal_key(b'i', author, id))
}

impl Step<'_, '_, '_> {
    /// Before the activation the kind is unknown, exactly as to release 35aa1ad.
    pub(super) fn journal_entry(&mut self) -> Done {
        if self.entry.protocol < v3::PROTOCOL {
            return Ok(Err(Rejection::UNKNOWN_KIND));
        }
        if self.entry.body.sealed.is_some() {
            return Ok(Err(Rejection::MALFORMED));
        }
        self.parsed(Self::append_to_journal)
    }

    fn append_to_journal(&mut self, JournalEntryPublic { id, sealed, .. }: JournalEntryPublic) -> Done {
        let (author, index) = (self.entry.node, self.entry.index);
        if appended_at(self.state, &author, &id)?.is_some() {
            return Ok(Err(rejections::ID_TAKEN));
        }
        let (position, record) = (len(self.state, &author)?, JournalRecord { index, id, sealed });
        self.state.put(journal_key(b'j', &author, &position.to_be_bytes()), encode(&record));
        self.state.put(journal_key(b'i', &author, &id), encode(&index));
        self.state.put(journal_key(b'q', &author, &[]), encode(&(position + 1)));
        self.count().map(Ok)
    }
}
