//! The SM3 digest of a node's audit records. It is an entry of its own, because the anchor's format is frozen.

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};

use super::VERSION;
use crate::wire::{DecodeError, Format};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditDigestPublic {
    pub version: u8,
    pub site: SiteId,
    /// The start of the anchor's period.
    pub from: UnixMillis,
    /// It covers the records with the numbers `first..end`.
    pub first: u64,
    pub end: u64,
    /// Starts as zeros. Each record replaces it with the SM3 hash of it and the record.
    pub sm3: [u8; 32],
}

impl Format for AuditDigestPublic {
    const WHAT: &'static str = "audit digest";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        match self.version {
            VERSION if self.first < self.end => Ok(()),
            VERSION => Self::invalid("it covers no record"),
            got => Err(DecodeError::UnknownVersion { what: Self::WHAT, got }),
        }
    }
}
