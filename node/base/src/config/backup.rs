//! The `[backup]` section. The doc comments of its fields are user documentation.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::ConfigError;

const DAY_MINUTES: u32 = 24 * 60;
const CHINA_OFFSET_MINUTES: i64 = 8 * 60;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackupConfig {
    /// Absolute path of the directory that holds this node's backups, on another disk. Required.
    pub to: PathBuf,
    /// Absolute path of a file with the passphrase that encrypts the backups. If unset, they are not encrypted.
    pub passphrase_file: Option<PathBuf>,
    /// The time of day of a backup, as `HH:MM` in China Standard Time (UTC+8).
    pub at: String,
    /// Minutes between backups, counted from `at` (1 to 10080).
    pub every_minutes: u32,
    /// How many backups to keep (at least 1).
    pub keep: usize,
}

impl Default for BackupConfig {
    fn default() -> Self {
        Self { to: PathBuf::new(), passphrase_file: None, at: "02:00".into(), every_minutes: DAY_MINUTES, keep: 14 }
    }
}

impl BackupConfig {
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        let passphrase_is_absolute = self.passphrase_file.as_ref().is_none_or(|path| path.is_absolute());
        let rules = [
            (self.to.is_absolute(), "backup.to", "must be the absolute path of a directory"),
            (passphrase_is_absolute, "backup.passphrase_file", "must be an absolute path"),
            (self.minute_of_day().is_some(), "backup.at", "must be a time of day such as \"02:00\""),
            (
                (1..=7 * DAY_MINUTES).contains(&self.every_minutes),
                "backup.every_minutes",
                "must be between 1 and 10080",
            ),
            (self.keep > 0, "backup.keep", "must be at least 1"),
        ];
        let broken = rules.into_iter().find(|(holds, ..)| !holds);
        broken.map_or(Ok(()), |(_, key, why)| Err(ConfigError::Invalid { key, why: why.into() }))
    }

    fn minute_of_day(&self) -> Option<i64> {
        let (hour, minute) = self.at.trim().split_once([':', '：'])?;
        let (hour, minute): (u8, u8) = (hour.parse().ok()?, minute.parse().ok()?);
        (hour < 24 && minute < 60).then(|| i64::from(hour) * 60 + i64::from(minute))
    }

    /// Whether `now` lies in another interval than the last backup. Both are Unix seconds.
    pub fn is_due(&self, last_success: Option<u64>, now: u64) -> bool {
        let first = self.minute_of_day().unwrap_or_default() - CHINA_OFFSET_MINUTES;
        let interval = |seconds: u64| ((seconds / 60) as i64 - first).div_euclid(self.every_minutes.into());
        last_success.is_none_or(|last| interval(last) != interval(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_due_once_in_each_interval() {
        // Midnight in China on 1 January 2026.
        let at = |hour: u64, minute: u64| 1_767_196_800 + hour * 3600 + minute * 60;
        for (every_minutes, last, now, is_due) in [
            (1440, None, at(12, 0), true),
            (1440, Some(at(2, 0)), at(25, 59), false),
            (1440, Some(at(2, 0)), at(26, 0), true),
            (1440, Some(at(1, 59)), at(2, 0), true),
            (360, Some(at(2, 5)), at(7, 59), false),
            (360, Some(at(2, 5)), at(8, 0), true),
            // The last backup was dated by a clock that was ahead.
            (1440, Some(at(900, 0)), at(3, 0), true),
        ] {
            let config = BackupConfig { every_minutes, ..BackupConfig::default() };
            assert_eq!(config.is_due(last, now), is_due, "{every_minutes} {last:?} {now}");
        }
    }

    #[test]
    fn a_mistake_is_named_with_its_key() {
        for (keys, expected) in [
            ("to = '/b'\nat = '2：30'", ""),
            ("", "backup.to"),
            ("to = 'b'", "backup.to"),
            ("to = '/b'\npassphrase_file = 'p'", "backup.passphrase_file"),
            ("to = '/b'\nat = '24:00'", "backup.at"),
            ("to = '/b'\nevery_minutes = 0", "backup.every_minutes"),
            ("to = '/b'\nkeep = 0", "backup.keep"),
        ] {
            let error = toml::from_str::<BackupConfig>(keys).expect("a section").validate().err();
            let message = error.map(|error| error.to_string()).unwrap_or_default();
            assert_eq!(message.split(':').next(), Some(expected), "{keys}");
        }
    }
}
