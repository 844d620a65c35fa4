//! An entry of a node's restriction journal. Other nodes learn its author, time and size, and nothing else.

use serde::{Deserialize, Serialize};

use super::VERSION;
use crate::wire::{DecodeError, Format};

pub const JOURNAL_SEALED_BYTES_MAX: usize = 16 * 1024;

/// The ciphertext is in the public part, because the state must keep it: sealed bodies are pruned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntryPublic {
    pub version: u8,
    /// Unique for its author. It must not be a counter, which a restored node would reuse.
    pub id: [u8; 16],
    #[serde(with = "serde_bytes")]
    pub sealed: Vec<u8>,
}

impl JournalEntryPublic {
    pub const fn new(id: [u8; 16], sealed: Vec<u8>) -> Self {
        Self { version: VERSION, id, sealed }
    }
}

impl Format for JournalEntryPublic {
    const WHAT: &'static str = "journal entry";
    const BYTES_MAX: usize = JOURNAL_SEALED_BYTES_MAX + 32;

    fn validate(&self) -> Result<(), DecodeError> {
        match (self.version, self.sealed.len()) {
            (VERSION, 1..=JOURNAL_SEALED_BYTES_MAX) => Ok(()),
            (VERSION, _) => Self::invalid("a journal entry has between 1 byte and 16 KiB"),
            (got, _) => Err(DecodeError::UnknownVersion { what: Self::WHAT, got }),
        }
    }
}
