//! The part of DICOMweb that the patient portal serves: one own study's images, with the portal's own places and caches.

use std::sync::Arc;

use axum::extract::Request;
use tessera_archive::access::Access;
use tessera_site::Caller;

use super::{Service, StreamError, Streams};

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

    /// Lets the handlers answer a request whose study the portal has authorised.
    pub fn admit(&self, request: &mut Request, caller: &Caller, confinement: Confinement) {
        let (access, confinement) = (self.0.access.for_caller(caller), Some(Arc::new(confinement)));
        request.extensions_mut().insert(Arc::new(Service { access, confinement, ..self.0.clone() }));
    }
}
