//! WADO-RS of whole objects (PS3.18 section 10.4.1.1.1): each a DICOM file with a fresh header, in constant memory.
//!
//! An object keeps its bytes if the client accepts its stored transfer syntax at all. Otherwise, or if the client
//! prefers JPEG-LS, it is transcoded.

use axum::extract::{Extension, Path};
use axum::http::HeaderMap;
use axum::response::Response;
use tessera_archive::Archive;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::file_head;
use tessera_dicom::pixels::{Demand, Image};
use tessera_dicom::syntax::JPEG_LS_LOSSLESS;
use tessera_dicom::transcode::{self, can_transcode};
use tessera_site::catalogue::ObjectRecord;
use tessera_storage::pixels::ObjectHash;

use super::object::Object;
use super::packaging::Packaging;
use super::read_ahead::{ReadAhead, groups};
use super::{Pairs, Target, deleted, download, jpeg_ls, open_complete, open_study, root};
use crate::http::error::HttpError;
use crate::http::negotiation::{self, Offer, Packing, Range};
use crate::http::stream::{Sink, StreamError};
use crate::http::{Service, Shared, blocking};

pub const DICOM: &str = "application/dicom";

/// An object, and the transfer syntax to convert it to.
pub struct Outgoing {
    pub object: Object,
    pub target: Option<transcode::Target>,
    /// If it is unsuitable for JPEG-LS, `target` applies.
    pub jpeg_ls: Option<Demand>,
}

pub async fn objects(
    Extension(service): Extension<Shared>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
) -> Result<Response, HttpError> {
    let (ranges, root) = (negotiation::accepted(&headers), root(&headers));
    let is_zip = ranges.first().is_some_and(|range| range.media == download::ZIP);
    let proof = match is_zip {
        true => open_complete(&service, &target, &headers, &pairs).await?,
        false => open_study(&service, &target, &headers, &pairs).await?,
    };
    // A saved file would outlive the warning. Workstations open a study by retrieving it, and get the header.
    if is_zip && service.access.is_deleted_in_pacs(&proof)? {
        return Err(HttpError::Refused(deleted::NO_DOWNLOAD.into()));
    }
    service.access.record_export(&proof).await?;
    let turn = service.streams.turn().await?;
    let (shared, found, is_one) = (service.clone(), proof.clone(), target.instance.is_some());
    let records = blocking(move || sound(&shared.archive, target.objects(&shared, &found)?)).await?;
    if is_zip {
        return download::respond(&service, turn, proof, records, &ranges).await;
    }
    let (packing, files) = match jpeg_ls::asked(&ranges, &[DICOM], is_one).map(|(it, better)| (it, better.len())) {
        Some((packing, rank)) if !records.is_empty() => {
            let shared = service.clone();
            let plan = move |record| with_jpeg_ls(&shared, &ranges, rank, record, is_one);
            (packing, blocking(move || records.into_iter().map(plan).collect::<Result<Vec<_>, _>>()).await?)
        }
        _ => negotiate(&ranges, records, DICOM, is_one)?,
    };
    let packaging = Packaging::new(packing);
    let length = match files.as_slice() {
        [file] if packaging.is_single() => file.length(&file.head()?),
        _ => None,
    };
    let has_image = files.iter().any(|it| it.object.record.description.rows > 0);
    let parts = packaging.clone();
    let write = move |service: &Service, _: &_, sink: &mut Sink| {
        let unchanged = files.iter().filter(|it| it.is_unchanged()).map(|it| &it.object.record);
        let mut stored = ReadAhead::new(service.archive.pixels(), unchanged);
        for (index, file) in files.iter().enumerate() {
            if let Some(data_set) = file.encoded(&service.archive)? {
                let part = parts.head(index, Some(JPEG_LS_LOSSLESS), &file.object.url(&root), None);
                let head = [part, file.head_in(JPEG_LS_LOSSLESS)?].concat();
                sink.copy(&mut std::io::Read::chain(head.as_slice(), data_set))?;
                continue;
            }
            let head = file.head()?;
            let part = parts.head(index, Some(file.syntax()), &file.object.url(&root), file.length(&head));
            file.send(service, [part, head].concat(), &mut stored, sink)?;
        }
        sink.send(parts.end())
    };
    Ok(packaging.respond(None, length, service.stream_content(turn, proof, has_image, write).await?))
}

/// All objects must be acceptable, since leaving one out would truncate the study.
pub fn negotiate(
    ranges: &[Range],
    records: Vec<ObjectRecord>,
    media: &str,
    single: bool,
) -> Result<(Packing, Vec<Outgoing>), HttpError> {
    let choose = |transfer_syntax: &str| {
        negotiation::choose(ranges, &[Offer { media, transfer_syntax, default_syntax: None, single }])
    };
    let targets = [transcode::Target::ExplicitLittle, transcode::Target::ImplicitLittle];
    let converted = targets.into_iter().find_map(|target| Some((choose(target.uid())?, Some(target))));
    let (mut chosen, mut files) = (None, Vec::with_capacity(records.len()));
    for record in records {
        let stored = record.receipt.transfer_syntax.as_str();
        let kept = choose(stored).map(|packing| (packing, None));
        let (packing, target) = kept.or_else(|| converted.clone().filter(|_| can_transcode(stored))).ok_or_else(|| {
            HttpError::NotAcceptable(format!(
                "an object is stored in transfer syntax {stored} and cannot be given in the requested form; request \
                 multipart/related; type=\"application/dicom\"; transfer-syntax=*"
            ))
        })?;
        chosen.get_or_insert(packing);
        files.push(Outgoing { object: Object::new(record)?, target, jpeg_ls: None });
    }
    Ok((chosen.ok_or_else(|| HttpError::NotFound("no instances found".into()))?, files))
}

/// How an object goes to a client whose range of this rank asks for JPEG-LS. Blocks for the disk.
fn with_jpeg_ls(
    service: &Service,
    ranges: &[Range],
    rank: usize,
    record: ObjectRecord,
    single: bool,
) -> Result<Outgoing, HttpError> {
    let usual = |ranges| negotiate(ranges, vec![record.clone()], DICOM, single).map(|(_, mut it)| it.remove(0));
    match usual(ranges) {
        Ok(file) if usual(&ranges[..rank]).is_ok() || (file.is_unchanged() && file.object.syntax.is_encapsulated()) => {
            Ok(file)
        }
        Ok(file) => Ok(Outgoing { jpeg_ls: Some(Demand::Preferred), ..file }),
        Err(refusal) if !can_transcode(&record.receipt.transfer_syntax) => Err(refusal),
        Err(_) => {
            // A report among the images has nothing to compress, and comes in the default syntax.
            let object = Object::new(record)?;
            let image = Image::read(object.source(service), &object.syntax_uid)?;
            let jpeg_ls = image.has_pixels().then(|| image.check_jpeg_ls().map(|()| Demand::Required)).transpose()?;
            Ok(Outgoing { object, target: Some(transcode::Target::ExplicitLittle), jpeg_ls })
        }
    }
}

/// The same records, unless one is known to be damaged: then its error is the response, and not one that breaks off.
fn sound(archive: &Archive, records: Vec<ObjectRecord>) -> Result<Vec<ObjectRecord>, HttpError> {
    for hash in records.iter().map(|record| ObjectHash::blake3(record.hash)) {
        if !archive.pixels().contains(&hash)? {
            archive.pixels().reader(&hash)?;
        }
    }
    Ok(records)
}

impl Outgoing {
    fn is_unchanged(&self) -> bool {
        self.target.is_none() && self.jpeg_ls.is_none()
    }

    fn encoded(&self, archive: &Archive) -> Result<Option<transcode::Transcoded<'static>>, HttpError> {
        match self.jpeg_ls.map(|demand| archive.in_jpeg_ls(&self.object.record, demand)).transpose() {
            Err(_) if self.jpeg_ls == Some(Demand::Preferred) => Ok(None),
            encoded => Ok(encoded?),
        }
    }

    fn syntax(&self) -> &str {
        self.target.map_or(self.object.syntax_uid.as_str(), |target| target.uid())
    }

    /// The preamble and the file meta information.
    pub fn head(&self) -> Result<Vec<u8>, HttpError> {
        self.head_in(self.syntax())
    }

    fn head_in(&self, syntax: &str) -> Result<Vec<u8>, HttpError> {
        let syntax = Uid::parse(syntax).map_err(|error| HttpError::Internal(error.to_string()))?;
        let description = &self.object.record.description;
        Ok(file_head(&description.sop_class, &description.sop_instance, &syntax, None))
    }

    fn length(&self, head: &[u8]) -> Option<u64> {
        self.is_unchanged().then_some(head.len() as u64 + self.object.record.size)
    }

    /// `head` goes out only after the first bytes have been read, so that most damage is found while the response can
    /// still have a status.
    fn send(
        &self,
        service: &Service,
        mut head: Vec<u8>,
        stored: &mut ReadAhead<'_>,
        sink: &mut Sink,
    ) -> Result<(), StreamError> {
        let Some(target) = self.target else {
            if !self.is_unchanged() {
                return sink.copy(&mut std::io::Read::chain(
                    head.as_slice(),
                    service.archive.sparse_reader(&self.object.record),
                ));
            }
            return groups(&self.object.record)
                .try_for_each(|_| sink.send_after(std::mem::take(&mut head).into(), stored.next_group()?));
        };
        let data_set = service.archive.transcoded(&self.object.record, target).map_err(HttpError::from)?;
        sink.copy(&mut std::io::Read::chain(head.as_slice(), data_set))
    }
}
