//! Reads the sheets of an Excel workbook as rows. An xlsx sheet is streamed; an xls file is held in memory.

use std::io::BufReader;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};

use calamine::{Data, Reader, SheetType, SheetVisible, Style, Xls, XlsError, Xlsx};

use crate::{COLUMNS_MAX, Cell, CellKind, Date, Input, Row, TableError, Visitor, workbook_limits};

/// Days from the start of Excel's 1900 calendar to that of its 1904 calendar.
const DAYS_TO_1904: f64 = 1462.0;
/// Digits of the longest zero-padding format that is applied.
const PADDED_DIGITS_MAX: usize = 64;

enum Format {
    Xlsx(Box<Xlsx<BufReader<Box<dyn Input>>>>),
    Xls(Box<Xls<BufReader<Box<dyn Input>>>>),
}

pub(crate) struct Workbook {
    format: Format,
    sheets: Vec<calamine::Sheet>,
    selected: String,
}

impl Workbook {
    pub(crate) fn open_xlsx(mut input: Box<dyn Input>) -> Result<Self, TableError> {
        workbook_limits::check_xlsx(&mut input)?;
        let book = guarded(|| Xlsx::new(BufReader::new(input)).map_err(TableError::damaged))?;
        Self::new(book.sheets_metadata().to_vec(), Format::Xlsx(Box::new(book)))
    }

    pub(crate) fn open_xls(mut input: Box<dyn Input>) -> Result<Self, TableError> {
        guarded(|| workbook_limits::check_xls(&mut input))?;
        let book = guarded(|| match Xls::new(BufReader::new(input)) {
            Err(XlsError::Password) => Err(TableError::Encrypted),
            opened => opened.map_err(TableError::damaged),
        })?;
        Self::new(book.sheets_metadata().to_vec(), Format::Xls(Box::new(book)))
    }

    fn new(mut sheets: Vec<calamine::Sheet>, format: Format) -> Result<Self, TableError> {
        sheets.retain(|sheet| sheet.typ == SheetType::WorkSheet);
        let mut workbook = Self { format, sheets, selected: String::new() };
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
        let by_name = names().find(|name| name.trim().eq_ignore_ascii_case(wanted.trim()));
        let by_number = || self.visible_sheets().into_iter().nth(wanted.parse::<usize>().ok()?.checked_sub(1)?);
        let missing = || TableError::NoSuchSheet { wanted: wanted.to_owned(), sheets: names().collect() };
        self.selected = by_name.or_else(by_number).ok_or_else(missing)?;
        Ok(())
    }

    pub(crate) fn read(&mut self, visit: &mut Visitor<'_>) -> Result<(), TableError> {
        let name = &self.selected;
        match &mut self.format {
            Format::Xlsx(book) => {
                let is_1904 = book.has_1904_epoch();
                let mut cells = guarded(|| book.worksheet_cells_reader(name).map_err(TableError::damaged))?;
                let widths: Vec<usize> = cells.styles().iter().map(padded_width).collect();
                let next = || {
                    let next = guarded(|| cells.next_cell_with_style_id().map_err(TableError::damaged))?;
                    Ok(next.map(|(cell, style)| {
                        let width = widths.get(style).copied().unwrap_or(0);
                        (cell.get_position(), convert(&cell.get_value().clone().into(), width, is_1904))
                    }))
                };
                assemble_rows(next, visit)
            }
            Format::Xls(book) => {
                let is_1904 = book.has_1904_epoch();
                let range = guarded(|| book.worksheet_range(name).map_err(TableError::damaged))?;
                let (top, left) = range.start().unwrap_or_default();
                let mut cells = range
                    .used_cells()
                    .map(|(row, column, value)| ((top + row as u32, left + column as u32), convert(value, 0, is_1904)));
                assemble_rows(|| Ok(cells.next()), visit)
            }
        }
    }
}

/// Turns a panic of calamine, which indexes into damaged files unchecked, into an error.
fn guarded<T>(read: impl FnOnce() -> Result<T, TableError>) -> Result<T, TableError> {
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| Err(TableError::damaged("its structure is invalid")))
}

/// Groups cells, which come in row order with their row and column, into rows.
fn assemble_rows(
    mut next: impl FnMut() -> Result<Option<((u32, u32), Cell)>, TableError>,
    visit: &mut Visitor<'_>,
) -> Result<(), TableError> {
    let mut row = Row::default();
    let mut finish = |row: &Row| if row.cells.is_empty() { ControlFlow::Continue(()) } else { visit(row) };
    while let Some(((index, column), cell)) = next()? {
        let (line, column) = (u64::from(index) + 1, column as usize);
        if cell.text.is_empty() {
            continue;
        }
        if line != row.line {
            if finish(&row).is_break() {
                return Ok(());
            }
            row = Row { line, ..Row::default() };
        }
        if column >= COLUMNS_MAX {
            return Err(TableError::TooManyColumns { line });
        }
        row.cells.resize(row.cells.len().max(column + 1), Cell::default());
        row.cells[column] = cell;
    }
    let _ = finish(&row);
    Ok(())
}

/// The number of digits that a format such as `0000000` pads to; 0 for any other format.
fn padded_width(style: &Style) -> usize {
    let code = style.number_format.as_ref().map_or("", |format| &format.format_code);
    // `;` starts the format of negative numbers, and `_` adds a blank.
    let zeros = code.split([';', '_']).next().unwrap_or_default();
    if zeros.len() <= PADDED_DIGITS_MAX && zeros.bytes().all(|byte| byte == b'0') { zeros.len() } else { 0 }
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
