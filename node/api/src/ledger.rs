//! The ledger's checkpoints and tiles, for exports, backups and recovery.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tessera_consensus::replica::tiles::Tile;

use crate::images::{MissingImages, WriteOff};
use crate::operation::operations;

operations! {
    /// What the commands that read the ledger need of a running node.
    pub trait LedgerApi {
        /// Wait until more entries than these are certified, and return how many are.
        #[socket("/certified", anonymous)]
        async fn await_certified(beyond: u64) -> u64;

        /// The newest certified checkpoint, as a signed note.
        #[socket("/checkpoint", anonymous)]
        blocking fn checkpoint() -> String;

        /// One tile of the log, in base64.
        #[socket("/tile", anonymous)]
        blocking fn tile(tile: Tile) -> String;

        /// Ask the other members to cosign a checkpoint.
        #[socket("/witnesses", anonymous)]
        async fn gather_witnesses(note: String) -> WitnessesDone;

        /// Ask the peers, and the nodes with these tickets, how far their ledgers are certified.
        #[socket("/recovery/survey", anonymous)]
        async fn survey(tickets: Vec<Vec<u8>>) -> SurveyAnswers;

        /// Write checkpoints of the databases, for a backup.
        #[socket("/backup/checkpoints", anonymous)]
        blocking fn write_checkpoints() -> ();

        /// Heal damaged images from a backup or the continuous copies.
        #[socket("/backup/repair", anonymous)]
        blocking fn repair(call: RepairCall) -> RepairDone;

        /// List the studies to send again after a restore.
        #[socket("/images/missing", anonymous)]
        blocking fn missing_images() -> MissingImages;

        /// Give up missing images that cannot be sent again.
        #[socket("/images/write-off")]
        blocking fn write_off_images(call: WriteOff) -> ();

        /// Count the packs that are not yet copied back as lost.
        #[socket("/images/stop-copying", anonymous)]
        blocking fn stop_copying_back() -> ();
    }
}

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

#[derive(Debug, Serialize, Deserialize)]
pub struct RepairCall {
    /// A backup directory; otherwise the regular backups and the continuous copies are used.
    pub from: Option<PathBuf>,
    pub passphrase_file: Option<PathBuf>,
    /// Whether to read all local images first.
    pub check_all: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RepairDone {
    /// How many backup directories and continuous copies could be opened.
    pub sources: usize,
    pub healed_objects: usize,
    pub healed_packs: usize,
    pub damaged_packs: usize,
    /// The UIDs of the studies that are still damaged, up to 1000.
    pub damaged_studies: Vec<String>,
    /// Whether healed objects wait for a start to be catalogued.
    pub needs_restart: bool,
    /// Why copies could not be read.
    pub failures: Vec<String>,
}
