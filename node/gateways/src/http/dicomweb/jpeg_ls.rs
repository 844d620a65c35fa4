//! JPEG-LS Lossless for the clients that name it. Wildcards never select it.

use std::collections::BTreeSet;

use axum::response::Response;
use bytes::Bytes;
use tessera_archive::access::StudyAccess;
use tessera_dicom::frames::FrameTable;
use tessera_dicom::pixels::{Demand, Frame, Image, PixelError};
use tessera_dicom::syntax::JPEG_LS_LOSSLESS;

use super::object::Object;
use super::packaging::Packaging;
use crate::http::error::HttpError;
use crate::http::negotiation::{self, Offer, Packing, Range};
use crate::http::stream::Sink;
use crate::http::{Service, Shared, blocking};

pub const MEDIA: &str = "image/jls";

/// If the client asks for JPEG-LS under one of these media types: how, and the ranges that it wants more.
pub fn asked<'r>(ranges: &'r [Range], media: &[&str], single: bool) -> Option<(Packing, &'r [Range])> {
    let names_it = |it: &Range| it.transfer_syntax.as_ref().map_or(it.media == MEDIA, |uid| uid == JPEG_LS_LOSSLESS);
    ranges.iter().enumerate().filter(|(_, range)| names_it(range)).find_map(|(rank, _)| {
        let offer = |&media| Offer { media, transfer_syntax: JPEG_LS_LOSSLESS, default_syntax: None, single };
        Some((negotiation::choose(&ranges[rank..=rank], &Vec::from_iter(media.iter().map(offer)))?, &ranges[..rank]))
    })
}

/// Frames of one object that a client has asked for in JPEG-LS.
pub struct Encoding {
    pub object: Object,
    pub table: std::sync::Arc<FrameTable>,
    /// At least one.
    pub numbers: Vec<usize>,
    pub demand: Demand,
}

impl Encoding {
    /// `None` if they are unsuitable, and the client also takes another syntax.
    pub async fn respond(
        self,
        service: &Shared,
        proof: StudyAccess,
        root: &str,
        packing: Packing,
    ) -> Result<Option<Response>, HttpError> {
        // The turn comes first, because a frame holds memory for which the running responses may wait.
        let (turn, shared) = (service.streams.turn().await?, service.clone());
        let (begun, this) = blocking(move || Ok((self.begin(&shared), self))).await?;
        let (image, first) = match begun {
            Err(_) if this.demand == Demand::Preferred => return Ok(None),
            begun => begun?,
        };
        let (packaging, url) = (Packaging::new(packing), this.object.url(root));
        let parts = packaging.clone();
        let write = move |service: &Service, _: &_, sink: &mut Sink| {
            let (Self { object, table, numbers, demand }, mut first, mut open) = (this, Some(first), None);
            for (index, number) in numbers.into_iter().enumerate() {
                let start = table.start(number)?;
                let encode =
                    || image.jpeg_ls_frame(&table, object.source_before(service, &mut open, start), number, demand);
                let frame = first.take().map_or_else(encode, Ok).map_err(HttpError::from)?;
                let (location, length) = (format!("{url}/frames/{number}"), frame.bytes.len() as u64);
                sink.send(parts.head(index, Some(JPEG_LS_LOSSLESS), &location, Some(length)))?;
                sink.send(Bytes::from_owner(frame))?;
            }
            sink.send(parts.end())
        };
        let body = service.stream_content(turn, proof, true, write).await?;
        Ok(Some(packaging.respond(Some(JPEG_LS_LOSSLESS), None, body)))
    }

    /// Encodes the first frame, after a trial of the others: all parts of a response have one media type.
    fn begin(&self, service: &Service) -> Result<(Image, Frame), PixelError> {
        let Self { object, table, numbers, demand } = self;
        let image = Image::read(object.source(service), &object.syntax_uid)?;
        // Viewers would arrange the decoded samples by the metadata's Planar Configuration.
        if *demand == Demand::Preferred && image.is_by_plane() {
            return Err(PixelError::Unsupported("colour by plane".into()));
        }
        let others = BTreeSet::from_iter(numbers[1..].iter().copied());
        image.try_jpeg_ls(table, &mut *object.source(service), others.into_iter(), *demand)?;
        let first = image.jpeg_ls_frame(table, &mut *object.source(service), numbers[0], *demand)?;
        Ok((image, first))
    }
}
