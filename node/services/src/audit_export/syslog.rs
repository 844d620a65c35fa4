//! Sends syslog messages (RFC 5424) over TLS (RFC 5425).
//!
//! The protocol has no acknowledgement, and a successful write proves nothing. So each batch has a connection of its
//! own, and counts as delivered only if the server closes it in reply to our `close_notify`, which comes after all data.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use tessera_base::config::AuditExportConfig;
use tessera_base::time::rfc3339_ms;
use tessera_base::tls;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;

const CA_KEY: &str = "[audit_export] ca_file";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// For one message, and for the server to read what is still in transit.
const SEND_TIMEOUT: Duration = Duration::from_secs(60);
/// A server refuses a client's certificate only after the handshake, by closing. That must not pass for its reply.
const REFUSAL_WAIT: Duration = Duration::from_secs(1);
const HUNG_UP: &str = "the server closed the connection early; check that it accepts this node's client certificate \
                       ([audit_export] tls_certificate)";
/// Facility 10 (security) and severity 5 (notice), as IHE ITI-20 prescribes.
const PRIORITY: u8 = 85;

/// One message with its length in front. The byte order mark declares UTF-8.
pub fn frame(time_ms: u64, host: &str, xml: &str) -> String {
    let (time, process) = (rfc3339_ms(time_ms), std::process::id());
    let message = format!("<{PRIORITY}>1 {time} {host} tessera {process} IHE+RFC-3881 - \u{feff}{xml}");
    format!("{} {message}", message.len())
}

#[derive(Clone)]
pub struct Server {
    name: ServerName<'static>,
    port: u16,
    tls: TlsConnector,
}

impl Server {
    pub fn new(config: &AuditExportConfig, directory: &Path) -> anyhow::Result<Self> {
        let (name, port) = config.server()?;
        let identity = config.tls_certificate.as_deref().zip(config.tls_key.as_deref());
        let client = tls::client_config(directory, config.ca_file.as_deref(), CA_KEY, identity)?;
        Ok(Self { name, port, tls: Arc::new(client).into() })
    }

    /// After an error, the server may have any part of the batch.
    pub async fn send(&self, frames: &[String]) -> anyhow::Result<()> {
        let connected = timeout(CONNECT_TIMEOUT, self.connect()).await;
        let mut stream = connected.map_err(|_| anyhow!("no TLS connection within {CONNECT_TIMEOUT:?}"))??;
        let stalled = |_| anyhow!("the server has not read its messages within {SEND_TIMEOUT:?}");
        for frame in frames {
            timeout(SEND_TIMEOUT, stream.write_all(frame.as_bytes())).await.map_err(stalled)?.context(HUNG_UP)?;
        }
        timeout(SEND_TIMEOUT, stream.flush()).await.map_err(stalled)?.context(HUNG_UP)?;
        if let Ok(closed) = timeout(REFUSAL_WAIT, await_close(&mut stream)).await {
            closed.context(HUNG_UP)?;
            bail!(HUNG_UP);
        }
        timeout(SEND_TIMEOUT, stream.shutdown()).await.map_err(stalled)?.context(HUNG_UP)?;
        timeout(SEND_TIMEOUT, await_close(&mut stream)).await.map_err(stalled)?.context(HUNG_UP)
    }

    async fn connect(&self) -> anyhow::Result<TlsStream<TcpStream>> {
        let host = self.name.to_str().into_owned();
        let stream = TcpStream::connect((host, self.port)).await.context("cannot connect")?;
        self.tls.connect(self.name.clone(), stream).await.map_err(|it| anyhow!(tls::failure(&it, CA_KEY)))
    }
}

/// A server that closes with unread data resets the connection, which is an error here.
async fn await_close(stream: &mut TlsStream<TcpStream>) -> anyhow::Result<()> {
    match stream.read_u8().await {
        // With or without a `close_notify`: rsyslog sends none.
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(()),
        Err(error) => Err(error.into()),
        Ok(_) => bail!("it sent data, so it is no syslog server"),
    }
}
