//! The TLS client for calls to a device.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};
use tessera_api::devices::TlsFiles;
use tessera_base::tls::{certificates, private_key};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};

use super::DeviceError;

pub fn connector(files: &TlsFiles, home: &Path) -> Result<TlsConnector, DeviceError> {
    client(files, home).map(|client| Arc::new(client).into()).map_err(DeviceError::Tls)
}

fn client(files: &TlsFiles, home: &Path) -> anyhow::Result<ClientConfig> {
    let named = |file: &Path| file.display().to_string();
    let mut roots = RootCertStore::empty();
    if let Some(file) = &files.ca {
        let added =
            certificates(&home.join(file)).and_then(|all| all.into_iter().try_for_each(|it| Ok(roots.add(it)?)));
        added.with_context(|| named(file))?;
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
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
