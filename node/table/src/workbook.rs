//! Reads the sheets of an Excel workbook as rows. An xlsx sheet is streamed; an xls file is held in memory.

use std::io::BufReader;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};

use calamine::{Data, Dimensions, Reader, SheetType, SheetVisible, Style, Xls, XlsError, Xlsx};

use crate::merges::Merges;
use crate::xls_padding::{Padding, width_of};
use crate::{
    COLUMNS_MAX, Cell, CellKind, Date, Input, LINE_BYTES_MAX, Row, Skipped, TableError, UNPACKED_BYTES_MAX, Visitor,
    workbook_limits,
};

/// Days from the start of Excel's 1900 calendar to that of its 1904 calendar.
const DAYS_TO_1904: f64 = 1462.0;

enum Format {
    Xlsx(Box<Xlsx<BufReader<Box<dyn Input>>>>),
    Xls(Box<Xls<BufReader<Box<dyn Input>>>>, Padding),
}

pub(crate) struct Workbook {
    format: Format,
    sheets: Vec<calamine::Sheet>,
    selected: String,
    /// The sorted merged ranges of the sheet `merged_sheet`. In xlsx, finding them takes a pass of its own.
    merged: Vec<Dimensions>,
    merged_sheet: Option<String>,
    /// The size of a sheet as text, with shared strings and merged cells repeated.
    pub(crate) sheet_bytes_max: u64,
    /// See [`crate::internal::mark_numbers`].
    pub(crate) marks_numbers: bool,
}

impl Workbook {
    pub(crate) fn open_xlsx(mut input: Box<dyn Input>) -> Result<Self, TableError> {
        workbook_limits::check_xlsx(&mut input)?;
        let book = guarded(|| Xlsx::new(BufReader::new(input)).map_err(TableError::damaged))?;
        Self::new(book.sheets_metadata().to_vec(), Format::Xlsx(Box::new(book)))
    }

    pub(crate) fn open_xls(mut input: Box<dyn Input>) -> Result<Self, TableError> {
        let padding = Padding::of(&guarded(|| workbook_limits::check_xls(&mut input))?);
        let book = guarded(|| match Xls::new(BufReader::new(input)) {
            Err(XlsError::Password) => Err(TableError::Encrypted),
            opened => opened.map_err(TableError::damaged),
        })?;
        Self::new(book.sheets_metadata().to_vec(), Format::Xls(Box::new(book), padding))
    }

    fn new(mut sheets: Vec<calamine::Sheet>, format: Format) -> Result<Self, TableError> {
        sheets.retain(|sheet| sheet.typ == SheetType::WorkSheet);
        let mut workbook = Self {
            format,
            sheets,
            selected: String::new(),
            merged: Vec::new(),
            merged_sheet: None,
            sheet_bytes_max: UNPACKED_BYTES_MAX,
            marks_numbers: false,
        };
        let first = workbook.visible_sheets().into_iter().next();
        workbook.selected = first.ok_or_else(|| TableError::damaged("it has no visible worksheet"))?;
        Ok(workbook)
    }

    pub(crate) fn visible_sheets(&self) -> Vec<String> {
        let visible = self.sheets.iter().filter(|sheet| sheet.visible == SheetVisible::Visible);
        visible.map(|sheet| sheet.name.clone()).collect()
    }

    pub(crate) fn select(&mut self, wanted: &str) -> Result<(), TableError> {
        let names = || self.sheets.iter().map(|sheet| sheet.name.clone());
        let similar = || names().find(|name| name.trim().eq_ignore_ascii_case(wanted.trim()));
        let by_name = names().find(|name| name == wanted).or_else(similar);
        let by_number = || self.visible_sheets().into_iter().nth(wanted.parse::<usize>().ok()?.checked_sub(1)?);
        let missing = || TableError::NoSuchSheet { wanted: wanted.to_owned(), sheets: names().collect() };
        self.selected = by_name.or_else(by_number).ok_or_else(missing)?;
        Ok(())
    }

    pub(crate) fn skipped_sheets(&mut self) -> Skipped {
        let (selected, sheets, mut skipped) = (self.selected.clone(), self.sheets.clone(), Skipped::default());
        for sheet in sheets.into_iter().filter(|sheet| sheet.name != selected) {
            self.selected.clone_from(&sheet.name);
            if sheet.visible != SheetVisible::Visible {
                skipped.hidden_sheets.push(sheet.name);
            } else if self.may_have_rows() {
                skipped.sheets.push(sheet.name);
            }
        }
        self.selected = selected;
        skipped
    }

    fn may_have_rows(&mut self) -> bool {
        let mut has_rows = false;
        let read = self.read(&mut |_: &Row| {
            has_rows = true;
            ControlFlow::Break(())
        });
        has_rows || read.is_err()
    }

    fn load_merged(&mut self) -> Result<(), TableError> {
        let name = &self.selected;
        if self.merged_sheet.as_ref() != Some(name) {
            self.merged = match &mut self.format {
                Format::Xlsx(book) => guarded(|| book.merge_cells_by_sheet_name(name).map_err(TableError::damaged))?,
                Format::Xls(book, _) => book.merge_cells_by_sheet_name(name).map_err(TableError::damaged)?,
            };
            self.merged.sort_unstable();
            self.merged.dedup();
            self.merged_sheet = Some(name.clone());
        }
        Ok(())
    }

    pub(crate) fn read(&mut self, visit: &mut Visitor<'_>) -> Result<(), TableError> {
        self.load_merged()?;
        let name = &self.selected;
        let rows = Rows {
            merges: Merges::new(&self.merged),
            bytes: 0,
            bytes_max: self.sheet_bytes_max,
            marks_numbers: self.marks_numbers,
        };
        match &mut self.format {
            Format::Xlsx(book) => {
                let is_1904 = book.has_1904_epoch();
                let mut cells = guarded(|| book.worksheet_cells_reader(name).map_err(TableError::damaged))?;
                let widths: Vec<usize> = cells.styles().iter().map(padded_width).collect();
                let next = || {
                    let next = guarded(|| cells.next_cell_with_style_id().map_err(TableError::damaged))?;
                    Ok(next.map(|(cell, style)| {
                        let width = widths.get(style).copied().unwrap_or(0);
                        (cell.get_position(), Data::from(cell.get_value().clone()), width)
                    }))
                };
                rows.assemble(next, is_1904, visit)
            }
            Format::Xls(book, padding) => {
                let sheet = book.sheets_metadata().iter().take_while(|it| it.name != *name).count();
                let is_1904 = book.has_1904_epoch();
                let range = guarded(|| book.worksheet_range(name).map_err(TableError::damaged))?;
                let (top, left) = range.start().unwrap_or_default();
                let mut cells = range.used_cells().map(|(row, column, value)| {
                    let at = (top + row as u32, left + column as u32);
                    (at, value.clone(), padding.width(sheet, at))
                });
                rows.assemble(|| Ok(cells.next()), is_1904, visit)
            }
        }
    }
}

/// Turns a panic of calamine, which indexes into damaged files unchecked, into an error.
fn guarded<T>(read: impl FnOnce() -> Result<T, TableError>) -> Result<T, TableError> {
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| Err(TableError::damaged("its structure is invalid")))
}

/// A cell's row and column, its value, and the digits that its format pads to.
type Placed = ((u32, u32), Data, usize);

/// Groups cells, which come in row order, into rows, and bounds what they expand to.
struct Rows<'a> {
    merges: Merges<'a>,
    bytes: u64,
    bytes_max: u64,
    marks_numbers: bool,
}

impl Rows<'_> {
    fn assemble(
        mut self,
        mut next: impl FnMut() -> Result<Option<Placed>, TableError>,
        is_1904: bool,
        visit: &mut Visitor<'_>,
    ) -> Result<(), TableError> {
        let (mut row, mut row_bytes) = (Row::default(), 0);
        while let Some(((index, column), value, width)) = next()? {
            let line = u64::from(index) + 1;
            let column = column as usize;
            let mut cell = convert(&value, width, is_1904);
            let is_number = matches!(value, Data::Int(_) | Data::Float(_) | Data::DateTime(_));
            if self.marks_numbers && width <= 1 && is_number && cell.kind == CellKind::Exact {
                cell.kind = CellKind::Rounded;
            }
            if let Data::String(text) = &value {
                // Trimmed blanks take time too.
                self.count(text.len().saturating_sub(cell.text.len()))?;
            }
            if cell.text.is_empty() {
                continue;
            }
            if line != row.line {
                if self.finish(&mut row, visit)?.is_break() {
                    return Ok(());
                }
                (row, row_bytes) = (Row { line, ..Row::default() }, 0);
            }
            row_bytes += cell.text.len();
            if row_bytes > LINE_BYTES_MAX {
                return Err(TableError::LineTooLong { line });
            }
            if column >= COLUMNS_MAX {
                return Err(TableError::TooManyColumns { line });
            }
            row.put(column, cell);
        }
        self.finish(&mut row, visit).map(|_| ())
    }

    fn finish(&mut self, row: &mut Row, visit: &mut Visitor<'_>) -> Result<ControlFlow<()>, TableError> {
        if row.cells.is_empty() {
            return Ok(ControlFlow::Continue(()));
        }
        let ranges = self.merges.fill(row)?;
        let text: usize = row.filled().map(str::len).sum();
        if text > LINE_BYTES_MAX {
            return Err(TableError::LineTooLong { line: row.line });
        }
        self.count(text + row.cells.len() + ranges)?;
        Ok(visit(row))
    }

    fn count(&mut self, bytes: usize) -> Result<(), TableError> {
        self.bytes += bytes as u64;
        if self.bytes > self.bytes_max {
            return Err(TableError::TooLarge { what: "the expanded sheet", limit: self.bytes_max });
        }
        Ok(())
    }
}

fn padded_width(style: &Style) -> usize {
    style.number_format.as_ref().map_or(0, |format| usize::from(width_of(&format.format_code)))
}

fn convert(value: &Data, width: usize, is_1904: bool) -> Cell {
    match value {
        Data::Empty => Cell::default(),
        Data::String(text) | Data::DurationIso(text) => Cell::from_text(text),
        Data::Int(number) => Cell::from_number(*number as f64, width),
        Data::Float(number) => Cell::from_number(*number, width),
        Data::Bool(value) => Cell::new(if *value { "TRUE" } else { "FALSE" }, CellKind::Exact),
        Data::Error(error) => Cell::new(error.to_string(), CellKind::Error),
        Data::DateTimeIso(text) => Cell::new(text.split('T').next().unwrap_or_default(), CellKind::Date),
        Data::DateTime(time) => match Date::from_serial(time.as_f64() + if is_1904 { DAYS_TO_1904 } else { 0.0 }) {
            Some(Date { year, month, day }) => Cell::new(format!("{year:04}-{month:02}-{day:02}"), CellKind::Date),
            // A number such as 19880202 in a column that is formatted as dates.
            None => Cell::from_number(time.as_f64(), 0),
        },
    }
}
