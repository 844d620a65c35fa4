//! A site's experts, their qualifications and their duty hours.

mod columns;
mod hours;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use self::columns::WRITTEN_COLUMNS;
use super::{HospitalLevel, Title};
use crate::catalogue::table::{self, Table, is_blank};
use crate::cause::cause;
use crate::{Day, LineError, Row};

pub(crate) use self::columns::COLUMNS;
pub(super) use self::columns::is_user;
pub use self::hours::DutyHours;

pub const EXPERTS_MAX: usize = 1_000;
/// The default document: it explains the columns and lists nobody.
pub const EMPTY: &str = include_str!("../../data/consultation-roster.csv");

/// A licence or a device certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certificate {
    None,
    /// With the last valid day.
    Until(Day),
    Permanent,
}

#[derive(Clone, PartialEq, Eq)]
pub struct Expert {
    pub line: usize,
    pub user: String,
    pub name: String,
    pub title: Title,
    pub level: HospitalLevel,
    /// `3A` to `1C`, or `none`.
    pub hospital_grade: String,
    pub licence: Certificate,
    pub ct: Certificate,
    pub mr: Certificate,
    /// One to three canonical keywords, the strongest first.
    pub specialties: Vec<String>,
    pub hours: DutyHours,
    /// Open readings. With 0 the expert takes none.
    pub capacity: u32,
    pub is_outstanding: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster {
    experts: Vec<Expert>,
    /// Positions by user name in lower case.
    positions: BTreeMap<String, usize>,
    sites: Vec<(usize, String)>,
}

impl Certificate {
    pub fn is_valid(self, today: Day) -> bool {
        match self {
            Self::None => false,
            Self::Until(last) => today <= last,
            Self::Permanent => true,
        }
    }
}

impl fmt::Display for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => Ok(()),
            Self::Until(last) => write!(f, "{last}"),
            Self::Permanent => f.write_str("permanent"),
        }
    }
}

impl Expert {
    pub fn is_grade_3a(&self) -> bool {
        self.hospital_grade == "3A"
    }

    /// The device certificate for a DICOM modality; `None` if the modality needs none.
    pub fn certificate(&self, modality: &str) -> Option<Certificate> {
        let held = [("CT", self.ct), ("MR", self.mr)];
        held.into_iter().find_map(|(code, it)| code.eq_ignore_ascii_case(modality).then_some(it))
    }

    fn cells(&self) -> [String; WRITTEN_COLUMNS] {
        [
            self.user.clone(),
            self.name.clone(),
            self.title.to_string(),
            self.level.to_string(),
            self.hospital_grade.clone(),
            self.licence.to_string(),
            self.ct.to_string(),
            self.mr.to_string(),
            self.specialties.join(";"),
            self.hours.to_string(),
            self.capacity.to_string(),
            (if self.is_outstanding { "yes" } else { "" }).to_owned(),
        ]
    }
}

impl fmt::Debug for Expert {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Expert").field("line", &self.line).finish_non_exhaustive()
    }
}

impl Roster {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        Self::from_rows(&table::csv_rows(text)?)
    }

    pub fn from_rows(rows: &[Row]) -> Result<Self, LineError> {
        let table = Table::find(rows, &COLUMNS)?;
        let records = match table.records(EXPERTS_MAX) {
            Err(error) if error == table.empty() => Vec::new(),
            records => records?,
        };
        let mut roster = Self::default();
        for record in records {
            let expert = columns::expert(&record)?;
            if let Some(earlier) = roster.expert(&expert.user) {
                return Err(record.error("user", cause!("line {} has the same user; keep one row", earlier.line)));
            }
            roster.sites.extend(Some(record.narrow("site")).filter(|it| !is_blank(it)).map(|it| (expert.line, it)));
            roster.positions.insert(expert.user.to_lowercase(), roster.experts.len());
            roster.experts.push(expert);
        }
        Ok(roster)
    }

    /// Canonical CSV, one expert per line.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        table::write_line(&mut text, &COLUMNS.map(|column| column.name)[..WRITTEN_COLUMNS]);
        for expert in &self.experts {
            table::write_line(&mut text, &expert.cells().each_ref().map(String::as_str));
        }
        text
    }

    pub fn experts(&self) -> &[Expert] {
        &self.experts
    }

    /// Ignores case.
    pub fn expert(&self, user: &str) -> Option<&Expert> {
        self.experts.get(*self.positions.get(&user.to_lowercase())?)
    }

    /// The lines and values of the optional site column, for the caller to check.
    pub fn sites(&self) -> impl Iterator<Item = (usize, &str)> {
        self.sites.iter().map(|(line, site)| (*line, site.as_str()))
    }
}
