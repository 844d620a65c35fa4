//! Refuses plain HTTP under the level-3 profile. A browser on the node's own machine is let in, so that its administrator
//! can still set up HTTPS.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::ClientAddress;
use super::problem::Problem;

pub async fn https_only(request: Request, next: Next) -> Response {
    let client = request.extensions().get::<ClientAddress>().map(|it| it.0);
    if client.is_some_and(|client| is_protected(client, request.headers())) {
        return next.run(request).await;
    }
    let message = "this node requires HTTPS; a proxy in front of it must send `X-Forwarded-Proto: https`";
    Problem::new(StatusCode::FORBIDDEN, "auth.https_required", message).into_response()
}

/// The node's own TLS listener sets `X-Forwarded-Proto` too.
fn is_protected(client: IpAddr, headers: &HeaderMap) -> bool {
    let is_proxied = headers.keys().any(|name| name.as_str().contains("forwarded") || name == header::VIA);
    let host = headers.get(header::HOST).and_then(|it| Authority::try_from(it.as_bytes()).ok());
    let is_local_name = host.is_some_and(|it| matches!(it.host(), "localhost" | "127.0.0.1" | "[::1]"));
    let is_local = client.to_canonical().is_loopback() && is_local_name && !is_proxied;
    is_local || headers.get("x-forwarded-proto").is_some_and(|it| it == "https")
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn plain_http_is_only_for_the_nodes_own_machine() {
        for (client, host, (name, value), expected) in [
            ("127.0.0.1", "localhost:8042", ("accept", "*/*"), true),
            ("::1", "[::1]:8042", ("accept", "*/*"), true),
            ("192.0.2.1", "localhost:8042", ("accept", "*/*"), false),
            ("127.0.0.1", "pacs.example", ("accept", "*/*"), false),
            ("127.0.0.1", "127.0.0.1:8042", ("x-forwarded-proto", "http"), false),
            ("192.0.2.1", "pacs.example", ("x-forwarded-proto", "https"), true),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, HeaderValue::from_static(host));
            headers.insert(name, HeaderValue::from_static(value));
            assert_eq!(
                is_protected(client.parse().expect("an address"), &headers),
                expected,
                "{client} {host} {value}"
            );
        }
    }
}
