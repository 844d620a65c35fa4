//! WADO-RS bulk data (PS3.18 section 10.4.1.1.5): one value of an object, or a byte range of it (RFC 9110 section 14).
//!
//! Compressed pixel data is given as its frames. A video, and pixels whose frames cannot be told apart, are their fragments,
//! joined.

use std::ops::Range;

use axum::extract::{Extension, Path};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use tessera_archive::access::StudyAccess;
use tessera_dicom::bulk::{self, BulkPath, BulkValue};
use tessera_dicom::json_values::{swap_words, word_bytes};
use tessera_dicom::source::pieces;
use tessera_dicom::syntax::{ByteOrder, EXPLICIT_LITTLE};
use tessera_dicom::walk::WalkError;

use super::frames::{Form, Frames, OCTETS, codec_media};
use super::object::Object;
use super::packaging::Packaging;
use super::{Pairs, Target, open_study, root};
use crate::http::error::HttpError;
use crate::http::header_values::parse_range;
use crate::http::negotiation::{self, Offer};
use crate::http::stream::{Sink, StreamError};
use crate::http::{Service, Shared, blocking};

pub const PIXEL_DATA: &str = "7FE00010";

#[derive(serde::Deserialize)]
pub struct ValuePath {
    value: String,
}

/// One value of an object.
pub struct Value {
    pub object: Object,
    path: BulkPath,
    pub place: BulkValue,
}

pub async fn bulk_data(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    Path(path): Path<ValuePath>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let proof = open_study(&service, &target, &headers, &pairs).await?;
    let (shared, found) = (service.clone(), proof.clone());
    let (value, is_compressed, table) = blocking(move || {
        let value = Value::find(&shared, Object::find(&shared, &target, &found)?, &path.value)?;
        let is_compressed = path.value.eq_ignore_ascii_case(PIXEL_DATA) && value.object.syntax.is_encapsulated();
        let has_frames = is_compressed && !value.object.syntax.is_video();
        match has_frames.then(|| value.object.table(&shared)).transpose() {
            Err(HttpError::Unprocessable(_)) => Ok((value, true, None)),
            table => Ok((value, is_compressed, table?)),
        }
    })
    .await?;
    if let Some(table) = table {
        let frames = Frames::all(value.object, table);
        let form = Form::choose(&headers, &frames, frames.table.len() == 1)?;
        return frames.respond(&service, &headers, proof, form).await;
    }
    if is_compressed {
        let syntax = value.object.syntax_uid.to_string();
        // Several images in one part are no image.
        let media = if value.object.syntax.is_video() { codec_media(&syntax) } else { OCTETS };
        let packaging = Form::stored(&headers, &syntax, media, true)?;
        return value.respond(&service, &headers, proof, packaging, Some(&syntax)).await;
    }
    let offer = Offer { media: OCTETS, transfer_syntax: EXPLICIT_LITTLE, default_syntax: None, single: true };
    let packing = negotiation::choose(&negotiation::accepted(&headers), &[offer])
        .ok_or_else(|| HttpError::NotAcceptable(format!("bulk data is available only as {OCTETS}")))?;
    value.respond(&service, &headers, proof, Packaging::new(packing), None).await
}

impl Value {
    /// Blocks for the disk.
    pub fn find(service: &Service, object: Object, path: &str) -> Result<Self, HttpError> {
        let path = BulkPath::parse(path).map_err(|error| HttpError::BadRequest(error.to_string()))?;
        match bulk::find(object.source(service), &object.syntax, &path) {
            Ok(Some(place)) => Ok(Self { object, path, place }),
            Ok(None) => Err(HttpError::NotFound("the object has no value at this path".into())),
            Err(WalkError::Read(error)) => Err(error.into()),
            Err(error) => Err(HttpError::Unprocessable(error.to_string())),
        }
    }

    /// A range applies to the value, also inside a multipart response.
    pub async fn respond(
        self,
        service: &Shared,
        headers: &HeaderMap,
        proof: StudyAccess,
        packaging: Packaging,
        transfer_syntax: Option<&str>,
    ) -> Result<Response, HttpError> {
        let total = self.place.ranges.iter().map(|range| range.end - range.start).sum();
        let asked = headers.get(header::RANGE).and_then(|value| parse_range(value.to_str().ok()?, total));
        let range = asked.clone().unwrap_or(0..total);
        if asked.as_ref().is_some_and(Range::is_empty) {
            let (whole, text) = (format!("bytes */{total}"), format!("the value has only {total} bytes\n"));
            return Ok((StatusCode::RANGE_NOT_SATISFIABLE, [(header::CONTENT_RANGE, whole)], text).into_response());
        }
        let location = format!("{}/bulkdata/{}", self.object.url(&root(headers)), self.path);
        let (head, end) =
            (packaging.head(0, transfer_syntax, &location, Some(range.end - range.start)), packaging.end());
        let length = head.len() as u64 + (range.end - range.start);
        let is_image = self.path.to_string().eq_ignore_ascii_case(PIXEL_DATA);
        let write = move |service: &Service, _: &_, sink: &mut Sink| {
            sink.send(head)?;
            self.send(service, range, sink)?;
            sink.send(end)
        };
        let body = service.stream_content(service.streams.turn().await?, proof, is_image, write).await?;
        let mut response = packaging.respond(transfer_syntax, Some(length), body);
        response.headers_mut().insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
        let Some(range) = asked else { return Ok(response) };
        let part = format!("bytes {}-{}/{total}", range.start, range.end - 1);
        Ok((StatusCode::PARTIAL_CONTENT, [(header::CONTENT_RANGE, part)], response).into_response())
    }

    /// Sends bytes of the value in little endian order.
    fn send(&self, service: &Service, wanted: Range<u64>, sink: &mut Sink) -> Result<(), StreamError> {
        let word = if self.place.order == ByteOrder::Big { word_bytes(self.place.vr) } else { 1 };
        let words = wanted.start - wanted.start % word as u64..wanted.end.next_multiple_of(word as u64);
        let (mut source, mut passed) = (self.object.source(service), 0);
        let (mut surplus, mut left) = ((wanted.start - words.start) as usize, wanted.end - wanted.start);
        for range in &self.place.ranges {
            let within = |offset: u64| range.start + offset.saturating_sub(passed).min(range.end - range.start);
            let part = within(words.start)..within(words.end);
            passed += range.end - range.start;
            if part.is_empty() {
                continue;
            }
            pieces(&mut *source, part, |mut piece| {
                swap_words(&mut piece, word);
                piece.drain(..std::mem::take(&mut surplus).min(piece.len()));
                piece.truncate(usize::try_from(left).unwrap_or(usize::MAX));
                left -= piece.len() as u64;
                sink.send(piece)
            })?;
        }
        Ok(())
    }
}
