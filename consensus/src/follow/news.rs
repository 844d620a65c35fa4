//! What spreads by gossip: a certified checkpoint, and the entries that it adds where those are few.
//!
//! Whoever hears it and has what was before has the entries in the same moment, without asking for them: over a satellite that is one way
//! instead of three, and the core hands each entry to a few neighbours however many follow. A block proves itself: its
//! entries, appended to the frontier that comes with them, lead to the certified root. So every node can judge it before
//! it passes it on, whatever it has itself. What is too large for a block is asked for, as by those that lag.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::bodies::check_entry;
use super::{FollowError, NOTE_BYTES_MAX, read_note};
use crate::checkpoint::{Certificate, Core, Rank};
use crate::ids::{FederationId, LedgerIndex, LedgerSize};
use crate::merkle::{self, Frontier};
use crate::replica::{ENTRIES_MAX, LedgerEntry, Replica, ReplicaError};
use crate::wire::bounded::at_most;
use crate::wire::v1::Leaf;
use crate::wire::{DecodeError, decode, encode};

const VERSION: u8 = 1;
/// Leaves and sealed bodies of one block. Several neighbours send the same, and a slow line carries all of them.
const BLOCK_BYTES_MAX: usize = 16 * 1024;
/// More never fit, and are not read to find that out: a signature and an origin alone take 96 bytes.
const BLOCK_ENTRIES_MAX: u64 = BLOCK_BYTES_MAX as u64 / 96;
/// A whole message: a frontier and the lengths come on top.
pub const NEWS_BYTES_MAX: usize = BLOCK_BYTES_MAX + NOTE_BYTES_MAX / 2;

/// A certificate of the core, and entries that it was proved to cover. Clones share them.
#[derive(Clone, Debug)]
pub struct News {
    certificate: Certificate,
    block: Option<Arc<Block>>,
}

/// The last entries of a ledger.
#[derive(Debug)]
struct Block {
    /// Where the ledger stood before them.
    before: Frontier,
    entries: Arc<[LedgerEntry]>,
}

#[derive(Serialize, Deserialize)]
struct NewsWire {
    version: u8,
    note: String,
    block: Option<BlockWire>,
}

#[derive(Serialize, Deserialize)]
struct BlockWire {
    before: Frontier,
    #[serde(deserialize_with = "at_most::<_, _, ENTRIES_MAX>")]
    entries: Vec<LedgerEntry>,
}

impl From<Certificate> for News {
    fn from(certificate: Certificate) -> Self {
        Self { certificate, block: None }
    }
}

impl News {
    /// The news of a certificate whose size the replica has reached, for those that have the ledger up to `since`.
    pub fn of(replica: &Replica, certificate: Certificate, since: LedgerSize) -> Result<Self, ReplicaError> {
        let size = certificate.checkpoint().size;
        if since >= size || size.0 - since.0 > BLOCK_ENTRIES_MAX {
            return Ok(certificate.into());
        }
        let entries = replica.entries(since, size, BLOCK_BYTES_MAX)?;
        let bytes: usize = entries.iter().map(LedgerEntry::bytes).sum();
        // Nobody takes a block from which something lacks, and some of it may be erased already.
        let is_whole = |entry: &LedgerEntry| Leaf::from_bytes(&entry.leaf).is_ok_and(|leaf| !entry.lacks_body(&leaf));
        let fits = bytes <= BLOCK_BYTES_MAX && since.0 + entries.len() as u64 == size.0 && entries.iter().all(is_whole);
        let block = match fits {
            true => Some(Arc::new(Block { before: replica.frontier_at(since)?, entries: entries.into() })),
            false => None,
        };
        Ok(Self { certificate, block })
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        let note = self.certificate.note().to_owned();
        let wire = |block: &Block| BlockWire { before: block.before.clone(), entries: block.entries.to_vec() };
        encode(&NewsWire { version: VERSION, note, block: self.block.as_deref().map(wire) })
    }

    /// Reads and proves what a peer sent. Everything but [`FollowError::EarlierEpoch`], [`FollowError::LaterEpoch`] and
    /// [`FollowError::ForeignSigner`] is the peer's fault: it had to look at it before it passed it on.
    pub fn read(bytes: &[u8], core: &Core, federation: FederationId) -> Result<Self, FollowError> {
        let wire: NewsWire = decode("checkpoint announcement", bytes, NEWS_BYTES_MAX)?;
        if wire.version != VERSION {
            return Err(DecodeError::UnknownVersion { what: "checkpoint announcement", got: wire.version }.into());
        }
        let certificate = read_note(&wire.note, core, federation)?;
        if certificate.note() != wire.note {
            return Err(FollowError::ForeignSigner);
        }
        let block = wire.block.map(|BlockWire { before, entries }| Block { before, entries: entries.into() });
        block.as_ref().map_or(Ok(()), |block| block.prove(&certificate))?;
        Ok(Self { certificate, block: block.map(Arc::new) })
    }

    pub const fn has_block(&self) -> bool {
        self.block.is_some()
    }

    pub const fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// The entries that follow in a ledger that stands here, if they are at hand.
    pub fn entries_behind(&self, here: &Frontier) -> Option<Arc<[LedgerEntry]>> {
        let Block { before, entries } = self.block.as_deref()?;
        if before == here {
            return Some(entries.clone());
        }
        let known = here.size().0.checked_sub(before.size().0)?;
        let (known, new) = entries.split_at_checked(usize::try_from(known).ok()?)?;
        let mut frontier = before.clone();
        known.iter().for_each(|entry| drop(frontier.push(merkle::leaf_hash(&entry.leaf))));
        (!new.is_empty() && frontier == *here).then(|| new.into())
    }
}

impl Block {
    fn prove(&self, certificate: &Certificate) -> Result<(), FollowError> {
        let (from, target) = (self.before.size().0, certificate.checkpoint().size.0);
        let wrong = || FollowError::NotCertified { from, last: target.saturating_sub(1), target };
        if self.entries.is_empty() || from.checked_add(self.entries.len() as u64) != Some(target) {
            return Err(wrong());
        }
        let mut frontier = self.before.clone();
        for entry in &*self.entries {
            let index = LedgerIndex(frontier.size().0);
            if !check_entry(index, entry)? {
                return Err(FollowError::OtherSealedBody { index: index.0 });
            }
            frontier.push(merkle::leaf_hash(&entry.leaf));
        }
        if frontier.root() == certificate.checkpoint().root { Ok(()) } else { Err(wrong()) }
    }
}

/// What a node passed on last. Each checkpoint goes through a node once, and once more with its entries where they did not
/// come first: with ever other pieces of the ledger, or with old certificates, one could be sent round for ever.
#[derive(Debug)]
pub struct PassedOn(Option<(Rank, bool)>);

impl PassedOn {
    /// Of a node that has had this certificate.
    pub fn after(certificate: Option<&Certificate>) -> Self {
        Self(certificate.map(|certificate| (certificate.rank(), true)))
    }

    /// Whether to pass it on: it is newer than all before.
    pub fn is_next(&mut self, news: &News) -> bool {
        let rank = (news.certificate().rank(), news.has_block());
        let is_next = self.0.is_none_or(|newest| rank > newest);
        if is_next {
            self.0 = Some(rank);
        }
        is_next
    }
}
