//! A report as tables, from which both the PDF and the workbook are made. These types are part of the disk format.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::features::overview::Unit;

/// `T` is a cell's text, or on disk its number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Document<T = String> {
    pub title: String,
    pub subtitle: String,
    /// Why the figures are not final.
    pub warning: Option<String>,
    pub footer: String,
    pub sections: Vec<Section<T>>,
}

/// A table with its notes. In the workbook it is a sheet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Section<T = String> {
    pub name: String,
    pub notes: Vec<String>,
    pub columns: Vec<Column>,
    /// How many of the first columns tell the rows apart.
    pub keys: usize,
    pub rows: Vec<Vec<Entry<T>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Column {
    pub name: String,
    /// Otherwise only the workbook has it.
    pub is_printed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Entry<T = String> {
    Text(T),
    Count(u64),
    /// In hundredths.
    Decimal(u64),
    /// In hundredths of a per cent.
    Percent(u64),
}

/// Stores each distinct text once, since every table repeats the sites' names.
#[derive(Serialize, Deserialize)]
pub(super) struct Packed {
    texts: Vec<String>,
    document: Document<usize>,
}

impl Entry {
    pub(super) fn text(text: impl ToString) -> Self {
        Self::Text(text.to_string())
    }

    pub(super) const fn amount(unit: Unit, amount: u64) -> Self {
        match unit {
            Unit::Count => Self::Count(amount),
            Unit::Fen | Unit::Ratio => Self::Decimal(amount),
            Unit::Percent => Self::Percent(amount),
        }
    }

    /// As a spreadsheet holds it: 12.50% is 0.125.
    pub fn number(&self) -> Option<f64> {
        match self {
            Self::Text(_) => None,
            Self::Count(it) => Some(*it as f64),
            Self::Decimal(it) => Some(*it as f64 / 100.0),
            Self::Percent(it) => Some(*it as f64 / 10_000.0),
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(it) => formatter.write_str(it),
            Self::Count(it) => write!(formatter, "{it}"),
            Self::Decimal(it) => formatter.write_str(&Unit::Ratio.format(*it)),
            Self::Percent(it) => formatter.write_str(&Unit::Percent.format(*it)),
        }
    }
}

impl Section {
    pub(super) fn new(name: &str, keys: usize, rows: impl IntoIterator<Item = Vec<Entry>>) -> Self {
        Self { name: name.into(), notes: Vec::new(), columns: Vec::new(), keys, rows: Vec::from_iter(rows) }
    }

    pub(super) fn printed(mut self, names: impl IntoIterator<Item: ToString>) -> Self {
        self.columns.extend(names.into_iter().map(|it| Column { name: it.to_string(), is_printed: true }));
        self
    }

    pub(super) fn unprinted(mut self, name: &str) -> Self {
        self.columns.push(Column { name: name.into(), is_printed: false });
        self
    }

    pub(super) fn note(mut self, text: impl Into<String>) -> Self {
        self.notes.push(text.into());
        self
    }
}

impl<T> Document<T> {
    /// The first row of a section's sheet.
    pub fn caption(&self, section: &Section<T>) -> String {
        format!("{} {}：{}", self.title, self.subtitle, section.name)
    }

    /// The last rows of a section's sheet.
    pub fn footnotes<'a>(&'a self, section: &'a Section<T>) -> Vec<&'a str> {
        section.notes.iter().chain(&self.warning).map(String::as_str).collect()
    }

    fn map<U>(self, mut convert: impl FnMut(T) -> U) -> Document<U> {
        let mut entry = |it: Entry<T>| match it {
            Entry::Text(it) => Entry::Text(convert(it)),
            Entry::Count(it) => Entry::Count(it),
            Entry::Decimal(it) => Entry::Decimal(it),
            Entry::Percent(it) => Entry::Percent(it),
        };
        let Self { title, subtitle, warning, footer, sections } = self;
        let sections = sections.into_iter().map(|Section { name, notes, columns, keys, rows }| {
            let rows = rows.into_iter().map(|row| row.into_iter().map(&mut entry).collect()).collect();
            Section { name, notes, columns, keys, rows }
        });
        Document { title, subtitle, warning, footer, sections: sections.collect() }
    }
}

impl Packed {
    pub fn new(document: Document) -> Self {
        let (mut texts, mut numbers) = (Vec::new(), BTreeMap::<String, usize>::new());
        let document = document.map(|text| {
            *numbers.entry(text).or_insert_with_key(|text| {
                texts.push(text.clone());
                texts.len() - 1
            })
        });
        Self { texts, document }
    }

    pub fn unpack(self) -> Document {
        self.document.map(|at| self.texts[at].clone())
    }
}
