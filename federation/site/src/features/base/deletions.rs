//! Records what was deleted after its retention period, so that neither a restore nor another site brings it back.

use serde::{Deserialize, Serialize};
use tessera_federation::ConsultationId;

use crate::Result;
use crate::catalogue::copies::CopyId;
use crate::store::{Store, tables};

tables! {
    /// A study, case, referral or evidence copy: the plan that deleted it.
    pub(crate) DELETIONS: Table<Item, Deletion> {
        number: Prefix::Deletions, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Kept, deletion: Never("it keeps the item deleted"),
    }
}

/// What can be deleted, in the order of deletion. That order is part of the disk format.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Item {
    Evidence(String, CopyId),
    Case(ConsultationId),
    Study(String),
    Referral(ConsultationId),
}

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(crate) struct Deletion {
    pub item: Item,
    pub plan: String,
    /// When the item last changed. One that has changed later was received again, and stays.
    pub changed_ms: u64,
}

/// Whether a plan has deleted an item that last changed at this time.
pub(crate) fn was_deleted(store: &Store, item: &Item, changed_ms: u64) -> Result<bool> {
    Ok(DELETIONS.get(store, item)?.is_some_and(|it| changed_ms <= it.changed_ms))
}
