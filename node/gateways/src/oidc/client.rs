//! Bounds the requests to the provider in number, time and size, and refuses redirects and unprotected URLs.

use std::path::Path;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Limited};
use openidconnect::url::Url;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};
use tessera_base::config::is_protected;
use tessera_base::http_client::HttpClient;
use tessera_base::say;
use tokio::sync::Semaphore;

use super::OidcError;

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
const REQUESTS_MAX: usize = 16;

pub struct ProviderClient {
    client: HttpClient,
    turns: Semaphore,
    timeout: Duration,
}

impl ProviderClient {
    pub fn new(directory: &Path, ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let client = HttpClient::new(directory, ca_file, "[oidc] ca_file")?;
        Ok(Self { client, turns: Semaphore::new(REQUESTS_MAX), timeout: TIMEOUT })
    }

    pub async fn send(&self, request: HttpRequest) -> Result<HttpResponse, OidcError> {
        let url = request.uri().to_string();
        let answer = tokio::time::timeout(self.timeout, self.exchange(request)).await;
        let answer = answer.unwrap_or_else(|_| Err(anyhow!("no answer within {:?}", self.timeout)));
        answer.map_err(|error| OidcError::Unavailable(format!("{url}: {}", say::whole(&error))))
    }

    async fn exchange(&self, mut request: HttpRequest) -> anyhow::Result<HttpResponse> {
        let url = Url::parse(&request.uri().to_string())?;
        ensure!(is_protected(&url), "plain http is allowed only on loopback");
        // Connect to the host that was checked, however another parser would read the text.
        *request.uri_mut() = url.as_str().parse()?;
        let _turn = self.turns.acquire().await?;
        let (head, body) = self.client.send(request).await?.into_parts();
        ensure!(!head.status.is_server_error(), "status {}", head.status);
        ensure!(!head.status.is_redirection(), "status {}; redirects are not followed", head.status);
        let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await;
        let body = body.map_err(|error| anyhow!("cannot read the response: {error}"))?;
        Ok(HttpResponse::from_parts(head, body.to_bytes().to_vec()))
    }
}

impl<'c> AsyncHttpClient<'c> for ProviderClient {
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
        let client = ProviderClient { timeout, ..ProviderClient::new(Path::new(""), None).expect("a client") };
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
