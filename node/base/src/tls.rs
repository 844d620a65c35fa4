//! Built-in HTTPS.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::config::HttpConfig;

/// Editors on Windows put a byte order mark before the first line.
fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let bytes = std::fs::read(path)?;
    Ok(bytes.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(&bytes).to_vec())
}

pub fn certificates(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let pem = read(path)?;
    let chain = CertificateDer::pem_slice_iter(&pem).collect::<Result<Vec<_>, _>>()?;
    ensure!(!chain.is_empty(), "no certificate in PEM format found; convert a DER or PFX file with openssl");
    Ok(chain)
}

pub fn private_key(path: &Path) -> anyhow::Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_slice(&read(path)?)
        .context("no unencrypted private key in PEM format found; convert it with `openssl pkey`")
}

/// `None` if HTTPS is not configured. Relative paths start at the node's directory.
pub fn acceptor(config: &HttpConfig, directory: &Path) -> anyhow::Result<Option<TlsAcceptor>> {
    let (Some(certificate), Some(key)) = (&config.tls_certificate, &config.tls_key) else { return Ok(None) };
    acceptor_of("http", &directory.join(certificate), &directory.join(key)).map(Some)
}

/// `section` is the part of the configuration that names the files.
pub fn acceptor_of(section: &str, certificate: &Path, key: &Path) -> anyhow::Result<TlsAcceptor> {
    let chain =
        certificates(certificate).with_context(|| format!("[{section}] tls_certificate {}", certificate.display()))?;
    let key = private_key(key).with_context(|| format!("[{section}] tls_key {}", key.display()))?;
    let server = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .with_context(|| format!("[{section}] tls_key does not fit the first certificate in tls_certificate"))?;
    Ok(Arc::new(server).into())
}
