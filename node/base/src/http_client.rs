//! The HTTP/1.1 client, with neither redirects nor proxies. Callers bound time and size.

use std::error::Error;
use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::header::{HeaderValue, USER_AGENT};
use hyper::{Request, Response};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use tokio::time::timeout;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use crate::tls;

const IDLE_CONNECTIONS_MAX: usize = 8;
/// Shorter than servers keep a connection, so that none closes while a request is sent.
const IDLE_MAX: Duration = Duration::from_millis(500);

/// It opens a connection for each request, unless it is [persistent](Self::persistent).
#[derive(Clone)]
pub struct HttpClient {
    client: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    ca_key: &'static str,
}

impl HttpClient {
    /// Trusts the certificates in `ca_file`, or else the system's. Errors name `ca_key`, the file's configuration key.
    pub fn new(directory: &Path, ca_file: Option<&Path>, ca_key: &'static str) -> anyhow::Result<Self> {
        Ok(Self::trusting(tls::client_config(directory, ca_file, ca_key, None)?, ca_key, 0))
    }

    /// For `http` URLs only: it trusts no certificate.
    pub fn plain() -> anyhow::Result<Self> {
        Ok(Self::trusting(tls::client(RootCertStore::empty())?.with_no_client_auth(), "ca_file", 0))
    }

    /// For many requests to one server, whose connections it reuses. `identity` is a client certificate and its key.
    pub fn persistent(
        is_https: bool,
        directory: &Path,
        ca_file: Option<&Path>,
        ca_key: &'static str,
        identity: Option<(&Path, &Path)>,
    ) -> anyhow::Result<Self> {
        let config = match is_https {
            true => tls::client_config(directory, ca_file, ca_key, identity)?,
            false => tls::client(RootCertStore::empty())?.with_no_client_auth(),
        };
        Ok(Self::trusting(config, ca_key, IDLE_CONNECTIONS_MAX))
    }

    fn trusting(config: ClientConfig, ca_key: &'static str, idle_connections: usize) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let connector = HttpsConnector::from((tcp, config));
        let mut builder = Client::builder(TokioExecutor::new());
        builder.pool_max_idle_per_host(idle_connections).pool_idle_timeout(IDLE_MAX);
        Self { client: builder.build(connector), ca_key }
    }

    /// The request has an absolute URL, which errors do not repeat. Dropping the response closes the connection.
    pub fn send(&self, mut request: Request<Vec<u8>>) -> BoxFuture<'_, anyhow::Result<Response<Incoming>>> {
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static("Tessera"));
        let response = self.client.request(request.map(Full::from));
        // DNS and TCP errors have a type of their own, so a bare I/O error comes from the TLS handshake.
        let explained = response.map_err(|error| match error.source().and_then(|it| it.downcast_ref::<io::Error>()) {
            Some(cause) if error.is_connect() => anyhow::Error::msg(tls::failure(cause, self.ca_key)),
            _ => error.into(),
        });
        explained.boxed()
    }

    /// Reads a whole response of at most `bytes_max`. Fails if the server is silent for as long as `silence_max`.
    pub async fn exchange<B>(
        &self,
        request: Request<B>,
        bytes_max: usize,
        silence_max: Duration,
    ) -> anyhow::Result<Response<Vec<u8>>>
    where
        B: Body<Data = Bytes>,
        B::Error: Error + Send + Sync + 'static,
    {
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, Vec::from(body.collect().await?.to_bytes()));
        let response = timeout(silence_max, self.send(request)).await.context("the server does not answer")?;
        let ((head, mut body), mut content) = (response?.into_parts(), Vec::new());
        while let Some(frame) = timeout(silence_max, body.frame()).await.context("the response has stalled")? {
            content.extend_from_slice(&frame.context("the response broke off")?.into_data().unwrap_or_default());
            ensure!(content.len() <= bytes_max, "the response is longer than {bytes_max} bytes");
        }
        Ok(Response::from_parts(head, content))
    }
}
