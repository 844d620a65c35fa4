//! The sealed objects in the copy's folder `standby/`. They are JSON, because the machines may run different releases.
//!
//! Unlike the rest of a copy they are overwritten, which directories and S3 stores do atomically.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_api::standby::StandbyStatus;

use crate::backup::repository::{Repository, unless_damaged};

const FOLDER: &str = "standby";

/// An object's name is the standby's, followed by one of these.
pub(super) const REPORT: &str = ".report";
pub(super) const DRILL: &str = ".drill";
/// A random number, which a living primary copies to the answer.
pub(super) const CHALLENGE: &str = ".challenge";
pub(super) const ANSWER: &str = ".answer";

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Report {
    /// Differs each time, so that the primary tells a new report without comparing clocks.
    pub nonce: u64,
    pub version: String,
    /// By the primary's clock.
    pub until_ms: u64,
    /// How many drills have ended.
    pub drills: u64,
    /// Its lags are those behind the copy.
    pub status: StandbyStatus,
}

pub(super) fn list(repository: &Repository) -> anyhow::Result<Vec<String>> {
    repository.store().list(FOLDER)
}

pub(super) struct Mailbox<'a> {
    pub repository: &'a Repository,
    pub standby: &'a str,
}

impl Mailbox<'_> {
    fn name(&self, kind: &str) -> String {
        format!("{FOLDER}/{}{kind}", self.standby)
    }

    pub fn put(&self, kind: &str, value: &impl Serialize) -> anyhow::Result<()> {
        self.repository.write_sealed(&self.name(kind), &serde_json::to_string(value)?)
    }

    /// `None` if it is missing or damaged.
    pub fn get<T: DeserializeOwned>(&self, kind: &str) -> anyhow::Result<Option<T>> {
        let json = unless_damaged(self.repository.read_sealed::<String>(&self.name(kind)))?;
        Ok(json.and_then(|it| serde_json::from_str(&it).ok()))
    }

    pub fn delete(&self, kind: &str) -> anyhow::Result<()> {
        self.repository.store().delete(&self.name(kind))
    }

    pub fn clear(&self) -> anyhow::Result<()> {
        [DRILL, CHALLENGE, ANSWER, REPORT].into_iter().try_for_each(|kind| self.delete(kind))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_is_frozen() {
        let json = concat!(
            r#"{"nonce":1,"version":"0.4.0","until_ms":2,"drills":3,"status":{"name":"b","copy":"nas","segment":4,"#,
            r#""records_until":null,"records_behind_seconds":5,"images_behind_seconds":null,"silent_seconds":0,"#,
            r#""findings":[],"is_drilling":false,"drill":{"ended":"T","has_passed":true,"lines":[]}}}"#
        );
        let report: Report = serde_json::from_str(json).expect("a report");
        assert_eq!(serde_json::to_string(&report).expect("JSON"), json);
    }
}
