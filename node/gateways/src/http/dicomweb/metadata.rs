//! WADO-RS metadata: the JSON of every object of a study, series or instance, streamed one after the other.

use std::io::{self, Seek, Write};

use axum::extract::{Extension, Path};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use dicom_core::header::VR;
use dicom_dictionary_std::tags;
use tessera_archive::access::{AccessError, Listed};
use tessera_archive::ingest::charset_policy;
use tessera_dicom::bulk::BulkPath;
use tessera_dicom::dataset::DataSetError;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::json::{self, JsonError};
use tessera_dicom::source::{in_file, in_memory};
use tessera_dicom::walk::WalkError;

use super::cache::{self, Cache};
use super::object::Object;
use super::{Pairs, Target, must_take_json, open_preview, root};
use crate::http::error::HttpError;
use crate::http::stream::{Sink, StreamError};
use crate::http::{Service, Shared};

/// Enough for some 6,000 slices.
pub type MetadataCache = Cache<Bytes, { 48 << 20 }>;
/// The JSON of an object is cached up to this size. More is sent as it is produced.
const CACHED_BYTES_MAX: usize = 256 << 10;

pub async fn metadata(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    must_take_json(&headers)?;
    let proof = open_preview(&service, &target, &headers, &pairs).await?;
    let root = service.confinement.as_ref().map_or_else(|| root(&headers), |it| it.root.clone());
    let incomplete =
        service.access.list_incomplete(&proof, target.series.as_deref(), target.instance.as_deref()).await?;
    if incomplete.as_ref().is_some_and(Vec::is_empty) {
        return Err(AccessError::ObjectNotFound.into());
    }
    let write = move |service: &Service, proof: &_, sink: &mut Sink| {
        let all = match incomplete {
            Some(all) => all,
            None => target.objects(service, proof)?.into_iter().map(|record| Listed { record, header: None }).collect(),
        };
        for (index, Listed { record, header }) in all.into_iter().enumerate() {
            let (key, separator) = (cache::key(&record, &root), if index == 0 { b"[" } else { b"," });
            if let Some(json) = service.metadata.get(&key) {
                sink.send([&separator[..], &json].concat())?;
                continue;
            }
            let mut out = Output { sink, pending: separator.to_vec(), is_whole: true };
            let stand_in = header.map(|header| header.data_set());
            write_object(service, &Object::new(record)?, stand_in.as_deref(), &root, &mut out)?;
            // A header lacks whatever follows the pixels.
            if out.is_whole && stand_in.is_none() {
                service.metadata.put(key, Bytes::copy_from_slice(&out.pending[1..]), out.pending.len());
            }
            out.sink.send(out.pending)?;
        }
        sink.send("]")
    };
    let body = service.stream(service.streams.turn().await?, proof, write).await?;
    Ok(([(header::CONTENT_TYPE, "application/dicom+json")], body).into_response())
}

/// Holds one object's JSON back for as long as it could be cached.
struct Output<'a> {
    sink: &'a mut Sink,
    pending: Vec<u8>,
    is_whole: bool,
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pending.extend_from_slice(bytes);
        if self.pending.len() > CACHED_BYTES_MAX {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.is_whole = false;
        self.sink.send(std::mem::take(&mut self.pending)).map_err(io::Error::other)
    }
}

/// Walks the object twice, because all of its text decides on the character set. `stand_in` is read in place of an
/// object that has not arrived.
fn write_object(
    service: &Service,
    object: &Object,
    stand_in: Option<&[u8]>,
    root: &str,
    out: &mut Output<'_>,
) -> Result<(), StreamError> {
    let (Object { record, syntax, .. }, url) = (object, object.url(root));
    let unusable = |error: &dyn std::fmt::Display| {
        let instance = &record.description.sop_instance;
        HttpError::Unprocessable(format!("instance {instance} has no metadata: {error}; retrieve it as a file")).into()
    };
    let (mut reader, policy) = (service.archive.sparse_reader(record), record.receipt.character_set.as_deref());
    let source = match stand_in {
        Some(bytes) => in_memory(bytes, syntax),
        None => in_file(&mut reader, record.size, syntax),
    };
    let facts = match ObjectFacts::read(source, syntax, &charset_policy(policy)) {
        Ok(facts) => facts,
        Err(DataSetError::Unreadable(error)) => return Err(error.into()),
        Err(error) => return Err(unusable(&error)),
    };
    reader.rewind()?;
    let context = json::Context {
        syntax,
        verdict: &facts.charset,
        bulk: &|path: &BulkPath| format!("{url}/bulkdata/{path}"),
        // For viewers that ask what frames will come in (PS3.18 table 8.7.3).
        defaults: &[(tags::AVAILABLE_TRANSFER_SYNTAX_UID, VR::UI, record.receipt.transfer_syntax.as_str())],
    };
    let source = match stand_in {
        Some(bytes) => in_memory(bytes, syntax),
        None => in_file(reader, record.size, syntax),
    };
    json::write(source, &context, out).map_err(|error| match error {
        JsonError::Write(error) | JsonError::Walk(WalkError::Read(error)) => error.into(),
        error => unusable(&error),
    })
}
