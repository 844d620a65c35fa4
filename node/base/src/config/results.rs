//! The `[[results]]` sections. The doc comments of their fields are user documentation.

use std::path::PathBuf;

use openidconnect::url::Url;
use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_hl7::Charset;
use tessera_policy::Issuer;
use tokio_rustls::rustls::pki_types::ServerName;

use super::consultation::parse_webhook;
use super::monitoring::parse_server;
use super::{Config, ConfigError};

const EVENTS: [&str; 3] = ["reports", "critical-findings", "recognition"];

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResultsConfig {
    /// The destination's name. Queued results belong to it, so keep it when the address changes.
    pub name: String,
    /// The `host:port` that takes ORU^R01 over MLLP. Set either this or `webhook`.
    pub mllp: Option<String>,
    /// The `http` or `https` URL to which results are posted as JSON.
    pub webhook: Option<String>,
    /// What is sent. `reports` includes corrections. Withdrawals go with reports and with critical findings.
    #[serde(default = "all_events")]
    pub events: Vec<String>,
    /// The ID of the site whose results these are. Required on a node with several sites.
    pub site: Option<SiteId>,
    /// The issuer of the patient IDs that the destination knows. If unset, the site's `issuer`.
    pub issuer: Option<String>,
    /// The receiving application (MSH-5). If unset, `name`.
    pub application: Option<String>,
    /// The receiving facility (MSH-6).
    pub facility: Option<String>,
    /// `UTF-8` or `GBK`, for MLLP. If unset, UTF-8.
    pub character_set: Option<String>,
    /// Use TLS for MLLP.
    #[serde(default)]
    pub tls: bool,
    /// PEM file with the certificate authorities to trust. If unset, the system's. A relative path starts at the node's
    /// directory.
    pub ca_file: Option<PathBuf>,
    /// PEM file with a client certificate for MLLP over TLS.
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with its private key.
    pub tls_key: Option<PathBuf>,
    /// File with the secret that signs each request, as in `[consultation]`. If unset, requests are not signed.
    pub webhook_secret_file: Option<PathBuf>,
}

fn all_events() -> Vec<String> {
    EVENTS.map(str::to_owned).to_vec()
}

impl ResultsConfig {
    pub fn server(&self) -> Option<(ServerName<'static>, u16)> {
        self.mllp.as_deref().and_then(parse_server)
    }

    pub fn webhook_url(&self) -> Result<Option<Url>, ConfigError> {
        self.webhook.as_deref().map(|text| parse_webhook("results.webhook", text)).transpose()
    }

    /// `None` if it is not supported.
    pub fn charset(&self) -> Option<Charset> {
        Charset::named(self.character_set.as_deref().unwrap_or("UTF-8")).filter(|it| *it != Charset::Latin1)
    }

    pub(super) fn validate(&self, node: &Config) -> Result<(), ConfigError> {
        let (is_mllp, is_https) = (self.mllp.is_some(), self.webhook_url()?.is_some_and(|it| it.scheme() == "https"));
        let is_unique = node.result_destinations().iter().filter(|it| it.name == self.name).count() == 1;
        let has_other_ids = node.hl7.iter().flat_map(|it| &it.sender).any(|it| it.issuer.is_some());
        let why = match &self.site {
            _ if self.name.trim().is_empty() || !is_unique => "give each destination a name of its own",
            _ if is_mllp == self.webhook.is_some() => "set either mllp or webhook",
            _ if is_mllp && self.server().is_none() => "mllp must be host:port",
            _ if is_mllp && self.webhook_secret_file.is_some() => "webhook_secret_file needs webhook",
            _ if !is_mllp && (self.tls || self.character_set.is_some()) => "tls and character_set need mllp",
            _ if self.charset().is_none() => "character_set must be UTF-8 or GBK",
            _ if self.tls_certificate.is_some() != self.tls_key.is_some() => "set both tls_certificate and tls_key",
            _ if self.tls_key.is_some() && !self.tls => "tls_certificate needs tls = true",
            _ if self.ca_file.is_some() && !self.tls && !is_https => "ca_file needs tls = true or an https URL",
            _ if self.events.is_empty() || self.events.iter().any(|it| !EVENTS.contains(&it.as_str())) => {
                "events must be some of reports, critical-findings and recognition"
            }
            _ if self.issuer.as_deref().is_some_and(|it| Issuer::parse(it).is_err()) => "issuer is not valid",
            _ if self.issuer.is_none() && has_other_ids => "an HL7 sender has its own issuer, so set issuer here too",
            Some(site) if !node.site.iter().any(|own| own.id == *site) => "site is not a site of this node",
            None if node.site.len() > 1 => "this node has several sites, so set site",
            _ => return Ok(()),
        };
        Err(ConfigError::Invalid { key: "results", why: format!("{:?}: {why}", self.name) })
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";

    #[test]
    fn a_destination_is_explicit_and_consistent() {
        for (keys, expected) in [
            ("mllp = 'his.example:2575'\ncharacter_set = 'GBK'\ntls = true\nca_file = 'a'", ""),
            ("webhook = 'https://his.example'\nca_file = 'a'\nevents = ['reports']", ""),
            ("", "either mllp or webhook"),
            ("mllp = 'his.example'", "host:port"),
            ("webhook = 'his.example'", "results.webhook"),
            ("webhook = 'http://his.example'\ntls = true", "need mllp"),
            ("mllp = 'his.example:1'\nca_file = 'a'", "needs tls"),
            ("mllp = 'his.example:1'\ncharacter_set = 'latin1'", "UTF-8 or GBK"),
            ("mllp = 'his.example:1'\nevents = ['report']", "events must"),
            ("mllp = 'his.example:1'\nsite = 'county-b'", "not a site"),
            ("mllp = 'his.example:1'\n[[results]]\nname = 'HIS'", "of its own"),
            ("mllp = 'his.example:1'\n[hl7]\ntls_key = 'a'", "hl7.tls_key"),
        ] {
            let config: Config = toml::from_str(&format!("{NODE}[[results]]\nname = 'HIS'\n{keys}")).expect(keys);
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{keys}: {message}");
        }
    }
}
