//! Imports and exports the directory, and says where it does not fit the members.

use std::collections::{BTreeMap, BTreeSet};

use tessera_clinical::{LineError, Row, directory};
use tessera_consensus::SiteId;
use tessera_consensus::kernel::{self, NodeRecord};

use super::PolicyEditor;
use crate::features::governance::DocumentError;
use crate::ledger::{Directory, DirectoryEntry, RegulatorScope};
use crate::text::Message;
use crate::{Result, message};

const NAMED_MAX: usize = 10;

fn folded(name: &str) -> String {
    name.chars().map(tessera_policy::half_width).filter(|c| !c.is_whitespace()).collect::<String>().to_lowercase()
}

pub(super) fn some_of(names: &[&str]) -> Option<String> {
    let more = if names.len() > NAMED_MAX { ", …" } else { "" };
    (!names.is_empty()).then(|| names[..names.len().min(NAMED_MAX)].join(", ") + more)
}

fn namesakes(directory: &Directory) -> Option<Message> {
    let mut seen = BTreeSet::new();
    let repeated = directory.sites.values().filter(|&it| !seen.insert((&it.city, &it.county, folded(&it.name))));
    let names = some_of(&Vec::from_iter(BTreeSet::from_iter(repeated.map(|it| it.name.as_str()))))?;
    Some(message!("several sites of one area have the same name: {names}"))
}

impl PolicyEditor {
    /// Reads a spreadsheet. A row without a site ID is matched by its name and its code, which must not disagree.
    pub fn read_directory(&self, rows: &[Row]) -> Result<Result<Directory, LineError>> {
        let (members, present) = (self.documents.ledger.members()?, self.documents.ledger.directory()?);
        let declared = members.names.iter().flat_map(|(site, name)| [(site, name.as_str()), (site, site.as_str())]);
        let listed = present.sites().flat_map(|(site, it)| [(site, it.name.as_str()), (site, it.code.as_str())]);
        let mut known = BTreeMap::<String, BTreeSet<&SiteId>>::new();
        for (site, key) in declared.chain(listed).filter(|(_, key)| !key.is_empty()) {
            known.entry(folded(key)).or_default().insert(site);
        }
        let identify = |entry: &DirectoryEntry| {
            let matches = [&entry.name, &entry.code].into_iter().filter_map(|key| known.get(&folded(key)).cloned());
            matches.reduce(|one, other| &one & &other).filter(|it| it.len() == 1)?.pop_first().cloned()
        };
        let mut read = Directory::default();
        Ok(directory::import(rows, identify).map(|sites| {
            read.sites = sites;
            read
        }))
    }

    /// Adds the rows of present and former members that an import omits, and says so. Without its row, a site's past
    /// figures would leave its county.
    pub fn keep_members(&self, imported: &mut Directory) -> Result<Option<Message>> {
        let (admitted, present, mut kept) = (self.ever_admitted()?, self.documents.ledger.directory()?, Vec::new());
        for (site, entry) in present.sites() {
            if admitted.contains(site) && imported.get(site).is_none() {
                imported.sites.insert(site.clone(), entry.clone());
                kept.push(entry.name.as_str());
            }
        }
        let Some(names) = some_of(&kept) else { return Ok(None) };
        Ok(Some(message!(
            "the file omits these present or former members; their rows are kept, so that their figures stay in their \
             areas: {names}"
        )))
    }

    /// Refuses a text that writes a group in two ways, or drops the row of a present or former member.
    pub(super) fn check_directory(&self, text: &str) -> Result<()> {
        let (admitted, present) = (self.ever_admitted()?, self.documents.ledger.directory()?);
        let edited = Directory::parse(text).map_err(DocumentError::InvalidText)?;
        if let Some(why) = edited.spelling_conflict() {
            return Err(DocumentError::InvalidText(why.carried()).into());
        }
        self.check_dropped_groups(&present, &edited)?;
        let dropped = present.sites().filter(|(site, _)| admitted.contains(*site) && edited.get(site).is_none());
        let Some(names) = some_of(&Vec::from_iter(dropped.map(|it| it.1.name.as_str()))) else { return Ok(()) };
        let why =
            message!("keep the rows of these present or former members, or their figures leave their areas: {names}");
        Err(DocumentError::InvalidText(why.carried()).into())
    }

    fn ever_admitted(&self) -> Result<BTreeSet<SiteId>> {
        let nodes = kernel::nodes(self.documents.ledger.state())?;
        Ok(nodes.into_iter().flat_map(NodeRecord::into_sites).map(|it| it.id).collect())
    }

    /// The directory in force, with the declared name of each hospital that it omits.
    pub fn completed_directory(&self) -> Result<BTreeMap<SiteId, DirectoryEntry>> {
        let mut sites = self.documents.ledger.directory()?.sites.clone();
        for site in self.documents.ledger.hospitals()? {
            sites.entry(site.id).or_default().name = site.legal_name;
        }
        Ok(sites)
    }

    /// What the author of a directory should check.
    pub fn directory_warnings(&self, directory: &Directory) -> Result<Vec<Message>> {
        let (members, admitted) = (self.documents.ledger.members()?, self.ever_admitted()?);
        let omitted = members.hospitals.iter().map(|it| &it.id).filter(|site| directory.get(site).is_none());
        let unknown = directory.sites.keys().filter(|site| !admitted.contains(*site));
        let omitted = some_of(&Vec::from_iter(omitted.map(SiteId::as_str)))
            .map(|sites| message!("the directory omits these hospitals, so they belong to no area: {sites}"));
        let unknown = some_of(&Vec::from_iter(unknown.map(SiteId::as_str)))
            .map(|sites| message!("the directory lists site IDs that no member has ever had: {sites}"));
        Ok(self
            .scope_warnings(directory)?
            .into_iter()
            .chain(self.dropped_groups_warning(directory)?)
            .chain(directory.spelling_conflict())
            .chain(omitted)
            .chain(unknown)
            .chain(namesakes(directory))
            .collect())
    }

    /// Why regulators are sent no figures under this directory.
    pub fn scope_warnings(&self, directory: &Directory) -> Result<Vec<Message>> {
        let (members, scopes) = (self.documents.ledger.members()?, self.documents.ledger.scopes()?);
        if scopes.is_unreadable {
            return Ok(vec![message!("the regulators' scopes are unreadable, so none is sent figures; replace them")]);
        }
        if directory.is_unreadable() {
            return Ok(vec![message!("the directory is unreadable, so no site belongs to an area; import it again")]);
        }
        let (listed, mut warnings) = (directory.counties(), Vec::new());
        for (node, record) in &members.regulators {
            let RegulatorScope::Counties(counties) = scopes.of(node) else { continue };
            let name = &record.join.join.name;
            for county in counties.iter().filter(|it| !listed.contains(*it)) {
                warnings.push(message!("the directory has no county {county}, so {name} is sent no figures for it"));
            }
        }
        Ok(warnings)
    }
}
