//! The federation's network (feature `net`): libp2p over TCP, noise and yamux, and the drivers that run the
//! protocols over it. Decides nothing: what a peer says goes to the machines without input or output.
//!
//! - [`Net::start`] opens the door: it admits exactly the active members, by the transport key that the ledger knows
//!   of them, and keeps connections to some that can be reached. Who dialled makes no difference afterwards.
//! - [`NetHandle`] asks ([`PeerRequest`]), gossips and opens streams, to whoever is connected or can be reached;
//!   [`NetEvent`] is what comes in.
//! - [`Server`] and [`fetch()`] run retrievals ([`crate::retrieve`]) over streams. A [`TransferControl`] lets readers
//!   decide what comes first.
//! - A member that nobody can dial waits at [relays](RelayBudget); connections through those are like all others.
//!
//! Bounds: every queue has a named length; when one is full, requests are answered *busy*, gossip and streams are
//! dropped (the sender asks again), word of a peer's garbage is dropped, and only `PeerUp` and `PeerDown` wait, for they are as few as connections.

mod announcements;
mod bandwidth;
mod behaviour;
mod circuits;
mod codec;
mod control;
mod dialer;
mod directory;
mod doorstep;
mod fetch;
mod floods;
mod frames;
mod handle;
mod holder_extensions;
mod lane;
mod messages;
pub mod proxy;
mod pump;
mod relay;
mod reservations;
mod serve;
mod signals;
mod steering;
mod streams;
mod visitors;
mod visits;
mod wire;
mod worker;

pub use bandwidth::BandwidthLimit;
pub use control::{Compression, Downloads, Interrupted, TransferControl};
pub use fetch::{Fetch, ObjectSink, fetch, fetch_controlled, fetch_through};
pub use handle::{GossipVerdict, Net, NetError, NetEvent, NetHandle, ReplySender, StartError, Verdict};
pub use relay::RelayBudget;
pub use reservations::Reservation;
pub use serve::{Changes, HolderHost, Server, Uploads};
pub use streams::PeerStream;
pub use wire::{PeerReply, PeerRequest, RequestRefusal};

use std::collections::BTreeMap;

use tessera_consensus::keys::PublicKey;
use tessera_consensus::{FederationId, NodeId};

/// Certified checkpoints and small blocks: what one gossip message may hold.
pub const GOSSIP_BYTES_MAX: usize = 128 * 1024;
/// Events that wait for the node.
pub const EVENTS_MAX: usize = 1024;
/// Orders of the node that wait for the network.
pub const COMMANDS_MAX: usize = 256;
/// Requests of others that wait for the node's answer, of up to 4 MiB each; more are answered *busy*.
pub const REQUESTS_WAITING_MAX: usize = 64;
/// Of them, of one member.
const REQUESTS_OF_MEMBER_MAX: usize = 16;
/// Gossip messages that wait for the node's verdict; more are dropped.
pub const GOSSIP_WAITING_MAX: usize = 256;
/// Requests that one connection carries at a time, both ways together.
pub const REQUESTS_PER_CONNECTION_MAX: usize = 16;
/// How long a request may take.
pub const REQUEST_TIMEOUT_MS: u64 = 10_000;
/// Where no more members than these can be reached, all are connected with all.
pub const DIALLED_PEERS_MAX: usize = 32;
/// Of more, each node keeps so many connected, and about as many others choose it.
pub const NEIGHBOURS: usize = 4;
/// Relays that one node names.
pub const RELAYS_MAX: usize = 8;
/// How long a connection to any other stays when nothing more is asked or fetched over it.
pub const VISIT_IDLE_MS: u64 = 60_000;
/// How long who wants to ask one waits until it is connected.
pub const VISIT_TIMEOUT_MS: u64 = 5_000;
/// A direct connection has so long before relays are asked too.
pub const DIRECT_HEAD_START_MS: u64 = 1_000;
/// Connections that others may hold open here.
pub const INBOUND_CONNECTIONS_MAX: u32 = 4_096;
/// Connections that are being set up by strangers, until their key is known.
pub const HANDSHAKES_MAX: u32 = 256;
/// Of them, from one address: several hospitals may be behind one.
const HANDSHAKES_OF_ADDRESS_MAX: usize = 64;
/// How long a handshake may take.
pub const HANDSHAKE_TIMEOUT_MS: u64 = 10_000;
/// How often a quiet connection is tried, which also keeps translators from forgetting it.
pub const PING_INTERVAL_MS: u64 = 15_000;

/// A member as the network needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its transport key: who proves to hold it is this member.
    pub transport: PublicKey,
    /// The one before, if it has changed: with that it may only follow the ledger, which tells it of the change,
    /// and read its copy at a partner.
    pub earlier: Option<PublicKey>,
    /// libp2p multiaddresses; empty when it only dials out.
    pub addresses: Vec<String>,
}

/// What the network is started with.
#[derive(Clone, Debug)]
pub struct NetConfig {
    pub federation: FederationId,
    pub node: NodeId,
    /// Seed of this node's transport key.
    pub transport_seed: [u8; 32],
    /// Multiaddresses to listen on, such as `/ip4/0.0.0.0/tcp/4001`; empty: only dial out.
    pub listen: Vec<String>,
    /// Addresses that the operator knows beside those in the ledger.
    pub extra_addresses: BTreeMap<NodeId, Vec<String>>,
    /// The way out, where there is no other.
    pub proxy: Option<proxy::Proxy>,
    /// What this node carries for others that can't reach each other; `None`: nothing.
    pub relay: Option<RelayBudget>,
}
