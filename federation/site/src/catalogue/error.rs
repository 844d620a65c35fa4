//! The error of catalogue operations.

use tessera_storage::engine::EngineError;

use super::STUDY_OBJECTS_MAX;
use crate::message;

/// Why the catalogue could not be read or changed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CatalogueError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(
        "a catalogue record is corrupt: stop the node and restore its directory from backup; keep the database, \
         because it also contains commands not yet submitted to the ledger"
    )]
    Damaged,
    #[error("a study has more than {STUDY_OBJECTS_MAX} objects")]
    TooLarge,
    #[error("the study has no objects")]
    EmptyStudy,
    #[error("images arrived while it was being corrected; run the command again")]
    ChangedDuringCorrection,
    #[error("the working copy was evicted during the fetch; fetch it again")]
    CopyEvicted,
    #[error("{}", message!("the working copy has {present} of {listed} objects; fetch it again"))]
    CopyIncomplete { present: usize, listed: usize },
}
