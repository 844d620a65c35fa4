//! The directory's alliances, counties and cities as groups of sites, and the contracts that depend on them.

use std::collections::BTreeSet;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::deciding::Agreed;
use tessera_federation::wire::v1::ContractPublic;
use tessera_policy::Purpose;

use super::{Directory, DirectoryEntry, Ledger};
use crate::Result;

impl Directory {
    /// A group exists while a row names it.
    pub(crate) fn groups(&self) -> BTreeSet<String> {
        self.sites.values().flat_map(DirectoryEntry::groups).collect()
    }

    pub(crate) fn groups_of(&self, site: &SiteId) -> BTreeSet<String> {
        self.get(site).map(DirectoryEntry::groups).unwrap_or_default()
    }

    /// Whether one of these groups has both sites.
    pub(crate) fn are_together(&self, groups: &[String], sites: [&SiteId; 2]) -> bool {
        let [one, other] = sites.map(|site| self.groups_of(site));
        one.intersection(&other).any(|it| groups.contains(it))
    }

    /// Whether a site is a party to a contract, and in its group if it has one.
    pub(crate) fn binds(&self, terms: &ContractPublic, site: &SiteId) -> bool {
        terms.parties.contains(site)
            && (!terms.is_for_group() || self.groups_of(site).iter().any(|it| terms.names_group(it)))
    }

    /// The group of a contract, if it has one that still exists.
    pub(crate) fn group_of(&self, terms: &ContractPublic) -> Option<String> {
        terms.is_for_group().then(|| self.groups())?.into_iter().find(|it| terms.names_group(it))
    }
}

impl Ledger {
    /// What the contracts in force allow between two sites; `None` if none covers the purpose.
    pub(crate) fn agreed(
        &self,
        holder: &SiteId,
        requester: &SiteId,
        purpose: Purpose,
        now: UnixMillis,
    ) -> Result<Option<Agreed>> {
        let directory = self.directory()?;
        let binds = |terms: &ContractPublic| directory.binds(terms, holder) && directory.binds(terms, requester);
        Ok(Agreed::if_bound(self.replica(), holder, requester, purpose, now, binds)?)
    }

    /// A group's member hospitals that have neither retired nor left, sorted.
    pub(crate) fn hospitals_in(&self, group: &str) -> Result<Vec<SiteId>> {
        let (directory, mut sites) = (self.directory()?, BTreeSet::new());
        for site in self.hospitals()? {
            if directory.groups_of(&site.id).contains(group) && !self.is_closed(&site.id)? {
                sites.insert(site.id);
            }
        }
        Ok(Vec::from_iter(sites))
    }
}
