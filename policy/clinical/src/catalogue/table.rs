//! Reads tables as people save them, and writes canonical CSV.

use crate::cause::cause;
use crate::mapping::{narrow, normalise};
use crate::{LineError, Row};

/// Rows, other than comments, among which the header must be.
const HEADER_SEARCH_ROWS: usize = 30;
const QUOTED_CHARS_MAX: usize = 40;
pub(super) const LIST_SEPARATORS: [char; 8] = [';', '；', ',', '，', '、', '|', '｜', '\n'];
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

pub(crate) struct Column {
    pub name: &'static str,
    /// Other headers, separated by `|`. If a table has several of them, the earliest in this list is used.
    pub synonyms: &'static str,
    pub is_required: bool,
}

impl Column {
    pub const fn required(name: &'static str, synonyms: &'static str) -> Self {
        Self { name, synonyms, is_required: true }
    }

    pub const fn optional(name: &'static str, synonyms: &'static str) -> Self {
        Self { name, synonyms, is_required: false }
    }

    /// The positions of the headers that fit best.
    pub fn positions(&self, keys: &[String]) -> Vec<usize> {
        let named = |name: String| (0..keys.len()).filter(|at| keys[*at] == name).collect::<Vec<_>>();
        let names = [self.name].into_iter().chain(self.synonyms.split('|'));
        names.map(header_key).map(named).find(|found| !found.is_empty()).unwrap_or_default()
    }
}

/// A header without its unit or remark in brackets.
pub(crate) fn header_key(header: &str) -> String {
    normalise(header.split(['(', '（', '[', '【']).next().unwrap_or_default()).replace(' ', "")
}

fn has_content(row: &Row) -> bool {
    let is_comment = row.cells.first().is_some_and(|cell| cell.trim_start_matches('\u{feff}').starts_with(['#', '＃']));
    !is_comment && row.cells.iter().any(|cell| !cell.trim().is_empty())
}

/// The rows below a header, and where each column is.
pub(crate) struct Table<'a> {
    header: &'a Row,
    positions: Vec<(&'static str, usize)>,
    body: &'a [Row],
}

impl<'a> Table<'a> {
    /// Takes as the header the first row that has the required columns; otherwise reports on the closest one.
    pub fn find(rows: &'a [Row], columns: &[Column]) -> Result<Self, LineError> {
        let may_be_header = |row: &Row| has_content(row) || row.cells.first().is_some_and(|cell| cell == "#");
        let mut closest: Option<(usize, LineError)> = None;
        for (at, header) in rows.iter().enumerate().filter(|(_, row)| may_be_header(row)).take(HEADER_SEARCH_ROWS) {
            let keys: Vec<String> = header.cells.iter().map(|cell| header_key(cell)).collect();
            let found: Vec<_> = columns.iter().map(|column| (column, column.positions(&keys))).collect();
            let positions: Vec<_> = found.iter().filter_map(|(it, at)| Some((it.name, *at.first()?))).collect();
            if let Some((missing, _)) = found.iter().find(|(column, at)| column.is_required && at.is_empty()) {
                if closest.as_ref().is_none_or(|(count, _)| *count < positions.len()) {
                    let (name, chinese) = (missing.name, missing.synonyms.split('|').next().unwrap_or_default());
                    let cause = cause!("the column {} ({}) is missing; add it to the header row", name, chinese);
                    closest = Some((positions.len(), LineError::new(header.line, cause)));
                }
            } else if let Some((twice, _)) = found.iter().find(|(_, at)| at.len() > 1) {
                return Err(LineError::new(header.line, cause!("the column {} appears twice; remove one", twice.name)));
            } else {
                return Ok(Self { header, positions, body: &rows[at + 1..] });
            }
        }
        Err(closest.map_or_else(|| LineError::new(1, "the table is empty; add a header and rows"), |(_, error)| error))
    }

    pub fn header(&self) -> Record<'_> {
        Record { row: self.header, table: self }
    }

    /// The rows that hold data: at least one, and at most `limit`.
    pub fn records(&self, limit: usize) -> Result<Vec<Record<'_>>, LineError> {
        let rows = self.body.iter().filter(|row| has_content(row) && row.cells != self.header.cells);
        let records: Vec<_> = rows.take(limit + 1).map(|row| Record { row, table: self }).collect();
        let is_too_wide = |it: &&Record| it.row.cells.iter().skip(self.header.cells.len()).any(|cell| !cell.is_empty());
        if let Some(record) = records.iter().find(is_too_wide) {
            let cause = "the row has more cells than the header; name every column and quote cells that hold a comma";
            return Err(LineError::new(record.line(), cause));
        }
        match records.get(limit) {
            Some(extra) => Err(LineError::new(extra.line(), cause!("the table has more than {} rows", limit))),
            None if records.is_empty() => Err(self.empty()),
            None => Ok(records),
        }
    }

    pub fn empty(&self) -> LineError {
        LineError::new(self.header.line, "the table is empty; add rows below the header")
    }
}

pub(crate) struct Record<'a> {
    row: &'a Row,
    table: &'a Table<'a>,
}

impl Record<'_> {
    pub fn line(&self) -> usize {
        self.row.line
    }

    pub fn position(&self, column: &str) -> Option<usize> {
        self.table.positions.iter().find(|(name, _)| *name == column).map(|(_, at)| *at)
    }

    pub fn has(&self, column: &str) -> bool {
        self.position(column).is_some()
    }

    /// A section title or footnote: Chinese text in the first cell, and nothing else.
    pub fn is_caption(&self) -> bool {
        self.row.cells.split_first().is_some_and(|(first, rest)| {
            !first.chars().map(narrow).all(|c| c.is_ascii()) && rest.iter().all(String::is_empty)
        })
    }

    fn raw(&self, column: &str) -> &str {
        self.position(column).map_or("", |at| self.raw_at(at))
    }

    fn raw_at(&self, at: usize) -> &str {
        let cell = self.row.cells.get(at).map_or("", |cell| cell.trim());
        cell.strip_prefix('\'').filter(|rest| needs_escape(rest)).unwrap_or(cell)
    }

    /// The cell on one line; empty if it is absent.
    pub fn text(&self, column: &str) -> String {
        single_line(self.raw(column))
    }

    /// The cell with full-width characters as ASCII.
    pub fn narrow(&self, column: &str) -> String {
        self.text(column).chars().map(narrow).collect()
    }

    pub fn list(&self, column: &str) -> Vec<String> {
        self.position(column).map(|at| self.list_at(at)).unwrap_or_default()
    }

    pub fn list_at(&self, at: usize) -> Vec<String> {
        self.raw_at(at).split(LIST_SEPARATORS).map(single_line).filter(|entry| !is_blank(entry)).collect()
    }

    pub fn error(&self, column: &str, cause: impl std::fmt::Display) -> LineError {
        LineError::new(self.line(), cause!("column {}: {}", column, cause))
    }

    /// An error that quotes the cell and says what to write instead.
    pub fn invalid(&self, column: &str, expected: &str) -> LineError {
        match self.text(column).as_str() {
            "" => self.error(column, cause!("the cell is empty; write {}", expected)),
            text => self.error(column, cause!("{} is not valid; write {}", quoted(text), expected)),
        }
    }
}

/// Empty, or a dash that stands for an empty cell.
pub(crate) fn is_blank(text: &str) -> bool {
    text.chars().all(|c| matches!(c, '-' | '—' | '–' | '－' | '/' | '／'))
}

pub(crate) fn is_identifier(text: &str, bytes_max: usize) -> bool {
    (1..=bytes_max).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
        && !is_blank(text)
}

pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.chars().take(QUOTED_CHARS_MAX).collect::<String>())
}

fn single_line(text: &str) -> String {
    let is_invisible = |c| matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}');
    let words = text.split(|c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}' || is_invisible(c));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

fn needs_escape(cell: &str) -> bool {
    cell.trim_start_matches('\'').starts_with(FORMULA_STARTS)
}

/// Appends one CSV line. An apostrophe keeps a spreadsheet from running a cell as a formula; reading removes it.
pub(crate) fn write_line(out: &mut String, cells: &[&str]) {
    for (at, cell) in cells.iter().enumerate() {
        let quote = if cell.contains([',', '"']) { "\"" } else { "" };
        let escape = if needs_escape(cell) { "'" } else { "" };
        out.extend([if at == 0 { "" } else { "," }, quote, escape, &cell.replace('"', "\"\""), quote]);
    }
    out.push('\n');
}

pub(crate) fn csv_rows(text: &str) -> Result<Vec<Row>, LineError> {
    let text = text.trim_start_matches('\u{feff}');
    let mut reader = csv::ReaderBuilder::new().has_headers(false).flexible(true).from_reader(text.as_bytes());
    let (mut rows, mut record) = (Vec::new(), csv::StringRecord::new());
    let (mut line, mut start) = (1, 0);
    let newlines = |text: &str| text.bytes().filter(|byte| *byte == b'\n').count();
    while reader.read_record(&mut record).map_err(|error| LineError::new(line, cause!("invalid CSV: {}", error)))? {
        // The reader's own line numbers leave out the blank lines before a record.
        let end = reader.position().byte() as usize;
        let source = text.get(start..end).unwrap_or_default();
        let first = line + newlines(source) - newlines(source.trim_start_matches(['\r', '\n']));
        if record.iter().any(|cell| cell.contains('\n')) && source.matches('"').count() % 2 == 1 {
            return Err(LineError::new(first, "a quotation mark is not closed; close or remove it"));
        }
        rows.push(Row { line: first, cells: record.iter().map(|cell| cell.trim().to_owned()).collect() });
        (line, start) = (line + newlines(source), end);
    }
    Ok(rows)
}
