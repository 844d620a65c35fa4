//! The HTTP client for the provider: one connection per request, bounded in time and size, and no redirects.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{self, HeaderValue};
use hyper_util::rt::TokioIo;
use openidconnect::url::{Position, Url};
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use tessera_base::config::is_protected;
use tessera_base::{say, tls};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::OidcError;

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
const REQUESTS_MAX: usize = 16;

pub struct HttpClient {
    tls: TlsConnector,
    turns: Semaphore,
    timeout: Duration,
}

fn trusted_roots(ca_file: Option<&Path>) -> anyhow::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    if let Some(path) = ca_file {
        let added = tls::certificates(path).and_then(|all| all.into_iter().try_for_each(|one| Ok(roots.add(one)?)));
        added.with_context(|| format!("[oidc] ca_file {}", path.display()))?;
    } else {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    Ok(roots)
}

impl HttpClient {
    pub fn new(ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(trusted_roots(ca_file)?)
            .with_no_client_auth();
        Ok(Self { tls: Arc::new(config).into(), turns: Semaphore::new(REQUESTS_MAX), timeout: TIMEOUT })
    }

    pub async fn send(&self, request: HttpRequest) -> Result<HttpResponse, OidcError> {
        let url = request.uri().to_string();
        let answer = tokio::time::timeout(self.timeout, self.connect_and_send(request)).await;
        let answer = answer.unwrap_or_else(|_| Err(anyhow!("no answer within {:?}", self.timeout)));
        answer.map_err(|error| OidcError::Unavailable(format!("{url}: {}", say::whole(&error))))
    }

    async fn connect_and_send(&self, mut request: HttpRequest) -> anyhow::Result<HttpResponse> {
        let url = Url::parse(&request.uri().to_string())?;
        ensure!(is_protected(&url), "plain http is allowed only on loopback");
        *request.uri_mut() = url[Position::BeforePath..Position::AfterQuery].parse()?;
        request.headers_mut().insert(header::HOST, url[Position::BeforeHost..Position::AfterPort].parse()?);
        request.headers_mut().insert(header::USER_AGENT, HeaderValue::from_static("Tessera"));
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let _turn = self.turns.acquire().await?;
        let stream = TcpStream::connect((host, url.port_or_known_default().context("no port")?)).await?;
        if url.scheme() == "http" {
            return exchange(stream, request).await;
        }
        let stream = self.tls.connect(ServerName::try_from(host.to_owned())?, stream).await;
        exchange(stream.context("TLS failed (a private certificate authority needs [oidc] ca_file)")?, request).await
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: HttpRequest,
) -> anyhow::Result<HttpResponse> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let _connection = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(connection));
    let (head, body) = sender.send_request(request.map(|body| Full::new(Bytes::from(body)))).await?.into_parts();
    ensure!(!head.status.is_server_error(), "status {}", head.status);
    ensure!(!head.status.is_redirection(), "status {}; redirects are not followed", head.status);
    match Limited::new(body, RESPONSE_BYTES_MAX).collect().await {
        Ok(body) => Ok(HttpResponse::from_parts(head, body.to_bytes().to_vec())),
        Err(error) => bail!("cannot read the response: {error}"),
    }
}

impl<'c> AsyncHttpClient<'c> for HttpClient {
    type Error = OidcError;
    type Future = BoxFuture<'c, Result<HttpResponse, OidcError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        self.send(request).boxed()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// Sends a request to a server that answers with these bytes and then keeps the connection open.
    async fn outcome(answer: String, timeout: Duration) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}/", listener.local_addr().expect("an address"));
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await?;
            stream.read_u8().await?;
            stream.write_all(answer.as_bytes()).await?;
            stream.read_to_end(&mut Vec::new()).await
        });
        let client = HttpClient { timeout, ..HttpClient::new(None).expect("a client") };
        let sent = client.send(hyper::Request::get(url).body(Vec::new()).expect("a request")).await;
        sent.map_or_else(|error| error.to_string(), |response| format!("{} bytes", response.body().len()))
    }

    #[tokio::test]
    async fn answers_are_bounded_and_redirects_are_refused() {
        let answer =
            |status, bytes| format!("HTTP/1.1 {status}\r\ncontent-length: {bytes}\r\n\r\n{}", "x".repeat(bytes));
        for (answer, timeout, expected) in [
            (answer("200 OK", RESPONSE_BYTES_MAX), TIMEOUT, "1048576 bytes"),
            (answer("200 OK", RESPONSE_BYTES_MAX + 1), TIMEOUT, "length limit exceeded"),
            (answer("302 Found\r\nlocation: /other", 0), TIMEOUT, "redirects are not followed"),
            (answer("503 Service Unavailable", 0), TIMEOUT, "status 503"),
            ("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n".into(), Duration::from_millis(50), "no answer within"),
        ] {
            let outcome = outcome(answer, timeout).await;
            assert!(outcome.contains(expected), "{outcome}");
        }
    }
}
