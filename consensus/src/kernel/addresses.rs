//! Address changes: from protocol 2 on, a node replaces the addresses of its ticket with an entry of its own.
//!
//! No approval is needed, because an address only says where to dial. Keys decide who has answered.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{EngineError, KeyBytes};

use super::{Entry, NodeRecord, Rejection, StateRead, Verdict, key, node_bytes};
use crate::ids::NodeId;
use crate::state::Transaction;
use crate::wire::bounded::at_most;
use crate::wire::v1::{ADDRESS_BYTES_MAX, PUBLIC_BYTES_MAX};
use crate::wire::{DecodeError, decode, encode};

/// As many as a ticket holds.
pub const PEER_ADDRESSES_MAX: usize = 16;
const FIRST_PROTOCOL: u32 = 2;
const VERSION: u8 = 1;

/// Where a node is reached. This is also the public part of the entry that changes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addresses {
    version: u8,
    /// libp2p multiaddresses; empty if the node only dials out.
    #[serde(deserialize_with = "at_most::<_, _, PEER_ADDRESSES_MAX>")]
    pub peer: Vec<String>,
    /// The `host:port` that replaces the address of the node's seat in the core.
    pub core: Option<String>,
}

impl Addresses {
    pub const fn new(peer: Vec<String>, core: Option<String>) -> Self {
        Self { version: VERSION, peer, core }
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let what = "address change";
        let addresses: Self = decode(what, bytes, PUBLIC_BYTES_MAX)?;
        match addresses.version {
            VERSION => Ok(addresses),
            got => Err(DecodeError::UnknownVersion { what, got }),
        }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }

    fn are_well_formed(&self) -> bool {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/.-_:[]".contains(&byte);
        let is_address = |text: &String| (1..=ADDRESS_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed);
        self.peer.iter().chain(&self.core).all(is_address)
    }
}

fn addresses_key(node: &NodeId) -> KeyBytes {
    key(&[b"l", &node_bytes(node)])
}

/// A node's addresses: those of its last change, or else those of its ticket.
pub fn of(state: &(impl StateRead + ?Sized), node: &NodeRecord) -> Result<Addresses, EngineError> {
    let changed = state.value(&addresses_key(&node.join.node_id()))?;
    Ok(changed.unwrap_or_else(|| Addresses::new(node.join.join.peer_addresses.clone(), None)))
}

/// Applies an entry with which a node changes its own addresses.
pub(super) fn change(entry: &Entry<'_>, state: &mut Transaction<'_>) -> Verdict {
    if entry.protocol < FIRST_PROTOCOL {
        return Verdict::Rejected(Rejection::UNKNOWN_KIND);
    }
    let Some(addresses) = Addresses::from_bytes(&entry.body.public).ok().filter(Addresses::are_well_formed) else {
        return Verdict::Rejected(Rejection::MALFORMED);
    };
    state.put(addresses_key(&entry.node), addresses.to_bytes());
    // Networks reload their members when `membership::changed_at` moves.
    state.put(key(&[b"m"]), encode(&entry.index));
    Verdict::Applied
}
