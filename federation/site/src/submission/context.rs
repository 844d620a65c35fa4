//! What a command was about, and who is told its outcome.

use serde::{Deserialize, Serialize};
use tessera_consensus::Lane;
use tessera_consensus::kernel::Rejection;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::wire::{DecodeError, decode, encode};
use tessera_federation::machine::rejections;
use tessera_federation::outbox::{Draft, MATTER_BYTES_MAX, Settled};
use tessera_federation::wire::v1::Tag;
use tessera_policy::{ConsentId, Identifier};

use crate::Result;

/// Stored with a command in the outbox, so the order of variants and fields is part of the disk format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum CommandContext {
    Study {
        study: String,
        tag: Tag,
    },
    Link {
        local: Identifier,
        other: Identifier,
    },
    /// No service needs the outcome.
    None,
    Consent {
        consent: ConsentId,
        is_revocation: bool,
    },
    Unlink {
        local: Identifier,
        other: Identifier,
    },
    Assessment {
        study: String,
    },
}

impl CommandContext {
    /// A command with this context.
    pub fn draft(&self, lane: Lane, kind: Kind, public: Vec<u8>, sealed: Option<Vec<u8>>) -> Draft {
        Draft { lane, kind, public, sealed, matter: encode(self) }
    }

    pub fn of(settled: &Settled) -> Result<Self, DecodeError> {
        decode("command context", &settled.matter, MATTER_BYTES_MAX)
    }
}

/// A service that acts on the outcomes of its commands.
pub trait OutcomeHandler: Send + Sync + 'static {
    /// Runs after the ledger has grown, before the outcomes in its new part are reported. It may block.
    fn before_outcomes(&self) -> Result<()> {
        Ok(())
    }

    /// Called for every command of this node once its entry is certified, and again after a crash or an error. Writes
    /// need not be awaited: the outbox deletes the command in a later write to the same engine.
    fn on_outcome(&self, context: &CommandContext, settled: &Settled) -> Result<()>;
}

/// Whether a command was rejected because another record took its slot or ended its predecessor first. Such a command
/// is rebuilt and submitted again.
pub(crate) fn is_conflict(rejection: Rejection) -> bool {
    matches!(rejection, rejections::TAG_TAKEN | rejections::PRESENCE_TAKEN | rejections::ENDED_BEFORE)
}
