//! Describes an object of a working copy from its verified first bytes, before its pixels have arrived.

use bytes::Bytes;
use tessera_base::cache::Cache;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::TransferSyntax;
use tessera_federation::wire::v1::{ManifestObject, ObjectContent};
use tessera_site::catalogue::ObjectRecord;
use tessera_site::catalogue::copies::{self, CopyId};

use crate::ingest::charset_policy;
use crate::{Archive, describe, pixel_layout};

const UNDEFINED_LENGTH: [u8; 4] = [0xFF; 4];
const SEQUENCE_DELIMITER: [u8; 8] = [0xFE, 0xFF, 0xDD, 0xE0, 0, 0, 0, 0];
/// The length and the value of a placeholder.
const TWO_BYTES_LITTLE: [u8; 6] = [2, 0, 0, 0, 0, 0];
const TWO_BYTES_BIG: [u8; 6] = [0, 0, 0, 2, 0, 0];

const CACHED_BYTES_MAX: usize = 32 << 20;

/// An object's verified first bytes, and the holder's character set override.
pub type Received = (Bytes, Option<String>);

/// Keeps the headers that readers have asked for, so that a series still opens after its transfer is interrupted.
#[derive(Default)]
pub struct HeaderCache(Cache<(Vec<u8>, [u8; 32]), Received, CACHED_BYTES_MAX>);

impl HeaderCache {
    /// Stores a header that was just received, and otherwise returns the cached one.
    pub fn keep_or_get(&self, copy: &CopyId, object: &ManifestObject, received: Option<Received>) -> Option<Received> {
        let ObjectContent::Verified { hash, .. } = &object.content else { return None };
        let key = (copy.bytes(), *hash.as_bytes());
        let Some(received) = received else { return self.0.get(&key) };
        self.0.put(key, received.clone(), received.0.len());
        Some(received)
    }
}

/// A data set up to the value of its Pixel Data.
pub struct Header {
    bytes: Bytes,
    is_big_endian: bool,
}

impl Header {
    fn new(transfer_syntax: &str, first_bytes: &Bytes) -> Option<Self> {
        let start = usize::try_from(pixel_layout::find(transfer_syntax, first_bytes)?.start).ok()?;
        let bytes = first_bytes.slice_ref(first_bytes.get(..start)?);
        Some(Self { bytes, is_big_endian: transfer_syntax == tessera_dicom::syntax::EXPLICIT_BIG })
    }

    /// A well-formed data set with the same attributes, whose Pixel Data is a placeholder.
    pub fn data_set(&self) -> Vec<u8> {
        match self.bytes.split_last_chunk() {
            Some((_, &UNDEFINED_LENGTH)) => [&self.bytes[..], &SEQUENCE_DELIMITER].concat(),
            Some((_, [0, 0, 0, 0])) | None => self.bytes.to_vec(),
            Some((before, _)) => [before, if self.is_big_endian { &TWO_BYTES_BIG } else { &TWO_BYTES_LITTLE }].concat(),
        }
    }
}

impl Archive {
    /// The record that the object will have. `None` if the header is unreadable or contradicts the manifest.
    pub(super) fn describe_header(
        &self,
        copy: &CopyId,
        study: &str,
        listed: &ManifestObject,
        character_set: Option<&str>,
        first_bytes: Bytes,
    ) -> Option<(ObjectRecord, Header)> {
        let ObjectContent::Verified { transfer_syntax, bytes: size, hash } = &listed.content else { return None };
        let header = Header::new(transfer_syntax.as_str(), &first_bytes)?;
        let syntax = TransferSyntax::of(&Uid::parse(transfer_syntax.as_str()).ok()?);
        let facts = ObjectFacts::of(&header.data_set(), &syntax, &charset_policy(character_set)).ok()?;
        let description = describe::from_facts(&facts, "");
        copies::check_against_manifest(study, listed, &description).ok()?;
        let receipt = self.copy_receipt(copy, listed, character_set).ok()?;
        Some((ObjectRecord { description, receipt, hash: *hash.as_bytes(), size: *size, is_damaged: false }, header))
    }
}
