//! The alliance's examination items, and which item can stand for which.

mod aliases;
mod columns;
pub(crate) mod national;
pub(crate) mod table;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use strum::IntoStaticStr;

use self::table::{Column, Record, Table, quoted};
use crate::cause::cause;
use crate::facts::is_radiograph;
use crate::mapping::{Anatomy, Index, narrow, normalise};
use crate::{Grade, LineError, Row};

pub(crate) use self::columns::{CODE_BYTES_MAX, COLUMNS, modality_code};

/// The catalogue in force before protocol 4, until the alliance publishes its own. Every release has the same.
pub const STARTER: &str = include_str!("../../data/starter-catalogue.csv");
/// Takes the place of [`STARTER`] from protocol 4, with more items and with national codes.
pub const COUNTY_STARTER: &str = include_str!("../../data/county-catalogue.csv");

pub const ITEMS_MAX: usize = 5_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Side {
    None,
    Left,
    Right,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Contrast {
    Plain,
    Enhanced,
    Both,
}

impl Side {
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub(crate) fn union(self, other: Self) -> Self {
        match (self, other) {
            (Self::None, side) | (side, Self::None) => side,
            _ if self == other => self,
            _ => Self::Both,
        }
    }

    /// Whether this is one side, and `other` includes the opposite one.
    pub(crate) fn excludes(self, other: Self) -> bool {
        self != Self::None && self.union(other) != self
    }
}

impl Contrast {
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub(crate) fn union(self, other: Self) -> Self {
        if self == other { self } else { Self::Both }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    pub code: String,
    pub name: String,
    pub name_en: String,
    pub aliases: Vec<String>,
    /// An upper-case DICOM code. All radiographs are `DX`.
    pub modality: String,
    pub body_part: String,
    pub laterality: Side,
    pub contrast: Contrast,
    pub validity_days: u16,
    pub required_grade: Grade,
    /// The mark with its scope, such as 全国HR; `None` if the item is not recognised.
    pub hr_mark: Option<String>,
    /// If its scope names groups of the directory, it is recognised only between two members of one of them.
    pub groups: Vec<String>,
    pub price_fen: u64,
    /// Codes of the items that this one can stand for.
    pub covers: Vec<String>,
    /// Codes of WS/T 364.8. Each entry is one code, or several that make up the item together. Items may share them.
    pub national_codes: Vec<Vec<String>>,
    pub(crate) anatomy: Anatomy,
}

impl Item {
    pub fn has_modality(&self, dicom_modality: &str) -> bool {
        let modality = dicom_modality.trim();
        self.modality.eq_ignore_ascii_case(modality) || (self.modality == "DX" && is_radiograph(modality))
    }

    /// Whether a study in that body region of the index may be this item. True if either region is unknown.
    pub fn may_be_in_region(&self, region: &str) -> bool {
        self.anatomy.may_be_in(region)
    }

    pub fn has_same_body_part(&self, other: &Item) -> bool {
        self.code == other.code || self.anatomy.is_same(&other.anatomy)
    }
}

#[derive(Clone, Debug)]
pub struct Catalogue {
    items: Vec<Item>,
    /// Positions by upper-case code.
    positions: BTreeMap<String, usize>,
    pub(crate) index: Index,
}

impl Catalogue {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        Self::from_rows(&table::csv_rows(text)?)
    }

    /// Like [`Self::parse`], but without national codes if they are invalid: earlier releases ignored their column.
    pub fn parse_published(text: &str) -> Result<Self, LineError> {
        let rows = table::csv_rows(text)?;
        Self::from_rows(&rows).or_else(|_| Self::read(&rows, &COLUMNS[..COLUMNS.len() - 1]))
    }

    pub fn from_rows(rows: &[Row]) -> Result<Self, LineError> {
        Self::read(rows, &COLUMNS)
    }

    fn read(rows: &[Row], known: &[Column]) -> Result<Self, LineError> {
        let table = Table::find(rows, known)?;
        let price_unit = columns::price_unit(&table.header())?;
        columns::check_validity_unit(&table.header())?;
        let mut records = table.records(ITEMS_MAX)?;
        records.retain(|record| !record.is_caption());
        if records.is_empty() {
            return Err(table.empty());
        }
        let (mut items, mut positions) = (Vec::new(), BTreeMap::new());
        for record in &records {
            let mut item = columns::read_item(record, price_unit)?;
            item.national_codes = national::read(record, &item)?;
            if let Some(first) = positions.insert(item.code.to_ascii_uppercase(), items.len()) {
                let (code, line) = (&item.code, records[first].line());
                return Err(
                    record.error("code", cause!("duplicate code {}, first used on line {}; change one", code, line))
                );
            }
            items.push(item);
        }
        let mut catalogue = Self { index: Index::new(&items), items, positions };
        for (at, record) in records.iter().enumerate() {
            catalogue.items[at].covers = catalogue.covered_codes(&catalogue.items[at], record)?;
        }
        Ok(catalogue)
    }

    /// Resolves the codes or names that an item covers, and refuses covers that cannot be true.
    fn covered_codes(&self, item: &Item, record: &Record) -> Result<Vec<String>, LineError> {
        let mut codes = Vec::new();
        for entry in &item.covers {
            let by_name = || match self.index.named(&normalise(entry)) {
                [only] => self.items.get(*only),
                _ => None,
            };
            let Some(covered) = self.item(&entry.chars().map(narrow).collect::<String>()).or_else(by_name) else {
                return Err(
                    record.error("covers", cause!("unknown code {}; add that item or remove it", quoted(entry)))
                );
            };
            let refuse =
                |why: &str| record.error("covers", cause!("{} cannot cover {}: {}", item.code, covered.code, why));
            if item.laterality.excludes(covered.laterality) {
                return Err(refuse("it does not show the other side"));
            }
            if item.modality == covered.modality
                && item.contrast == Contrast::Plain
                && covered.contrast != item.contrast
            {
                return Err(refuse("a plain examination does not show contrast enhancement"));
            }
            if covered.code != item.code && !codes.contains(&covered.code) {
                codes.push(covered.code.clone());
            }
        }
        Ok(codes)
    }

    /// Canonical CSV, one item per line.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        let count = COLUMNS.len() - usize::from(!self.has_national_codes());
        table::write_line(&mut text, &COLUMNS.map(|column| column.name)[..count]);
        self.items.iter().for_each(|item| columns::write_item(&mut text, item, count));
        text
    }

    pub fn has_national_codes(&self) -> bool {
        self.items.iter().any(|item| !item.national_codes.is_empty())
    }

    pub fn items(&self) -> &[Item] {
        &self.items
    }

    /// The item with that code, in any case.
    pub fn item(&self, code: &str) -> Option<&Item> {
        self.items.get(*self.positions.get(&code.to_ascii_uppercase())?)
    }

    /// Whether `done` is `ordered`, or covers it directly or through other items. No chain leads to the other side.
    pub fn covers(&self, done: &Item, ordered: &Item) -> bool {
        let (mut pending, mut seen) = (vec![done], BTreeSet::new());
        while let Some(item) = pending.pop() {
            if item.code == ordered.code {
                return !done.laterality.excludes(ordered.laterality);
            }
            pending.extend(item.covers.iter().filter(|code| seen.insert(*code)).filter_map(|code| self.item(code)));
        }
        false
    }
}
