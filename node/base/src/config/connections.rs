//! The `[connections]` section. The doc comments of its fields are user documentation.

use serde::{Deserialize, Serialize};

use super::ConfigError;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct ConnectionsConfig {
    /// Connections to `[http] listen` at once. Allow four for each console.
    pub http_max: usize,
    /// How many of them one address may hold. Behind a proxy, all consoles have one address.
    pub http_per_address_max: usize,
    /// Further connections that serve only alarms, sign-ins and monitoring. One address may hold the same share of
    /// them as of the others. Allow one for each console.
    pub alarm_reserve: usize,
}

impl Default for ConnectionsConfig {
    fn default() -> Self {
        Self { http_max: 10_000, http_per_address_max: 8_000, alarm_reserve: 2_500 }
    }
}

impl ConnectionsConfig {
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        for (key, limit) in [
            ("connections.http_max", self.http_max),
            ("connections.http_per_address_max", self.http_per_address_max),
            ("connections.alarm_reserve", self.alarm_reserve),
        ] {
            if !(1..=100_000).contains(&limit) {
                return Err(ConfigError::Invalid { key, why: "must be between 1 and 100000".into() });
            }
        }
        Ok(())
    }
}
