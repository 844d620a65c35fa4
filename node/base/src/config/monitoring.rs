//! The `[monitoring]`, `[alerts]` and `[audit_export]` sections. The doc comments of their fields are user documentation.

use std::net::SocketAddr;
use std::path::PathBuf;

use openidconnect::url::Url;
use serde::{Deserialize, Serialize};
use tokio_rustls::rustls::pki_types::ServerName;

use super::ConfigError;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct MonitoringConfig {
    /// An extra plain HTTP address that serves only `/healthz`, `/readyz` and `/metrics`, whether or not users must
    /// sign in. Without `token_file`, whoever reaches it can read the metrics, which hold no patient data.
    pub listen: Option<SocketAddr>,
    /// File with a bearer token of at least 16 characters that `/metrics` then requires, at both addresses. It opens
    /// nothing else. A relative path starts at the node's directory.
    pub token_file: Option<PathBuf>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AlertsConfig {
    /// URL that gets a POST when a finding about the node's health appears, worsens or clears. It gets no patient data.
    pub webhook: String,
    /// File with the secret that signs each request, as for `[consultation]`.
    pub webhook_secret_file: Option<PathBuf>,
    /// PEM file with the certificate authorities to trust for the webhook. If unset, the system's.
    pub webhook_ca_file: Option<PathBuf>,
    /// How long a finding must last before it is posted. It is cleared once it has been gone five times as long.
    #[serde(default = "default_delay_seconds")]
    pub delay_seconds: u32,
}

fn default_delay_seconds() -> u32 {
    60
}

impl AlertsConfig {
    pub fn url(&self) -> Result<Url, ConfigError> {
        super::consultation::parse_webhook("alerts.webhook", &self.webhook)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditExportConfig {
    /// `host:port` of the syslog server, which must speak TLS; the usual port is 6514. Its certificate must name the
    /// host.
    pub address: String,
    /// PEM file with the certificate authorities to trust for the server. If unset, the system's. A relative path
    /// starts at the node's directory.
    pub ca_file: Option<PathBuf>,
    /// PEM file with this node's client certificate, followed by any intermediate ones, if the server asks for one.
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with the client certificate's unencrypted private key.
    pub tls_key: Option<PathBuf>,
}

impl AuditExportConfig {
    /// The server's name and port, if the section is valid.
    pub fn server(&self) -> Result<(ServerName<'static>, u16), ConfigError> {
        let invalid = |key, why: &str| ConfigError::Invalid { key, why: why.into() };
        if self.tls_certificate.is_some() != self.tls_key.is_some() {
            return Err(invalid("audit_export.tls_key", "a client certificate needs both tls_certificate and tls_key"));
        }
        let server = parse_server(&self.address);
        server.ok_or_else(|| invalid("audit_export.address", "must be host:port, such as audit.hospital.example:6514"))
    }
}

pub(super) fn parse_server(address: &str) -> Option<(ServerName<'static>, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok()?;
    Some((name, port.parse().ok().filter(|port| *port != 0)?))
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";

    #[test]
    fn a_mistake_is_named_with_its_key() {
        for (keys, expected) in [
            ("address = 'audit.example:6514'", ""),
            ("address = '[fd00::7]:6514'\ntls_certificate = 'a'\ntls_key = 'b'", ""),
            ("address = 'audit.example'", "audit_export.address: must be host:port"),
            ("address = 'tls://audit.example:6514'", "must be host:port"),
            ("address = '10.0.0.7:0'", "must be host:port"),
            ("address = '10.0.0.7:6514'\ntls_key = 'b'", "audit_export.tls_key: a client certificate needs both"),
        ] {
            let config: Config = toml::from_str(&format!("{NODE}[audit_export]\n{keys}")).expect("a configuration");
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{keys}: {message}");
        }
    }
}
