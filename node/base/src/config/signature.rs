//! The `[signature]` section. The doc comments of its fields are user documentation.

use std::net::IpAddr;
use std::path::PathBuf;

use openidconnect::url::Url;
use serde::{Deserialize, Serialize};

use super::ConfigError;
use super::consultation::parse_webhook;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignatureConfig {
    /// The URL of the adapter to the hospital's signature server. It is sent reports, so it must be `https` unless it is
    /// on this machine.
    pub url: String,
    /// File with a secret that the adapter is sent as a bearer token. A relative path starts at the node's directory.
    pub token_file: Option<PathBuf>,
    /// The `http` or `https` URL of an RFC 3161 time-stamp server. If unset, signatures have no time stamp.
    pub timestamp_url: Option<String>,
    /// PEM file with the certificate authorities to trust for HTTPS to both. If unset, the system's.
    pub ca_file: Option<PathBuf>,
}

impl SignatureConfig {
    /// The adapter's URL and the time-stamp server's, if they are valid.
    pub fn urls(&self) -> Result<(Url, Option<Url>), ConfigError> {
        let url = parse_webhook("signature.url", &self.url)?;
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|it| it.is_loopback());
        if url.scheme() != "https" && !is_local {
            let why = "must start with https://, unless the adapter is on this machine".into();
            return Err(ConfigError::Invalid { key: "signature.url", why });
        }
        let stamps = self.timestamp_url.as_deref().map(|it| parse_webhook("signature.timestamp_url", it));
        Ok((url, stamps.transpose()?))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn reports_leave_the_machine_only_encrypted() {
        for (keys, is_valid) in [
            ("url = 'https://ca.example'\ntimestamp_url = 'http://tsa.example'", true),
            ("url = 'http://127.0.0.1:8470/sign'", true),
            ("url = 'http://[::1]/sign'", true),
            ("url = 'http://ca.example'", false),
            ("url = 'https://ca.example'\ntimestamp_url = 'tsa.example'", false),
        ] {
            let section: super::SignatureConfig = toml::from_str(keys).expect("a section");
            assert_eq!(section.urls().is_ok(), is_valid, "{keys}");
        }
    }
}
