//! What regulators learn about disclosures and break-glass cases. Nothing here identifies a patient or a user.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::bounded::at_most;
use tessera_consensus::{SiteId, UnixMillis};

use super::check_version;
use crate::ids::{BreakGlassId, DisclosureId};
use crate::wire::{DecodeError, Format};

const VERSIONS_MAX: usize = 32;

/// A version of a governed document; 0 is the built-in default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentVersion {
    pub document_type: u8,
    pub version: u32,
}

/// The holder writes it after the disclosure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisclosureBasisPublic {
    pub version: u8,
    pub disclosure: DisclosureId,
    /// The number of a [`tessera_policy::BasisKind`].
    pub basis: u16,
    #[serde(deserialize_with = "at_most::<_, _, VERSIONS_MAX>")]
    pub documents: Vec<DocumentVersion>,
}

impl Format for DisclosureBasisPublic {
    const WHAT: &'static str = "disclosure basis";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}

/// It repeats the case's parties and time, because it may reach the ledger before the requester's notice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BreakGlassReviewPublic {
    pub version: u8,
    pub break_glass: BreakGlassId,
    pub requester: SiteId,
    pub holder: SiteId,
    /// When the case was opened, by the reviewing site's clock.
    pub opened: UnixMillis,
    pub is_by_holder: bool,
    pub is_justified: bool,
}

impl BreakGlassReviewPublic {
    pub const fn reviewer(&self) -> &SiteId {
        if self.is_by_holder { &self.holder } else { &self.requester }
    }
}

impl Format for BreakGlassReviewPublic {
    const WHAT: &'static str = "break-glass review";
    const BYTES_MAX: usize = 256;

    fn validate(&self) -> Result<(), DecodeError> {
        check_version(Self::WHAT, self.version)
    }
}
