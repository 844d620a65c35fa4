//! Renders a monthly report as a PDF or a workbook, and reads a workbook back. Everything here may block.

use std::ops::ControlFlow;

use tessera_dicom::report::typeset::{Block, Style, TypesetError, typeset};
use tessera_site::features::monthly_report::{Document, Entry, Rows, Section, Sheets};
use tessera_table::writer::{Value, Writer};
use tessera_table::{Cell, CellKind, Options, Table, TableError};

use super::installed_fonts;

/// Of one table in the PDF. The workbook has all.
const PRINTED_ROWS_MAX: usize = 3_000;
/// The memory of the sheets that are read.
const HELD_BYTES_MAX: usize = 64 << 20;
const DIGITS: [&str; 10] = ["", "一", "二", "三", "四", "五", "六", "七", "八", "九"];

pub fn pdf(document: &Document) -> Result<Vec<u8>, TypesetError> {
    let mut blocks = vec![
        Block::Text(Style::Letterhead, document.title.clone()),
        Block::Text(Style::Title, document.subtitle.clone()),
        Block::Rule,
    ];
    blocks.extend(document.warning.clone().map(|it| Block::Text(Style::Warning, it)));
    let printed = document.sections.iter().filter(|it| it.columns.iter().any(|it| it.is_printed));
    for (section, number) in printed.zip(1_usize..) {
        let ten = if number < 10 { "" } else { "十" };
        blocks.push(Block::Text(Style::Heading, format!("{ten}{}、{}", DIGITS[number % 10], section.name)));
        blocks.extend(section.notes.iter().map(|it| Block::Text(Style::Body, it.clone())));
        if section.rows.len() > PRINTED_ROWS_MAX {
            let note = format!("本表共 {} 行，此处列出前 {PRINTED_ROWS_MAX} 行，其余见电子表格。", section.rows.len());
            blocks.push(Block::Text(Style::Warning, note));
        }
        blocks.extend((!section.rows.is_empty()).then(|| table(section)));
    }
    typeset(&installed_fonts(), &blocks, &document.footer)
}

/// Leaves out the columns that are empty throughout.
fn table(Section { columns, rows, .. }: &Section) -> Block {
    let has_content = |at: usize| rows.iter().any(|row| row[at] != Entry::Text(String::new()));
    let shown = Vec::from_iter((0..columns.len()).filter(|at| columns[*at].is_printed && has_content(*at)));
    let mut table = vec![Vec::from_iter(shown.iter().map(|at| columns[*at].name.clone()))];
    let texts = |row: &Vec<Entry>| Vec::from_iter(shown.iter().map(|at| row[*at].to_string()));
    table.extend(rows.iter().take(PRINTED_ROWS_MAX).map(texts));
    Block::Table(table, shown.iter().map(|at| rows.iter().any(|row| row[*at].number().is_some())).collect())
}

pub fn workbook(document: &Document) -> std::io::Result<Vec<u8>> {
    let mut writer = Writer::default();
    for section in &document.sections {
        let header = Vec::from_iter(section.columns.iter().map(|it| it.name.as_str()));
        let rows = Vec::from_iter(section.rows.iter().map(|row| Vec::from_iter(row.iter().map(value))));
        writer.table(&section.name, &document.caption(section), &header, &rows, &document.footnotes(section));
    }
    writer.finish()
}

fn value(entry: &Entry) -> Value<'_> {
    let number = entry.number().unwrap_or_default();
    match entry {
        Entry::Text(text) => Value::Text(text),
        Entry::Count(_) => Value::Whole(number),
        Entry::Percent(_) => Value::Percent(number),
        _ => Value::Decimal(number),
    }
}

/// The visible sheets. A value that a merged cell hides counts as absent.
pub fn read_workbook(file: Vec<u8>) -> Result<Sheets, TableError> {
    let (mut table, mut sheets, mut held) = (Table::from_upload(file, &Options::default())?, Sheets::new(), 0);
    let text = |it: &Cell| if it.kind == CellKind::Covered { String::new() } else { it.text.clone() };
    for name in table.sheets() {
        let mut rows = Rows::new();
        table.select_sheet(&name)?;
        table.read(|row| {
            let cells = Vec::from_iter(row.cells[..row.width()].iter().map(text));
            held += cells.iter().map(|it| size_of::<String>() + it.len()).sum::<usize>();
            rows.push((row.line, cells));
            if held > HELD_BYTES_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        if held > HELD_BYTES_MAX {
            return Err(TableError::TooLarge { what: "the expanded workbook", limit: HELD_BYTES_MAX as u64 });
        }
        sheets.insert(name, rows);
    }
    Ok(sheets)
}
