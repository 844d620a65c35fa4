//! The standby's own files, which the primary's never replace.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_api::standby::StandbyStatus;
use tessera_base::home::{Home, KeyFile, remove_if_there, replace};
use tessera_base::internal::{seal, unseal};
use tessera_site::message;
use tessera_site::text::Message;
use zeroize::Zeroizing;

use super::last_written::STATUS_INTERVAL;
use crate::backup::repository::{create_directory, is_empty_but_for};
use crate::backup::target;
use crate::key_protection;
use crate::off_site::sheet::{Location, Sheet};
use crate::restoration::Source;

const FOLDER: &str = "standby";
/// The directory is a standby's for as long as this exists.
const SETTINGS: &str = "settings.json";
const STATUS: &str = "status.json";
const PROMOTING: &str = "promoting";
const OUTCOME: &str = "promotion.json";
pub(super) const DRILL_REQUEST: &str = "drill-request";
pub(super) const DRILL_RESULT: &str = "drill.json";
/// The names of a promoted standby and of its copy, until its last report is removed from there.
pub(super) const FORMER: &str = "former.json";
const NAME_CHARS_MAX: usize = 32;

#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct Settings {
    pub name: String,
    /// With the copy's place and credentials on this machine.
    pub sheet: Sheet,
    /// Whether those were given in place of the printed ones.
    pub is_relocated: bool,
    pub ca_file: Option<PathBuf>,
    /// It protects the node's keys, and these settings, whose sheet opens the copy.
    pub key_file: Option<PathBuf>,
}

impl Settings {
    pub fn new(name: String, sheet: Sheet) -> Self {
        Self { name, sheet, is_relocated: false, ca_file: None, key_file: None }
    }

    pub(super) fn open_key_file(&self, home: &Home) -> anyhow::Result<Option<KeyFile>> {
        self.key_file.as_deref().map(|path| key_protection::open(home, path)).transpose()
    }

    /// Blocks for the copy.
    pub fn open(&self) -> anyhow::Result<Source> {
        Ok(Source::new(&self.sheet.name, self.sheet.open(self.ca_file.as_deref(), None)?))
    }
}

#[derive(Clone)]
pub struct Folder {
    pub(super) home: Home,
}

impl Folder {
    pub fn of(home: &Home) -> Self {
        Self { home: home.clone() }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.home.root().join(FOLDER).join(name)
    }

    pub(super) fn read<T: DeserializeOwned>(&self, name: &str) -> anyhow::Result<T> {
        let read = || anyhow::Ok(serde_json::from_slice::<T>(&fs::read(self.path(name))?)?);
        read().with_context(|| self.path(name).display().to_string())
    }

    pub(super) fn write(&self, name: &str, value: &impl Serialize) -> anyhow::Result<()> {
        Ok(replace(&self.path(name), &serde_json::to_vec(value)?, 0o600)?)
    }

    pub fn is_standby(&self) -> bool {
        self.path(SETTINGS).exists()
    }

    pub fn is_running(&self) -> bool {
        self.home.check_vacant().is_err()
    }

    pub fn settings(&self) -> anyhow::Result<Settings> {
        let path = self.path(SETTINGS);
        let mut json = Zeroizing::new(fs::read(&path).with_context(|| path.display().to_string())?);
        unseal(&mut json)?;
        serde_json::from_slice(&json).with_context(|| path.display().to_string())
    }

    pub(super) fn write_settings(&self, settings: &Settings) -> anyhow::Result<()> {
        let Some(key_file) = settings.open_key_file(&self.home)? else { return self.write(SETTINGS, settings) };
        let json = Zeroizing::new(serde_json::to_vec(settings)?);
        Ok(replace(&self.path(SETTINGS), &seal(&key_file, &json), 0o600)?)
    }

    /// The settings that take the place of the primary's on this machine.
    pub fn overrides(&self) -> PathBuf {
        self.path("overrides.toml")
    }

    /// Where a drill has its checkpoint.
    pub fn checkpoint(&self) -> Home {
        Home::new(self.path("checkpoint"))
    }

    /// Marks an empty directory, or replaces a standby's settings. Blocks for the copy.
    pub fn init(&self, settings: &Settings) -> anyhow::Result<()> {
        let (root, name) = (self.home.root(), &settings.name);
        let is_plain = name.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        ensure!(
            is_plain && (1..=NAME_CHARS_MAX).contains(&name.len()),
            "a standby's name has 1 to 32 characters from a-z, 0-9 and -"
        );
        ensure!(
            !matches!(settings.sheet.location, Location::Partner(_)),
            "a standby cannot follow a copy at a partner hospital: use the sheet of a copy in a directory or in S3"
        );
        self.home.check_owner()?;
        if self.is_standby() {
            ensure!(
                self.settings().ok().is_none_or(|it| it.sheet.is_of_same_node(&settings.sheet)),
                "this standby follows another node: use that node's sheet, or an empty directory"
            );
        } else {
            self.home.check_vacant()?;
            let remedy = message!("{} is not empty: a new standby needs an empty directory", root.display());
            ensure!(is_empty_but_for(root, &[FOLDER])?, remedy);
        }
        settings.open()?;
        [root, root.join(FOLDER).as_path()].into_iter().try_for_each(create_directory)?;
        if !self.overrides().exists() {
            replace(&self.overrides(), include_bytes!("overrides.toml"), 0o600)?;
        }
        self.write_settings(settings)
    }

    /// What the standby's process last wrote, with lags that include the age of that.
    pub fn status(&self) -> Option<StandbyStatus> {
        let mut status: StandbyStatus = self.read(STATUS).ok()?;
        let age = self.path(STATUS).metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default().as_secs();
        status.silent_seconds = age;
        // A working process writes at once when a lag grows.
        let overdue = if age > 2 * STATUS_INTERVAL.as_secs() { age } else { 0 };
        status.records_behind_seconds.iter_mut().chain(&mut status.images_behind_seconds).for_each(|it| *it += overdue);
        Some(status)
    }

    /// Without a sync, because it is written often.
    pub(super) fn publish(&self, status: &StandbyStatus) -> anyhow::Result<()> {
        let draft = self.path(STATUS).with_extension("new");
        fs::write(&draft, serde_json::to_vec(status)?)?;
        Ok(fs::rename(draft, self.path(STATUS))?)
    }

    pub fn request_drill(&self) -> anyhow::Result<()> {
        self.write(DRILL_REQUEST, &())
    }

    pub fn is_drilling(&self) -> bool {
        self.path(DRILL_REQUEST).exists()
    }

    /// From here on the promotion is decided, and every start continues it.
    pub fn request_promotion(&self) -> anyhow::Result<()> {
        remove_if_there(&self.path(OUTCOME))?;
        self.write(PROMOTING, &())
    }

    pub fn is_promoting(&self) -> bool {
        self.path(PROMOTING).exists()
    }

    /// What the operator must be told, or why the last attempt failed.
    pub fn outcome(&self) -> Option<Result<Vec<Message>, Message>> {
        self.read(OUTCOME).ok()
    }

    pub(super) fn record_outcome(&self, outcome: &Result<Vec<Message>, Message>) -> anyhow::Result<()> {
        self.write(OUTCOME, outcome)
    }

    /// Makes the directory an ordinary node's.
    pub(super) fn retire(&self) -> anyhow::Result<()> {
        let settings = self.settings()?;
        self.write(FORMER, &(&settings.name, &settings.sheet.name))?;
        target::remove(self.checkpoint().root())?;
        let files = [SETTINGS, PROMOTING, STATUS, DRILL_REQUEST, DRILL_RESULT].map(|it| self.path(it));
        Ok(files.into_iter().chain([self.overrides()]).try_for_each(|it| remove_if_there(&it))?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_settings_are_frozen() {
        let key = [7_u8; 32];
        let json = serde_json::json!({
            "name": "b", "is_relocated": true, "ca_file": null, "key_file": "/k",
            "sheet": {"key": key, "name": "nas", "location": {"Directory": "/mnt/nas"}},
        });
        let settings: Settings = serde_json::from_value(json.clone()).expect("settings");
        assert_eq!(serde_json::to_value(settings).expect("JSON"), json);
    }
}
