//! Who can compute the index keys, as part of the node's status.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use tessera_site::text::Message;
use tessera_site::{in_english, message};

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct IndexKeys {
    /// Whether the core holds new keys in shares.
    pub is_approved: bool,
    /// The first year whose key each core node holds whole. Such years last until `protected_from`.
    pub exposed_from: Option<u16>,
    pub protected_from: Option<u16>,
    /// The years whose key is being generated or reshared.
    pub pending_years: Vec<u16>,
    /// One entry, unless years have different holders.
    pub sharings: Vec<KeySharing>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct KeySharing {
    /// The holders that a lookup needs.
    pub needed: usize,
    /// The active nodes that have confirmed their share.
    pub holders: Vec<KeyHolder>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct KeyHolder {
    pub name: String,
    /// As the node last reported: a backup or a continuous copy of the past 30 days.
    pub has_backup: bool,
}

impl IndexKeys {
    /// Which years are protected, in one line.
    pub fn coded_summary(&self) -> Message {
        match (self.exposed_from, self.protected_from) {
            (_, None) => "all years are exposed: each core node holds their keys whole".into(),
            (None, Some(_)) => "all years are protected: no node holds a whole key".into(),
            (Some(first), Some(from)) if first + 1 >= from => message!("protected from {from}; {first} stays exposed"),
            (Some(first), Some(from)) => message!("protected from {from}; {first} to {} stay exposed", from - 1),
        }
    }

    in_english!(summary(&self) -> String = coded_summary);
}
