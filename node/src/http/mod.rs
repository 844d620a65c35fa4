//! Everything that this node says over HTTP: DICOMweb, the console's pages, and the viewer's files.
//!
//! This module only translates: [`crate::archive::query`] searches, and [`crate::archive::access`] decides what may
//! be shown.
//!
//! Invariants: every answer has a bound in bytes or is a stream with a bounded queue; calls that block for the
//! disk run on blocking threads; no patient number is logged; a page of another origin can make a browser do nothing
//! here but open a page.

mod console;
mod dicomweb;
mod error;
mod guard;
mod negotiation;
mod origin;
mod server;
mod stream;
#[cfg(test)]
mod testing;
mod viewer;

use std::path::PathBuf;
use std::sync::Arc;

use axum::body::Body;
use tokio::sync::OwnedSemaphorePermit;

use self::stream::{Sink, StreamError};
use crate::archive::Archive;
use crate::archive::access::{Access, StudyAccess};

pub use server::{Limits, serve};

/// What the handlers share.
struct Service {
    archive: Arc<Archive>,
    access: Arc<Access>,
    streams: stream::Streams,
    frame_tables: dicomweb::FrameTables,
}

type Shared = Arc<Service>;

impl Service {
    /// Streams data of a study from a blocking thread, and aborts as soon as `proof` no longer holds.
    fn body(
        &self,
        turn: OwnedSemaphorePermit,
        proof: StudyAccess,
        write: impl FnOnce(&mut Sink) -> Result<(), StreamError> + Send + 'static,
    ) -> Body {
        let access = self.access.clone();
        self.streams.body(turn, move || access.recheck(&proof).map_err(StreamError::Closed), write)
    }
}

/// The whole web side of a node. `viewer` is the directory of the prebuilt OHIF viewer.
pub fn router(access: Arc<Access>, viewer: Option<PathBuf>) -> axum::Router {
    let archive = access.archive().clone();
    let title = archive.config().default_site().legal_name.clone();
    let hosts = guard::Hosts::of(&archive.config().http);
    let service = Arc::new(Service {
        archive,
        access,
        streams: stream::Streams::default(),
        frame_tables: dicomweb::FrameTables::default(),
    });
    let own = console::routes().nest("/dicom-web", dicomweb::routes()).with_state(service);
    own.merge(viewer::Viewer::open(viewer.as_deref(), &title).routes())
        .layer(axum::middleware::from_fn_with_state(hosts, guard::same_origin))
}

/// Runs a call that blocks for the disk.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, error::HttpError> + Send + 'static,
) -> Result<T, error::HttpError> {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => Err(error::HttpError::Internal(error.to_string())),
    }
}
