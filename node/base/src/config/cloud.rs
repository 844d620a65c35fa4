//! The `[[cloud]]` sections. The doc comments of their fields are user documentation.

use std::path::PathBuf;

use openidconnect::url::Url;
use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;

use super::{Config, ConfigError, is_protected};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CloudConfig {
    /// Its name in commands: 1 to 16 letters, digits, `-` or `_`. It must be no device's AE title, and must not change.
    pub name: String,
    /// The base URL of QIDO-RS and WADO-RS, without `/studies`.
    pub url: String,
    /// The site whose administrators assign its studies, to any site. If unset, the first.
    pub managed_by: Option<SiteId>,
    /// File with a bearer token, or with a whole Authorization value such as `Basic ...`. It is read for each request,
    /// so another program can renew it. A relative path starts at the node's directory.
    pub token_file: Option<PathBuf>,
    /// PEM file with the certificate authorities to trust. If unset, the system's.
    pub ca_file: Option<PathBuf>,
    /// PEM file with a client certificate.
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with its private key.
    pub tls_key: Option<PathBuf>,
}

impl CloudConfig {
    /// `None` unless it is an HTTP URL to which a path can be appended.
    pub fn base_url(&self) -> Option<Url> {
        let url = Url::parse(&self.url).ok().filter(|it| matches!(it.scheme(), "http" | "https"))?;
        (url.username().is_empty() && url.password().or(url.query()).or(url.fragment()).is_none()).then_some(url)
    }

    pub(super) fn validate(&self, node: &Config) -> Result<(), ConfigError> {
        let is_name = (1..=16).contains(&self.name.len())
            && self.name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
            && node.cloud.iter().filter(|it| it.name == self.name).count() == 1;
        let why = match self.base_url() {
            _ if !is_name => "give each cloud a name of its own, of 1 to 16 letters, digits, - or _",
            None => "url must be an http or https URL without a user or a query",
            Some(url) if self.token_file.is_some() && !is_protected(&url) => "token_file needs an https URL",
            Some(url) if (self.ca_file.is_some() || self.tls_key.is_some()) && url.scheme() != "https" => {
                "certificates need an https URL"
            }
            _ if self.tls_certificate.is_some() != self.tls_key.is_some() => "set both tls_certificate and tls_key",
            _ if self.managed_by.as_ref().is_some_and(|site| node.site.iter().all(|it| it.id != *site)) => {
                "managed_by is not a site of this node"
            }
            _ => return Ok(()),
        };
        Err(ConfigError::Invalid { key: "cloud", why: format!("{:?}: {why}", self.name) })
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";

    #[test]
    fn a_cloud_has_a_usable_url_and_never_gets_its_token_in_the_clear() {
        for (keys, expected) in [
            ("url = 'https://cloud.example/rs/'\ntoken_file = 'a'", ""),
            ("url = 'http://cloud.example'\ntoken_file = 'a'", "needs an https URL"),
            ("url = 'https://cloud.example/?key=1'", "without a user or a query"),
            ("url = 'https://cloud.example'\ntls_key = 'a'", "set both"),
            ("url = 'https://cloud.example'\nmanaged_by = 'county-b'", "not a site"),
        ] {
            let config: Config = toml::from_str(&format!("{NODE}[[cloud]]\nname = 'CLOUD'\n{keys}")).expect(keys);
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{keys}: {message}");
        }
    }
}
