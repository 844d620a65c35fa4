//! Checks for `[portal]` settings with which patients cannot reach the portal, or reach it unsafely.

use tessera_base::config::Config;
use tessera_site::message;
use tessera_site::text::Message;

use super::{Check, Verdict, found};

pub fn check(config: &Config) -> Option<Check> {
    let config = config.portal.as_ref()?;
    let attention = |says: &str| (Verdict::Attention, Message::from(says));
    let (verdict, says) = match config.tls_key {
        _ if !config.url().is_ok_and(|url| url.scheme() == "https") => {
            attention("[portal] public_url is on this machine, so no phone can open a film: set the published address")
        }
        None if config.trusted_proxies.is_empty() => attention(
            "all patients share the proxy's rate limit, and the audit trail has only its address: add it to [portal] \
             trusted_proxies",
        ),
        None if !config.listen.ip().is_loopback() => attention(
            "access codes and images travel unencrypted between the proxy and the portal: set [portal] \
             tls_certificate and tls_key",
        ),
        _ => (Verdict::Good, message!("published as {}", config.public_url)),
    };
    Some(found("portal", verdict, says))
}
