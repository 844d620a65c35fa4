//! The part of DICOMweb that the patient portal serves: one own study's images, with the portal's own places and caches.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::Request;
use tessera_archive::access::Access;
use tessera_site::Caller;
use tessera_site::catalogue::ObjectRecord;

use super::{Example, HttpError, Service, StreamError, Streams, dicomweb};

/// What replaces a request's own statements.
pub struct Confinement {
    /// The site whose study it is.
    pub holder: String,
    /// For the links in metadata.
    pub root: String,
    /// Asked before each chunk.
    pub judge: Box<dyn Fn() -> Result<(), StreamError> + Send + Sync>,
}

pub struct PublicImages(Service);

impl PublicImages {
    pub fn new(access: Arc<Access>, streams: Streams) -> Self {
        Self(Service { streams: Arc::new(streams), ..Service::new(access) })
    }

    /// The frames that stand for each series of a study that the portal has authorised. Blocks for the disk.
    pub(crate) fn examples(&self, objects: &[ObjectRecord]) -> Result<BTreeMap<String, Vec<Example>>, HttpError> {
        dicomweb::examples(&self.0, objects)
    }

    /// Lets the handlers answer a request whose study the portal has authorised.
    pub fn admit(&self, request: &mut Request, caller: &Caller, confinement: Confinement) {
        let (access, confinement) = (self.0.access.for_caller(caller), Some(Arc::new(confinement)));
        request.extensions_mut().insert(Arc::new(Service { access, confinement, ..self.0.clone() }));
    }
}
