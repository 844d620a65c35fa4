//! By which way members are reached: dialled for who wants to ask them, through their relays, or called back.
//!
//! Relays carry only what can't go directly. Who is called through one dials back where it can, and what runs through a relay ends
//! when there is a direct connection; a transfer goes on over that.
//! Not here: neighbours, which [`super::Dialer`] chooses.

use std::io;
use std::num::NonZeroU8;
use std::sync::Arc;

use libp2p::core::ConnectedPoint;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{ConnectionId, DialError};
use libp2p::{Multiaddr, PeerId, TransportError};
use tessera_consensus::NodeId;

use super::super::handle::Visitor;
use super::super::{RELAYS_MAX, circuits};
use super::Worker;

/// Relays that are asked for the same member at a time: one more than needed, since one may be dead.
const RELAYS_ASKED: NonZeroU8 = NonZeroU8::new(2).expect("two");

/// A node whose relays are all gone keeps to few neighbours for so long: most come back.
const REACHED_MS: u64 = 60_000;

impl Worker {
    /// Dials whom nobody reached directly so far, and lets those wait no longer that were reached by a relay and not called back.
    pub(super) fn dial_relays(&mut self) {
        self.announce_held();
        for (peer, relays) in self.visitors.due(self.now_ms()) {
            // All at once: a stream to one that has no connection yet waits for it, and may find no room to say so.
            for relay in relays.iter().filter_map(circuits::relay_of) {
                let condition = PeerCondition::DisconnectedAndNotDialing;
                let dialled = self.swarm.dial(DialOpts::peer_id(relay).condition(condition).build());
                tracing::trace!(%relay, ?dialled, "dialling a relay");
            }
            let options = DialOpts::peer_id(peer).condition(PeerCondition::Disconnected).addresses(relays);
            self.dial_visit(peer, options.override_dial_concurrency_factor(RELAYS_ASKED).build());
        }
        for peer in self.visitors.settled(self.now_ms()) {
            self.visitors.reached(&peer);
        }
    }

    fn dial_visit(&mut self, peer: PeerId, options: DialOpts) {
        let connection = options.connection_id();
        self.swarm.behaviour_mut().visits.add(connection);
        self.visitors.dialled(&peer, connection);
        if let Err(error) = self.swarm.dial(options) {
            self.could_not_dial(peer, connection, &error);
        }
    }

    pub(super) fn could_not_dial(&mut self, peer: PeerId, connection: ConnectionId, error: &DialError) {
        tracing::debug!(%peer, %error, "could not connect");
        if !self.up.contains_key(&peer) {
            self.dialer.failed(&peer, self.now_ms());
        }
        let why = self.why_not(error);
        self.visitors.failed(&peer, connection, why, self.now_ms());
    }

    /// Whoever waits in vain learns it when its sender is dropped.
    pub(super) fn visit(&mut self, node: NodeId, up: Visitor) {
        let Some(peer) = self.directory.peer(&node) else { return };
        let Some(up) = self.visitors.join(&peer, up) else { return };
        if self.up.contains_key(&peer) {
            // Whoever asked no longer waiting is no matter.
            let _ = up.send(Ok(peer));
            return;
        }
        let (addresses, relays) = (self.dialer.visit(&peer, self.now_ms()), self.relays_to(&peer));
        if addresses.is_none() && relays.is_empty() {
            return;
        }
        let is_dialled = addresses.is_some() || self.dialer.is_dialling(&peer);
        self.visitors.begin(peer, up, relays, is_dialled, self.now_ms());
        if let Some(addresses) = addresses {
            let condition = PeerCondition::DisconnectedAndNotDialing;
            self.dial_visit(peer, DialOpts::peer_id(peer).condition(condition).addresses(addresses).build());
        }
        self.dial();
    }

    /// The ways through the relays at which a member waits, as it announced.
    fn relays_to(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let relays = self.announcements.relays_of(peer);
        relays.iter().filter_map(|relay| Some(circuits::through(self.directory.peer(relay)?))).collect()
    }

    /// What a person can read of it: the last cause of each attempt, by relay.
    fn why_not(&self, error: &DialError) -> String {
        let DialError::Transport(attempts) = error else { return error.to_string() };
        let cause = |error: &dyn std::error::Error| {
            let mut last = error.to_string();
            let mut next = error.source();
            while let Some(error) = next {
                last = error.to_string();
                next = error.source();
            }
            last
        };
        let attempt = |(address, error): &(Multiaddr, TransportError<io::Error>)| match circuits::relay_of(address) {
            Some(relay) => match self.directory.node(&relay) {
                Some(relay) => format!("via relay {}: {}", relay.short(), cause(error)),
                None => cause(error),
            },
            None => format!("{address}: {}", cause(error)),
        };
        attempts.iter().map(attempt).collect::<Vec<_>>().join("; ")
    }

    pub(super) fn set_relays(&mut self, mut relays: Vec<NodeId>) {
        relays.truncate(RELAYS_MAX);
        if relays != self.relays {
            self.waiting_at = self.reservations.keep(&relays);
            // They are given a moment.
            self.reached_ms = (!relays.is_empty()).then(|| self.now_ms());
            self.dialer.set_reached(!relays.is_empty());
            self.relays = relays;
            self.prefer_relays();
        }
    }

    /// Others are told of those relays alone at which this node waits, and until there is one they must find it connected.
    fn announce_held(&mut self) {
        let held: Vec<NodeId> = match self.relays.is_empty() {
            true => Vec::new(),
            false => self.reservations.held(),
        };
        if !held.is_empty() {
            self.reached_ms = Some(self.now_ms());
        }
        let is_reached = self.reached_ms.is_some_and(|at| self.now_ms().saturating_sub(at) < REACHED_MS);
        self.dialer.set_reached(is_reached);
        self.announcements.announce(&held);
    }

    /// Their keys may have changed.
    pub(super) fn prefer_relays(&mut self) {
        self.dialer.set_relays(self.relays.iter().filter_map(|relay| self.directory.peer(relay)).collect());
    }

    /// Neighbours tell each other which members wait at which relays.
    pub(super) fn exchange(&mut self, peer: PeerId) {
        while self.exchanges.try_join_next().is_some() {}
        if self.dialer.keeps(&peer) {
            self.exchanges.spawn(Arc::clone(&self.announcements).exchange(self.control.clone(), peer));
        }
    }

    /// A new connection to or from a peer. `all`: how many there are to this peer, with this one.
    pub(super) fn prefer_direct(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        endpoint: &ConnectedPoint,
        all: usize,
    ) {
        let relayed: Vec<ConnectionId> =
            self.relayed.iter().filter(|(_, other)| **other == peer).map(|(relayed, _)| *relayed).collect();
        if !endpoint.is_relayed() {
            for relayed in relayed {
                self.swarm.close_connection(relayed);
            }
            return self.visitors.reached(&peer);
        }
        self.relayed.insert(connection, peer);
        if all > relayed.len() + 1 {
            self.swarm.close_connection(connection);
        } else if endpoint.is_listener() {
            // Where it can be dialled, if at all, the behaviour knows.
            let back = self.swarm.dial(DialOpts::peer_id(peer).condition(PeerCondition::NotDialing).build());
            tracing::debug!(%peer, ?back, "incoming connection through a relay");
            self.visitors.reached(&peer);
        } else if self.config.listen.is_empty() {
            self.visitors.reached(&peer);
        } else {
            self.visitors.relayed(&peer, self.now_ms());
        }
    }
}
