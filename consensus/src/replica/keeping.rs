//! What a replica keeps of entries that were certified long ago.
//!
//! An *archive* keeps everything. A *full* replica gives old entries up, and keeps the Merkle tree over them; a *light* one keeps of
//! that tree no more than a node for each bundle of [`BUNDLE`] entries. Whoever needs an old entry again takes its whole bundle
//! from a member that has it, which so does not learn which entry it is about, and proves it by that node
//! ([`crate::follow::Bundle`]). What was needed once stays.
//!
//! Invariants:
//! 1. From [`Kept::entries`] on every entry is here, and its part of the tree.
//! 2. Earlier ones are here where the kernel applied them or this node signed them, as long as they did not come before it began, or
//!    where they were fetched. Reading any other says [`ReplicaError::Elsewhere`], never that there is none.
//! 3. The state is whole, and so is the tree from [`BUNDLE_LEVEL`] upwards, in each role.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use super::bodies::{LACKING, forget_body, index_of, is_erased, write_leaf};
use super::{
    Inner, LEDGER, LedgerEntry, MERKLE, META, MerkleTable, Replica, ReplicaError, SEALED, STREAMS, lock, merkle_key,
    place,
};
use crate::ids::{Hash, LedgerIndex, LedgerSize, NodeId, UnixMillis};
use crate::merkle::{Frontier, NodeStore};
use crate::wire::v1::Leaf;
use crate::wire::{decode, encode};

/// Entries that are given up and fetched together.
pub const BUNDLE: u64 = 1 << BUNDLE_LEVEL;
/// Where a bundle is one node of the Merkle tree.
pub const BUNDLE_LEVEL: u8 = 8;
pub(super) const META_KEPT: &[u8] = b"kept";
/// Entries that are given up in one write.
const PIECE: u64 = 4 * BUNDLE;
/// Sealed bodies may be large: more than that is written in pieces.
const WRITE_BYTES: usize = 8 * 1024 * 1024;
/// The tree over so many entries is given up in one write: what removes a range is passed by each reader for a while.
const TREE_PIECE: u64 = 16 * BUNDLE;

/// What a replica is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReplicaRole {
    /// Has everything, and gives it to others. Core nodes and regulators are archives.
    #[default]
    Archive,
    /// The state, and what proves each entry.
    Full,
    /// The state, and what proves a bundle of entries.
    Light,
}

/// From where on a replica has everything. Multiples of [`BUNDLE`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kept {
    pub entries: LedgerSize,
    /// Of the tree below [`BUNDLE_LEVEL`].
    pub tree: LedgerSize,
}

impl Kept {
    pub(super) fn load(view: &dyn View) -> Result<Self, ReplicaError> {
        Ok(view.get(META, META_KEPT)?.map_or(Ok(Self::default()), |bytes| decode("retention state", &bytes, 64))?)
    }

    /// What is kept when this and that is given up.
    pub(super) fn and(self, other: Self) -> Self {
        Self { entries: self.entries.max(other.entries), tree: self.tree.max(other.tree) }
    }

    /// What reading an entry says that is not here.
    pub(super) fn missing(&self, index: LedgerIndex) -> Result<(), ReplicaError> {
        if self.entries.contains(index) { Err(ReplicaError::Elsewhere { index }) } else { Ok(()) }
    }

    /// The same of a node of the tree.
    pub(super) fn missing_node(&self, level: u8, index: u64) -> Result<(), ReplicaError> {
        let first = LedgerIndex(index.checked_shl(level.into()).unwrap_or(u64::MAX));
        let is_elsewhere = level < BUNDLE_LEVEL && self.tree.contains(first);
        if is_elsewhere { Err(ReplicaError::Elsewhere { index: first }) } else { Ok(()) }
    }
}

/// What a node takes that begins: an archive everything, others no entries but the newest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Thin {
    /// Of the tree over older ones, the nodes of this height and above.
    pub height: u8,
    pub newest: u64,
}

impl Thin {
    pub fn of(role: ReplicaRole, newest: u64) -> Option<Self> {
        let height = match role {
            ReplicaRole::Archive => return None,
            ReplicaRole::Full => 0,
            ReplicaRole::Light => BUNDLE_LEVEL,
        };
        Some(Self { height, newest })
    }

    /// From where on it takes the entries of a ledger of this size.
    pub fn entries_from(&self, target: LedgerSize) -> u64 {
        bundle_of(LedgerSize(target.0.saturating_sub(self.newest))) * BUNDLE
    }
}

fn bundle_of(size: LedgerSize) -> u64 {
    size.0 / BUNDLE
}

impl Replica {
    pub fn kept(&self) -> Kept {
        lock(&self.inner).kept
    }

    /// Gives up some of what this role does not need, of the entries before `until` that nobody takes back any more. Whether
    /// there may be more.
    pub fn thin_out(&self, role: ReplicaRole, own: &NodeId, until: LedgerSize) -> Result<bool, ReplicaError> {
        let mut inner = lock(&self.inner);
        let (mut kept, mut batch) = (inner.kept, Batch::new());
        let until = bundle_of(until.min(inner.proven_size())) * BUNDLE;
        // A disk without room takes what frees some; a piece of which all stays does not.
        while role != ReplicaRole::Archive && batch.is_empty() && kept.entries.0 < until {
            let end = until.min(kept.entries.0 + PIECE);
            self.thin_out_to(end, kept.entries.0, own, &mut batch)?;
            kept.entries = LedgerSize(end);
        }
        if role == ReplicaRole::Light && kept.entries.0 >= kept.tree.0 + TREE_PIECE {
            for level in 0..BUNDLE_LEVEL {
                let key = |size: LedgerSize| merkle_key(level, size.0 >> level);
                batch.delete_range(MERKLE, key(kept.tree), key(kept.entries));
            }
            kept.tree = kept.entries;
        }
        if kept == inner.kept {
            return Ok(false);
        }
        batch.put(META, META_KEPT, encode(&kept));
        self.engine.submit(batch)?;
        inner.kept = kept;
        Ok(true)
    }

    fn thin_out_to(&self, end: u64, from: u64, own: &NodeId, batch: &mut Batch) -> Result<(), ReplicaError> {
        for (key, leaf) in self.engine.scan(LEDGER, &from.to_be_bytes(), Some(&end.to_be_bytes()), PIECE as usize)? {
            let (index, body) = (index_of(&key)?, Leaf::from_bytes(&leaf)?.command.body);
            if !body.kind.is_kernel() && body.stream.node != *own {
                batch.delete(LEDGER, key).delete(STREAMS, place(&body, index));
                forget_body(batch, index);
            }
        }
        Ok(())
    }

    /// Gives the room of what was given up back to the disk. Takes long.
    pub fn tidy(&self) -> Result<(), ReplicaError> {
        Ok(self.engine.tidy(&[LEDGER, SEALED, LACKING, STREAMS, MERKLE])?)
    }

    /// The node of the tree over a bundle, which proves its entries.
    pub fn bundle_root(&self, number: u64) -> Result<Hash, ReplicaError> {
        MerkleTable(self.view()).node(BUNDLE_LEVEL, number)
    }

    /// The newest bundle that is not whole here.
    pub fn newest_given_up(&self) -> Option<u64> {
        bundle_of(self.kept().entries).checked_sub(1)
    }

    /// Keeps those entries of a bundle that are wanted; the bundle was proved. `false`: of some the sealed body lacks, though nothing
    /// erased it, and they are left out. Another member is to be asked for the bundle: whoever is asked for the body alone learns
    /// whose it is.
    pub fn keep_entries(
        &self,
        number: u64,
        entries: &[LedgerEntry],
        wanted: impl Fn(LedgerIndex, &Leaf) -> bool,
    ) -> Result<bool, ReplicaError> {
        self.write_entries(&mut lock(&self.inner), number, entries, wanted, false)
    }

    fn write_entries(
        &self,
        inner: &mut Inner,
        number: u64,
        entries: &[LedgerEntry],
        wanted: impl Fn(LedgerIndex, &Leaf) -> bool,
        may_lack: bool,
    ) -> Result<bool, ReplicaError> {
        let now = inner.certified_time();
        let (mut is_whole, mut batches) = (true, vec![Batch::new()]);
        for (index, entry) in (number * BUNDLE..).map(LedgerIndex).zip(entries) {
            let leaf = Leaf::from_bytes(&entry.leaf)?;
            if !wanted(index, &leaf) {
                continue;
            }
            let is_erased = is_erased(self.view(), self.term, now, (index, &leaf))?;
            if entry.lacks_body(&leaf) && !is_erased && !may_lack {
                is_whole = false;
                continue;
            }
            if batches.last().is_none_or(|batch| batch.bytes_len() > WRITE_BYTES) {
                batches.push(Batch::new());
            }
            if let Some(batch) = batches.last_mut() {
                let sealed = entry.sealed.as_deref().filter(|_| !is_erased);
                write_leaf(batch, index, &entry.leaf, (&leaf, sealed), self.term);
            }
        }
        // Their terms may be over soon.
        inner.pending.term_ends = UnixMillis(0);
        if let Some(last) = batches.last_mut() {
            self.look_for_terms_from(LedgerIndex(number * BUNDLE), last)?;
        }
        for batch in batches.into_iter().filter(|batch| !batch.is_empty()) {
            self.engine.submit(batch)?;
        }
        Ok(is_whole)
    }

    /// Keeps all of [the newest bundle that was given up](Self::newest_given_up): from there on everything is here then. Sealed bodies
    /// that lack are asked for later, as any archive does.
    pub fn take_back_bundle(&self, number: u64, entries: &[LedgerEntry]) -> Result<(), ReplicaError> {
        let mut inner = lock(&self.inner);
        self.write_entries(&mut inner, number, entries, |_, _| true, true)?;
        let (begin, mut batch) = (LedgerSize(number * BUNDLE), Batch::new());
        let mut frontier = Frontier::load(&MerkleTable(self.view()), begin).map_err(super::unprovable)?;
        entries.iter().for_each(|entry| super::write_nodes(&mut frontier, &entry.leaf, &mut batch));
        let kept = Kept { entries: begin, tree: begin.min(inner.kept.tree) };
        batch.put(META, META_KEPT, encode(&kept));
        self.engine.submit(batch)?;
        inner.kept = kept;
        Ok(())
    }
}
