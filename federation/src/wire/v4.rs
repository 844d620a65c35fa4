//! Protocol 4. It adds the assignment of records, and site messages and keys of governed documents that older nodes refuse.
//! It also limits open proposals by scope instead of by node.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::bounded::at_most;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{NodeId, SiteId};
use tessera_policy::ConsentId;

use super::v1::Tag;
use super::{DecodeError, Format};

/// The protocol version from which they may be written.
pub const PROTOCOL: u32 = 4;
/// The first field of every ledger format in this module.
const VERSION: u8 = 4;

/// Hands records of a site that has moved to its new node.
pub const ASSIGNMENT: Kind = Kind(296);
/// Tags in one assignment, and consents.
pub const ASSIGNED_MAX: usize = 400;

/// The name of a kind of any protocol up to this one.
pub fn kind_name(kind: Kind) -> Option<&'static str> {
    if kind == ASSIGNMENT { Some("assignment") } else { super::v3::kind_name(kind) }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssignmentPublic {
    version: u8,
    pub site: SiteId,
    pub to: NodeId,
    #[serde(deserialize_with = "at_most::<_, _, ASSIGNED_MAX>")]
    pub tags: Vec<Tag>,
    #[serde(deserialize_with = "at_most::<_, _, ASSIGNED_MAX>")]
    pub consents: Vec<ConsentId>,
}

impl AssignmentPublic {
    pub const fn new(site: SiteId, to: NodeId, tags: Vec<Tag>, consents: Vec<ConsentId>) -> Self {
        Self { version: VERSION, site, to, tags, consents }
    }
}

impl Format for AssignmentPublic {
    const WHAT: &'static str = "assignment";
    const BYTES_MAX: usize = 30 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        match self.version {
            VERSION => Ok(()),
            got => Err(DecodeError::UnknownVersion { what: Self::WHAT, got }),
        }
    }
}
