//! Lists a table's sheets and columns, so that a user can assign the columns that are not recognised.

use std::cmp::Reverse;
use std::ops::ControlFlow;

use serde::Serialize;
use utoipa::ToSchema;

use super::headers::Role;
use super::layout::{Choices, Header};
use super::survey::{Survey, TOP_ROWS, is_comment};
use crate::{Row, Table};

const COLUMNS_MAX: usize = 256;
const EXAMPLES: usize = 3;
const TEXT_CHARS_MAX: usize = 40;

#[derive(Default, Serialize, ToSchema)]
#[schema(as = CrosswalkOutline)]
pub struct Outline {
    /// A workbook's visible sheets.
    sheets: Vec<String>,
    /// The sheet that has `columns`.
    sheet: Option<String>,
    /// The columns that are not empty, among the first 256.
    columns: Vec<CrosswalkColumn>,
}

#[derive(Serialize, ToSchema)]
struct CrosswalkColumn {
    /// Counted from 1.
    number: usize,
    /// Empty if no header is recognised.
    header: String,
    /// The first cells below the header.
    examples: Vec<String>,
    /// What it is read as, such as `patient-id`. Null if it is ignored.
    role: Option<String>,
}

impl Outline {
    pub(super) fn of_sheets(table: &Table) -> Self {
        Self { sheets: table.sheets(), ..Self::default() }
    }

    /// The columns as the survey has assigned them.
    pub(super) fn surveyed(table: &mut Table, survey: &Survey) -> anyhow::Result<Self> {
        let columns = columns(&top_rows(table)?, survey.header_line, |at| survey.layout.role(at));
        Ok(Self { sheet: survey.sheet.clone(), columns, ..Self::of_sheets(table) })
    }

    /// After a failed survey: the columns below the row that looks most like a header.
    pub(super) fn guessed(table: &mut Table, choices: &Choices) -> anyhow::Result<Self> {
        let mut best = (0, Self::of_sheets(table));
        let sheets: Vec<Option<String>> = match (&choices.sheet, table.sheets()) {
            (None, sheets) if !sheets.is_empty() => sheets.into_iter().map(Some).collect(),
            (chosen, _) => vec![chosen.clone()],
        };
        for sheet in sheets {
            sheet.iter().try_for_each(|sheet| table.select_sheet(sheet))?;
            let rows = top_rows(table)?;
            let headers = rows.iter().map(|row| (row.line, Header::new(row, choices)));
            let header = headers.filter(|(_, it)| it.recognised() > 0).min_by_key(|(_, it)| Reverse(it.recognised()));
            let (line, recognised) = header.as_ref().map_or((0, 0), |(line, header)| (*line, header.recognised()));
            if recognised > best.0 || best.1.columns.is_empty() {
                let columns = columns(&rows, line, |at| header.as_ref()?.1.role(at));
                best = (recognised, Self { sheet, columns, ..Self::of_sheets(table) });
            }
        }
        Ok(best.1)
    }
}

fn top_rows(table: &mut Table) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    table.read(|row| {
        rows.push(Row { cells: row.cells.iter().take(COLUMNS_MAX).cloned().collect(), ..*row });
        if rows.len() < TOP_ROWS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(rows)
}

fn columns(rows: &[Row], header_line: u64, role: impl Fn(usize) -> Option<Role>) -> Vec<CrosswalkColumn> {
    let header = rows.iter().find(|row| row.line == header_line);
    let data: Vec<&Row> = rows.iter().filter(|row| row.line > header_line && !is_comment(row)).collect();
    let shortened = |text: &str| text.chars().take(TEXT_CHARS_MAX).collect::<String>();
    let column = |at: usize| CrosswalkColumn {
        number: at + 1,
        header: header.map(|row| shortened(row.text(at))).unwrap_or_default(),
        examples: data
            .iter()
            .map(|row| row.text(at))
            .filter(|it| !it.is_empty())
            .take(EXAMPLES)
            .map(shortened)
            .collect(),
        role: role(at).filter(|role| !matches!(role, Role::LocalNumber | Role::Ignore)).map(|role| role.to_string()),
    };
    let width = data.iter().copied().chain(header).map(Row::width).max().unwrap_or(0);
    (0..width).map(column).filter(|column| !column.header.is_empty() || !column.examples.is_empty()).collect()
}
