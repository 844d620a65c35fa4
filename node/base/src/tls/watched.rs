//! Certificate files that are reloaded while they are in use. A change that is unusable leaves the last good content.
//!
//! All users of the same files in a process share one [`Watched`]. A handshake reads only memory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use anyhow::{Context, ensure};
use tessera_site::features::consultation::signatures::{Summary, summarise};
use tessera_site::message;
use tessera_site::text::Message;
use tokio_rustls::rustls::client::ResolvesClientCert;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::server::{ClientHello, ResolvesServerCert};
use tokio_rustls::rustls::sign::CertifiedKey;
use tokio_rustls::rustls::{RootCertStore, SignatureScheme};

use crate::{locked, say, time};

static IN_USE: Mutex<BTreeMap<Files, Weak<Watched>>> = Mutex::new(BTreeMap::new());

/// With a key, the node's own chain. Without one, certificates to trust.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Files {
    pub certificates: PathBuf,
    pub key: Option<PathBuf>,
}

#[derive(Debug)]
pub(crate) struct Loaded {
    pub certificates: Vec<CertificateDer<'static>>,
    pub summaries: Vec<Summary>,
    pub roots: Arc<RootCertStore>,
    pair: Option<Arc<CertifiedKey>>,
    version: Option<blake3::Hash>,
}

#[derive(Debug)]
pub(crate) struct Watched {
    files: Files,
    loaded: Mutex<Arc<Loaded>>,
    failure: Mutex<Option<Message>>,
}

impl Files {
    pub fn new(directory: &Path, certificates: &Path, key: Option<&Path>) -> Self {
        Self { certificates: directory.join(certificates), key: key.map(|it| directory.join(it)) }
    }

    /// By content, because copying a file can preserve its time.
    fn version(&self) -> Option<blake3::Hash> {
        let mut hasher = blake3::Hasher::new();
        for path in self.key.iter().chain([&self.certificates]) {
            hasher.update(&std::fs::read(path).ok()?);
        }
        Some(hasher.finalize())
    }

    pub fn load(&self) -> anyhow::Result<Loaded> {
        let (version, certificates) = (self.version(), super::certificates(&self.certificates)?);
        let (mut roots, mut pair) = (RootCertStore::empty(), None);
        let summaries = Vec::from_iter(certificates.iter().flat_map(|it| summarise(it)));
        let (usable, _) = roots.add_parsable_certificates(certificates.iter().cloned());
        ensure!(
            usable.max(summaries.len()) == certificates.len(),
            "a certificate in the file is damaged; copy it again"
        );
        if let Some(path) = &self.key {
            let key = super::private_key(path).with_context(|| path.display().to_string())?;
            let fitted = CertifiedKey::from_der(certificates.clone(), key, &super::provider());
            pair = Some(Arc::new(
                fitted.ok().context("the key does not fit the first certificate, or that is not X.509 v3")?,
            ));
        }
        Ok(Loaded { certificates, summaries, roots: Arc::new(roots), pair, version })
    }

    /// Files that are already in use may have become unusable.
    pub fn watch(&self) -> anyhow::Result<Arc<Watched>> {
        let known = locked(&IN_USE).get(self).and_then(Weak::upgrade);
        if let Some(known) = known {
            known.reload();
            return Ok(known);
        }
        let loaded = Mutex::new(Arc::new(self.load()?));
        let new = Arc::new(Watched { files: self.clone(), loaded, failure: Mutex::default() });
        let mut all = locked(&IN_USE);
        all.retain(|_, it| it.strong_count() > 0);
        let shared = all.get(self).and_then(Weak::upgrade).unwrap_or(new);
        all.insert(self.clone(), Arc::downgrade(&shared));
        Ok(shared)
    }
}

impl Loaded {
    fn is_valid_now(&self) -> bool {
        self.summaries.first().is_some_and(|it| it.validity.contains(&((time::now_ms() / 1_000) as i64)))
    }
}

impl Watched {
    pub fn current(&self) -> Arc<Loaded> {
        locked(&self.loaded).clone()
    }

    fn reload(&self) {
        let failure = self.replace().err().map(|error| {
            let (file, cause) = (self.files.certificates.display(), say::coded(&error));
            message!("{file} cannot be reloaded, so the previous certificate stays in use; correct it before the next restart: {cause}")
        });
        *locked(&self.failure) = failure;
    }

    fn replace(&self) -> anyhow::Result<()> {
        let old = self.current();
        if old.version.is_some() && old.version == self.files.version() {
            return Ok(());
        }
        let new = self.files.load()?;
        let is_worse = new.pair.is_some() && old.is_valid_now() && !new.is_valid_now();
        ensure!(!is_worse, "the new certificate has expired or is not valid yet");
        tracing::info!(file = %self.files.certificates.display(), "reloaded a certificate file");
        *locked(&self.loaded) = Arc::new(new);
        Ok(())
    }
}

/// Rereads all files that are in use, and says which are unusable. It blocks.
pub(crate) fn reload_all() -> Vec<Message> {
    let all = Vec::from_iter(locked(&IN_USE).values().filter_map(Weak::upgrade));
    all.iter().for_each(|it| it.reload());
    all.iter().filter_map(|it| locked(&it.failure).clone()).collect()
}

impl ResolvesServerCert for Watched {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.current().pair.clone()
    }
}

impl ResolvesClientCert for Watched {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.current().pair.clone()
    }

    fn has_certs(&self) -> bool {
        true
    }
}
