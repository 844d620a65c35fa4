//! One version of a result, and its text in a case's log. Fields, variants and texts are part of the stored formats.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;

const LABELS: [&str; 9] = [
    "【检验与病理结果】编号：",
    "类别：",
    "状态：",
    "项目：",
    "采样时间：",
    "单位：",
    "参考范围：",
    "标记：",
    "结果：",
];
const KINDS: [(Kind, &str); 3] = [(Kind::Laboratory, "检验"), (Kind::Kidney, "肾功能"), (Kind::Pathology, "病理")];
const STATUSES: [(Status, &str); 4] = [
    (Status::Preliminary, "初步结果"),
    (Status::Final, "已审核"),
    (Status::Corrected, "已更正"),
    (Status::Withdrawn, "已撤回"),
];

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

    /// Release 0.2 shows this as it is.
    pub(crate) fn to_note(&self) -> String {
        let number = format!("{:x}-{:x}-{}-{}", self.id, self.chart, self.issued, self.sent);
        let (kind, status) = (KINDS[self.kind as usize].1, STATUSES[self.status as usize].1);
        let values: [&str; 9] =
            [&number, kind, status, &self.name, &self.observed, &self.unit, &self.range, &self.flag, &self.value];
        Vec::from_iter(LABELS.iter().zip(values).map(|(label, value)| format!("{label}{value}"))).join("\n")
    }

    pub(crate) fn from_note(text: &str) -> Option<Self> {
        let lines = text.splitn(LABELS.len(), '\n').zip(LABELS).map(|(line, label)| line.strip_prefix(label));
        let values = lines.collect::<Option<Vec<&str>>>()?;
        let [number, kind, status, name, observed, unit, range, flag, value] = values[..] else { return None };
        let mut numbers = number.split('-');
        Some(Self {
            id: u64::from_str_radix(numbers.next()?, 16).ok()?,
            chart: u64::from_str_radix(numbers.next()?, 16).ok()?,
            issued: numbers.next()?.into(),
            sent: numbers.next()?.into(),
            kind: KINDS.iter().find(|it| it.1 == kind)?.0,
            status: STATUSES.iter().find(|it| it.1 == status)?.0,
            name: name.into(),
            value: value.into(),
            unit: unit.into(),
            range: range.into(),
            flag: flag.into(),
            observed: observed.into(),
        })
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
