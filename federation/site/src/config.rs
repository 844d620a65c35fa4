//! The settings that the workflows depend on.

use tessera_consensus::SiteId;

use crate::{Caller, InputError, Result};

/// A hospital that this node represents.
#[derive(Clone, Debug)]
pub struct LocalSite {
    pub id: SiteId,
    /// Empty once the site has moved to another node.
    pub legal_name: String,
    /// The issuer of its patient IDs.
    pub issuer: String,
}

#[derive(Clone, Debug)]
pub struct SiteConfig {
    /// At least one; the first is the default.
    pub sites: Vec<LocalSite>,
    /// Issuers whose patient IDs mean the same person at every site.
    pub shared_issuers: Vec<String>,
    /// A study is registered once no object has arrived for this long.
    pub quiet_period_ms: u64,
    /// Days within which a consent code must be redeemed.
    pub consent_code_days: u32,
    /// How long a fetched study may be shown.
    pub working_copy_ms: u64,
    /// A session ends after this long without a request.
    pub session_idle_ms: u64,
    /// The level-3 security profile is on.
    pub is_level_3: bool,
}

impl SiteConfig {
    /// Stops serving a site. It stays listed, so that issuers keep their meaning and its records stay hidden from the
    /// other sites' users.
    pub(crate) fn give_up(&mut self, site: &SiteId) {
        self.sites.iter_mut().filter(|it| it.id == *site).for_each(|it| it.legal_name.clear());
    }

    fn served(&self) -> impl Iterator<Item = &LocalSite> {
        self.sites.iter().filter(|it| !it.legal_name.is_empty())
    }

    pub fn default_site(&self) -> &LocalSite {
        self.served().next().unwrap_or(&self.sites[0])
    }

    pub fn site_ids(&self) -> Vec<SiteId> {
        self.served().map(|site| site.id.clone()).collect()
    }

    pub fn is_own(&self, site: &SiteId) -> bool {
        self.served().any(|own| own.id == *site)
    }

    /// Whether these are two different sites of this node. They need no contract, and the ledger takes none.
    pub fn are_siblings(&self, one: &SiteId, other: &SiteId) -> bool {
        one != other && self.is_own(one) && self.is_own(other)
    }

    /// The site in whose name a caller writes records. It must be one of this node's.
    pub fn site_of<'a>(&self, caller: &'a Caller) -> Result<&'a SiteId> {
        match self.is_own(&caller.site) {
            true => Ok(&caller.site),
            false => Err(InputError::ForeignCaller(caller.site.clone()).into()),
        }
    }

    /// Whether this node has sites that the caller must not see.
    pub fn hides_sites_from(&self, caller: &Caller) -> bool {
        caller.is_confined && self.sites.len() > 1
    }

    /// The site that a caller asks to create something for, or else the caller's own.
    pub(crate) fn site_managed_by(&self, caller: &Caller, wanted: Option<SiteId>) -> Result<SiteId> {
        let site = wanted.unwrap_or_else(|| caller.site.clone());
        match self.is_own(&site) && caller.may_see(site.as_str()) {
            true => Ok(site),
            false => Err(InputError::ForeignCaller(site).into()),
        }
    }

    /// The site with this ID, or else the default site.
    pub fn site_or_default(&self, id: &str) -> &LocalSite {
        self.sites.iter().find(|site| site.id.as_str() == id).unwrap_or_else(|| self.default_site())
    }
}
