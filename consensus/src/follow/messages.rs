//! What a follower and its peers say to one another, and why an answer is not believed.
//!
//! Whoever gives cause for an error that an honest peer never causes is named to the operator.

use serde::{Deserialize, Serialize};

use super::arriving::{SnapshotOffer, StatePair, TREE_NODES_MAX};
use super::bodies::BODIES_MAX;
use crate::checkpoint::{CertificateError, NoteError};
use crate::digest::BucketNumber;
use crate::ids::{Epoch, Hash, LedgerIndex, LedgerSize};
use crate::merkle::{Frontier, PROOF_HASHES_MAX};
use crate::recovery::{EpochEnd, RecoveryError};
use crate::replica::arriving::PAIRS_MAX;
use crate::replica::bodies::SealedBody;
use crate::replica::{ENTRIES_MAX, LedgerEntry};
use crate::wire::DecodeError;
use crate::wire::bounded::at_most;

/// What a follower asks of a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FollowRequest {
    /// The newest certified checkpoint, as a C2SP note.
    Checkpoint,
    /// Entries from `from`, nearly so many bytes of them, and the proof that they lead to the ledger of `target` entries.
    /// Who lacks them is asked to wait for them a moment, or not to.
    Entries { from: LedgerSize, target: LedgerSize, bytes: u32, waits: bool },
    /// How this epoch ended.
    EndOf(Epoch),
    /// What the newest state is that the peer gives as a whole.
    Snapshot,
    /// Entries from `from` to `until`, nearly so many bytes of them, with what proves them alone: where the ledger stood
    /// before, and that they lead to the ledger of `target` entries.
    History { from: LedgerSize, until: LedgerSize, target: LedgerSize, bytes: u32 },
    /// Of the snapshot of so many entries: buckets from `first` on, at most `count`, and nearly so many bytes; or, where one
    /// alone has more, what is behind the key `after` of it.
    State {
        size: LedgerSize,
        first: BucketNumber,
        count: u16,
        #[serde(with = "serde_bytes")]
        after: Vec<u8>,
        bytes: u32,
    },
    /// The sealed bodies of these entries, nearly so many bytes of them.
    Bodies {
        #[serde(deserialize_with = "at_most::<_, _, BODIES_MAX>")]
        of: Vec<LedgerIndex>,
        bytes: u32,
    },
    /// Of the tree over the entries from `from` to `until` the nodes of this height, nearly so many bytes of them, with what proves
    /// them alone, as for [`Self::History`].
    Tree { from: LedgerSize, until: LedgerSize, target: LedgerSize, height: u8, bytes: u32 },
}

/// What the peer answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FollowReply {
    /// `None`: the peer has no certified checkpoint yet.
    Checkpoint { note: Option<String> },
    /// The proof leads to `target`; where the peer has not reached that, to its own newest certificate, which is `note`.
    /// Empty when it has nothing that is asked for.
    Entries {
        from: LedgerSize,
        note: Option<String>,
        #[serde(deserialize_with = "at_most::<_, _, ENTRIES_MAX>")]
        entries: Vec<LedgerEntry>,
        #[serde(deserialize_with = "at_most::<_, _, PROOF_HASHES_MAX>")]
        proof: Vec<Hash>,
    },
    /// `None`: it has not, as far as the peer knows, or nothing is certified in a later one.
    EndOf(Option<EpochEnd>),
    /// `None`: the peer gives none.
    Snapshot(Option<Box<SnapshotOffer>>),
    /// Without `before` the peer has them not, or no time.
    History {
        before: Option<Frontier>,
        #[serde(deserialize_with = "at_most::<_, _, ENTRIES_MAX>")]
        entries: Vec<LedgerEntry>,
        #[serde(deserialize_with = "at_most::<_, _, PROOF_HASHES_MAX>")]
        proof: Vec<Hash>,
    },
    /// `None`: the peer has that snapshot no more.
    State(Option<StateReply>),
    /// Those that the peer has.
    Bodies(#[serde(deserialize_with = "at_most::<_, _, BODIES_MAX>")] Vec<SealedBody>),
    /// Without `before` the peer has them not, or no time.
    Tree {
        before: Option<Frontier>,
        #[serde(deserialize_with = "at_most::<_, _, TREE_NODES_MAX>")]
        nodes: Vec<Hash>,
        #[serde(deserialize_with = "at_most::<_, _, PROOF_HASHES_MAX>")]
        proof: Vec<Hash>,
    },
}

impl FollowReply {
    /// Whether it is about a ledger that arrives as a whole.
    pub(super) const fn is_piece(&self) -> bool {
        matches!(self, Self::Snapshot(_) | Self::History { .. } | Self::Tree { .. } | Self::State(_))
    }
}

/// Pairs of a state, in the order of their keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateReply {
    /// So many buckets are whole with them. None: they are a part of the first, or, where there are none, the peer has no time.
    pub whole: u16,
    #[serde(deserialize_with = "at_most::<_, _, PAIRS_MAX>")]
    pub pairs: Vec<StatePair>,
}

/// Why an answer or a checkpoint was not believed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum FollowError {
    #[error("checkpoint: {0}")]
    Checkpoint(#[from] CertificateError),
    #[error("checkpoint: {0}")]
    Note(#[from] NoteError),
    #[error("the checkpoint note has {0} bytes, at most 65536 are accepted")]
    NoteTooLong(usize),
    #[error(transparent)]
    Garbled(#[from] DecodeError),
    #[error("received entries from {got}, but requested entries from {asked}")]
    OtherRange { asked: u64, got: u64 },
    #[error("received {got} entries, more than the {limit} requested")]
    TooMany { got: usize, limit: usize },
    #[error("entry {index} is not a valid ledger leaf")]
    NotALeaf { index: u64 },
    #[error("the sealed body of entry {index} does not match the hash in the entry")]
    OtherSealedBody { index: u64 },
    #[error("entries {from} to {last}, or their proof, do not match the certified ledger of {target} entries")]
    NotCertified { from: u64, last: u64, target: u64 },
    #[error("entry {index} of a rejected response does not match the certified ledger")]
    OtherEntry { index: u64 },
    #[error("the proof for entries {from} to {last} was invalid, although the entries were correct")]
    OtherProof { from: u64, last: u64 },
    #[error("the snapshot does not match its own checkpoint")]
    OtherSnapshot,
    #[error("snapshot bucket {bucket} does not match the certified state")]
    OtherState { bucket: u16 },
    #[error("unsolicited response")]
    Unasked,
    #[error("the response does not match the request")]
    OtherQuestion,
    #[error("the checkpoint belongs to an earlier epoch; ignored")]
    EarlierEpoch,
    #[error("the checkpoint belongs to an epoch that this node has not started")]
    LaterEpoch,
    #[error("invalid proof of a new epoch: {0}")]
    Recovery(#[from] RecoveryError),
    #[error("the checkpoint also has a signature from outside the core, and those are never forwarded; ignored")]
    ForeignSigner,
}

impl FollowError {
    /// Whether an honest peer never gives cause for it. One that is slow, or at another epoch, is not at fault.
    pub const fn is_fault(&self) -> bool {
        !matches!(self, Self::Unasked | Self::EarlierEpoch | Self::LaterEpoch | Self::ForeignSigner)
    }
}
