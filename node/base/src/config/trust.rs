//! The `[trust]` section. The doc comments of its fields are user documentation.

use std::net::IpAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::ConfigError;
use super::consultation::parse_webhook;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct TrustConfig {
    /// The reverse proxies in front of `[http] listen`. Their `X-Forwarded-For` header names the client, for the audit
    /// trail and sign-in limits.
    pub proxies: Vec<IpAddr>,
    /// Files and `http` or `https` URLs with the revocation lists for signatures on reports, as DER or PEM.
    pub revocation_lists: Vec<String>,
    /// File with the certificates of the authorities that sign those lists, unless they are roots in `signature-trust`.
    pub revocation_issuers_file: Option<PathBuf>,
    /// File with the certificates to trust for those `https` URLs. If unset, the system's.
    pub revocation_ca_file: Option<PathBuf>,
    /// Seconds between two checks of a session at the identity provider.
    pub provider_check_s: u64,
    /// Seconds for which a session lasts after the identity provider last confirmed it.
    pub provider_grace_s: u64,
}

impl Default for TrustConfig {
    fn default() -> Self {
        Self {
            proxies: Vec::new(),
            revocation_lists: Vec::new(),
            revocation_issuers_file: None,
            revocation_ca_file: None,
            provider_check_s: 60,
            provider_grace_s: 3_600,
        }
    }
}

impl TrustConfig {
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        for url in self.revocation_lists.iter().filter(|it| it.contains("://")) {
            parse_webhook("trust.revocation_lists", url)?;
        }
        if !(1..=self.provider_grace_s / 2).contains(&self.provider_check_s) || self.provider_grace_s > 43_200 {
            let why = "must be from 1 to half of provider_grace_s, which is at most 43200".into();
            return Err(ConfigError::Invalid { key: "trust.provider_check_s", why });
        }
        Ok(())
    }
}
