//! A built file of `node/console`: part of this build, or added by `tessera install-web`.

use std::future::ready;
use std::path::Path;

use anyhow::Context;
use axum::body::Bytes;
use axum::http::header;
use axum::routing::{MethodRouter, get};
use tessera_site::internal::read_from_checkout;

#[derive(Clone)]
pub(crate) enum Bundle {
    Built { name: &'static str, embedded: &'static [u8] },
    Installed(Bytes),
}

/// One of the files that `build.rs` lists.
macro_rules! built {
    ($name:literal) => {
        $crate::bundle::Bundle::Built { name: $name, embedded: include_bytes!(concat!(env!("OUT_DIR"), "/", $name)) }
    };
}
pub(crate) use built;

impl Bundle {
    pub fn installed(folder: &Path, name: &str) -> anyhow::Result<Self> {
        let content = std::fs::read(folder.join(name)).with_context(|| format!("cannot read {name}"))?;
        Ok(Self::Installed(content.into()))
    }

    /// Empty if the program was built without npm. A development build reads the file each time, so that reloading a
    /// page shows an edit.
    pub fn bytes(&self) -> Bytes {
        match self {
            Self::Built { name, embedded } => match read_from_checkout(&format!("node/console/dist/{name}")) {
                Some(content) => content.into(),
                None => Bytes::from_static(embedded),
            },
            Self::Installed(content) => content.clone(),
        }
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes()).into_owned()
    }

    /// Serves a compressed script or style sheet. Its page names it with a hash of its content, so browsers may keep it.
    /// All browsers accept gzip.
    pub fn asset(self, media_type: &'static str) -> MethodRouter {
        let caching = (header::CACHE_CONTROL, "max-age=31536000, immutable");
        let headers = [(header::CONTENT_TYPE, media_type), (header::CONTENT_ENCODING, "gzip"), caching];
        get(move || ready((headers.clone(), self.bytes())))
    }
}
