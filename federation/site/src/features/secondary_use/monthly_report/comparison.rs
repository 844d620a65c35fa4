//! Compares a report's sheets with the recomputed ones. Rows are matched by their keys, so their order is free.

use std::collections::{BTreeMap, VecDeque};

use super::document::{Document, Entry, Section};

/// A sheet's rows that are not empty, as texts, with their row numbers.
pub type Rows = Vec<(u64, Vec<String>)>;
/// By name.
pub type Sheets = BTreeMap<String, Rows>;
/// What the reader of the sheets makes of a text, such as trimming it.
pub type AsRead = fn(&str) -> String;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Difference {
    pub sheet: String,
    /// The row's number in the report's sheet.
    pub line: Option<u64>,
    /// The row's keys and the column's name. Both are empty if a whole row or sheet is missing on one side.
    pub row: String,
    pub column: String,
    pub reported: Option<String>,
    pub recomputed: Option<String>,
}

impl Document {
    /// What a reader finds in its workbook.
    pub fn sheets(&self, as_read: AsRead) -> Sheets {
        self.sections.iter().map(|it| (it.name.clone(), self.rows(it, as_read))).collect()
    }

    fn rows(&self, section: &Section, as_read: AsRead) -> Rows {
        let text = |it: &Entry| it.number().map_or_else(|| as_read(&it.to_string()), |number| number.to_string());
        let mut rows = vec![vec![as_read(&self.caption(section))]];
        rows.push(section.columns.iter().map(|it| as_read(&it.name)).collect());
        rows.extend(section.rows.iter().map(|row| Vec::from_iter(row.iter().map(text))));
        rows.push(Vec::new());
        rows.extend(self.footnotes(section).into_iter().map(|it| vec![as_read(it)]));
        (1..).zip(rows).filter(|(_, cells)| !cells.is_empty()).collect()
    }
}

pub(super) fn compare(recomputed: &Document, mut reported: Sheets, as_read: AsRead) -> Vec<Difference> {
    let mut found = Vec::new();
    for section in &recomputed.sections {
        let name = &section.name;
        match reported.remove(name) {
            Some(rows) => found.extend(compare_rows(section, &recomputed.rows(section, as_read), &rows)),
            None => found.push(Difference { recomputed: Some(name.clone()), ..on_sheet(name) }),
        }
    }
    let added = reported.iter().filter(|(_, rows)| !rows.is_empty());
    found.extend(added.map(|(name, _)| Difference { reported: Some(name.clone()), ..on_sheet(name) }));
    found
}

fn compare_rows(section: &Section, recomputed: &Rows, reported: &Rows) -> Vec<Difference> {
    let key = |cells: &[String]| joined(&cells[..section.keys.min(cells.len())]);
    let (mut unmatched, mut found) = (BTreeMap::<String, VecDeque<&[String]>>::new(), Vec::new());
    for (_, cells) in recomputed {
        unmatched.entry(key(cells)).or_default().push_back(cells);
    }
    for (line, cells) in reported {
        let in_row = || Difference { line: Some(*line), ..on_sheet(&section.name) };
        let Some(expected) = unmatched.get_mut(&key(cells)).and_then(VecDeque::pop_front) else {
            found.push(Difference { reported: Some(joined(cells)), ..in_row() });
            continue;
        };
        for at in 0..cells.len().max(expected.len()) {
            let [reported, recomputed] = [cells.get(at), expected.get(at)].map(|it| it.filter(|it| !it.is_empty()));
            if reported != recomputed {
                let column = section.columns.get(at).map_or_else(|| (at + 1).to_string(), |it| it.name.clone());
                let (reported, recomputed) = (reported.cloned(), recomputed.cloned());
                found.push(Difference { row: key(cells), column, reported, recomputed, ..in_row() });
            }
        }
    }
    let missing = unmatched.into_values().flatten();
    found.extend(missing.map(|cells| Difference { recomputed: Some(joined(cells)), ..on_sheet(&section.name) }));
    found
}

fn on_sheet(name: &str) -> Difference {
    Difference { sheet: name.to_owned(), ..Difference::default() }
}

fn joined(cells: &[String]) -> String {
    Vec::from_iter(cells.iter().map(String::as_str).filter(|it| !it.is_empty())).join(" / ")
}
