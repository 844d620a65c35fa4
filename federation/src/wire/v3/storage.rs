//! Requests to a partner that stores a node's encrypted off-site copy. They bypass the ledger, so they need no
//! activation. None names an owner: that is the authenticated sender. The order of variants is the wire order.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::bounded::at_most;

use crate::wire::{DecodeError, Format};

/// Objects travel in pieces, so that a slow link finishes each request in time.
pub const PIECE_BYTES_MAX: usize = 1024 * 1024;
pub const OBJECT_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Names in one reply.
pub const LISTED_MAX: usize = 4096;
const NAME_BYTES_MAX: usize = 200;

/// Whether `name` is a short relative path of plain ASCII segments, none of which starts with a dot.
pub fn is_object_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_segment = |it: &str| !it.is_empty() && !it.starts_with('.') && it.bytes().all(is_plain);
    name.len() <= NAME_BYTES_MAX && name.split('/').all(is_segment)
}

/// A part of an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    pub object_bytes: u64,
    pub offset: u64,
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

impl Piece {
    pub fn end(&self) -> u64 {
        self.offset.saturating_add(self.bytes.len() as u64)
    }

    /// Only the last piece may be short, which bounds the requests for one object.
    fn is_valid(&self) -> bool {
        self.object_bytes <= OBJECT_BYTES_MAX
            && self.end() == self.object_bytes.min(self.offset.saturating_add(PIECE_BYTES_MAX as u64))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StorageRequest {
    /// Pieces come in order. With the last one the object becomes visible and durable, if it has this BLAKE3 hash.
    Put {
        name: String,
        hash: [u8; 32],
        piece: Piece,
    },
    Get {
        name: String,
        offset: u64,
    },
    /// The objects directly in `folder` whose last segment sorts after `after`.
    List {
        folder: String,
        after: String,
    },
    Delete {
        name: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StorageReply {
    /// The whole object is stored, or it is deleted.
    Done,
    /// The next piece is expected.
    Continue,
    Piece(Piece),
    Missing,
    /// Last segments of names, in order. Fewer than [`LISTED_MAX`] end the list.
    Listed(#[serde(deserialize_with = "at_most::<_, _, LISTED_MAX>")] Vec<String>),
    Refused(StorageRefusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum StorageRefusal {
    #[error("it does not understand the request; one of the nodes needs an upgrade")]
    Malformed,
    #[error("it has granted this node no storage; ask its operator to run `tessera partner grant`")]
    NotGranted,
    #[error("the quota is used up; ask its operator to raise it with `tessera partner grant`")]
    OverQuota,
    #[error("it has other content under this name, and never overwrites")]
    Exists,
    #[error("the upload was interrupted")]
    Interrupted,
    #[error("its disk is full or has failed; ask its operator")]
    Fault,
}

impl Format for StorageRequest {
    const WHAT: &'static str = "storage request";
    const BYTES_MAX: usize = PIECE_BYTES_MAX + 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        let is_valid = match self {
            Self::Put { name, piece, .. } => is_object_name(name) && piece.is_valid(),
            Self::Get { name, .. } | Self::Delete { name } => is_object_name(name),
            Self::List { folder, after } => {
                (folder.is_empty() || is_object_name(folder)) && after.len() <= NAME_BYTES_MAX
            }
        };
        if is_valid { Ok(()) } else { Self::invalid("an object's name or size is not allowed") }
    }
}

impl Format for StorageReply {
    const WHAT: &'static str = "storage reply";
    const BYTES_MAX: usize = PIECE_BYTES_MAX + 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        let is_valid = match self {
            Self::Piece(piece) => piece.is_valid(),
            Self::Listed(objects) => objects.iter().all(|name| is_object_name(name)),
            _ => true,
        };
        if is_valid { Ok(()) } else { Self::invalid("an object's name or size is not allowed") }
    }
}
