//! The protocol version that a run activates. Besides what the shipped machine does, this one stores the time of each
//! command from the activation on, so a node that went on with the previous version would hold another state.

use tessera_consensus::kernel::erasure::Term;
use tessera_consensus::kernel::gates::{PROTOCOL_VERSION, PROTOCOL_VERSION_AT_FOUNDING};
use tessera_consensus::kernel::{DOMAIN, Domain, Entry, Verdict};
use tessera_consensus::state::Transaction;
use tessera_consensus::wire::DecodeError;
use tessera_federation::machine::Machine;
use tessera_storage::engine::EngineError;

/// Its number. A run reaches it one version at a time.
pub const NEXT: u32 = PROTOCOL_VERSION;
/// What an old program knows.
pub(crate) const PREVIOUS: u32 = PROTOCOL_VERSION_AT_FOUNDING;

/// The machine of a program that knows it.
pub struct NextMachine;

impl Domain for NextMachine {
    fn found(&self, parameters: &[u8], state: &mut Transaction<'_>) -> Result<(), DecodeError> {
        Machine.found(parameters, state)
    }

    fn apply(&self, entry: &Entry<'_>, state: &mut Transaction<'_>) -> Result<Verdict, EngineError> {
        if entry.protocol > PREVIOUS {
            state.put([&[DOMAIN, b'~'][..], &entry.index.0.to_le_bytes()].concat(), entry.time.0.to_be_bytes());
        }
        Machine.apply(entry, state)
    }

    fn term(&self, parameters: &[u8]) -> Result<Option<Term>, DecodeError> {
        Machine.term(parameters)
    }
}
