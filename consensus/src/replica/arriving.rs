//! A ledger that arrives as a whole: entries are kept without being applied, and the state that they lead to beside the
//! present one, bucket by bucket. When all of it is here, it takes the place of what was.
//!
//! Followers prove each piece before it comes here ([`crate::follow`]). Invariants:
//! 1. Until [`Replica::take_over`] nothing changes that anybody reads of this replica; then everything does, in one write.
//!    A crash leaves the ledger before or the one after, and what had arrived.
//! 2. Of a state that arrives a bucket is whole where its sum lies beside it. What lies there otherwise is left over from
//!    an attempt that ended, and removed by the next one. A part of a bucket is not proved yet, so nothing rests on that: before
//!    the state takes its place, all of it is read again and compared with the certificate.
//! 3. What was kept under one epoch counts in that one alone: a recovery may have made it void.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_storage::engine::{Batch, Pairs, Table, Ticket, View, prefix_end};
use tessera_storage::twin::Pair;

use super::bodies::write_leaf;
use super::keeping::{BUNDLE, Kept, META_KEPT};
use super::kept_digest::{DIGEST_LOG, KeptDigest, LOGGED_MAX};
use super::recovering::UNDO;
use super::spans::Spans;
use super::{
    DIGEST, Digest, LedgerEntry, MERKLE, META, META_POSITION, Replica, ReplicaError, lock, merkle_key, write_nodes,
};
use crate::checkpoint::Certificate;
use crate::digest::{BUCKETS, BucketNumber, BucketSum, FAMILY_BYTES, StateDigest};
use crate::ids::{Epoch, Hash, LedgerIndex, LedgerSize};
use crate::kernel::gates;
use crate::merkle::Frontier;
use crate::state::STATE;
use crate::wire::v1::Leaf;
use crate::wire::{decode, encode};

/// The state that arrives.
pub const STATE_NEXT: Table = "state_next";
/// The sums of its buckets that are whole.
pub const DIGEST_NEXT: Table = "digest_next";
pub(super) const TWINS: &[Pair] = &[[STATE, STATE_NEXT], [DIGEST, DIGEST_NEXT]];
pub(crate) const EXCHANGED: &[u8] = b"exchanged";
/// Entries that are here and not applied, with the epoch whose core certified them.
pub(super) const META_HISTORY: &[u8] = b"history";
const HISTORY_BYTES_MAX: usize = 64 * 1024;
/// Behind all keys of the tables that are emptied.
const LAST: [u8; 1] = [0xFF];
/// Of what an attempt left over, so much is removed at a time.
const CLEARED_BYTES: usize = 1024 * 1024;
/// Pairs of the state that are read at a time.
const PAIRS: usize = 1024;
/// Pairs in one piece of a state.
pub const PAIRS_MAX: usize = 16 * 1024;

/// What of a ledger is here already, while it arrives.
#[derive(Clone, Debug, Default)]
pub struct Arrived {
    pub history: Spans,
    /// The hashes of the buckets that are whole.
    pub buckets: BTreeMap<BucketNumber, Hash>,
}

/// A piece of a ledger that arrives, which was proved.
#[derive(Clone, Debug)]
pub enum Piece {
    /// Entries that follow `before`, and that this epoch's core certified.
    History {
        epoch: Epoch,
        before: Frontier,
        entries: Arc<[LedgerEntry]>,
    },
    /// What proves entries that this node does not take: nodes of this height that follow `before`.
    Tree {
        epoch: Epoch,
        before: Frontier,
        height: u8,
        nodes: Vec<Hash>,
    },
    State(StatePart),
}

/// A piece of a state: some buckets, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatePart {
    pub first: BucketNumber,
    /// Whether nothing of the first bucket came before.
    pub begins: bool,
    pub pairs: Pairs,
    /// Of the buckets that are whole with this, from the first one on.
    pub sums: Vec<BucketSum>,
}

/// The pairs of some buckets behind the key `after`, in the order of their keys, until they have `bytes_max` bytes
/// or are [`PAIRS_MAX`]; and whether these are all.
pub(super) fn pairs_of(
    view: &dyn View,
    table: Table,
    (first, count): (BucketNumber, u16),
    after: &[u8],
    bytes_max: usize,
) -> Result<(Pairs, bool), ReplicaError> {
    let end = BucketNumber::new(first.get().saturating_add(count));
    let behind = |key: &[u8]| [key, &[0]].concat();
    let mut place = if after.is_empty() { Vec::new() } else { behind(after) };
    let (mut pairs, mut bytes) = (Vec::new(), 0);
    // One family after the other.
    while let Some((next, _)) = view.scan(table, &place, None, 1)?.pop() {
        let Some(family) = next.get(..FAMILY_BYTES) else {
            // No machine writes such a key.
            place = behind(&next);
            continue;
        };
        let behind_family = prefix_end(family);
        let until = end.map_or_else(|| behind_family.clone(), |end| Some(end.begins_in(family)));
        place = place.max(first.begins_in(family));
        loop {
            let found = view.scan(table, &place, until.as_deref(), PAIRS)?;
            let is_all = found.len() < PAIRS;
            for (key, value) in found {
                bytes += key.len() + value.len();
                place = behind(&key);
                pairs.push((key, value));
                if bytes >= bytes_max || pairs.len() == PAIRS_MAX {
                    return Ok((pairs, false));
                }
            }
            if is_all {
                break;
            }
        }
        match behind_family {
            Some(next) => place = next,
            None => break,
        }
    }
    Ok((pairs, true))
}

impl Replica {
    /// What is here of a ledger that the core of this epoch certifies.
    pub fn arrived(&self, epoch: Epoch) -> Result<Arrived, ReplicaError> {
        let sums = self.sums()?.into_iter().map(|(number, sum)| (number, sum.hash()));
        Ok(Arrived { history: self.history(epoch)?.0, buckets: sums.collect() })
    }

    /// And from where on it has the entries, and not only what proves them.
    fn history(&self, epoch: Epoch) -> Result<(Spans, Kept), ReplicaError> {
        let known = self.engine.get(META, META_HISTORY)?;
        let known =
            known.map(|bytes| decode::<(Epoch, Spans, Kept)>("history", &bytes, HISTORY_BYTES_MAX)).transpose()?;
        Ok(known.filter(|(of, ..)| *of == epoch).map(|(_, spans, kept)| (spans, kept)).unwrap_or_default())
    }

    fn sums(&self) -> Result<Vec<(BucketNumber, BucketSum)>, ReplicaError> {
        let corrupt = || ReplicaError::Corrupt { what: "digest" };
        let rows = self.engine.scan(DIGEST_NEXT, &[], None, BUCKETS)?;
        let sum = |(key, value): (Vec<u8>, Vec<u8>)| {
            let number = <[u8; 2]>::try_from(key).ok().and_then(|key| BucketNumber::new(u16::from_be_bytes(key)));
            let sum = value.try_into().map_err(|_| corrupt())?;
            Ok((number.ok_or_else(corrupt)?, BucketSum::from_bytes(sum)))
        };
        rows.into_iter().map(sum).collect()
    }

    /// Keeps a piece of a ledger that arrives, beside the one that is here.
    pub fn keep(&self, piece: &Piece) -> Result<Ticket, ReplicaError> {
        match piece {
            Piece::History { epoch, before, entries } => self.keep_history(*epoch, before, entries),
            Piece::Tree { epoch, before, height, nodes } => self.keep_tree(*epoch, before, *height, nodes),
            Piece::State(part) => self.keep_state(part),
        }
    }

    fn keep_history(&self, epoch: Epoch, before: &Frontier, entries: &[LedgerEntry]) -> Result<Ticket, ReplicaError> {
        let _writer = lock(&self.inner);
        let (mut frontier, mut batch) = (before.clone(), Batch::new());
        for entry in entries {
            let (index, leaf) = (LedgerIndex(frontier.size().0), Leaf::from_bytes(&entry.leaf)?);
            write_leaf(&mut batch, index, &entry.leaf, (&leaf, entry.sealed.as_deref()), self.term);
            write_nodes(&mut frontier, &entry.leaf, &mut batch);
        }
        let (mut history, kept) = self.history(epoch)?;
        history.add(before.size().0..frontier.size().0);
        batch.put(META, META_HISTORY, encode(&(epoch, history, kept)));
        Ok(self.engine.submit(batch)?)
    }

    fn keep_tree(&self, epoch: Epoch, before: &Frontier, height: u8, nodes: &[Hash]) -> Result<Ticket, ReplicaError> {
        let _writer = lock(&self.inner);
        let (mut frontier, mut batch) = (before.clone(), Batch::new());
        for node in nodes {
            for (level, number, hash) in frontier.push_tree(height, *node) {
                batch.put(MERKLE, merkle_key(level, number), encode(&hash));
            }
        }
        let (mut history, kept) = self.history(epoch)?;
        history.add(before.size().0..frontier.size().0);
        // An answer may end anywhere.
        let entries = LedgerSize(frontier.size().0.next_multiple_of(BUNDLE));
        let kept = kept.and(Kept { entries, tree: if height == 0 { LedgerSize(0) } else { entries } });
        batch.put(META, META_HISTORY, encode(&(epoch, history, kept)));
        Ok(self.engine.submit(batch)?)
    }

    fn keep_state(&self, part: &StatePart) -> Result<Ticket, ReplicaError> {
        let _writer = lock(&self.inner);
        let count = part.sums.len().max(1) as u16;
        if part.begins {
            let mut begun = Batch::new();
            (part.first.get()..part.first.get() + count).for_each(|number| {
                begun.delete(DIGEST_NEXT, number.to_be_bytes());
            });
            self.engine.submit(begun)?;
        }
        let mut is_clear = !part.begins;
        while !is_clear {
            let mut clearing = Batch::new();
            let (left_over, is_all) = pairs_of(&*self.engine, STATE_NEXT, (part.first, count), &[], CLEARED_BYTES)?;
            for (key, _) in left_over {
                clearing.delete(STATE_NEXT, key);
            }
            if !clearing.is_empty() {
                self.engine.submit(clearing)?;
            }
            is_clear = is_all;
        }
        let mut batch = Batch::new();
        for (key, value) in &part.pairs {
            batch.put(STATE_NEXT, key.clone(), value.clone());
        }
        for (number, sum) in (part.first.get()..).zip(&part.sums) {
            batch.put(DIGEST_NEXT, number.to_be_bytes(), *sum.as_bytes());
        }
        Ok(self.engine.submit(batch)?)
    }

    /// The digest of the state that arrived, by its rows.
    fn digest_of_next(&self) -> Result<StateDigest, ReplicaError> {
        let (mut digest, mut place) = (StateDigest::new(), Vec::new());
        loop {
            let pairs = self.engine.scan(STATE_NEXT, &place, None, PAIRS)?;
            for (key, value) in &pairs {
                digest.update(key, None, Some(value));
            }
            match pairs.last() {
                Some((last, _)) if pairs.len() == PAIRS => place = [last.as_slice(), &[0]].concat(),
                _ => return Ok(digest),
            }
        }
    }

    /// Goes on from what has arrived, if that is all, and what the core certified. Otherwise `false`: it is forgotten, and
    /// this replica stays as it is. Whoever keeps pieces calls this, and nobody else meanwhile.
    pub fn take_over(&self, certificate: &Certificate) -> Result<bool, ReplicaError> {
        let theirs = *certificate.checkpoint();
        let Some(twins) = &self.twins else { return Err(ReplicaError::NotTheWriter) };
        let mut digest = self.digest_of_next()?;
        if digest.root() == theirs.digest {
            self.erase_by_state(STATE_NEXT)?;
        }
        let mut inner = lock(&self.inner);
        let have = inner.frontier.size();
        let (history, thin) = self.history(theirs.epoch)?;
        let is_whole = have < theirs.size && history.gap(have.0..theirs.size.0).is_none();
        let mut batch = Batch::new();
        batch.delete(META, META_HISTORY);
        if !is_whole || digest.root() != theirs.digest || self.root_at(theirs.size)? != theirs.root {
            for table in [STATE_NEXT, DIGEST_NEXT] {
                batch.delete_range(table, Vec::new(), LAST);
            }
            self.engine.submit(batch)?;
            return Ok(false);
        }
        let active = gates::protocol_in(self.engine.get(STATE_NEXT, &gates::protocol_key())?);
        if active > self.knows {
            return Err(ReplicaError::NewerProtocol { active, known: self.knows });
        }
        let frontier = self.frontier_at(theirs.size)?;
        for table in [STATE, DIGEST, DIGEST_LOG, UNDO] {
            batch.delete_range(table, Vec::new(), LAST);
        }
        for number in BucketNumber::all() {
            batch.put(DIGEST_NEXT, number.get().to_be_bytes(), digest.bucket(number));
        }
        batch.put(META, META_POSITION, encode(&frontier));
        let kept = inner.kept.and(thin);
        batch.put(META, META_KEPT, encode(&kept));
        twins.exchange(batch)?;
        inner.digest = Digest::Kept(KeptDigest::of(digest, LOGGED_MAX));
        (inner.frontier, inner.has_undo, inner.kept) = (frontier, false, kept);
        self.forget_nodes(&mut inner);
        Ok(true)
    }
}
