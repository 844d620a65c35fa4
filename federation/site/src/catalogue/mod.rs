//! The catalogue: the index of a site's own objects and studies, its quarantine, and its working copies.
//!
//! Functions read from a [`View`](tessera_storage::engine::View) and add their changes to a batch, so that a caller
//! can combine them with vault and outbox changes in one write. [`Catalogue`] owns the engine and the locks.
//! The key layout is documented in `keys.rs`; working copies have their own table, see [`copies`].
//!
//! Invariants (DESIGN section 8, *Resends*):
//! - Receiving an object never overwrites or deletes another.
//! - A received object is exactly one of current, variant, quarantined, superseded, retired, an annotation and an
//!   algorithm's result, or it was discarded by a decision that stays on record.
//! - Only an operator moves a study to another patient. An object that names another patient under a known Study
//!   Instance UID is quarantined.

pub mod algorithms;
pub mod annotations;
mod arrival;
pub(crate) mod backlog;
pub mod cache;
pub mod copies;
mod copy_lifecycle;
pub mod corrections;
pub mod declared;
pub mod deidentified;
mod error;
mod events;
pub mod evidence;
pub(crate) mod feed;
pub(crate) mod garbled;
mod handle;
pub(crate) mod handover;
pub mod holds;
mod image_count;
pub(crate) mod infants;
mod keys;
pub mod missing;
pub mod moves;
pub mod numberings;
pub mod outside;
pub(crate) mod ownership;
mod phases;
pub mod pins;
pub mod quarantine;
mod queries;
mod queues;
mod records;
pub mod removal;
pub mod renditions;
pub(crate) mod replaced;
pub(crate) mod replay;
pub mod retired;
pub(crate) mod scan_cache;
pub(crate) mod skipped;
pub(crate) mod sources;
pub(crate) mod stated_issuers;
mod study_locks;
pub mod summary;
mod uploaded;

pub use arrival::{
    Disposition, classify, classify_and_record, classify_by_content, put_totals, quarantine_bytes, record,
    subtract_unlisted_bytes, supersede,
};
pub use error::CatalogueError;
pub use handle::Catalogue;
pub(crate) use image_count::NOT_IMAGES;
pub use image_count::{image_count, published_image_count};
pub use keys::{CATALOGUE, key, load, read, read_all, store};
pub(crate) use phases::mark_unwatched;
pub use phases::{
    QuietStudies, RECEIVING_MAX, changed_after, clear_changed, clear_unwatched, close, is_changed, mark_changed,
    put_study, reopen, reopened, unwatched_after,
};
pub(crate) use queries::{device_issuers, is_upload_issuer, is_uploaded};
pub use queries::{
    is_own, issuers, object, objects_of, objects_of_hashes, quarantined_hashes, receiving, receiving_from, series_of,
    studies_after, studies_by_date, studies_of, study, totals, unlisted_bytes, zero_padded_lengths,
};
pub use records::{
    Description, LocalPatient, ObjectRecord, Phase, Quarantine, Receipt, STUDY_OBJECTS_MAX, SeriesRecord, StudyRecord,
    Totals, patient_of,
};
pub use retired::Retirement;
pub use study_locks::StudyGuard;
