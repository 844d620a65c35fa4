//! Who is who on the network: the ledger's node for a libp2p peer and back, and who is connected.
//!
//! A libp2p peer id is the hash of a transport key, so the membership alone gives it; nothing is learned from peers.
//! Shared between the worker, which writes, and handles, which read; a lock is held for a look-up and no longer.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use libp2p::{Multiaddr, PeerId, identity};
use tessera_consensus::NodeId;
use tessera_consensus::keys::{KeyAlgorithm, PublicKey};

use super::Peer;

/// The libp2p identity of a transport key; `None` when it is no valid Ed25519 key.
pub fn peer_id(transport: &PublicKey) -> Option<PeerId> {
    if transport.algorithm() != KeyAlgorithm::Ed25519 {
        return None;
    }
    let key = identity::ed25519::PublicKey::try_from_bytes(transport.as_bytes()).ok()?;
    Some(PeerId::from(identity::PublicKey::from(key)))
}

#[derive(Default)]
struct Entries {
    by_node: BTreeMap<NodeId, PeerId>,
    by_peer: HashMap<PeerId, NodeId>,
    /// By the transport key before the present one.
    former: HashMap<PeerId, NodeId>,
    connected: BTreeSet<NodeId>,
    /// How often the last connection to a member was lost.
    losses: HashMap<NodeId, u64>,
}

/// How often it is looked whether a member is still connected.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// See the module's header.
#[derive(Default)]
pub struct Directory(RwLock<Entries>);

impl Directory {
    fn read<T>(&self, look: impl FnOnce(&Entries) -> T) -> T {
        look(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn write<T>(&self, change: impl FnOnce(&mut Entries) -> T) -> T {
        change(&mut self.0.write().unwrap_or_else(PoisonError::into_inner))
    }

    pub fn node(&self, peer: &PeerId) -> Option<NodeId> {
        self.read(|entries| entries.by_peer.get(peer).copied())
    }

    /// The node whose previous key this is. The peer may be a machine that was replaced.
    pub fn former(&self, peer: &PeerId) -> Option<NodeId> {
        self.read(|entries| entries.former.get(peer).copied())
    }

    pub fn peer(&self, node: &NodeId) -> Option<PeerId> {
        self.read(|entries| entries.by_node.get(node).copied())
    }

    /// The peer id of a connected node.
    pub fn connected_peer(&self, node: &NodeId) -> Option<PeerId> {
        self.read(|entries| entries.connected.get(node).and_then(|node| entries.by_node.get(node)).copied())
    }

    pub fn connected(&self) -> Vec<NodeId> {
        self.read(|entries| entries.connected.iter().copied().collect())
    }

    pub fn peers(&self) -> BTreeSet<PeerId> {
        self.read(|entries| entries.by_peer.keys().chain(entries.former.keys()).copied().collect())
    }

    pub fn replace(&self, members: &[(NodeId, PeerId)]) {
        self.write(|entries| {
            entries.by_node = members.iter().copied().collect();
            let peers = members.iter().map(|(node, peer)| (*peer, *node));
            (entries.by_peer, entries.former) = peers.partition(|(peer, node)| entries.by_node[node] == *peer);
        });
    }

    pub fn set_connected(&self, node: NodeId, connected: bool) {
        self.write(|entries| match connected {
            true => drop(entries.connected.insert(node)),
            false => {
                entries.connected.remove(&node);
                *entries.losses.entry(node).or_default() += 1;
            }
        });
    }

    /// Returns when the connections to a member have ended, since now. Who only reads from a stream is not told of it: yamux
    /// wakes nobody when this side closes a connection, as it does with those that are dead.
    pub async fn lost(&self, peer: &PeerId) {
        // Those of a previous key are not counted, and a restore may need it to reach its partner through a relay.
        while self.former(peer).is_some() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
        let losses = |entries: &Entries| {
            let node = entries.by_peer.get(peer)?;
            Some((entries.losses.get(node).copied().unwrap_or_default(), entries.connected.contains(node)))
        };
        let before = self.read(|entries| losses(entries).map(|(count, _)| (count, true)));
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            if before.is_none() || self.read(losses) != before {
                return;
            }
        }
    }
}

/// The members but this node itself, with the addresses that can be read. What cannot be read is logged and left out:
/// one member's mistake must not keep the others apart.
pub fn resolve(
    me: &NodeId,
    members: &BTreeMap<NodeId, Peer>,
    extra: &BTreeMap<NodeId, Vec<String>>,
) -> Vec<(NodeId, PeerId, Vec<Multiaddr>)> {
    let mut resolved = Vec::new();
    for (node, member) in members.iter().filter(|(node, _)| *node != me) {
        // First, for of two peer ids the last is the one to ask.
        resolved.extend(member.earlier.as_ref().and_then(peer_id).map(|earlier| (*node, earlier, Vec::new())));
        let Some(peer) = peer_id(&member.transport) else {
            tracing::warn!(%node, "the member's transport key is not a valid Ed25519 key; it cannot connect");
            continue;
        };
        let mut addresses = Vec::new();
        for text in member.addresses.iter().chain(extra.get(node).into_iter().flatten()) {
            match text.parse::<Multiaddr>() {
                Ok(address) => addresses.push(address),
                Err(error) => tracing::warn!(%node, address = %text, %error, "ignoring an invalid multiaddress"),
            }
        }
        resolved.push((*node, peer, addresses));
    }
    resolved
}
