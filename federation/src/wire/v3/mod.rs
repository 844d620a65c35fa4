//! The formats that protocol 3 adds. Under earlier protocols the machine rejects its kinds as unknown.

mod audit;
mod index_keys;
mod journal;
mod storage;

use tessera_consensus::wire::v1::Kind;

pub use audit::AuditDigestPublic;
pub use index_keys::{
    Commitment, Dealing, KeyBackupPublic, KeyConfirmationPublic, KeyDealingPublic, PartialEvaluation,
};
pub use journal::{JOURNAL_SEALED_BYTES_MAX, JournalEntryPublic};
pub use storage::{
    LISTED_MAX, OBJECT_BYTES_MAX, PIECE_BYTES_MAX, Piece, StorageRefusal, StorageReply, StorageRequest, is_object_name,
};

/// The protocol version from which these kinds take effect.
pub const PROTOCOL: u32 = 3;
/// The first field of every ledger format in this module.
pub const VERSION: u8 = 3;

/// An entry of its author's restriction journal.
pub const JOURNAL_ENTRY: Kind = Kind(281);
/// A node's contribution to generating or resharing a year's index key.
pub const KEY_DEALING: Kind = Kind(282);
/// A holder's verdicts on the shares that it was dealt.
pub const KEY_CONFIRMATION: Kind = Kind(283);
/// Whether a holder has a backup.
pub const KEY_BACKUP: Kind = Kind(284);
pub const INDEX_KEY_KINDS: [Kind; 3] = [KEY_DEALING, KEY_CONFIRMATION, KEY_BACKUP];
/// The SM3 digest that goes with an audit anchor.
pub const AUDIT_DIGEST: Kind = Kind(295);

pub const KINDS: &[(Kind, &str)] = &[
    (JOURNAL_ENTRY, "journal entry"),
    (KEY_DEALING, "key dealing"),
    (KEY_CONFIRMATION, "key confirmation"),
    (KEY_BACKUP, "key backup"),
    (AUDIT_DIGEST, "audit digest"),
];

/// The name of a kind of any protocol up to this one.
pub fn kind_name(kind: Kind) -> Option<&'static str> {
    super::v2::kind_name(kind).or_else(|| KINDS.iter().find(|(known, _)| *known == kind).map(|(_, name)| *name))
}
