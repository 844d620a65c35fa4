//! WADO-RS metadata: the JSON of every object of a study, series or instance, streamed one after the other.

use std::io::{self, Cursor, Write};

use axum::extract::{Extension, Path};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use tessera_archive::access::{AccessError, Listed};
use tessera_archive::metadata::{self, MetadataError};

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
/// The JSON of several objects is sent together once it has this size.
const BATCH_BYTES: usize = 128 << 10;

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
        let mut out = Output { sink, pending: Vec::new(), object_at: None };
        for (index, listed) in all.into_iter().enumerate() {
            if out.pending.len() >= BATCH_BYTES {
                out.flush()?;
            }
            out.pending.push(if index == 0 { b'[' } else { b',' });
            write_object(service, listed, &root, &mut out)?;
        }
        out.pending.push(b']');
        out.sink.send(out.pending)
    };
    let body = service.stream(service.streams.turn().await?, proof, write).await?;
    Ok(([(header::CONTENT_TYPE, "application/dicom+json")], body).into_response())
}

/// Collects a batch, and holds one object's JSON back for as long as it could be cached.
struct Output<'a> {
    sink: &'a mut Sink,
    pending: Vec<u8>,
    /// Where the current object begins in `pending`, unless some of it has been sent.
    object_at: Option<usize>,
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pending.extend_from_slice(bytes);
        if self.pending.len() - self.object_at.unwrap_or(0) > CACHED_BYTES_MAX {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.object_at = None;
        self.sink.send(std::mem::take(&mut self.pending)).map_err(io::Error::other)
    }
}

/// The header is read in place of an object that has not arrived.
fn write_object(service: &Service, listed: Listed, root: &str, out: &mut Output<'_>) -> Result<(), StreamError> {
    let key = cache::key(&listed.record, root);
    if let Some(json) = service.metadata.get(&key) {
        out.pending.extend_from_slice(&json);
        return Ok(());
    }
    let object = Object::new(listed.record)?;
    let (Object { record, syntax, .. }, url) = (&object, object.url(root));
    out.object_at = Some(out.pending.len());
    let written = match (&listed.header, service.archive.prepared_metadata(record, &url)) {
        (Some(header), _) => metadata::write(record, syntax, Cursor::new(header.data_set()), &url, out),
        (None, Some(json)) => out.write_all(&json).map_err(MetadataError::from),
        (None, None) => metadata::write(record, syntax, service.archive.sparse_reader(record), &url, out),
    };
    written.map_err(|error| match error {
        MetadataError::Io(error) => StreamError::from(error),
        error => {
            let instance = &record.description.sop_instance;
            HttpError::Unprocessable(format!("instance {instance} has no metadata: {error}; retrieve it as a file"))
                .into()
        }
    })?;
    // A header lacks whatever follows the pixels.
    if let Some(json) = out.object_at.filter(|_| listed.header.is_none()).map(|at| &out.pending[at..]) {
        service.metadata.put(key, Bytes::copy_from_slice(json), json.len());
    }
    Ok(())
}
