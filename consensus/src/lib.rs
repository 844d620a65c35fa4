//! The agreeing plane of Tessera: ledger vocabulary, the kernel of the replicated machine, Raft, certification
//! and following. Generic over the domain machine that is nested under its own key prefix; knows no medicine.
//!
//! Start with [`wire::v1`] (what is signed and hashed), then [`kernel`] (what a command does), [`replica`] (how a
//! node keeps the ledger and its state), [`certify`] and [`follow`] (how a ledger becomes believable elsewhere).
//! Everything here is synchronous and without IO except the storage engine, but for `raft` (openraft's shell,
//! generic over its runtime) and `grpc` (feature `grpc`: the core's network).

// Tests beside the code share the world of those in `tests/`, which names this crate from outside.
#[cfg(test)]
extern crate self as tessera_consensus;

pub mod audit;
pub mod certify;
pub mod checkpoint;
pub mod clock;
pub mod digest;
pub mod evidence;
pub mod follow;
#[cfg(feature = "grpc")]
pub mod grpc;
pub mod ids;
#[doc(hidden)]
pub mod internal;
pub mod kernel;
pub mod keys;
pub mod merkle;
pub mod places;
pub mod raft;
pub mod recovery;
pub mod replica;
pub mod state;
pub mod wire;
pub mod witness;

pub use ids::{
    Epoch, FederationId, Hash, Incarnation, Lane, LedgerIndex, LedgerSize, NodeId, Sequence, SiteId, Stream, UnixMillis,
};

/// A poisoned lock means that a writer panicked half-way; the engine still holds a whole prefix, and the panic
/// itself stops the node, so readers may go on until then.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
