//! Whether commands would take effect, before they are in the ledger: asked by the core node that takes them and by those that it
//! proposes them to.
//!
//! Commands come many together, of few origins: what several of them need of the state is read once, and decoded once. So one of
//! these is for the commands at hand and not to be kept. Not here: the rules ([`kernel`]), which decide again where a command is
//! applied.

use std::sync::Arc;

use tessera_storage::engine::EngineError;

use super::{Replica, ReplicaError};
use crate::ids::{Hash, LedgerIndex};
use crate::kernel::{self, NodeRecord, Outcome, Refusal};
use crate::state::Transaction;
use crate::wire::DecodeError;
use crate::wire::v1::{Command, Submission};

/// Why a submission is not taken.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("refused: {0:?}")]
    Refused(Refusal),
    #[error("the sequence number was already used for another command, {applied} at {index:?}: open a new incarnation")]
    Conflict { index: LedgerIndex, applied: Hash },
    #[error("already in the ledger at {index:?}")]
    AlreadyApplied { index: LedgerIndex, outcome: Outcome },
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Replica(#[from] ReplicaError),
}

/// See the module's header.
pub struct Judging<'r> {
    pub(super) replica: &'r Replica,
    pub(super) state: Transaction<'r>,
}

impl Judging<'_> {
    pub const fn state(&self) -> &Transaction<'_> {
        &self.state
    }

    /// Verifies the signatures of these commands together, before they are judged one by one ([`kernel::verify_ahead`]).
    pub fn verify_ahead<'c>(&self, commands: impl Iterator<Item = &'c Command>) -> Result<(), EngineError> {
        kernel::verify_ahead(self.replica.federation, commands, &self.state, &self.replica.verified)
    }

    /// Whether the state lets `submission` in, and that it is the next of its stream or behind it. What it knows of the origin.
    pub fn check(&self, submission: &Submission) -> Result<Arc<NodeRecord>, CheckError> {
        submission.validate()?;
        let (replica, body) = (self.replica, &submission.command.body);
        let admitted = kernel::admit(replica.federation, &submission.command, &self.state, &replica.verified)?;
        let origin = admitted.map_err(CheckError::Refused)?;
        if body.sequence < kernel::next_sequence(&self.state, &body.stream)?
            && let Some(placed) = replica.placed(&body.stream, body.sequence)?
        {
            return Err(match placed.command == submission.command.hash() {
                true => CheckError::AlreadyApplied { index: placed.index, outcome: placed.outcome },
                false => CheckError::Conflict { index: placed.index, applied: placed.command },
            });
        }
        Ok(origin)
    }

    /// Whether its origin signed what a leader has taken. Its keys may have changed since: on that, and on all else, the machine
    /// decides, alike everywhere, and no core node keeps it out of its log.
    pub fn check_taken(&self, Submission { command, .. }: &Submission) -> Result<(), CheckError> {
        let Replica { federation, verified, .. } = self.replica;
        let Err(refusal) = kernel::signer(*federation, command, &self.state, verified)? else { return Ok(()) };
        let origin = kernel::node(&self.state, &command.body.stream.node)?;
        match refusal {
            Refusal::BadSignature if origin.is_some_and(|origin| origin.has_signed(*federation, command)) => Ok(()),
            refusal => Err(CheckError::Refused(refusal)),
        }
    }
}
