//! The governed directory of sites: their names, telephone numbers and areas.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_clinical::directory::{self, County, DirectoryEntry};
use tessera_consensus::{LedgerSize, SiteId};

use super::Ledger;
use super::groups::{Spellings, spellings};
use super::versions::Governed;
use crate::Result;
use crate::text::Coded;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Directory {
    version: u32,
    is_unreadable: bool,
    pub(crate) sites: BTreeMap<SiteId, DirectoryEntry>,
    /// Of the text that was parsed. An import has none until it is proposed as a text.
    pub(super) spellings: Spellings,
}

impl Directory {
    /// An error is a text for the author.
    pub fn parse(text: &str) -> Result<Self, String> {
        let sites = directory::parse::<SiteId>(text).map_err(|error| error.coded().carried())?;
        Ok(Self { spellings: spellings(&sites), sites, ..Self::default() })
    }

    pub fn to_text(&self) -> String {
        directory::to_text(&self.sites)
    }

    /// 0 if none was published.
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Whether this version's text is invalid. It then lists no site.
    pub fn is_unreadable(&self) -> bool {
        self.is_unreadable
    }

    pub fn get(&self, site: &SiteId) -> Option<&DirectoryEntry> {
        self.sites.get(site)
    }

    /// By ID. They need not be members.
    pub fn sites(&self) -> impl Iterator<Item = (&SiteId, &DirectoryEntry)> {
        self.sites.iter()
    }

    pub fn counties(&self) -> BTreeSet<County> {
        self.sites.values().filter(|it| !it.county.is_empty()).map(|it| County::new(&it.city, &it.county)).collect()
    }
}

impl Governed for Directory {
    const DOCUMENT_TYPE: u8 = 18;

    fn read(version: u32, text: Option<&str>) -> Self {
        let sites = text.and_then(|it| directory::parse::<SiteId>(it).ok());
        let spellings = sites.as_ref().map(spellings).unwrap_or_default();
        Self { version, is_unreadable: sites.is_none(), sites: sites.unwrap_or_default(), spellings }
    }
}

impl Ledger {
    /// The newest certified version.
    pub fn directory(&self) -> Result<Arc<Directory>> {
        self.directory_at(self.replica.certified_size())
    }

    /// The version that was in force when the ledger had this size.
    pub fn directory_at(&self, size: LedgerSize) -> Result<Arc<Directory>> {
        self.directories.at(self, size)
    }

    /// A site's name in the directory, or else the one that its node declared, or else its ID.
    pub fn site_name(&self, site: &SiteId) -> String {
        let declared = || self.members().ok().and_then(|it| it.names.get(site).or(it.former_names.get(site)).cloned());
        self.listed_name(site).or_else(declared).unwrap_or_else(|| site.to_string())
    }

    /// A site's name in the directory, or else `declared`.
    pub fn name_or(&self, site: &SiteId, declared: &str) -> String {
        // The settings no longer name a site that has moved away.
        if declared.is_empty() {
            return self.site_name(site);
        }
        self.listed_name(site).unwrap_or_else(|| declared.to_owned())
    }

    pub fn listed_name(&self, site: &SiteId) -> Option<String> {
        Some(self.directory().ok()?.get(site)?.name.clone())
    }

    pub fn site_telephone(&self, site: &SiteId) -> Option<String> {
        Some(self.directory().ok()?.get(site)?.telephone.clone()).filter(|it| !it.is_empty())
    }

    /// `name` with the site's telephone number, for a message whose reader may have to call.
    pub fn with_telephone(&self, site: &SiteId, name: String) -> String {
        match self.site_telephone(site) {
            Some(number) => format!("{name} ({number})"),
            None => name,
        }
    }
}
