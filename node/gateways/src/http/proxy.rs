//! What a listener takes from a reverse proxy, and what it asks of one.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;

use super::ClientAddress;

#[derive(Clone)]
pub struct Proxies {
    pub trusted: Arc<[IpAddr]>,
    /// The listener itself serves HTTPS.
    pub is_tls: bool,
}

/// The nearest address that is no trusted proxy. Those before it in `X-Forwarded-For` are the client's own claim.
pub fn client_address(peer: IpAddr, headers: &HeaderMap, trusted: &[IpAddr]) -> IpAddr {
    let lines = headers.get_all("x-forwarded-for").iter().rev();
    let mut hops = lines.flat_map(|line| line.to_str().unwrap_or_default().rsplit(','));
    let mut address = peer.to_canonical();
    while trusted.contains(&address)
        && let Some(hop) = hops.next().and_then(|hop| hop.trim().parse::<IpAddr>().ok())
    {
        address = hop.to_canonical();
    }
    address
}

/// Replaces a trusted proxy's address by its client's. Once proxies are listed, nobody else can claim HTTPS either.
pub async fn resolve_client(State(Proxies { trusted, is_tls }): State<Proxies>, mut request: Request) -> Request {
    let Some(ClientAddress(peer)) = request.extensions().get().copied() else { return request };
    if trusted.contains(&peer.to_canonical()) {
        let client = client_address(peer, request.headers(), &trusted);
        request.extensions_mut().insert(ClientAddress(client));
    } else if !trusted.is_empty()
        && !is_tls
        && let Some(claim) = request.headers_mut().get_mut("x-forwarded-proto")
    {
        *claim = HeaderValue::from_static("http");
    }
    request
}

/// Otherwise nginx spools a download to its disk in clear, and goes on sending it after a revocation.
pub async fn forbid_buffering(mut response: Response) -> Response {
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}
