//! The ledger's checkpoints and tiles, for exports, backups and recovery.

use serde::{Deserialize, Serialize};

/// A certified checkpoint with the signatures of witnesses.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct WitnessesDone {
    /// The signed note, with the core's signatures and theirs.
    pub note: String,
    /// How many of them signed, of how many who might.
    pub witnesses: u64,
    pub asked: u64,
    pub without: Vec<NoWitness>,
}

/// A member that did not sign, and why.
#[derive(Debug, Serialize, Deserialize)]
pub struct NoWitness {
    pub name: String,
    pub why: String,
}

/// How far a ledger is certified. A later epoch is always newer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    pub epoch: u32,
    pub entries: u64,
}

/// What a restored core node and its peers hold.
#[derive(Serialize, Deserialize)]
pub struct SurveyAnswers {
    pub own: Position,
    pub certified_at_ms: u64,
    /// By node name; `None` if the node did not answer.
    pub peers: Vec<(String, Option<Position>)>,
}
