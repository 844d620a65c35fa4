//! Adapts the primary's configuration to a standby, and checks that the node would work with it there.

use std::fs;
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};
use std::path::Path;

use anyhow::Context;
use tessera_base::config::Config;
use tessera_base::config::address::overlap;
use tessera_base::home::{Home, replace};
use tessera_base::{say, trust};
use tessera_consensus::UnixMillis;
use tessera_member::off_site::sheet::Location;
use tessera_member::standby::promotion::public_hosts;
use tessera_member::standby::{Folder, Settings, UNREADY};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;
use toml_edit::{DocumentMut, Item, Table, TableLike, value};

use crate::checks::{STARTUP_CHECKS, StartupCheck, Verdict, certificates, folders, machine, setup};

/// The endings of the keys that name a file.
const FILE_KEYS: [&str; 5] = ["_file", "tls_certificate", "tls_key", "tls_client_ca", "site_rules"];
/// The node starts without the files of these sections.
const DISPENSABLE: [&str; 2] = ["backup.", "off_site."];
/// Gets the standby's S3 secret key at the promotion.
const SECRET_FILE: &str = "standby-copy.secret";

fn read_document(path: &Path) -> anyhow::Result<DocumentMut> {
    let read = || -> anyhow::Result<DocumentMut> {
        let text = tessera_table::decode_text(&fs::read(path)?).ok().context("save it as plain text")?;
        Ok(text.parse()?)
    };
    read().with_context(|| path.display().to_string())
}

fn name_of(section: &Table) -> Option<&str> {
    section.get("name")?.as_str()
}

/// Sections merge by key, and repeated ones by their `name`. Anything else is replaced.
fn merge(into: &mut dyn TableLike, from: &dyn TableLike) {
    for (key, new) in from.iter() {
        let old = into.entry(key).or_insert(Item::None);
        let named = new.as_array_of_tables().filter(|all| all.iter().all(|it| name_of(it).is_some()));
        if let (Some(old), Some(new)) = (old.as_table_like_mut(), new.as_table_like()) {
            merge(old, new);
        } else if let (Some(old), Some(named)) = (old.as_array_of_tables_mut(), named) {
            for new in named {
                if !old.iter().any(|it| name_of(it) == name_of(new)) {
                    old.push(Table::new());
                }
                let same = old.iter_mut().filter(|it| it.is_empty() || name_of(it) == name_of(new));
                same.for_each(|it| merge(it, new));
            }
        } else {
            // By way of a value, a section loses its place in the other file.
            let new = new.clone().into_value().map_or_else(|it| it, Item::Value);
            let new = new.into_table().map_or_else(|it| it, Item::Table);
            *old = new.into_array_of_tables().map_or_else(|it| it, Item::ArrayOfTables);
        }
    }
}

/// Makes the promoted node reach the copy as the standby does.
fn relocate(copy: &mut Table, settings: &Settings, home: &Home) {
    let has_secret = copy.get("secret_key_file").and_then(Item::as_str).is_some_and(|it| home.root().join(it).exists());
    match &settings.sheet.location {
        Location::Directory(path) if settings.is_relocated && copy.contains_key("directory") => {
            copy["directory"] = value(path.display().to_string());
        }
        Location::S3(bucket) if settings.is_relocated || !has_secret => {
            copy["access_key_id"] = value(&bucket.access_key_id);
            copy["secret_key_file"] = value(SECRET_FILE);
        }
        _ => {}
    }
    if let Some(path) = &settings.ca_file {
        copy["ca_file"] = value(path.display().to_string());
    }
}

/// The configuration that the promoted node gets, and its text.
pub fn configuration(home: &Home) -> anyhow::Result<(Config, String)> {
    let (folder, mut document) = (Folder::of(home), read_document(&home.config())?);
    let (settings, overrides) = (folder.settings()?, folder.overrides());
    if let Some(copies) = document.get_mut("off_site").and_then(Item::as_array_of_tables_mut) {
        let followed = copies.iter_mut().filter(|it| name_of(it) == Some(settings.sheet.name.as_str()));
        followed.for_each(|it| relocate(it, &settings, home));
    }
    let mut merged = || -> anyhow::Result<(Config, String)> {
        if overrides.exists() {
            merge(document.as_table_mut(), read_document(&overrides)?.as_table());
        }
        let text = document.to_string();
        let config: Config = toml::from_str(&text).map_err(|error| anyhow::Error::msg(error.message().to_owned()))?;
        config.validate()?;
        Ok((config, text))
    };
    merged().with_context(|| {
        message!("the configuration is invalid here; correct {}, or install the primary's release", overrides.display())
    })
}

/// Writes this machine's configuration. It can be repeated.
pub fn localise(home: &Home) -> anyhow::Result<()> {
    let (settings, (config, text)) = (Folder::of(home).settings()?, configuration(home)?);
    let copy = config.off_site.iter().find(|it| it.name == settings.sheet.name);
    if let Location::S3(bucket) = &settings.sheet.location
        && copy.is_some_and(|it| it.secret_key_file.as_deref() == Some(Path::new(SECRET_FILE)))
        && (settings.is_relocated || !home.root().join(SECRET_FILE).exists())
    {
        replace(&home.root().join(SECRET_FILE), bucket.secret_key.as_bytes(), 0o600)?;
    }
    replace(&home.config(), text.as_bytes(), 0o600)?;
    if settings.is_relocated { Ok(()) } else { settings.sheet.record_printed(home) }
}

/// Each file that a part of the configuration names, with its key.
fn files_in(key: &str, part: &serde_json::Value) -> Vec<(String, String)> {
    match part {
        serde_json::Value::Object(all) => {
            all.iter().flat_map(|(name, it)| files_in(&format!("{key}.{name}"), it)).collect()
        }
        serde_json::Value::Array(all) => all.iter().flat_map(|it| files_in(key, it)).collect(),
        serde_json::Value::String(path) if FILE_KEYS.iter().any(|it| key.ends_with(it)) && path != SECRET_FILE => {
            vec![(key.trim_start_matches('.').to_owned(), path.clone())]
        }
        _ => Vec::new(),
    }
}

fn missing_files(config: &Config, home: &Home) -> Vec<Finding> {
    let files = files_in("", &serde_json::to_value(config).unwrap_or_default());
    let missing = files.into_iter().filter_map(|(key, path)| {
        let error = fs::File::open(home.root().join(&path)).err()?;
        let says = message!("the standby cannot read {path}, which {key} names ({error})");
        let is_needed = !DISPENSABLE.iter().any(|it| key.starts_with(it));
        let finding = if is_needed { Finding::error(UNREADY, says) } else { Finding::warning(UNREADY, says) };
        Some(finding.remedy("copy it from the primary, and let the service's user read it"))
    });
    missing.collect()
}

fn is_local(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}

/// No port is opened for this, not even briefly.
fn unusable_ports(config: &Config, home: &Home) -> Vec<Finding> {
    let (taken, overrides) = (setup::listeners(), Folder::of(home).overrides());
    let unusable = config.listeners().into_iter().filter_map(|(key, at)| {
        let says = match (is_local(at.ip()), taken.iter().any(|it| overlap(*it, at))) {
            (false, _) => message!("{key} is {at}, which is not an address of the standby"),
            (_, true) => message!("{key} is {at}, which another program on the standby uses"),
            _ => return None,
        };
        Some(Finding::error(UNREADY, says).remedy(message!("set another value in {}", overrides.display())))
    });
    unusable.collect()
}

/// An error would keep the node from starting. It touches no share, so a dead one delays no promotion.
pub fn start_findings(home: &Home, gateways: &[StartupCheck]) -> Vec<Finding> {
    let failed = |error: anyhow::Error| Finding::error(UNREADY, say::coded(&error));
    let config = match configuration(home) {
        Ok((config, _)) => config,
        Err(error) => return vec![failed(error)],
    };
    let mut all = missing_files(&config, home);
    if all.is_empty() {
        let checks = gateways.iter().copied().chain(STARTUP_CHECKS);
        all.extend(checks.filter_map(|(_, check)| check(&config, home.root()).err()).map(failed));
    }
    all.extend(unusable_ports(&config, home));
    all
}

/// Those, and what the promoted node would warn of. It blocks.
pub fn findings(home: &Home, gateways: &[StartupCheck]) -> Vec<Finding> {
    let mut all = start_findings(home, gateways);
    let Ok((config, _)) = configuration(home) else { return all };
    let expiries = certificates::expiries(&trust::end_dates(&config, home.root()));
    let expiring = certificates::findings(&expiries, UnixMillis(tessera_base::time::now_ms()));
    let others = [trust::check_files(&config, home), expiring, folders::findings(&config, home)].concat();
    let machine =
        [machine::keys(home), machine::room(&config, home)].into_iter().filter(|it| it.verdict != Verdict::Good);
    all.extend(
        others.iter().map(Finding::text).chain(machine.map(|it| it.says)).map(|it| Finding::warning(UNREADY, it)),
    );
    all
}

/// The node's public names that lead to another machine. They are no fault, because they move on the day. It blocks.
pub fn addresses_to_move(config: &Config) -> Option<Message> {
    let leads_here = |host: &str| (host, 0).to_socket_addrs().is_ok_and(|mut all| all.any(|it| is_local(it.ip())));
    let hosts = Vec::from_iter(public_hosts(config).into_iter().filter(|it| !leads_here(it))).join(", ");
    (!hosts.is_empty()).then(|| {
        message!("users and other hospitals connect to {hosts}: at a promotion, move that address, name or port forwarding to the new machine")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const PRIMARY: &str = "name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n\
        [dicom]\n# kept\nlisten = '192.0.2.1:104'\nae_title = 'T'\ntls_key = 'absent.key'\n\
        [[off_site]]\nname = 'x'\ndirectory = '/x'\n[[off_site]]\nname = 'y'\ndirectory = '/y'\nkeep_days = 3\n";

    #[test]
    fn overrides_change_only_what_they_name_however_often_they_are_applied() {
        let overrides = "[dicom]\nlisten = '0.0.0.0:104'\n[[off_site]]\nname = 'y'\ndirectory = '/b'\n\
            [[off_site]]\nname = 'z'\ndirectory = '/z'\n[monitoring]\nlisten = '127.0.0.1:9'\n";
        let (overrides, mut text) = (overrides.parse::<DocumentMut>().expect("TOML"), PRIMARY.to_owned());
        for _ in 0..2 {
            let mut document = text.parse::<DocumentMut>().expect("TOML");
            merge(document.as_table_mut(), overrides.as_table());
            text = document.to_string();
            let config: Config = toml::from_str(&text).expect(&text);
            let copies = Vec::from_iter(config.off_site.iter().map(|it| format!("{} {}", it.location(), it.keep_days)));
            assert_eq!(copies, ["/x 14", "/b 3", "/z 14"]);
            let listeners = Vec::from_iter(config.listeners().iter().map(|it| it.1.to_string()));
            assert_eq!(listeners, ["0.0.0.0:104", "127.0.0.1:9"]);
            assert!(config.dicom.ae_title == "T" && text.contains("# kept"), "{text}");
        }
    }

    #[test]
    fn an_address_and_a_file_that_only_the_primary_has_are_found() {
        let (scratch, config) = (tempfile::tempdir().expect("a folder"), toml::from_str(PRIMARY).expect("TOML"));
        let home = Home::new(scratch.path());
        let found = [missing_files(&config, &home), unusable_ports(&config, &home)].concat();
        assert_eq!(found.len(), 2);
        for (finding, key) in found.iter().zip(["dicom.tls_key", "dicom.listen"]) {
            assert!(finding.text().chinese().contains(key) && finding.text().chinese().contains("备用机"));
        }
    }
}
