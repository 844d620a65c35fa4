//! Sets up backups and, unless that is declined, the continuous copy with them.

use std::path::Path;

use anyhow::Context;
use tessera_api::Result;
use tessera_api::setup::{SettingValue, SettingsChange};
use tessera_base::config::{BackupConfig, Config};
use tessera_base::fallback;
use tessera_base::home::{Home, KeyFile};
use tessera_base::shares::{self, SHORT};
use tessera_member::backup::repository::{CONTINUOUS, Passphrase, Repository};
use tessera_member::backup::schedule;
use tessera_member::backup::source::resolve;
use tessera_member::off_site;
use tessera_site::message;

use super::{document, refused};

/// Asks for the copy or declines it. It is no key of the configuration.
const WANTED: &str = "backup.continuous";
/// Asks for a key file, which protects the keys from the next start on. It is no key of the configuration either.
pub const KEY_FILE: &str = "backup.key_file";
const DIRECTORY: &str = "off_site.directory";

/// Completes the section of a node's first copy. Backups that were set up earlier get one only on request, because it
/// needs as much space again. An existing copy is never changed: it may hold evicted images.
pub fn add_copy(before: &Config, change: &mut SettingsChange) -> Result<()> {
    let values = &mut change.values.0;
    let is_described = values.keys().chain(&change.unset).any(|key| key.starts_with("off_site."));
    let is_wanted = match values.remove(WANTED) {
        Some(SettingValue::Flag(flag)) => flag,
        Some(_) => return Err(refused("setup.invalid_setting", WANTED)),
        None => before.backup.is_none() && values.contains_key("backup.to"),
    };
    if is_described && !before.off_site.is_empty() {
        return Err(refused("setup.copy_exists", "the node already has a copy; change it in tessera.toml"));
    }
    if !before.off_site.is_empty() || !(is_wanted || is_described) {
        return Ok(());
    }
    let backups = match values.get("backup.to") {
        Some(SettingValue::Text(to)) => Some(Path::new(to.trim())),
        _ => before.backup.as_ref().map(|it| it.to.as_path()),
    };
    if let Some(directory) = backups.filter(|_| !is_described).map(|it| it.join(CONTINUOUS)) {
        values.insert(DIRECTORY.into(), SettingValue::Text(directory.display().to_string()));
    }
    values.insert("off_site.name".into(), SettingValue::Text(CONTINUOUS.into()));
    change.entry.get_or_insert(0);
    Ok(())
}

/// Creates the key file that the change asks for. Keys that have one keep it: older backups depend on it.
pub fn take_key_file(home: &Home, change: &mut SettingsChange) -> Result<Option<KeyFile>> {
    let refusal = |why: &dyn std::fmt::Display| refused("setup.cannot_use_key_file", why).with_field(KEY_FILE);
    let path = match change.values.0.remove(KEY_FILE) {
        None => return Ok(None),
        Some(SettingValue::Text(path)) if Path::new(path.trim()).is_absolute() => path,
        Some(_) => return Err(refusal(&message!("it must be an absolute path"))),
    };
    if matches!(change.values.0.get("backup.to"), Some(SettingValue::Text(to)) if Path::new(path.trim()).starts_with(to.trim()))
    {
        return Err(refusal(&message!("it would lie among the backups that it protects")));
    }
    if let Some(present) = home.load_secrets().map_err(tessera_api::Error::internal)?.key_file {
        return Err(refusal(&message!("{} protects the keys already", present.path().display())));
    }
    let key_file = tessera_member::internal::open_key_file(home, Path::new(path.trim()));
    key_file.map(Some).map_err(|error| refusal(&tessera_base::say::coded(&error)))
}

pub fn try_backup(home: &Home, site_key: &[u8; 32], before: &Config, config: &Config) -> anyhow::Result<()> {
    let target = |it: &BackupConfig| (it.to.clone(), it.passphrase_file.clone());
    let Some(backup) = config.backup.as_ref().filter(|it| Some(target(it)) != before.backup.as_ref().map(target))
    else {
        return Ok(());
    };
    let is_inside = shares::run(&backup.to, SHORT, resolve)??.starts_with(resolve(home.root())?);
    anyhow::ensure!(!is_inside, "it is inside the node's directory");
    let passphrase = backup.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
    Repository::open_for_backup(&backup.to, site_key, passphrase.as_ref()).map(drop)
}

pub fn try_copy(home: &Home, site_key: &[u8; 32], before: &Config, config: &Config) -> anyhow::Result<()> {
    let Some(copy) = config.off_site.first().filter(|_| before.off_site.is_empty()) else { return Ok(()) };
    let around = config.backup.as_ref().filter(|it| copy.directory.iter().any(|path| path.starts_with(&it.to)));
    around.map_or(Ok(()), |backup| schedule::check_earlier_backups(home, backup))?;
    off_site::try_out(home, site_key, config, copy)
}

/// Tests and saves the settings for the next start, and returns them. `paths` are values by their keys.
pub fn set_up_backups(home: &Home, paths: &[(&str, &Path)], with_copy: bool) -> anyhow::Result<Config> {
    let (before, secrets, mut change) =
        (Config::read(&home.config())?, home.load_secrets()?, SettingsChange::default());
    for (key, path) in paths {
        let path = std::path::absolute(path)?.display().to_string();
        change.values.0.insert((*key).to_owned(), SettingValue::Text(path));
    }
    change.values.0.insert(WANTED.into(), SettingValue::Flag(with_copy));
    add_copy(&before, &mut change)?;
    let key_file = take_key_file(home, &mut change)?;
    let working = tessera_table::decode_text(&std::fs::read(home.config())?)?;
    let (text, config) = document::edit(&working, &change)?;
    try_backup(home, &secrets.site, &before, &config).context("backup.to")?;
    try_copy(home, &secrets.site, &before, &config)?;
    fallback::install(home, &working, &text)?;
    if key_file.is_some() {
        tessera_member::internal::request_key_file(home, key_file.as_ref())?;
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_new_backups_get_a_copy_without_being_asked() {
        let (old, copied) = ("[backup]\nto = '/old'", "[[off_site]]\nname = 'nas'\ndirectory = '/nas'");
        for (section, values, expected) in [
            ("", json!({"backup.to": "/b"}), Some("/b/continuous")),
            ("", json!({"backup.to": "/b", "backup.continuous": false}), Some("")),
            ("", json!({"backup.to": "/b", "off_site.directory": "/c"}), Some("/c")),
            (old, json!({"backup.to": "/b"}), Some("")),
            (old, json!({"backup.continuous": true}), Some("/old/continuous")),
            (copied, json!({"backup.to": "/b"}), Some("/nas")),
            (copied, json!({"off_site.directory": "/c"}), None),
        ] {
            let text = format!("name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n{section}\n");
            let before = document::edit(&text, &SettingsChange::default()).expect("valid").1;
            let mut change = serde_json::from_value(json!({"version": "", "values": values})).expect("a change");
            let after = add_copy(&before, &mut change).and_then(|()| document::edit(&text, &change)).ok();
            let places = after.map(|(_, it)| String::from_iter(it.off_site.iter().map(|it| it.location())));
            assert_eq!(places.as_deref(), expected, "{section} {values}");
        }
    }
}
