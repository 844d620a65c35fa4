//! Maps a user's claims to a site, roles and a title.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use tessera_consensus::SiteId;
use tessera_policy::{Role, Title};
use tessera_site::features::accounts::Grant;

use crate::config::{ConfigError, MappingConfig, OidcConfig, SiteConfig};
use crate::roles::{parse_roles, parse_title};

struct Entry {
    claim: String,
    value: String,
    roles: BTreeSet<Role>,
    title: Option<Title>,
    site: Option<SiteId>,
}

pub struct RoleMap {
    entries: Vec<Entry>,
    /// A node with several sites has no default, which would show one site's patients to another's staff.
    only_site: Option<SiteId>,
}

impl Entry {
    fn parse(config: &MappingConfig, groups_claim: &str, sites: &[SiteConfig]) -> anyhow::Result<Self> {
        let own_site = |id: &str| {
            let site = sites.iter().find(|site| site.id.as_str() == id);
            site.map(|site| site.id.clone()).with_context(|| format!("{id} is not a site of this node"))
        };
        let entry = Self {
            claim: config.claim.as_deref().unwrap_or(groups_claim).to_owned(),
            value: config.value.clone(),
            roles: parse_roles(&config.roles)?,
            title: parse_title(config.title.as_deref().unwrap_or_default())?,
            site: config.site.as_deref().map(own_site).transpose()?,
        };
        ensure!(!entry.value.is_empty() && !entry.claim.is_empty(), "value and claim must not be empty");
        ensure!(!entry.roles.is_empty() || entry.title.is_some() || entry.site.is_some(), "set roles, title or site");
        Ok(entry)
    }
}

impl RoleMap {
    pub fn parse(config: &OidcConfig, sites: &[SiteConfig]) -> Result<Self, ConfigError> {
        let invalid = |why: String| ConfigError::Invalid { key: "oidc.mapping", why };
        let parse = |(entry, number): (&MappingConfig, usize)| {
            Entry::parse(entry, &config.groups_claim, sites).map_err(|why| invalid(format!("entry {number}: {why}")))
        };
        let entries = config.mapping.iter().zip(1..).map(parse).collect::<Result<Vec<_>, _>>()?;
        if entries.iter().all(|entry| entry.roles.is_empty()) {
            return Err(invalid("no entry grants a role; add [[oidc.mapping]] with value and roles".into()));
        }
        let only_site = sites.first().filter(|_| sites.len() == 1).map(|site| site.id.clone());
        if only_site.is_none() && entries.iter().all(|entry| entry.site.is_none()) {
            return Err(invalid("this node has several sites, so entries must select one with site".into()));
        }
        Ok(Self { entries, only_site })
    }

    /// The claims that the entries examine.
    pub fn claims(&self) -> BTreeSet<&str> {
        self.entries.iter().map(|entry| entry.claim.as_str()).collect()
    }

    /// `values` gives the values of one of the user's claims.
    pub fn grant(&self, values: impl Fn(&str) -> Vec<String>) -> Option<Grant> {
        let mut matching: Vec<&Entry> =
            self.entries.iter().filter(|entry| values(&entry.claim).contains(&entry.value)).collect();
        let site = matching.iter().find_map(|entry| entry.site.clone()).or_else(|| self.only_site.clone())?;
        matching.retain(|entry| entry.site.as_ref().is_none_or(|own| *own == site));
        let roles: BTreeSet<Role> = matching.iter().flat_map(|entry| &entry.roles).copied().collect();
        let title = matching.iter().filter_map(|entry| entry.title).max();
        (!roles.is_empty()).then_some(Grant { site, roles, title })
    }
}
