//! Reads certificates and keys, and configures TLS servers and clients with them.

mod pem;
#[cfg(test)]
mod tests;
mod verifier;
pub(crate) mod watched;

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use tessera_site::features::consultation::signatures::summarise;
use tessera_site::message;
use tessera_site::text::Message;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::client::{Resumption, WantsClientCert, verify_server_name};
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::server::{NoServerSessionStorage, ParsedCertificate};
use tokio_rustls::rustls::{CertificateError, ClientConfig, ConfigBuilder, Error, RootCertStore, ServerConfig};

use self::verifier::Verifier;
use self::watched::Files;
use crate::config::HttpConfig;

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but the other provider compiles all of AWS-LC")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

/// Editors on Windows put a byte order mark before the first line, and PowerShell writes UTF-16.
fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let bytes = std::fs::read(path)?;
    if let Some(wide) = bytes.strip_prefix(b"\xFF\xFE") {
        return Ok(pem::normalised(&Vec::from_iter(wide.iter().step_by(2).copied())));
    }
    Ok(pem::normalised(bytes.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(&bytes)))
}

/// Reads PEM, or one certificate in DER.
pub fn certificates(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let bytes = read(path)?;
    if summarise(&bytes).is_ok() {
        return Ok(vec![bytes.into()]);
    }
    let chain = CertificateDer::pem_slice_iter(&bytes).collect::<Result<Vec<_>, _>>().ok();
    let chain = chain.context("a certificate in the file is damaged; copy it again")?;
    ensure!(!chain.is_empty(), "no certificate in PEM format or DER found; convert a PFX or P7B file with openssl");
    Ok(chain)
}

/// The certificates of a file, and nothing else of it.
pub fn certificates_as_pem(path: &Path) -> anyhow::Result<String> {
    let (begin, end, bytes) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----", read(path)?);
    if summarise(&bytes).is_ok() {
        return Ok(pem::encoded(&bytes));
    }
    let text = String::from_utf8_lossy(&bytes);
    let sections = text.split(begin).skip(1).filter_map(|rest| rest.split_once(end));
    Ok(sections.flat_map(|(body, _)| [begin, body, end, "\n"]).collect())
}

pub fn private_key(path: &Path) -> anyhow::Result<PrivateKeyDer<'static>> {
    PrivateKeyDer::from_pem_slice(&read(path)?)
        .ok()
        .context("no unencrypted private key in PEM format found; convert it with `openssl pkey`")
}

/// A new self-signed certificate for a host name or an IP address, and its key, both as PEM.
pub fn self_signed(host: &str) -> anyhow::Result<(String, String)> {
    let (key, mut parameters) = (rcgen::KeyPair::generate()?, rcgen::CertificateParams::new([host.to_owned()])?);
    parameters.distinguished_name.push(rcgen::DnType::CommonName, host);
    Ok((parameters.self_signed(&key)?.pem(), key.serialize_pem()))
}

/// The SHA-256 of a file's first certificate, which browsers show.
pub fn fingerprint(path: &Path) -> anyhow::Result<String> {
    Ok(hex::encode(::ring::digest::digest(&::ring::digest::SHA256, &certificates(path)?[0])))
}

/// Fails unless a file's first certificate is for this host.
pub fn check_host(path: &Path, host: &str) -> anyhow::Result<()> {
    let chain = certificates(path)?;
    let certificate = ParsedCertificate::try_from(&chain[0])?;
    Ok(verify_server_name(&certificate, &ServerName::try_from(host)?)?)
}

/// The authorities in `ca_file`, or else the system's. `named` says how an error names the file.
pub fn roots(
    directory: &Path,
    ca_file: Option<&Path>,
    named: impl Fn(&Path) -> String,
) -> anyhow::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    if let Some(file) = ca_file {
        for authority in certificates(&directory.join(file)).with_context(|| named(file))? {
            roots.add(authority).with_context(|| named(file))?;
        }
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    Ok(roots)
}

pub fn client(roots: RootCertStore) -> anyhow::Result<ConfigBuilder<ClientConfig, WantsClientCert>> {
    let builder = ClientConfig::builder_with_provider(provider());
    Ok(builder.with_safe_default_protocol_versions()?.with_root_certificates(roots))
}

/// A client that trusts the authorities and the pinned servers in `ca_file`, or else the system's authorities.
/// `identity` is its own chain and key. All three files are reloaded. Errors name `ca_key`, the first one's setting.
pub fn client_config(
    directory: &Path,
    ca_file: Option<&Path>,
    ca_key: &str,
    identity: Option<(&Path, &Path)>,
) -> anyhow::Result<ClientConfig> {
    let named = |file: &Path| directory.join(file).display().to_string();
    let builder = match ca_file {
        Some(file) => {
            let trusted =
                Files::new(directory, file, None).watch().with_context(|| format!("{ca_key} {}", named(file)))?;
            let builder = ClientConfig::builder_with_provider(provider());
            builder
                .with_safe_default_protocol_versions()?
                .dangerous()
                .with_custom_certificate_verifier(Verifier::new(trusted))
        }
        None => client(roots(directory, None, named)?)?,
    };
    let own =
        identity.map(|(chain, key)| Files::new(directory, chain, Some(key)).watch().with_context(|| named(chain)));
    let mut config = match own.transpose()? {
        Some(own) => builder.with_client_cert_resolver(own),
        None => builder.with_no_client_auth(),
    };
    // A resumed session skips the certificates, and so would outlive a reload.
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// A client's failed handshake, with its remedy.
pub fn failure(error: &std::io::Error, ca_key: &str) -> Message {
    use CertificateError::{
        BadSignature, Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet, NotValidYetContext,
    };
    let fault = match error.get_ref() {
        Some(inner) => match (inner.downcast_ref::<std::io::Error>(), inner.downcast_ref::<Error>()) {
            (Some(wrapped), _) => return failure(wrapped, ca_key),
            (_, Some(Error::InvalidCertificate(fault))) => Some(fault),
            _ => None,
        },
        None => None,
    };
    let advice = match fault {
        Some(Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }) => {
            message!("check this machine's clock, and have the server's certificate renewed")
        }
        Some(NotValidForName | NotValidForNameContext { .. }) => {
            message!("use a host name that the server's certificate lists, or put that very certificate in {ca_key}")
        }
        Some(BadSignature) => {
            message!("put the server's present certificate in {ca_key}; an RSA key needs at least 2048 bits")
        }
        Some(_) => message!("put the server's own certificate, or its authority's, in {ca_key}"),
        None => message!("check that the port offers TLS 1.2 or 1.3, and whether it needs a client certificate"),
    };
    message!("TLS failed ({advice}): {error}")
}

/// `None` if HTTPS is not configured. Relative paths start at the node's directory.
pub fn acceptor(config: &HttpConfig, directory: &Path) -> anyhow::Result<Option<TlsAcceptor>> {
    let (Some(certificate), Some(key)) = (&config.tls_certificate, &config.tls_key) else { return Ok(None) };
    acceptor_of("http", &directory.join(certificate), &directory.join(key)).map(Some)
}

/// `section` is the part of the configuration that names the files.
pub fn acceptor_of(section: &str, certificate: &Path, key: &Path) -> anyhow::Result<TlsAcceptor> {
    mutual_acceptor(section, certificate, key, None)
}

/// With `clients`, it admits only the certificates that this file pins or vouches for. All three files are reloaded.
pub fn mutual_acceptor(
    section: &str,
    certificate: &Path,
    key: &Path,
    clients: Option<&Path>,
) -> anyhow::Result<TlsAcceptor> {
    let watch = |setting: &str, file: &Path, key: Option<&Path>| {
        let files = Files::new(Path::new(""), file, key);
        // The set-up asks whether a restart would succeed, so the content in use does not count.
        files.load().and_then(|_| files.watch()).with_context(|| format!("[{section}] {setting} {}", file.display()))
    };
    let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let builder = match clients {
        Some(file) => builder.with_client_cert_verifier(Verifier::new(watch("tls_client_ca", file, None)?)),
        None => builder.with_no_client_auth(),
    };
    let mut server = builder.with_cert_resolver(watch("tls_certificate", certificate, Some(key))?);
    if clients.is_some() {
        server.session_storage = Arc::new(NoServerSessionStorage {});
    }
    Ok(Arc::new(server).into())
}
