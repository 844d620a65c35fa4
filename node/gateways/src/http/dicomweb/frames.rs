//! WADO-RS frames (PS3.18 section 10.4.1.1.6), found by ranges, so that a large object is never loaded for one of them.
//!
//! Compressed frames go out as they are stored, under their codec's media type or as octets with the transfer syntax named.
//! They are decoded for a client that accepts only uncompressed ones. Uncompressed frames are little endian.

use std::ops::Range;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Extension, Path};
use axum::http::HeaderMap;
use axum::response::Response;
use bytes::Bytes;
use tessera_archive::access::StudyAccess;
use tessera_dicom::frames::FrameTable;
use tessera_dicom::pixels::{Demand, Image, can_decode};
use tessera_dicom::syntax::EXPLICIT_LITTLE;

use super::jpeg_ls::{self, Encoding};
use super::object::Object;
use super::packaging::Packaging;
use super::{Pairs, Target, open_study, root};
use crate::http::error::HttpError;
use crate::http::negotiation::{self, Offer, Packing};
use crate::http::stream::{self, CHUNK_BYTES, Sink, StreamError};
use crate::http::{Service, Shared, blocking, compression};

pub const OCTETS: &str = "application/octet-stream";
/// Frames that one request can list.
const LIST_MAX: usize = 10_000;
/// How often a request may go back in a deflated object, which is inflated from its start each time.
const STEPS_BACK_MAX: usize = 8;
/// A frame of more fragments is read through a buffer, since each direct read decrypts a whole segment.
const DIRECT_READS_MAX: usize = 4;

#[derive(serde::Deserialize)]
pub struct FramesPath {
    pub frames: Option<String>,
}

/// Frames of one object, all of which exist.
pub struct Frames {
    pub object: Object,
    pub table: Arc<FrameTable>,
    /// `None` for all.
    list: Option<Vec<usize>>,
}

pub async fn frames(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    Path(path): Path<FramesPath>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let proof = open_study(&service, &target, &headers, &pairs).await?;
    let (shared, found) = (service.clone(), proof.clone());
    let select = move || {
        let frames = Frames::select(&shared, Object::find(&shared, &target, &found)?, path.frames.as_deref())?;
        let form = Form::choose(&headers, &frames, frames.numbers().count() == 1);
        let asked = jpeg_ls_demand(&headers, &frames, form.as_ref().ok());
        let whole = match &form {
            Ok(form) if asked.is_none() => frames.respond_at_once(&shared, &headers, &found, form)?,
            _ => None,
        };
        Ok((frames, form, asked, whole, headers))
    };
    let (frames, form, asked, whole, headers) = blocking(select).await?;
    if let Some((packing, demand)) = asked {
        let (object, numbers) = (Object::new(frames.object.record.clone())?, frames.numbers().collect());
        let encoding = Encoding { object, table: frames.table.clone(), numbers, demand };
        if let Some(response) = encoding.respond(&service, proof.clone(), &root(&headers), packing).await? {
            return Ok(response);
        }
    }
    let form = form?;
    let should_compress = form.transfer_syntax == EXPLICIT_LITTLE && compression::is_wanted(&headers);
    let response = match whole {
        Some(response) => {
            service.access.note_image_sent(&proof);
            response
        }
        None => frames.respond(&service, &headers, proof, form).await?,
    };
    Ok(if should_compress { compression::compress(response) } else { response })
}

/// Frames that are stored compressed keep their bytes if that is their `usual` form.
fn jpeg_ls_demand(headers: &HeaderMap, frames: &Frames, usual: Option<&Form>) -> Option<(Packing, Demand)> {
    let (ranges, single) = (negotiation::accepted(headers), frames.numbers().count() == 1);
    let (packing, better) = jpeg_ls::asked(&ranges, &[jpeg_ls::MEDIA, OCTETS], single)?;
    let Some(usual) = usual else { return Some((packing, Demand::Required)) };
    let plain = Offer { media: OCTETS, transfer_syntax: EXPLICIT_LITTLE, default_syntax: None, single };
    let is_preferred = usual.transfer_syntax == EXPLICIT_LITTLE && negotiation::choose(better, &[plain]).is_none();
    is_preferred.then_some((packing, Demand::Preferred))
}

fn parse_list(text: &str) -> Result<Vec<usize>, HttpError> {
    let wrong = || {
        HttpError::BadRequest(format!(
            "invalid frame list: expected at most {LIST_MAX} numbers starting at 1, as in frames/1,2,3"
        ))
    };
    let numbers: Vec<usize> =
        text.split(',').map(|part| part.trim().parse().map_err(|_| wrong())).collect::<Result<_, _>>()?;
    if numbers.len() > LIST_MAX || numbers.contains(&0) { Err(wrong()) } else { Ok(numbers) }
}

/// How frames are sent.
pub struct Form {
    packaging: Packaging,
    transfer_syntax: String,
    is_decoded: bool,
}

impl Form {
    pub fn choose(headers: &HeaderMap, frames: &Frames, single: bool) -> Result<Self, HttpError> {
        let is_compressed = frames.table.is_encapsulated();
        let syntax = if is_compressed { frames.object.syntax_uid.as_str() } else { EXPLICIT_LITTLE };
        match Self::stored(headers, syntax, codec_media(syntax), single) {
            Ok(packaging) => Ok(Self { packaging, transfer_syntax: syntax.into(), is_decoded: false }),
            Err(refusal) if is_compressed && can_decode(syntax) => {
                let packaging = Self::stored(headers, EXPLICIT_LITTLE, OCTETS, single).map_err(|_| refusal)?;
                Ok(Self { packaging, transfer_syntax: EXPLICIT_LITTLE.into(), is_decoded: true })
            }
            Err(refusal) => Err(refusal),
        }
    }

    /// Offers pixels as they are: under their codec's media type, or as octets with the transfer syntax.
    pub fn stored(headers: &HeaderMap, syntax: &str, codec: &str, single: bool) -> Result<Packaging, HttpError> {
        let offers = [
            Offer { media: codec, transfer_syntax: syntax, default_syntax: None, single },
            Offer { media: OCTETS, transfer_syntax: syntax, default_syntax: Some(EXPLICIT_LITTLE), single },
        ];
        negotiation::choose(&negotiation::accepted(headers), &offers).map(Packaging::new).ok_or_else(|| {
            HttpError::NotAcceptable(format!(
                "the pixel data is stored in transfer syntax {syntax} and cannot be given in the requested form; \
                 request multipart/related; type=\"{OCTETS}\"; transfer-syntax=*"
            ))
        })
    }

    fn head(&self, url: &str, index: usize, number: usize, bytes: u64) -> Vec<u8> {
        self.packaging.head(index, Some(&self.transfer_syntax), &format!("{url}/frames/{number}"), Some(bytes))
    }
}

impl Frames {
    /// Blocks for the disk.
    pub fn select(service: &Service, object: Object, list: Option<&str>) -> Result<Self, HttpError> {
        let (list, table) = (list.map(parse_list).transpose()?, object.table(service)?);
        let starts: Result<Vec<u64>, _> = list.iter().flatten().map(|number| table.start(*number)).collect();
        let starts = starts.map_err(|error| HttpError::NotFound(error.to_string()))?;
        if object.syntax.is_deflated() && starts.windows(2).filter(|pair| pair[1] <= pair[0]).count() > STEPS_BACK_MAX {
            return Err(HttpError::BadRequest("the object is deflated; request its frames in ascending order".into()));
        }
        Ok(Self { object, table, list })
    }

    pub fn all(object: Object, table: Arc<FrameTable>) -> Self {
        Self { object, table, list: None }
    }

    pub fn numbers(&self) -> impl Iterator<Item = usize> {
        let count = if self.list.is_some() { 0 } else { self.table.len() };
        self.list.iter().flatten().copied().chain(1..=count)
    }

    /// Answers a viewer's usual request, for one stored frame that fits into a chunk, without a writer thread and its
    /// queue. Blocks for the disk.
    fn respond_at_once(
        &self,
        service: &Service,
        headers: &HeaderMap,
        proof: &StudyAccess,
        form: &Form,
    ) -> Result<Option<Response>, HttpError> {
        let Some(&[number]) = self.list.as_deref().filter(|_| !form.is_decoded) else { return Ok(None) };
        let bytes = self.table.bytes(number).ok().filter(|bytes| *bytes <= CHUNK_BYTES as u64);
        let Some((bytes, ranges)) = bytes.zip(self.direct_ranges(number)) else { return Ok(None) };
        let Some(_turn) = service.streams.free_turn() else { return Ok(None) };
        let head = form.head(&self.object.url(&root(headers)), 0, number, bytes);
        let (length, mut parts) = (head.len() as u64 + bytes, vec![Bytes::from(head)]);
        for chunk in service.archive.sparse_reader(&self.object.record).chunks(ranges) {
            parts.push(chunk?);
        }
        parts.push(form.packaging.end().into());
        service.recheck(proof).map_err(StreamError::into_status)?;
        let body = Body::from_stream(stream::parts(parts));
        Ok(Some(form.packaging.respond(Some(&form.transfer_syntax), Some(length), body)))
    }

    /// Where a frame lies in the stored object, if it can be sent from there.
    fn direct_ranges(&self, number: usize) -> Option<Vec<Range<u64>>> {
        self.table.unchanged_ranges(number, DIRECT_READS_MAX).filter(|_| !self.object.syntax.is_deflated())
    }

    pub async fn respond(
        self,
        service: &Shared,
        headers: &HeaderMap,
        proof: StudyAccess,
        form: Form,
    ) -> Result<Response, HttpError> {
        let url = self.object.url(&root(headers));
        let (packaging, syntax) = (form.packaging.clone(), form.transfer_syntax.clone());
        let length = match self.list.as_deref() {
            Some(&[number]) if !form.is_decoded => {
                self.table.bytes(number).ok().map(|bytes| form.head(&url, 0, number, bytes).len() as u64 + bytes)
            }
            _ => None,
        };
        let write = move |service: &Service, _: &_, sink: &mut Sink| {
            match form.is_decoded {
                true => self.send_decoded(service, &form, &url, sink)?,
                false => self.send_stored(service, &form, &url, sink)?,
            }
            sink.send(form.packaging.end())
        };
        let body = service.stream_content(service.streams.turn().await?, proof, true, write).await?;
        Ok(packaging.respond(Some(&syntax), length, body))
    }

    fn send_stored(&self, service: &Service, form: &Form, url: &str, sink: &mut Sink) -> Result<(), StreamError> {
        let (Self { object, table, .. }, mut open) = (self, None);
        let mut reader = service.archive.sparse_reader(&object.record);
        for (index, number) in self.numbers().enumerate() {
            let mut head = form.head(url, index, number, table.bytes(number)?);
            if let Some(ranges) = self.direct_ranges(number) {
                // The head waits for the first chunk, so that most damage is found while the response can have a status.
                for chunk in reader.chunks(ranges) {
                    sink.send_after(std::mem::take(&mut head).into(), chunk.map_err(HttpError::from)?)?;
                }
                sink.send(head)?;
            } else {
                sink.send(head)?;
                table
                    .read(object.source_before(service, &mut open, table.start(number)?), number, |it| sink.send(it))?;
            }
        }
        Ok(())
    }

    /// Without a list, the frames are one value.
    fn send_decoded(&self, service: &Service, form: &Form, url: &str, sink: &mut Sink) -> Result<(), StreamError> {
        let (Self { object, table, .. }, mut open) = (self, None);
        let image = Image::read(object.source(service), &object.syntax_uid).map_err(HttpError::from)?;
        for (index, number) in self.numbers().enumerate() {
            let source = object.source_before(service, &mut open, table.start(number)?);
            let frame = image.frame(table, source, number).map_err(HttpError::from)?;
            if self.list.is_some() {
                sink.send(form.head(url, index, number, image.frame_bytes()))?;
            } else if index == 0 {
                let length = image.frame_bytes() * table.len() as u64;
                let location = format!("{url}/bulkdata/7FE00010");
                sink.send(form.packaging.head(0, Some(EXPLICIT_LITTLE), &location, Some(length)))?;
            }
            sink.send(Bytes::from_owner(frame))?;
        }
        Ok(())
    }
}

/// Media types of compressed frames, PS3.18 tables 8.7.3-4 and 8.7.3-5.
pub fn codec_media(transfer_syntax: &str) -> &'static str {
    match transfer_syntax.strip_prefix("1.2.840.10008.1.2.") {
        Some("5") => "image/dicom-rle",
        Some("4.50" | "4.51" | "4.57" | "4.70") => "image/jpeg",
        Some("4.80" | "4.81") => "image/jls",
        Some("4.90" | "4.91") => "image/jp2",
        Some("4.92" | "4.93") => "image/jpx",
        Some("4.110" | "4.111" | "4.112") => "image/jxl",
        Some("4.201" | "4.202" | "4.203") => "image/jphc",
        Some("4.100" | "4.100.1" | "4.101" | "4.101.1") => "video/mpeg",
        Some(text) if text.starts_with("4.10") => "video/mp4",
        _ => OCTETS,
    }
}
