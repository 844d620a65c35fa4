//! The directory's alliances, counties and cities as groups of sites, and the contracts that depend on them.

use std::collections::{BTreeMap, BTreeSet};

use tessera_clinical::directory::group_label;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::deciding::Agreed;
use tessera_federation::wire::v1::ContractPublic;
use tessera_policy::Purpose;

use super::{Directory, DirectoryEntry, Ledger};
use crate::text::Message;
use crate::{Result, message};

/// For each group's key, the ways in which it is written, each with the name of a site that writes it so.
pub(super) type Spellings = BTreeMap<String, BTreeMap<String, String>>;

/// Unicode's default ignorable code points, without those of musical and shorthand notation.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{3164}')
        || matches!(c, '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{feff}')
        || matches!(c, '\u{2060}'..='\u{206f}' | '\u{fe00}'..='\u{fe0f}' | '\u{ffa0}' | '\u{e0000}'..='\u{e0fff}')
}

/// Ignores width, spaces, invisible characters and case.
fn key(group: &str) -> String {
    let narrow = |c: char| match c {
        '\u{fe59}' => '(',
        '\u{fe5a}' => ')',
        '【' => '[',
        '】' => ']',
        '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{fe63}' => '-',
        '\u{2022}' | '\u{30fb}' | '\u{ff65}' => '·',
        _ => tessera_policy::half_width(c),
    };
    group.chars().filter(|c| !c.is_whitespace() && !is_invisible(*c)).map(narrow).flat_map(char::to_lowercase).collect()
}

pub(super) fn spellings(sites: &BTreeMap<SiteId, DirectoryEntry>) -> Spellings {
    let mut all = Spellings::new();
    for entry in sites.values() {
        for group in entry.groups() {
            all.entry(key(&group)).or_default().entry(group).or_insert_with(|| entry.name.clone());
        }
    }
    all
}

impl Directory {
    /// A group exists while a row names it.
    pub(crate) fn groups(&self) -> BTreeSet<String> {
        self.sites.values().flat_map(DirectoryEntry::groups).collect()
    }

    pub(crate) fn groups_of(&self, site: &SiteId) -> BTreeSet<String> {
        self.get(site).map(|it| self.groups_matching(it)).unwrap_or_default()
    }

    /// An entry's groups in every spelling that this directory has. A stored directory may have several, and a rule
    /// that names one must cover the whole group.
    pub(crate) fn groups_matching(&self, entry: &DirectoryEntry) -> BTreeSet<String> {
        let known = entry.groups().into_iter().filter_map(|it| self.spellings.get(&key(&it)));
        known.flat_map(|it| it.keys().cloned()).collect()
    }

    /// Describes the first group that is written in two ways.
    pub(crate) fn spelling_conflict(&self) -> Option<Message> {
        let ways = self.spellings.values().find(|it| it.len() > 1)?;
        let ((one, first), (other, second)) = (ways.first_key_value()?, ways.last_key_value()?);
        let (one, other) = (group_label(one), group_label(other));
        Some(message!(
            "the directory has \"{one}\" for {first} and \"{other}\" for {second}, which differ only in width, spaces, \
             invisible characters or case; write them alike"
        ))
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
