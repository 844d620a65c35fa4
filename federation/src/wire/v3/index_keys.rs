//! Threshold index keys: the entries that share a year's key among the core, and a holder's answer to a lookup.

use serde::{Deserialize, Serialize};
use tessera_consensus::Hash;
use tessera_consensus::checkpoint::CORE_MEMBERS_MAX;
use tessera_consensus::wire::bounded::at_most;

use super::VERSION;
use crate::wire::v1::{EvaluatedYear, HpkeSealed};
use crate::wire::{DecodeError, Format};

/// The threshold of the largest core.
const THRESHOLD_MAX: usize = 3;
/// The dealings of an installed key and those of its next round.
const VERDICTS_MAX: usize = THRESHOLD_MAX + CORE_MEMBERS_MAX;

/// A Feldman commitment: a polynomial's coefficients times the generator, the constant term first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Commitment(#[serde(deserialize_with = "at_most::<_, _, THRESHOLD_MAX>")] pub Vec<[u8; 32]>);

/// One secret, split among the holders of a round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dealing {
    pub commitment: Commitment,
    /// A Schnorr signature by the secret. Without it the last dealer could cancel the others' secrets.
    #[serde(with = "serde_bytes")]
    pub proof: Vec<u8>,
    /// In the order of the holders; `None` for one whose sealing key is unusable.
    #[serde(deserialize_with = "at_most::<_, _, CORE_MEMBERS_MAX>")]
    pub shares: Vec<Option<HpkeSealed>>,
}

/// The sealed shares are in the public part, so that the state keeps them for nodes that were offline or restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyDealingPublic {
    pub version: u8,
    pub year: u16,
    pub round: Hash,
    pub dealing: Dealing,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyConfirmationPublic {
    pub version: u8,
    pub year: u16,
    /// The IDs of dealings, and whether the author's share in each is valid.
    #[serde(deserialize_with = "at_most::<_, _, VERDICTS_MAX>")]
    pub verdicts: Vec<(Hash, bool)>,
}

/// Whether the author has a recent backup, and so a copy of the key that opens its shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyBackupPublic {
    pub version: u8,
    pub has_backup: bool,
}

/// One year of a request, evaluated with one share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartialEvaluation {
    pub year: u16,
    /// Names the sharing, so that an asker whose ledger is behind a resharing can still verify the answer.
    pub commitment: Commitment,
    /// Among the holders, from 0.
    pub position: u8,
    pub evaluated: EvaluatedYear,
}

fn check_version(what: &'static str, got: u8) -> Result<(), DecodeError> {
    if got == VERSION { Ok(()) } else { Err(DecodeError::UnknownVersion { what, got }) }
}

impl Format for KeyDealingPublic {
    const WHAT: &'static str = "key dealing";
    const BYTES_MAX: usize = 2_048;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}

impl Format for KeyConfirmationPublic {
    const WHAT: &'static str = "key confirmation";
    const BYTES_MAX: usize = 512;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}

impl Format for KeyBackupPublic {
    const WHAT: &'static str = "key backup";
    const BYTES_MAX: usize = 2;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}
