//! The `[[former_issuer]]` sections. The doc comments of their fields are user documentation.

use serde::{Deserialize, Serialize};
use tessera_policy::Issuer;
use tessera_site::catalogue::numberings::FormerIssuer;

use super::{ConfigError, SiteConfig};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FormerIssuerConfig {
    /// The ID of the site.
    pub site: String,
    /// The `issuer` that the site had.
    pub issuer: String,
    /// The last study date with the old patient IDs, in quotes, such as `"2027-01-04"`.
    pub last_day: String,
}

impl FormerIssuerConfig {
    pub fn parsed(&self) -> Option<FormerIssuer> {
        FormerIssuer::new(&self.site, &self.issuer, &self.last_day)
    }

    pub(super) fn validate(&self, sites: &[SiteConfig]) -> Result<(), ConfigError> {
        let issuer = Issuer::parse(&self.issuer).ok();
        let (key, why) = if sites.iter().all(|it| it.id.as_str() != self.site) {
            ("former_issuer.site", "must be the ID of a [[site]] section")
        } else if issuer.is_none() || sites.iter().any(|it| Issuer::parse(&it.issuer).ok() == issuer) {
            ("former_issuer.issuer", "must be the old issuer; give the [[site]] section a new one")
        } else if self.parsed().is_none() {
            ("former_issuer.last_day", "must be a date such as 2027-01-04")
        } else {
            return Ok(());
        };
        Err(ConfigError::Invalid { key, why: why.into() })
    }
}
