//! The pixel store: content-addressed, append-only, encrypted at rest. Knows no medicine: an object is bytes, and the
//! envelope that comes with it (the gateway's facts of receipt) is bytes too.
//!
//! ```text
//! <store>/KEY                     whether the site key is the right one (holds no key)
//! <store>/LOCK                    held by the running process
//! <store>/packs/0000000001.pack   records, appended; a large object has a pack of its own
//! <store>/cold/0000000001.stub    where an evicted pack is
//! <store>/suspect/                packs in which a backup found damage, until the store has checked them
//! <store>/incoming/               large objects and converted packs being written; emptied at start
//! <store>/partial/<hash>/         objects being received in groups: plan, body, progress; survive a kill
//! ```
//!
//! Promises:
//! 1. Success means durable: one fdatasync of the pack, which many callers share. The index in the engine is a cache.
//! 2. A pack explains itself: from packs and site key alone, index and catalogue are made again. So each receipt of
//!    an object is a record of its own, also when the content was here before.
//! 3. Nothing that may be a record is destroyed by a start, and a damaged record hides no other.
//! 4. Neither content nor envelopes stand in clear in any file; a wrong key is told from damage.
//! 5. The disk is never filled: new objects are refused at a watermark, and a full disk leaves no harm.
//!
//! Hashes and lengths of objects, also compressed, do stand in clear: who steals a disk can confirm that
//! it holds an object that he has.

mod appender;
mod blanking;
mod blocks;
mod carried;
mod census;
mod checkpoint;
mod cold;
mod compression;
mod conversion;
mod core;
mod damages;
mod draft;
mod error;
mod hash;
mod index;
#[doc(hidden)]
pub mod internal;
mod inventory;
mod keyfile;
mod large;
mod moved;
mod pack;
mod partial;
mod read;
mod reclaim;
mod reconversion;
mod record;
mod recovery;
mod redaction;
mod remnants;
mod repair;
mod restored;
mod restoring;
mod salvage;
mod scope;
mod scrub;
mod seal;
mod settlement;
mod store;
mod survey;
mod tally;
mod walk;
mod watch;

pub use appender::{Completion, Receipt};
pub use cold::{ColdTier, PackCopy, Stub};
pub use compression::{ChoosePacking, Packing};
pub use conversion::Conversion;
pub use error::{Damage, DamageKind, StoreError};
pub use hash::{
    GROUP_BYTES, HashAlgorithm, OBJECT_BYTES_MAX, ObjectHash, ParseHashError, group_bytes, group_count, group_hash,
    verify_groups,
};
pub use index::OBJECTS;
pub use inventory::{Flaw, Inventory, Selection};
pub use large::LargeWriter;
pub use partial::{Partial, PartialInfo};
pub use read::{ObjectReader, READ_BYTES_MAX};
pub use reclaim::{Pace, PackUsage};
pub use record::{Place, ReceiptId, RecordKind};
pub use recovery::{OnRecovered, Recovered, RecoveryReport};
pub use redaction::Redaction;
pub use remnants::PackRecords;
pub use restoring::{IndexedPack, Restoring};
pub use salvage::{Salvage, Salvaged, Tail};
pub use scrub::{ScrubCursor, ScrubReport};
pub use seal::SiteKey;
pub use store::{ENVELOPE_BYTES_MAX, PixelStore, SMALL_OBJECT_BYTES_MAX, StoreOptions, StoreStats};
pub use survey::{DamagedPack, SURVEYED_PACKS_MAX, Space};
pub use tally::{Backlog, Savings};

#[cfg(test)]
mod tests;
