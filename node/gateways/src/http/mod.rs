//! Everything that this node says over HTTP: DICOMweb, the console's pages, the viewer's files and the manual.
//!
//! This module only translates: [`tessera_archive::query`] searches, and [`tessera_archive::access`] decides what may
//! be shown.
//!
//! Invariants: every answer has a bound in bytes or is a stream with a bounded queue; calls that block for the
//! disk run on blocking threads; no patient number is logged; a page of another origin can make a browser do nothing
//! here but open a page.

mod app;
pub mod auth;
mod compression;
mod console;
mod dicomweb;
mod error;
mod guard;
mod header_values;
mod https_only;
mod manual;
mod negotiation;
pub mod origin;
pub mod problem;
pub(crate) mod proxy;
mod public;
mod server;
mod stream;
#[cfg(test)]
pub(crate) mod testing;
mod viewer;

use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::middleware::{from_fn, from_fn_with_state};
use tessera_archive::Archive;
use tessera_archive::access::{Access, StudyAccess};
use tessera_base::internal::spawn_blocking;
use tessera_site::Caller;
use tokio::sync::OwnedSemaphorePermit;

use self::auth::Gate;

pub(crate) use compression::gzip_quickly;
pub(crate) use dicomweb::{Example, JpegQuery, Picture, outline_route};
pub use dicomweb::{
    FrameTables, Object, bulk_data_route, viewer_routes, write_checked_zip, write_media_zip, write_stored_zip,
};
pub use error::HttpError;
pub use public::{Confinement, PublicImages};
pub(crate) use server::serve_within;
pub use server::{ClientAddress, Limits, serve};
pub use stream::{Sink, StreamError, Streams};
pub use viewer::Viewer;

/// What the handlers share.
#[derive(Clone)]
struct Service {
    archive: Arc<Archive>,
    access: Arc<Access>,
    streams: Arc<stream::Streams>,
    frame_tables: Arc<dicomweb::FrameTables>,
    metadata: Arc<dicomweb::MetadataCache>,
    placements: Arc<dicomweb::Placements>,
    uploads: Arc<dicomweb::UploadMemory>,
    /// Set on the patient portal.
    confinement: Option<Arc<Confinement>>,
}

type Shared = Arc<Service>;

impl Service {
    fn new(access: Arc<Access>) -> Self {
        Self {
            archive: access.archive().clone(),
            access,
            streams: Arc::default(),
            frame_tables: Arc::default(),
            metadata: Arc::default(),
            placements: Arc::default(),
            uploads: Arc::default(),
            confinement: None,
        }
    }

    fn for_caller(&self, caller: &Caller) -> Shared {
        Arc::new(Self { access: self.access.for_caller(caller), ..self.clone() })
    }

    /// Whether the next chunk may be sent. Blocks for the disk.
    fn recheck(&self, proof: &StudyAccess) -> Result<(), StreamError> {
        self.confinement.as_ref().map_or(Ok(()), |it| (it.judge)())?;
        self.access.recheck_audited(proof).map_err(StreamError::Closed)
    }

    /// Streams data of a study from a blocking thread, and aborts as soon as `proof` no longer holds.
    async fn stream(
        self: &Arc<Self>,
        turn: OwnedSemaphorePermit,
        proof: StudyAccess,
        write: impl FnOnce(&Self, &StudyAccess, &mut Sink) -> Result<(), StreamError> + Send + 'static,
    ) -> Result<Body, error::HttpError> {
        let (service, judging, checked) = (self.clone(), self.clone(), proof.clone());
        let judge = move || judging.recheck(&checked);
        self.streams.body(turn, judge, move |sink| write(&service, &proof, sink)).await
    }

    /// The same for stored content, which may include an image.
    async fn stream_content(
        self: &Arc<Self>,
        turn: OwnedSemaphorePermit,
        proof: StudyAccess,
        has_image: bool,
        write: impl FnOnce(&Self, &StudyAccess, &mut Sink) -> Result<(), StreamError> + Send + 'static,
    ) -> Result<Body, error::HttpError> {
        let sent = has_image.then(|| proof.clone());
        let body = self.stream(turn, proof, write).await?;
        sent.inspect(|proof| self.access.note_image_sent(proof));
        Ok(body)
    }
}

/// The whole web side of a node. `viewer` is the directory of the prebuilt OHIF viewer.
pub fn router(gate: &Gate, api: Router, viewer: Option<PathBuf>) -> Router {
    let config = gate.service().archive.config();
    let named = gate.clone();
    let viewer = Viewer::titled_by(viewer.as_deref(), move || named.site_name());
    let own = console::routes(gate).nest("/dicom-web", dicomweb::routes(gate)).merge(api).merge(app::routes());
    let all = own
        .merge(manual::routes(crate::web_files::manual().as_deref()))
        .merge(viewer.routes())
        .layer(from_fn_with_state(gate.clone(), app::redirect_to_console))
        .layer(from_fn_with_state(guard::Hosts::of(&config.http), guard::same_origin));
    if config.is_level_3() { all.layer(from_fn(https_only::https_only)) } else { all }
}

/// Runs a call that blocks for the disk.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, error::HttpError> + Send + 'static,
) -> Result<T, error::HttpError> {
    match spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => Err(error::HttpError::Internal(error.to_string())),
    }
}
