//! Reads the certificates that the node's public URLs present. The handshake ends there, so nothing is trusted.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openidconnect::url::Url;
use tessera_site::features::consultation::signatures::{Summary, summarise};
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme,
};

use super::{EndDate, Kind};
use crate::config::Config;
use crate::locked;

const ANSWER_TIME: Duration = Duration::from_secs(2);
const ADDRESSES_MAX: usize = 2;

/// By configured origin, so that an outage does not clear a finding.
static LAST_SEEN: Mutex<BTreeMap<String, Vec<Summary>>> = Mutex::new(BTreeMap::new());

#[derive(Debug, Default)]
struct Recorder(Mutex<Vec<Summary>>);

fn refuse<T>() -> Result<T, Error> {
    Err(CertificateError::UnknownIssuer.into())
}

impl ServerCertVerifier for Recorder {
    fn verify_server_cert(
        &self,
        first: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut chain = locked(&self.0);
        chain.extend(summarise(first).ok());
        chain.extend(others.iter().filter_map(|it| summarise(it).ok()));
        refuse()
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        refuse()
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        refuse()
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        crate::tls::provider().signature_verification_algorithms.supported_schemes()
    }
}

fn chain_at(url: &Url, address: &SocketAddr) -> anyhow::Result<Vec<Summary>> {
    let recorder = Arc::new(Recorder::default());
    let config = ClientConfig::builder_with_provider(crate::tls::provider())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(recorder.clone())
        .with_no_client_auth();
    let name = ServerName::try_from(url.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned())?;
    let mut stream = TcpStream::connect_timeout(address, ANSWER_TIME)?;
    stream.set_read_timeout(Some(ANSWER_TIME))?;
    drop(ClientConnection::new(Arc::new(config), name)?.complete_io(&mut stream));
    Ok(locked(&recorder.0).clone())
}

/// Each configured HTTPS origin with its chain, which is empty if the origin has never answered. It blocks.
pub fn presented(config: &Config) -> BTreeMap<String, Vec<EndDate>> {
    let urls = [
        ("[portal] public_url", config.portal.as_ref().map(|it| &it.public_url)),
        ("[oidc] redirect_url", config.oidc.as_ref().map(|it| &it.redirect_url)),
        ("[cds] base_url", config.cds.as_ref().and_then(|it| it.base_url.as_ref())),
    ];
    let mut all = BTreeMap::new();
    for (setting, url) in urls {
        let Some(url) = url.and_then(|it| Url::parse(it).ok()).filter(|it| it.scheme() == "https") else { continue };
        all.entry(url.origin().ascii_serialization()).or_insert_with_key(|origin: &String| {
            let addresses = url.socket_addrs(|| None).unwrap_or_default();
            let mut chains = addresses.iter().take(ADDRESSES_MAX).filter_map(|it| chain_at(&url, it).ok());
            let (chain, mut seen) = (chains.find(|it| !it.is_empty()), locked(&LAST_SEEN));
            seen.extend(chain.map(|it| (origin.clone(), it)));
            let known = seen.get(origin).into_iter().flatten();
            Vec::from_iter(known.map(|it| EndDate::of(Kind::Presented, setting, origin.clone(), it)))
        });
    }
    all
}
