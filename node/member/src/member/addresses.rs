//! Keeps this node's addresses in the ledger equal to those in its configuration, and looks up those of others.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{bail, ensure};
use tessera_base::config::PeerConfig;
use tessera_base::config::address::{Endpoint, known, known_key, multiaddress};
use tessera_consensus::NodeId;
use tessera_consensus::kernel::addresses::{self, Addresses};
use tessera_consensus::kernel::{self, KIND_ADDRESSES, NodeRecord};
use tessera_consensus::keys::{KeyAlgorithm, PublicKey};
use tessera_consensus::wire::v1::Role;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use crate::member::Member;

const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// What the ledger has for this node, and what the configuration says instead.
struct Change {
    from: Addresses,
    to: Addresses,
    /// Why the change would cut the node off.
    obstacle: Option<anyhow::Error>,
}

/// Writes this node's addresses to the ledger whenever it has other ones.
pub async fn publish(member: Arc<Member>) -> anyhow::Result<()> {
    // A voter that the leader cannot reach never catches up.
    if !member.has_unpublished_core_address()? {
        member.ledger().caught_up().await;
    }
    let mut queued = None;
    loop {
        let grew = member.ledger().on_growth();
        let wanted = member.address_change()?.filter(|change| change.obstacle.is_none()).map(|change| change.to);
        if let Some(addresses) = wanted.filter(|wanted| queued.as_ref() != Some(wanted))
            && member.ledger().has_protocol_2()?
        {
            if let Err(error) = member.enqueue(KIND_ADDRESSES, addresses.to_bytes()) {
                tracing::warn!(%error, "failed to announce this node's new addresses; will retry");
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            tracing::info!(peer = ?addresses.peer, core = addresses.core, "announcing this node's new addresses");
            queued = Some(addresses);
        }
        grew.await;
    }
}

/// libp2p listens with `SO_REUSEPORT`, so two nodes would share a port and each get some of the other's connections.
pub fn check_ports_are_free(peer: &PeerConfig) -> anyhow::Result<()> {
    for socket in peer.sockets() {
        if TcpListener::bind(socket).is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
            bail!(
                "[peer] listen {socket} is in use by another node or program: find it with `ss -ltnp 'sport = :{}'`, \
                 and give each node its own port",
                socket.port()
            );
        }
    }
    Ok(())
}

impl Member {
    /// Where a node is dialled: at its addresses in the ledger, and at those that the operator knows.
    pub(super) fn peer_addresses(&self, node: &NodeRecord) -> anyhow::Result<Vec<String>> {
        let known = known(&self.config.peer.known_addresses, &node.join.join.name).map(|at| at.to_string());
        let published = addresses::of(self.replica.view(), node)?.peer;
        Ok(published.into_iter().chain(known).map(|address| multiaddress(&address)).collect())
    }

    /// The operator may know a newer key than this ledger, which cannot grow if every node in it has replaced its keys.
    pub(super) fn transport_key(&self, node: &NodeRecord) -> PublicKey {
        known_key(&self.config.peer.known_addresses, &node.join.join.name)
            .map(|bytes| PublicKey::from_parts(KeyAlgorithm::Ed25519, bytes))
            .filter(|key| node.all_keys().all(|keys| keys.transport != *key))
            .unwrap_or(node.keys.transport)
    }

    /// The core nodes that are no longer at the address of their seat.
    pub fn moved_core_nodes(&self) -> anyhow::Result<BTreeMap<NodeId, String>> {
        let (state, mut moved) = (self.replica.view(), BTreeMap::new());
        for seat in kernel::core(state)?.seats {
            let Some(node) = kernel::node(state, &seat.node)? else { continue };
            let known = known(&self.config.core.known_addresses, &node.join.join.name).next().map(|at| at.to_string());
            moved.extend(known.or(addresses::of(state, &node)?.core).map(|address| (seat.node, address)));
        }
        Ok(moved)
    }

    /// Whether the other core nodes still dial this one at an address that it has left.
    pub(super) fn has_unpublished_core_address(&self) -> anyhow::Result<bool> {
        Ok(self.address_change()?.is_some_and(|change| change.obstacle.is_none() && change.from.core != change.to.core))
    }

    fn address_change(&self) -> anyhow::Result<Option<Change>> {
        let state = self.replica.view();
        let may_write = self.role != Role::Observer && self.replica.genesis().joins.len() > 1;
        let Some(own) = kernel::node(state, &self.node)?.filter(|own| may_write && own.is_active()) else {
            return Ok(None);
        };
        let seat = kernel::core(state)?.seats.into_iter().find(|seat| seat.node == self.node).map(|seat| seat.address);
        let core = self.config.core_address().filter(|address| seat.as_ref().is_some_and(|seat| seat != address));
        let (from, to) = (addresses::of(state, &own)?, Addresses::new(self.config.peer.announced(), core));
        if from == to {
            return Ok(None);
        }
        let obstacle = self.config.check_announced(own.role).and_then(|()| {
            check_stays_reachable("peer", &from.peer, &to.peer)?;
            check_stays_reachable("core", from.core.clone().or(seat).as_slice(), to.core.as_slice())
        });
        Ok(Some(Change { from, to, obstacle: obstacle.err() }))
    }

    pub fn coded_address_warning(&self) -> anyhow::Result<Option<Message>> {
        let Some(change) = self.address_change()? else { return Ok(None) };
        let why = match change.obstacle {
            Some(obstacle) => Message::of(&obstacle),
            None if !self.ledger().has_protocol_2()? => "address changes need `tessera protocol 2`".into(),
            None => "the change is waiting for the core".into(),
        };
        Ok(Some(message!("the other nodes still have this node's previous addresses: {why}")))
    }

    in_english!(address_warning(&self) -> anyhow::Result<Option<String>> = coded_address_warning);
}

/// A node that moves to loopback is probably behind a port forwarder, which has kept the old address.
fn check_stays_reachable(section: &str, from: &[String], to: &[String]) -> anyhow::Result<()> {
    let is_local = |address: &String| Endpoint::parse(address).is_ok_and(|endpoint| endpoint.is_loopback());
    ensure!(
        to.is_empty() || !to.iter().all(is_local) || from.iter().all(is_local),
        "other machines cannot reach a loopback address; set announce under [{section}] in the configuration"
    );
    Ok(())
}
