//! The DICOM JSON of an object. That of the newest images is prepared while they wait for their sync, since a study is
//! often opened as soon as it has arrived.
//!
//! Keys derive from an object's content, so no entry goes stale. A request reaches an entry only through the catalogue.

use std::io::{self, Cursor, Read, Seek, Write};

use bytes::Bytes;
use dicom_core::header::VR;
use dicom_dictionary_std::tags;
use memchr::memmem;
use tessera_base::cache::Cache;
use tessera_dicom::bulk::BulkPath;
use tessera_dicom::dataset::DataSetError;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::json::{self, JsonError};
use tessera_dicom::source::in_file;
use tessera_dicom::syntax::TransferSyntax;
use tessera_dicom::walk::WalkError;
use tessera_site::catalogue::ObjectRecord;

use crate::Archive;
use crate::charsets::charset_policy;

/// Enough for some 3,000 slices.
pub(crate) type Prepared = Cache<[u8; 32], Bytes, { 24 << 20 }>;
/// Longer JSON is not prepared, since the sender would wait for it.
const PREPARED_BYTES_MAX: usize = 32 << 10;
/// What precedes each link. It cannot occur within a string, where quotes are escaped.
const LINK: &[u8] = br#""BulkDataURI":""#;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MetadataError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Facts(DataSetError),
    #[error(transparent)]
    Json(JsonError),
}

/// Identifies what is derived from an object. The same bytes are read differently in another transfer syntax or
/// character set.
pub fn key(record: &ObjectRecord, variant: &str) -> [u8; 32] {
    let charset = record.receipt.character_set.as_deref().unwrap_or_default();
    let texts = [&record.receipt.transfer_syntax, charset, variant].join("\0");
    blake3::keyed_hash(&record.hash, texts.as_bytes()).into()
}

/// Writes the JSON of a data set, with links below the object's `url`. Walks it twice, because all of its text decides on
/// the character set.
pub fn write(
    record: &ObjectRecord,
    syntax: &TransferSyntax,
    mut data_set: impl Read + Seek,
    url: &str,
    out: &mut dyn Write,
) -> Result<(), MetadataError> {
    let (size, policy) =
        (data_set.seek(io::SeekFrom::End(0))?, charset_policy(record.receipt.character_set.as_deref()));
    data_set.rewind()?;
    let facts =
        ObjectFacts::read(in_file(&mut data_set, size, syntax), syntax, &policy).map_err(|error| match error {
            DataSetError::Unreadable(error) => error.into(),
            error => MetadataError::Facts(error),
        })?;
    data_set.rewind()?;
    let context = json::Context {
        syntax,
        verdict: &facts.charset,
        bulk: &|path: &BulkPath| format!("{url}/bulkdata/{path}"),
        // For viewers that ask what frames will come in (PS3.18 table 8.7.3).
        defaults: &[(tags::AVAILABLE_TRANSFER_SYNTAX_UID, VR::UI, record.receipt.transfer_syntax.as_str())],
    };
    json::write(in_file(data_set, size, syntax), &context, out).map_err(|error| match error {
        JsonError::Write(error) | JsonError::Walk(WalkError::Read(error)) => error.into(),
        error => MetadataError::Json(error),
    })
}

impl Archive {
    /// After a failure, the request for the metadata reads the object and reports it.
    pub(crate) fn prepare_metadata(&self, record: &ObjectRecord, syntax: &TransferSyntax, data_set: &[u8]) {
        if record.description.rows == 0 || record.description.frames > 1 || syntax.is_deflated() {
            return;
        }
        let mut out = Cursor::new([0; PREPARED_BYTES_MAX]);
        if write(record, syntax, Cursor::new(data_set), "", &mut out).is_ok() {
            let json = &out.get_ref()[..out.position() as usize];
            self.prepared.put(key(record, ""), Bytes::copy_from_slice(json), json.len());
        }
    }

    /// What [`write()`] gives, if it was prepared.
    pub fn prepared_metadata(&self, record: &ObjectRecord, url: &str) -> Option<Vec<u8>> {
        let needs_escapes = url.bytes().any(|byte| matches!(byte, ..b' ' | b'"' | b'\\'));
        let json = self.prepared.get(&key(record, "")).filter(|_| !needs_escapes)?;
        let (mut linked, mut copied) = (Vec::with_capacity(json.len() + url.len()), 0);
        for link in memmem::find_iter(&json, LINK).map(|at| at + LINK.len()) {
            linked.extend_from_slice(&json[copied..link]);
            linked.extend_from_slice(url.as_bytes());
            copied = link;
        }
        linked.extend_from_slice(&json[copied..]);
        Some(linked)
    }
}
