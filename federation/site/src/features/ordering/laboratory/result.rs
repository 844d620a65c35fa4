//! One version of a result. Fields and variants are part of the stored formats.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    #[default]
    Laboratory,
    Kidney,
    Pathology,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Status {
    #[default]
    Preliminary,
    Final,
    Corrected,
    Withdrawn,
}

/// Times are `YYYYMMDDHHMMSS` in the federation's zone.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LabResult {
    /// A keyed hash that all its versions share. It is set on receipt, like `chart`.
    pub id: u64,
    /// A keyed hash of the patient ID that it was sent under.
    pub chart: u64,
    pub kind: Kind,
    pub status: Status,
    pub name: String,
    pub value: String,
    pub unit: String,
    pub range: String,
    pub flag: String,
    pub observed: String,
    pub issued: String,
    pub sent: String,
}

impl LabResult {
    /// The ID as the API has it.
    pub fn key(&self) -> String {
        format!("{:016x}", self.id)
    }

    pub fn age_days(&self, today: Day) -> Option<i32> {
        Some(today.since(Day::parse(self.observed.get(..8)?)?))
    }

    /// A total order of versions, so that the order of their arrival does not matter.
    pub(crate) fn supersedes(&self, other: &Self) -> bool {
        self.rank() > other.rank()
    }

    fn rank(&self) -> (bool, &str, Status, &str, &Self) {
        (self.status != Status::Preliminary, &self.issued, self.status, &self.sent, self)
    }

    /// Whether they differ for a reader, as a repeated message does not.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        *self != Self { issued: self.issued.clone(), sent: self.sent.clone(), ..other.clone() }
    }

    pub(crate) fn withdrawn(&self) -> Self {
        let (value, unit, range, flag) = Default::default();
        Self { status: Status::Withdrawn, value, unit, range, flag, ..self.clone() }
    }
}

/// Keeps the newest version of each result, the latest specimen first.
pub(crate) fn keep_newest<T>(all: &mut Vec<T>, result: impl Fn(&T) -> &LabResult) {
    all.sort_by(|one, other| (result(one).id, result(other).rank()).cmp(&(result(other).id, result(one).rank())));
    all.dedup_by_key(|it| result(it).id);
    all.sort_by(|one, other| {
        result(other).observed.cmp(&result(one).observed).then(result(one).name.cmp(&result(other).name))
    });
}
