//! The TLS client for calls to a device.

use std::path::Path;
use std::sync::Arc;

use anyhow::bail;
use tessera_api::devices::TlsFiles;
use tessera_base::tls;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;

use super::DeviceError;

pub fn connector(files: &TlsFiles, home: &Path) -> Result<TlsConnector, DeviceError> {
    client(files, home).map(|client| Arc::new(client).into()).map_err(DeviceError::Tls)
}

fn client(files: &TlsFiles, home: &Path) -> anyhow::Result<ClientConfig> {
    if files.certificate.is_some() != files.key.is_some() {
        bail!("give both the client certificate and its key, or neither");
    }
    tls::client_config(home, files.ca.as_deref(), "CA", files.certificate.as_deref().zip(files.key.as_deref()))
}
