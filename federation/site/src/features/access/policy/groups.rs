//! Keeps the groups that governed documents name consistent with the directory.

use std::collections::BTreeSet;

use tessera_clinical::catalogue::Catalogue;
use tessera_clinical::consultation::hosting::Hosting;
use tessera_clinical::directory::group_label;

use super::directory::some_of;
use super::in_force::parse_rules;
use super::{AccessSettings, Change, PolicyDocument as D, PolicyEditor};
use crate::features::governance::DocumentError;
use crate::ledger::Directory;
use crate::text::Message;
use crate::{Result, message};

const QUOTED_CHARS_MAX: usize = 100;

/// `None` if the text is invalid, or has nothing about groups.
fn groups_named(document: D, text: &str) -> Option<BTreeSet<String>> {
    let groups = match document {
        D::AccessSettings => AccessSettings::encounter_groups(text)?,
        D::Hosting => Hosting::preferred_groups(text)?,
        D::Catalogue => {
            let catalogue = Catalogue::parse(text).ok()?;
            let groups = Vec::from_iter(catalogue.items().iter().flat_map(|it| it.groups.clone()));
            (!groups.is_empty()).then_some(groups)?
        }
        _ => {
            let level = document.level().filter(|_| text.contains("Group"))?;
            return parse_rules(vec![(level, text)]).ok()?.groups().cloned();
        }
    };
    Some(BTreeSet::from_iter(groups))
}

fn labels(groups: &BTreeSet<String>) -> Option<String> {
    some_of(&Vec::from_iter(groups.iter().map(|it| group_label(it))))
}

fn dropped_groups(before: &Directory, after: &Directory) -> Option<Message> {
    let names = labels(&(&before.groups() - &after.groups()))?;
    Some(message!("these groups disappear, and any sharing, recognition or contract that names them stops: {names}"))
}

fn refuse(why: Message) -> Result<()> {
    Err(DocumentError::InvalidText(why.carried()).into())
}

impl PolicyEditor {
    /// Refuses a group that the directory lacks, and any group while an older node may have to read the text.
    pub(super) fn check_groups(&self, document: D, text: &str) -> Result<()> {
        let Some(named) = groups_named(document, text) else { return Ok(()) };
        if !self.documents.ledger.has_protocol_4()? {
            return refuse(message!("naming a group needs protocol 4; upgrade the nodes and activate it first"));
        }
        let listed = self.documents.ledger.directory()?.groups();
        let Some(unknown) = named.difference(&listed).next() else { return Ok(()) };
        let unknown = String::from_iter(unknown.chars().take(QUOTED_CHARS_MAX));
        refuse(message!("the directory has no group {unknown}; write alliance:NAME, county:CITY/NAME or city:NAME"))
    }

    /// Refuses to drop a group that the rules of all hospitals name, which could stop sharing everywhere. A site's own
    /// rules do not count, or any site could block the directory.
    pub(super) fn check_dropped_groups(&self, present: &Directory, edited: &Directory) -> Result<()> {
        let dropped = &present.groups() - &edited.groups();
        for document in [D::NationalRules, D::ProvincialRules, D::FederationRules] {
            let subject = document.subject(&self.config.default_site().id);
            let text = self.text(document, &subject, self.documents.newest(&subject)?).unwrap_or_default();
            if let Some(names) = groups_named(document, &text).and_then(|named| labels(&(&named & &dropped))) {
                return refuse(message!("the access rules still name these groups; change the rules first: {names}"));
            }
        }
        Ok(())
    }

    pub(super) fn dropped_groups_warning(&self, edited: &Directory) -> Result<Option<Message>> {
        let present = self.documents.ledger.directory()?;
        Ok(if self.documents.ledger.has_protocol_4()? { dropped_groups(&present, edited) } else { None })
    }
}

impl Change {
    /// For a directory: the groups that disappear, then who leaves a group, then who joins an existing one.
    pub(super) fn group_changes(&self) -> Vec<Message> {
        let [Ok(before), Ok(after)] = [&self.before, &self.after].map(|it| Directory::parse(it)) else {
            return Vec::new();
        };
        let (mut lines, mut joins) = (Vec::from_iter(dropped_groups(&before, &after)), Vec::new());
        for (site, entry) in after.sites() {
            let (name, old, new) = (&entry.name, before.groups_of(site), before.groups_matching(entry));
            if let Some(groups) = labels(&(&old - &new)) {
                lines
                    .push(message!("{name} leaves {groups}, whose rules then neither admit it nor protect its images"));
            }
            if let Some(groups) = labels(&(&new - &old)) {
                joins.push(message!("{name} joins {groups}, and gets the access of a member"));
            }
        }
        [lines, joins].concat()
    }
}
