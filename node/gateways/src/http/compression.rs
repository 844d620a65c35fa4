//! Compresses responses with gzip, the only coding that browsers accept over plain HTTP.

use std::io::{self, Write};

use axum::body::{Body, BodyDataStream};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::stream::{self, StreamExt};
use tessera_base::internal::spawn_blocking;

pub use super::header_values::accepts_gzip;

/// The fastest level that adapts its codes to the data, which pixels need.
const STREAM_LEVEL: u32 = 2;

/// A body that has not ended, and its encoder.
type Encoding = Option<(BodyDataStream, GzEncoder<Vec<u8>>)>;

/// Most HTTP libraries also offer gzip, but it would slow a workstation on a fast network. Only `User-Agent` tells
/// them apart, because browsers send no `Sec-Fetch` headers over plain HTTP.
pub fn is_wanted(headers: &HeaderMap) -> bool {
    let is_browser = headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
    is_browser && accepts_gzip(headers)
}

/// Compresses a whole file. Blocks.
pub fn gzip(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes)?;
    encoder.finish()
}

/// The same for pixels that are sent once.
pub fn gzip_quickly(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(STREAM_LEVEL));
    encoder.write_all(bytes)?;
    encoder.finish()
}

/// Compresses a route's successful responses to browsers.
pub async fn for_browsers(request: Request, next: Next) -> Response {
    let should_compress = is_wanted(request.headers());
    let response = next.run(request).await;
    if should_compress && response.status() == StatusCode::OK { compress(response) } else { response }
}

/// Compresses piece by piece, so memory stays constant and a body that breaks off still does.
pub fn compress(response: Response) -> Response {
    let (mut parts, body) = response.into_parts();
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    let encoder = GzEncoder::new(Vec::new(), Compression::new(STREAM_LEVEL));
    let pieces = stream::try_unfold(Some((body.into_data_stream(), encoder)), next_piece);
    Response::from_parts(parts, Body::from_stream(pieces))
}

async fn next_piece(encoding: Encoding) -> io::Result<Option<(Vec<u8>, Encoding)>> {
    let Some((mut body, mut encoder)) = encoding else { return Ok(None) };
    let Some(piece) = body.next().await else { return Ok(Some((encoder.finish()?, None))) };
    let piece = piece.map_err(io::Error::other)?;
    let encode = move || encoder.write_all(&piece).and_then(|()| encoder.flush()).map(|()| encoder);
    let mut encoder = spawn_blocking(encode).await??;
    let compressed = std::mem::take(encoder.get_mut());
    Ok(Some((compressed, Some((body, encoder)))))
}

#[cfg(test)]
mod tests {
    use axum::body::to_bytes;
    use flate2::read::GzDecoder;

    use super::*;

    #[test]
    fn only_browsers_that_accept_gzip_get_it() {
        const CHROME: &str = "Mozilla/5.0 (Windows NT 6.1) Chrome/109.0.0.0";
        for (agent, codings, expected) in [
            (CHROME, "gzip, deflate", true),
            (CHROME, "br, GZIP; q=0.5", true),
            (CHROME, "gzip;q=0", false),
            (CHROME, "gzip;", false),
            (CHROME, "identity", false),
            ("python-requests/2.32", "gzip, deflate", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::USER_AGENT, HeaderValue::from_static(agent));
            headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static(codings));
            assert_eq!(is_wanted(&headers), expected, "{agent}: {codings}");
        }
    }

    #[tokio::test]
    async fn a_compressed_body_is_whole_or_breaks_off() {
        for (last, expected) in [(Ok("two"), Some("one two")), (Err(io::Error::other("revoked")), None)] {
            let body = Body::from_stream(stream::iter([Ok("one "), Ok(""), last]));
            let bytes = to_bytes(compress(Response::new(body)).into_body(), 1 << 20).await.ok();
            let text = bytes.map(|bytes| io::read_to_string(GzDecoder::new(&bytes[..])).expect("gzip"));
            assert_eq!(text.as_deref(), expected);
        }
    }
}
