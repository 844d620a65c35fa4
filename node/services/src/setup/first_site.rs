//! Keeps a node's HL7 senders, result destinations and clients with their hospital when a second site is added.
//!
//! With one site they need not name it. With several they must, because a guess could file a patient under another
//! hospital. The node therefore writes the name into those entries that it has run with, and into no new one.

use serde::{Deserialize, Serialize};
use tessera_base::config::Config;
use tessera_base::home::{Home, remove_if_there, replace};
use toml_edit::{DocumentMut, Item, Table, value};

const FILE: &str = "single-site.json";

struct Section {
    path: &'static [&'static str],
    /// The keys that tell its entries apart.
    identity: &'static [&'static str],
}

const SECTIONS: [Section; 4] = [
    Section { path: &["hl7", "sender"], identity: &["application", "address", "token"] },
    Section { path: &["results"], identity: &["name"] },
    Section { path: &["platform"], identity: &["name"] },
    Section { path: &["cds", "client"], identity: &["issuer"] },
];

/// What the node last started with, while it had one site.
#[derive(Serialize, Deserialize)]
struct LastStart {
    site: String,
    entries: Vec<Vec<String>>,
}

/// Visits each entry that names no site, with what identifies it.
fn for_each_unassigned(document: &mut DocumentMut, mut visit: impl FnMut(Vec<String>, &mut Table)) {
    for Section { path, identity } in &SECTIONS {
        let section = path.iter().try_fold(document.as_item_mut(), |item, key| item.as_table_like_mut()?.get_mut(key));
        let entries = section.and_then(Item::as_array_of_tables_mut).into_iter().flat_map(|all| all.iter_mut());
        for entry in entries.filter(|entry| !entry.contains_key("site")) {
            let values = identity.iter().map(|key| entry.get(key).and_then(Item::as_str).unwrap_or_default());
            visit(path.iter().copied().chain(values).map(str::to_owned).collect(), entry);
        }
    }
}

fn read_document(home: &Home) -> Option<DocumentMut> {
    tessera_table::decode_text(&std::fs::read(home.config()).ok()?).ok()?.parse().ok()
}

/// Returns whether the document has changed.
fn assign(document: &mut DocumentMut, last: &LastStart) -> bool {
    let sites = document.get("site").and_then(Item::as_array_of_tables).map_or(0, |sites| sites.len());
    let mut has_changed = false;
    for_each_unassigned(document, |identity, entry| {
        if sites > 1 && last.entries.contains(&identity) {
            entry["site"] = value(&last.site);
            has_changed = true;
        }
    });
    has_changed
}

/// Call it before the configuration is read for a start. That reports a file which cannot be read.
pub fn keep_entries_with_their_site(home: &Home) -> anyhow::Result<()> {
    let last = std::fs::read(home.root().join(FILE)).ok().and_then(|json| serde_json::from_slice(&json).ok());
    let Some((last, mut document)) = last.zip(read_document(home)) else { return Ok(()) };
    if assign(&mut document, &last) {
        let mode = std::os::unix::fs::MetadataExt::mode(&home.config().metadata()?) & 0o777;
        replace(&home.config(), document.to_string().as_bytes(), mode)?;
    }
    Ok(())
}

/// Call it once the node has started with `config`.
pub fn note_entries(home: &Home, config: &Config) -> anyhow::Result<()> {
    let file = home.root().join(FILE);
    let mut entries = Vec::new();
    if let Some(mut document) = read_document(home).filter(|_| config.site.len() == 1) {
        for_each_unassigned(&mut document, |identity, _| entries.push(identity));
    }
    if entries.is_empty() {
        return Ok(remove_if_there(&file)?);
    }
    let json = serde_json::to_vec(&LastStart { site: config.default_site().id.to_string(), entries })?;
    if std::fs::read(&file).ok().as_ref() != Some(&json) {
        replace(&file, &json, 0o600)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE_SITE: &str = "name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n\
        [[hl7.sender]]\napplication = 'HIS'\naddress = '10.0.0.5'\n";
    const SECOND_SITE: &str = "[[site]]\nid = 'bb'\nlegal_name = 'B'\nissuer = 'B'\n";

    #[test]
    fn only_a_sender_that_the_node_has_run_with_gets_its_site() {
        for (added, is_valid) in [("", true), ("[[hl7.sender]]\napplication = 'HIS'\naddress = '10.0.9.5'\n", false)] {
            let scratch = tempfile::tempdir().expect("a folder");
            let home = Home::new(scratch.path());
            std::fs::write(home.config(), ONE_SITE).expect("written");
            note_entries(&home, &Config::read(&home.config()).expect("valid")).expect("noted");

            std::fs::write(home.config(), [ONE_SITE, SECOND_SITE, added].concat()).expect("written");
            keep_entries_with_their_site(&home).expect("assigned");
            let sender = Config::read(&home.config()).ok().and_then(|config| config.hl7?.sender.pop());
            assert_eq!(
                sender.and_then(|sender| sender.site).map(|site| site.to_string()),
                is_valid.then(|| "aa".into())
            );
        }
    }
}
