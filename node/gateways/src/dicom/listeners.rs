//! Starts the DICOM listeners, plain and TLS, as configured.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use futures::FutureExt;
use futures::future::join_all;
use tessera_archive::sink::ArchiveSink;
use tessera_base::config::DicomConfig;
use tessera_base::tls::mutual_acceptor;
use tessera_dicom::identifiers::AeTitle;
use tessera_dicom::sink::StoreSink;
use tessera_services::Node;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::scp::{self, ScpConfig};
use super::services::Services;
use crate::monitoring::{CountingSink, Traffic};

/// The task ends after `stop`, once all associations have.
pub async fn start(
    node: &Arc<Node>,
    traffic: Arc<Traffic>,
    stop: CancellationToken,
) -> anyhow::Result<Option<JoinHandle<()>>> {
    let config = &node.config.dicom;
    if config.listen.is_none() && config.tls_listen.is_none() {
        return Ok(None);
    }
    let own = node.config.site.iter().map(|site| site.ae_title.as_str()).filter(|title| !title.is_empty());
    let plain = ScpConfig {
        associations_max: config.associations_max,
        associations_per_address_max: config.associations_per_address_max,
        called_ae_titles: own.chain([config.ae_title.as_str()]).map(AeTitle::parse).collect::<Result<_, _>>()?,
        services: Some(Services::start(node)?),
        ..ScpConfig::default()
    };
    let tls = config.tls_listen.map(|_| acceptor(config, node.home.root())).transpose()?;
    let secure = ScpConfig { tls, ..plain.clone() };
    let sink = CountingSink(ArchiveSink(node.archive.clone()), traffic);
    let (sink, mut serving): (Arc<dyn StoreSink>, _) = (Arc::new(sink), Vec::new());
    for (key, address, scp) in [("listen", config.listen, plain), ("tls_listen", config.tls_listen, secure)] {
        let Some(address) = address else { continue };
        let listener = TcpListener::bind(address).await;
        let listener = listener.with_context(|| tessera_site::message!("cannot bind [dicom] {key} {address}"))?;
        serving.push(scp::serve(listener, sink.clone(), scp, stop.clone()));
    }
    Ok(Some(tokio::spawn(join_all(serving).map(drop))))
}

/// Relative paths start at the node's directory.
fn acceptor(config: &DicomConfig, directory: &Path) -> anyhow::Result<TlsAcceptor> {
    let files = config.tls_certificate.as_ref().zip(config.tls_key.as_ref());
    let (certificate, key) = files.context("[dicom] tls_listen needs tls_certificate and tls_key")?;
    let clients = config.tls_client_ca.as_ref().map(|path| directory.join(path));
    mutual_acceptor("dicom", &directory.join(certificate), &directory.join(key), clients.as_deref())
}
