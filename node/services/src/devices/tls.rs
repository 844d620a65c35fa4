//! The TLS client for calls to a device.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};
use tessera_api::devices::TlsFiles;
use tessera_base::tls::{self, certificates, private_key};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;

use super::DeviceError;

pub fn connector(files: &TlsFiles, home: &Path) -> Result<TlsConnector, DeviceError> {
    client(files, home).map(|client| Arc::new(client).into()).map_err(DeviceError::Tls)
}

fn client(files: &TlsFiles, home: &Path) -> anyhow::Result<ClientConfig> {
    let named = |file: &Path| file.display().to_string();
    let builder = tls::client(tls::roots(home, files.ca.as_deref(), named)?)?;
    match (&files.certificate, &files.key) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (Some(chain), Some(key)) => {
            let chain = certificates(&home.join(chain)).with_context(|| named(chain))?;
            let key = private_key(&home.join(key)).with_context(|| named(key))?;
            builder.with_client_auth_cert(chain, key).context("the client certificate must be X.509 v3 and fit its key")
        }
        _ => bail!("give both the client certificate and its key, or neither"),
    }
}
