//! The address under which the client reached this node, for the links in answers.
//!
//! Host and X-Forwarded-Proto are the client's (or its proxy's) word and go only into what that client gets back;
//! anything that is not a plain authority gives relative links.

use axum::http::{HeaderMap, HeaderValue, header};

/// `http://host:port`, or empty.
pub fn of(headers: &HeaderMap) -> String {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let Some(host) = text(header::HOST.as_str()).filter(|host| is_authority(host)) else { return String::new() };
    let scheme = text("x-forwarded-proto").filter(|scheme| *scheme == "https").unwrap_or("http");
    format!("{scheme}://{host}")
}

/// Adds the listener's port to a Host header that lacks it, as dicomweb-client's does. Browsers and proxies leave the port out
/// only when it is the default one on their side.
pub(super) fn complete_host(headers: &mut HeaderMap, port: u16, is_tls: bool) {
    let is_proxied = headers.keys().any(|name| name.as_str().contains("forwarded") || name == header::VIA);
    let is_browser = headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
    let Some(host) = headers.get(header::HOST).and_then(|value| value.to_str().ok()) else { return };
    let has_port = host.contains(':') && !host.ends_with(']');
    if !(has_port || is_proxied || is_browser || port == if is_tls { 443 } else { 80 })
        && let Ok(host) = HeaderValue::try_from(format!("{host}:{port}"))
    {
        headers.insert(header::HOST, host);
    }
}

fn is_authority(host: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-:[]_".contains(&byte);
    !host.is_empty() && host.len() <= 255 && host.bytes().all(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_port_is_added_for_direct_clients() {
        let table = [
            ("pacs", ("accept", "*/*"), 8042, "pacs:8042"),
            ("[::1]", ("accept", "*/*"), 8042, "[::1]:8042"),
            ("pacs:81", ("accept", "*/*"), 8042, "pacs:81"),
            ("pacs", ("accept", "*/*"), 80, "pacs"),
            ("pacs", ("x-forwarded-proto", "https"), 8042, "pacs"),
            ("pacs", ("user-agent", "Mozilla/5.0"), 8042, "pacs"),
        ];
        for (host, (name, value), port, expected) in table {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, HeaderValue::from_static(host));
            headers.insert(name, HeaderValue::from_static(value));
            complete_host(&mut headers, port, false);
            assert_eq!(headers[header::HOST], expected, "{host} {name}");
        }
    }

    #[test]
    fn only_plain_authorities_stand_in_links() {
        let table = [
            ("127.0.0.1:8080", "", "http://127.0.0.1:8080"),
            ("[::1]:80", "", "http://[::1]:80"),
            ("pacs.example", "https", "https://pacs.example"),
            ("pacs.example", "javascript", "http://pacs.example"),
            ("evil\"onload=", "", ""),
            ("a/b", "", ""),
            ("", "", ""),
        ];
        for (host, proto, expected) in table {
            let mut headers = HeaderMap::new();
            headers.insert(header::HOST, host.parse().expect("a header value"));
            headers.insert("x-forwarded-proto", proto.parse().expect("a header value"));
            assert_eq!(of(&headers), expected, "{host}");
        }
    }
}
