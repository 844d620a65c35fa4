//! The tables that the node's crates read and write. [`Table::holding`](super::Table::holding) gives a [`NodeValue`]
//! its type.

use serde_bytes::ByteBuf;
use tessera_consensus::{Epoch, SiteId};

use super::{NodeValue, tables};

/// The slots of each ring: about a hundred days of a large hospital's feed.
pub const RECEIPTS_MAX: u64 = 2_000_000;

tables! {
    /// The digest of an HL7 message or of a JSON row's key: its sender's site.
    pub RECEIPT_SITES: Table<[u8; 32], ([u8; 32], SiteId)> {
        number: 544, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("its slot is used again"),
    }
    /// Whether the operator agrees that the existing archive is compressed.
    pub COMPRESSION_AGREED: Table<(), bool> {
        number: 630, scope: Node, key: Fixed(b"agreed"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// How many bytes of the existing archive were compressed, and how many that freed.
    pub COMPRESSION_PROGRESS: Table<(), (u64, u64)> {
        number: 631, scope: Node, key: Fixed(b"progress"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// Epoch: whether this node is a voter in it.
    pub VOTER: Table<Epoch, NodeValue> {
        number: Prefix::Voter, scope: Federation, key: By(seat_name), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each epoch"),
    }
    /// AE title: the registered DICOM device.
    pub DEVICES: Table<str, NodeValue> {
        number: Prefix::Devices, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: When("the device is removed"),
    }
    /// An HL7 message that awaits review or its study: its summary.
    pub HL7_KEPT: Table<[u8; 8], NodeValue> {
        number: Prefix::Hl7Kept, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("it is applied, discarded or evicted"),
    }
    /// An HL7 message that awaits review or its study: its bytes.
    pub HL7_KEPT_MESSAGES: Table<[u8; 8], ByteBuf> {
        number: Prefix::Hl7KeptMessages, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("it is applied, discarded or evicted"),
    }
    /// How many HL7 messages were deleted unreviewed to make room.
    pub HL7_EVICTED: Table<(), u64> {
        number: 765, scope: Node, key: Fixed(b"count"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("no message awaits review"),
    }
    /// An HL7 message's digest: that it was applied.
    pub HL7_RECEIPTS: Table<[u8; 32], ()> {
        number: Prefix::Hl7Receipts, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("its slot is used again"),
    }
    /// Slot: the digest of an applied HL7 message.
    pub HL7_RECEIPT_RING: Table<u64, [u8; 32]> {
        number: Prefix::Hl7ReceiptRing, scope: Node, key: By(|it| it.to_be_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal, deletion: When("its slot is used again"),
    }
    /// How many digests of HL7 messages were ever written.
    pub HL7_RECEIPT_COUNT: Table<(), u64> {
        number: Prefix::Hl7ReceiptRing, scope: Node, key: Fixed(b"count"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// The digest of a JSON row's key: the time and stage of its last applied state.
    pub ROW_VERSIONS: Table<[u8; 32], NodeValue> {
        number: Prefix::RowVersions, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("its slot is used again"),
    }
    /// Slot: the digest of a JSON row's key.
    pub ROW_VERSION_RING: Table<u64, [u8; 32]> {
        number: Prefix::RowVersionRing, scope: Node, key: By(|it| it.to_be_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal, deletion: When("its slot is used again"),
    }
    /// How many digests of JSON rows were ever written.
    pub ROW_VERSION_COUNT: Table<(), u64> {
        number: Prefix::RowVersionRing, scope: Node, key: Fixed(b"count"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// The name of a [`VOTER`] record, for the commands that open only the vault.
pub fn seat_name(epoch: &Epoch) -> Vec<u8> {
    [b"seat".as_slice(), &epoch.0.to_be_bytes()].concat()
}
