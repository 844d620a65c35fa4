//! The keys and the value encoding of the table [`CATALOGUE`]. Both are frozen.
//!
//! A value is a version byte followed by canonical postcard. UIDs contain no NUL and have at most 64 characters.
//! The node's engine encrypts all values, the patient ID in `p` keys and the subject in `m` keys. A scan can therefore
//! select a whole patient ID or its leading zeros, but no other part of it.
//!
//! | Key | Content |
//! | --- | --- |
//! | `o<sop>`, `v<sop>\0<hash>`, `z<sop>\0<hash>` | Current object, variant, superseded object |
//! | `q<received><hash>` | Quarantined object |
//! | `h<hash><received>`, `h` | Index of quarantined objects by hash (no value), and the marker that it is complete |
//! | `a<length><key><time>`, `g<key>` | Decision on an item, discarded item awaiting deletion: [`super::quarantine`] |
//! | `s<study>`, `r<study>\0<series>` | Study, series |
//! | `i<study>\0<series>\0<sop>` | Index of a study's objects |
//! | `p<issuer>\0<id>\0<study>`, `d<date>\0<study>` | Indexes of studies by patient and by date |
//! | `w<study>`, `R<study>` | Study that is still receiving; one that was reopened without a new object |
//! | `A<study>`, `K<study>` | Study that has changed since it was assessed; since the consultations looked at it |
//! | `O<study>`, `O<study>\0<sop>` | Another site's study and object that left as a marked copy: [`super::outside`] |
//! | `D<study>`, `E<device>`, `F<study>` | Harvested studies: [`super::declared`] |
//! | `X`, `Y` | Retired objects: [`super::retired`]; reports that a move keeps: [`super::moves`] |
//! | `M`, `N` | Studies that were fetched, and objects saved into them: [`super::annotations`] |
//! | `Z` | Emptied studies: [`super::removal`]; algorithms' names and documents; studies that may be annotations |
//! | `ZA` | Algorithms, their jobs and results: [`super::algorithms`] |
//! | `H` | The harvests' settings and progress, what each PACS last said of a study, [`super::cache`], the backlog |
//! | `I`, `n`, `u` | The node's search index; totals; quarantined bytes from unlisted senders |
//! | `c`, `k` | Disclosure holds: [`super::holds`] |
//! | `e`, `t`, `j<site>` | A study's attributes, a site's issuer: [`super::summary`]; an infant's age: `infants` |
//! | `m`, `Q` | Log of corrections: [`super::corrections`]; feed of changed studies and patients |
//! | `x`, `y`, `l` | Objects received but not yet catalogued, kept by the node's crash recovery |
//! | `b<sender>`, `f<sender>\0<note>` | A sender's character sets and wrong declarations, kept by the node's ingest |

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::wire::{decode, encode};
use tessera_storage::engine::{Batch, Table, View};

use super::{CatalogueError, ObjectRecord};

pub const CATALOGUE: Table = "catalogue";
/// The version byte of every value.
const VERSION: u8 = 1;
const RECORD_BYTES_MAX: usize = 64 * 1024;
/// Records that a scan reads at a time.
pub(super) const PAGE: usize = 1024;

/// Builds a key from its kind and NUL-separated parts.
pub fn key(kind: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = vec![kind];
    key.extend_from_slice(&parts.join(&0));
    key
}

/// Builds one of the harvests' keys. Kinds 0 to 24, 32 to 40, 88 and 89 are taken, some of them by modules that
/// build their own.
pub(super) fn harvest_key(kind: u8, parts: &[&str]) -> Vec<u8> {
    [&[b'H', kind], parts.join("\0").as_bytes()].concat()
}

pub(super) fn object_key(sop: &str) -> Vec<u8> {
    key(b'o', &[sop.as_bytes()])
}

pub(super) fn study_key(study: &str) -> Vec<u8> {
    key(b's', &[study.as_bytes()])
}

pub(super) fn receiving_key(study: &str) -> Vec<u8> {
    key(b'w', &[study.as_bytes()])
}

pub(super) fn variant_key(record: &ObjectRecord) -> Vec<u8> {
    key(b'v', &[record.description.sop_instance.as_bytes(), &record.hash])
}

pub(super) fn quarantine_key(record: &ObjectRecord) -> Vec<u8> {
    [&b"q"[..], &record.receipt.received_ms.to_be_bytes(), &record.hash].concat()
}

pub(super) fn superseded_key(record: &ObjectRecord) -> Vec<u8> {
    key(b'z', &[record.description.sop_instance.as_bytes(), &record.hash])
}

/// Returns the key in the hash index for a quarantine key, or `None` for a variant's key.
pub(super) fn hash_index_key(item_key: &[u8]) -> Option<Vec<u8>> {
    let (received, hash) = item_key.strip_prefix(b"q")?.split_first_chunk::<8>()?;
    Some([&b"h"[..], hash, received].concat())
}

/// Encodes a value and adds it to the batch.
pub fn store<T: Serialize>(batch: &mut Batch, key: Vec<u8>, value: &T) {
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&encode(value));
    batch.put(CATALOGUE, key, bytes);
}

/// Decodes a stored value.
pub fn load<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, CatalogueError> {
    let (version, value) = bytes.split_first().ok_or(CatalogueError::Damaged)?;
    if *version != VERSION {
        return Err(CatalogueError::Damaged);
    }
    decode("catalogue record", value, RECORD_BYTES_MAX).map_err(|_| CatalogueError::Damaged)
}

/// Reads and decodes the value under a key.
pub fn read<T: Serialize + DeserializeOwned>(view: &dyn View, key: &[u8]) -> Result<Option<T>, CatalogueError> {
    view.get(CATALOGUE, key)?.map(|bytes| load(&bytes)).transpose()
}

/// Reads and decodes at most `limit` values whose keys start with `prefix`.
pub fn read_all<T: Serialize + DeserializeOwned>(
    view: &dyn View,
    prefix: &[u8],
    limit: usize,
) -> Result<Vec<T>, CatalogueError> {
    view.scan_prefix(CATALOGUE, prefix, limit)?.iter().map(|(_, value)| load(value)).collect()
}
