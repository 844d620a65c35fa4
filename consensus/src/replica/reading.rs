//! Reading a replica: its entries, where they stand, and what proves them.
//!
//! Not here: the state, which is read as it lies ([`Replica::view`]).

use tessera_storage::engine::View;

use super::bodies::index_of;
use super::keeping::Kept;
use super::{
    ENTRIES_MAX, LEDGER, LedgerEntry, MERKLE, Placed, Replica, ReplicaError, SEALED, STREAMS, lock, merkle_key, places,
};
use crate::ids::{FederationId, Hash, LedgerIndex, LedgerSize, Sequence, Stream, UnixMillis};
use crate::kernel::erasure::Term;
use crate::kernel::{self, Outcome};
use crate::merkle::{self, Frontier, NodeStore, ProveError};
use crate::wire::decode;
use crate::wire::v1::Leaf;

/// One moment of a replica: what is read here belongs together, whatever is applied meanwhile.
pub struct Moment {
    view: Box<dyn View>,
    certified: LedgerSize,
    /// The certified time.
    pub(super) now: UnixMillis,
    pub(super) term: Option<Term>,
    federation: FederationId,
}

impl Moment {
    pub fn view(&self) -> &dyn View {
        &*self.view
    }

    /// As [`Replica::certified_size`] was.
    pub const fn certified_size(&self) -> LedgerSize {
        self.certified
    }

    pub const fn federation(&self) -> FederationId {
        self.federation
    }

    /// One entry, by a point read: a lookup makes many.
    pub fn entry(&self, index: LedgerIndex) -> Result<Option<LedgerEntry>, ReplicaError> {
        entry(self.view(), index)
    }

    pub fn kept(&self) -> Result<Kept, ReplicaError> {
        Kept::load(self.view())
    }
}

fn entry(view: &dyn View, index: LedgerIndex) -> Result<Option<LedgerEntry>, ReplicaError> {
    match view.get(LEDGER, &index.0.to_be_bytes())? {
        Some(leaf) => with_body(view, &index.0.to_be_bytes(), leaf).map(Some),
        None => Kept::load(view)?.missing(index).map(|()| None),
    }
}

fn with_body(view: &dyn View, index: &[u8], leaf: Vec<u8>) -> Result<LedgerEntry, ReplicaError> {
    let sealed = match Leaf::from_bytes(&leaf)?.command.body.sealed {
        Some(_) => view.get(SEALED, index)?,
        None => None,
    };
    Ok(LedgerEntry { leaf, sealed })
}

pub(crate) struct MerkleTable<'a>(pub(crate) &'a dyn View);

pub(crate) fn unprovable(error: ProveError<ReplicaError>) -> ReplicaError {
    match error {
        ProveError::Store(error) => error,
        other => ReplicaError::Proof { why: other.to_string() },
    }
}

impl NodeStore for MerkleTable<'_> {
    type Error = ReplicaError;
    fn node(&self, level: u8, index: u64) -> Result<Hash, ReplicaError> {
        let Some(bytes) = self.0.get(MERKLE, &merkle_key(level, index))? else {
            Kept::load(self.0)?.missing_node(level, index)?;
            return Err(ReplicaError::Corrupt { what: "Merkle tree" });
        };
        Ok(decode("Merkle node", &bytes, 64)?)
    }
}

impl Replica {
    /// The newest state as it is now, for reading several things that belong together.
    pub fn moment(&self) -> Moment {
        let inner = lock(&self.inner);
        let (certified, now) = (inner.certified_size(), inner.certified_time());
        Moment { view: self.engine.snapshot(), certified, now, term: self.term, federation: self.federation }
    }

    /// At most [`ENTRIES_MAX`] entries and about `bytes_max` bytes from `from`, never beyond `until`. None where the first is not kept.
    pub fn entries(
        &self,
        from: LedgerSize,
        until: LedgerSize,
        bytes_max: usize,
    ) -> Result<Vec<LedgerEntry>, ReplicaError> {
        let (first, last) = (from.0.to_be_bytes(), until.0.to_be_bytes());
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for (expected, (key, leaf)) in (from.0..).zip(self.engine.scan(LEDGER, &first, Some(&last), ENTRIES_MAX)?) {
            if index_of(&key)?.0 != expected {
                break;
            }
            let entry = with_body(self.view(), &key, leaf)?;
            bytes += entry.bytes();
            entries.push(entry);
            if bytes >= bytes_max {
                break;
            }
        }
        Ok(entries)
    }

    /// Those that are here, without sealed bodies: at most [`ENTRIES_MAX`], each next one where not all are kept.
    pub fn leaves_here(&self, from: LedgerSize, until: LedgerSize) -> Result<Vec<(LedgerIndex, Leaf)>, ReplicaError> {
        let (first, last) = (from.0.to_be_bytes(), until.0.to_be_bytes());
        let leaves = self.engine.scan(LEDGER, &first, Some(&last), ENTRIES_MAX)?;
        leaves.into_iter().map(|(key, leaf)| Ok((index_of(&key)?, Leaf::from_bytes(&leaf)?))).collect()
    }

    /// One entry, by a point read: a lookup makes many.
    pub fn entry(&self, index: LedgerIndex) -> Result<Option<LedgerEntry>, ReplicaError> {
        entry(self.view(), index)
    }

    /// The same of one that is kept here.
    pub fn kept_entry(&self, index: LedgerIndex) -> Result<Option<LedgerEntry>, ReplicaError> {
        match self.entry(index) {
            Err(ReplicaError::Elsewhere { .. }) => Ok(None),
            entry => entry,
        }
    }

    /// RFC 6962 consistency proof between two sizes of this ledger.
    pub fn consistency_proof(&self, from: LedgerSize, to: LedgerSize) -> Result<Vec<Hash>, ReplicaError> {
        merkle::consistency_proof(&MerkleTable(&*self.engine), from, to).map_err(unprovable)
    }

    /// RFC 6962 inclusion proof of an entry in the ledger of `size` entries.
    pub fn inclusion_proof(&self, index: LedgerIndex, size: LedgerSize) -> Result<Vec<Hash>, ReplicaError> {
        merkle::inclusion_proof(&MerkleTable(&*self.engine), index, size).map_err(unprovable)
    }

    /// Nodes of this height over the entries from `from` to `until`, at most so many. None where these are no borders of such nodes.
    pub fn nodes(
        &self,
        height: u8,
        from: LedgerSize,
        until: LedgerSize,
        most: usize,
    ) -> Result<Vec<Hash>, ReplicaError> {
        let is_border = |size: LedgerSize| size.0.checked_shr(height.into()).is_some_and(|at| at << height == size.0);
        if !is_border(from) || !is_border(until) || until > self.size() {
            return Ok(Vec::new());
        }
        let key = |size: LedgerSize| merkle_key(height, size.0 >> height);
        let rows = self.engine.scan(MERKLE, &key(from), Some(&key(until)), most)?;
        let in_a_row =
            (from.0 >> height..).zip(rows).take_while(|(at, (found, _))| merkle_key(height, *at) == found[..]);
        in_a_row.map(|(_, (_, bytes))| Ok(decode("Merkle node", &bytes, 64)?)).collect()
    }

    /// The root of this ledger's first `size` entries, which it has.
    pub fn root_at(&self, size: LedgerSize) -> Result<Hash, ReplicaError> {
        merkle::root_at(&MerkleTable(&*self.engine), size).map_err(unprovable)
    }

    /// Where the command with this number ended up.
    pub fn placed(&self, stream: &Stream, sequence: Sequence) -> Result<Option<Placed>, ReplicaError> {
        let corrupt = || ReplicaError::Corrupt { what: "stream positions" };
        for (row, _) in self.engine.scan_prefix(STREAMS, &places(stream, sequence), usize::MAX)? {
            let index = LedgerIndex(u64::from_be_bytes(*row.last_chunk().ok_or_else(corrupt)?));
            if !self.size().contains(index) {
                // It arrived ahead of what is applied.
                continue;
            }
            // What was refused has no place in its stream; another came with the same number.
            let outcome = kernel::outcome(self.view(), index)?;
            if !matches!(outcome, Outcome::Refused(_)) {
                let leaf = self.engine.get(LEDGER, &index.0.to_be_bytes())?.ok_or_else(corrupt)?;
                return Ok(Some(Placed { index, command: Leaf::from_bytes(&leaf)?.command.hash(), outcome }));
            }
        }
        Ok(None)
    }

    /// The Merkle frontier of this ledger's first `size` entries, which it has.
    pub fn frontier_at(&self, size: LedgerSize) -> Result<Frontier, ReplicaError> {
        Frontier::load(&MerkleTable(&*self.engine), size).map_err(unprovable)
    }
}
