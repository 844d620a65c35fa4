//! One stored object, and the ways in which WADO-RS reads it.

use std::sync::{Arc, Mutex, PoisonError};

use dicom_dictionary_std::uids;
use tessera_archive::Archive;
use tessera_archive::access::StudyAccess;
use tessera_dicom::frames::{FrameTable, FramesError};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::render::Renderer;
use tessera_dicom::source::Source;
use tessera_dicom::syntax::TransferSyntax;
use tessera_dicom::walk::WalkError;
use tessera_site::catalogue::ObjectRecord;

use super::Target;
use super::cache::{self, Cache};
use crate::http::Service;
use crate::http::error::HttpError;

/// Objects of more frames are indexed one at a time, so that concurrent requests share the table.
const CONCURRENT_FRAMES_MAX: u32 = 10_000;

/// A viewer asks for one frame at a time.
#[derive(Default)]
pub struct FrameTables {
    tables: Cache<Arc<FrameTable>, { 32 << 20 }>,
    /// Of multi-frame objects, whose attributes can take longer to read than a frame.
    renderers: Cache<Arc<Renderer>, { 16 << 20 }>,
    locating: Mutex<()>,
}

pub struct Object {
    pub record: ObjectRecord,
    pub syntax_uid: Uid,
    pub syntax: TransferSyntax,
}

impl Object {
    pub fn new(record: ObjectRecord) -> Result<Self, HttpError> {
        let syntax_uid = Uid::parse(&record.receipt.transfer_syntax);
        let syntax_uid = syntax_uid.map_err(|error| HttpError::Internal(error.to_string()))?;
        Ok(Self { syntax: TransferSyntax::of(&syntax_uid), syntax_uid, record })
    }

    /// Blocks for the catalogue.
    pub(super) fn find(service: &Service, target: &Target, proof: &StudyAccess) -> Result<Self, HttpError> {
        let found = target.objects(service, proof)?.into_iter().next();
        Self::new(found.ok_or_else(|| HttpError::NotFound("instance not found".into()))?)
    }

    pub fn url(&self, root: &str) -> String {
        let d = &self.record.description;
        format!("{root}/studies/{}/series/{}/instances/{}", d.study, d.series, d.sop_instance)
    }

    pub(super) fn source(&self, service: &Service) -> Box<dyn Source> {
        service.archive.source(&self.record, &self.syntax_uid)
    }

    /// A source that is not past `offset`: the open one if possible, since sources only go forward.
    pub(super) fn source_before<'a>(
        &self,
        service: &Service,
        open: &'a mut Option<Box<dyn Source>>,
        offset: u64,
    ) -> &'a mut (dyn Source + 'static) {
        open.take_if(|source| source.position() > offset);
        &mut **open.get_or_insert_with(|| self.source(service))
    }

    pub fn is_still_image(&self) -> bool {
        let description = &self.record.description;
        description.rows > 0 && description.sop_class != uids::MR_SPECTROSCOPY_STORAGE && !self.syntax.is_video()
    }

    pub(super) fn table(&self, service: &Service) -> Result<Arc<FrameTable>, HttpError> {
        self.table_in(&service.archive, &service.frame_tables)
    }

    /// An object that cannot be split into frames is [`HttpError::Unprocessable`].
    pub fn table_in(&self, archive: &Archive, cached: &FrameTables) -> Result<Arc<FrameTable>, HttpError> {
        let (FrameTables { tables, locating, .. }, key) = (cached, cache::key(&self.record, ""));
        let is_large = self.record.description.frames > CONCURRENT_FRAMES_MAX;
        let _alone = is_large.then(|| locating.lock().unwrap_or_else(PoisonError::into_inner));
        if let Some(table) = tables.get(&key) {
            return Ok(table);
        }
        let source = archive.source(&self.record, &self.syntax_uid);
        let table = Arc::new(FrameTable::locate(source, &self.syntax).map_err(|error| match error {
            FramesError::Walk(WalkError::Read(error)) => error.into(),
            error => HttpError::Unprocessable(format!("{error}; bulkdata/7FE00010 returns all of the pixel data")),
        })?);
        tables.put(key, table.clone(), table.memory_bytes());
        Ok(table)
    }

    pub(super) fn renderer_in(&self, archive: &Archive, cached: &FrameTables) -> Result<Arc<Renderer>, HttpError> {
        let key = cache::key(&self.record, "");
        if let Some(renderer) = cached.renderers.get(&key) {
            return Ok(renderer);
        }
        let source = || archive.source(&self.record, &self.syntax_uid);
        let renderer = Arc::new(Renderer::open(&|| Ok(source()), &self.syntax_uid)?);
        if self.record.description.frames > 1 {
            cached.renderers.put(key, renderer.clone(), renderer.memory_bytes());
        }
        Ok(renderer)
    }
}
