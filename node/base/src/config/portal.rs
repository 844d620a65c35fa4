//! The `[portal]` section. The doc comments of its fields are user documentation.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use openidconnect::url::{Host, Url};
use serde::{Deserialize, Serialize};

use super::ConfigError;

const URL_BYTES_MAX: usize = 200;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PortalConfig {
    /// Listen address of the patient portal. It serves nothing else, so it is the only one to publish.
    pub listen: SocketAddr,
    /// The address that patients open, such as `https://film.hospital.example/`. It is printed in every QR code. It may
    /// have a path, which the proxy must pass on unchanged.
    pub public_url: String,
    /// Reverse proxies whose `X-Forwarded-For` header is believed, for rate limits and the audit trail.
    #[serde(default)]
    pub trusted_proxies: Vec<IpAddr>,
    /// PEM file with the certificate for HTTPS on `listen`, followed by any intermediate ones. A relative path starts at
    /// the node's directory.
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with the certificate's unencrypted private key.
    pub tls_key: Option<PathBuf>,
    /// Days for which a film is valid, unless the desk chooses fewer (1 to 3660).
    #[serde(default = "default_film_days")]
    pub film_days: u32,
    /// Days for which a consent credential is valid, unless the desk chooses fewer (1 to 3660).
    #[serde(default = "default_consent_days")]
    pub consent_days: u32,
    /// Seconds within which an expert link must be opened (1 to 300).
    #[serde(default = "default_expert_link_seconds")]
    pub expert_link_seconds: u32,
    /// Minutes for which an expert can then see the study (1 to 1440).
    #[serde(default = "default_expert_session_minutes")]
    pub expert_session_minutes: u32,
    /// The age at which a child's archive credential, which a guardian holds, ends (1 to 18).
    #[serde(default = "default_guardian_until_age")]
    pub guardian_until_age: u32,
    /// Replaces the text message that a report is ready. `{site}` is the hospital's name. The gateway is the one under
    /// `[consultation]`.
    pub sms_ready_text: Option<String>,
    /// Replaces the text message that a report is corrected or withdrawn.
    pub sms_corrected_text: Option<String>,
    /// Replaces the text message to an invited expert. It must contain `{code}`.
    pub sms_code_text: Option<String>,
}

const fn default_guardian_until_age() -> u32 {
    18
}

const fn default_film_days() -> u32 {
    90
}

const fn default_consent_days() -> u32 {
    365
}

const fn default_expert_link_seconds() -> u32 {
    300
}

const fn default_expert_session_minutes() -> u32 {
    60
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        host => host == Some(Host::Domain("localhost")),
    }
}

impl PortalConfig {
    /// `public_url`, ending in a slash.
    pub fn url(&self) -> Result<Url, ConfigError> {
        let invalid = |why: &str| ConfigError::Invalid { key: "portal.public_url", why: why.into() };
        let url = Url::parse(&format!("{}/", self.public_url.trim_end_matches('/'))).ok();
        let url = url.filter(|url| url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url)));
        let url = url.ok_or_else(|| invalid("must be an https:// address, or http:// on this machine for a trial"))?;
        let is_plain = url.path().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-_.".contains(&byte))
            && !url.path().contains("//")
            && (url.username(), url.password(), url.query(), url.fragment()) == ("", None, None, None);
        if !is_plain || url.as_str().len() > URL_BYTES_MAX {
            return Err(invalid("must be a host and a path of letters, digits and `-_.`, of at most 200 characters"));
        }
        Ok(url)
    }

    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        for (key, value, most) in [
            ("portal.film_days", self.film_days, 3_660),
            ("portal.consent_days", self.consent_days, 3_660),
            ("portal.expert_link_seconds", self.expert_link_seconds, 300),
            ("portal.expert_session_minutes", self.expert_session_minutes, 1_440),
            ("portal.guardian_until_age", self.guardian_until_age, 18),
        ] {
            if !(1..=most).contains(&value) {
                return Err(ConfigError::Invalid { key, why: format!("must be between 1 and {most}") });
            }
        }
        if self.sms_code_text.as_ref().is_some_and(|text| !text.contains("{code}")) {
            return Err(ConfigError::Invalid { key: "portal.sms_code_text", why: "must contain {code}".into() });
        }
        if self.tls_certificate.is_some() != self.tls_key.is_some() {
            let why = "HTTPS needs both tls_certificate and tls_key".into();
            return Err(ConfigError::Invalid { key: "portal.tls_key", why });
        }
        self.url().map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_public_url_is_normalised_and_a_mistake_is_named_with_its_key() {
        for (url, more, expected) in [
            ("https://film.example", "", "https://film.example/"),
            ("https://www.example/cloud-film", "", "https://www.example/cloud-film/"),
            ("http://127.0.0.1:8081/film/", "", "http://127.0.0.1:8081/film/"),
            ("http://film.example/", "", "portal.public_url: must be an https://"),
            ("film.example", "", "portal.public_url: must be an https://"),
            ("https://film.example/?a=b", "", "portal.public_url: must be a host and a path"),
            ("https://film.example/:id", "", "portal.public_url: must be a host and a path"),
            ("https://film.example/", "expert_link_seconds = 301", "portal.expert_link_seconds: must be between"),
            ("https://film.example/", "tls_key = 'key.pem'", "portal.tls_key: HTTPS needs both"),
        ] {
            let text = format!("listen = '127.0.0.1:8081'\npublic_url = '{url}'\n{more}");
            let config: PortalConfig = toml::from_str(&text).expect("a section");
            let said = config.validate().and_then(|()| config.url()).map_or_else(|it| it.to_string(), String::from);
            assert!(said.starts_with(expected), "{text}: {said}");
        }
    }
}
