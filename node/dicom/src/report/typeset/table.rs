//! Draws a report's text with its tables as grids.

use std::rc::Rc;

use tessera_clinical::layout::parts;

use super::rows::{Row, Setter, space};
use super::{Style, WIDTH};

const PADDING: f32 = 5.0;
/// A table is scaled down rather than wrapped into narrower columns, which would split measurements.
const WRAPPED_WIDTH_MIN: f32 = 80.0;
/// A taller first row is not repeated on further pages.
const HEAD_LINES_MAX: usize = 6;
/// About how many lines a wide table's heading may take.
const HEADING_LINES: f32 = 2.5;

/// Its width, and whether it is set flush right.
type Column = (f32, bool);

/// Narrows the widest columns until all fit the page.
fn fitted(widths: &[f32]) -> Vec<f32> {
    let capped = |limit: f32| widths.iter().map(move |it| it.min(limit));
    let mut limit = WIDTH;
    while limit > WRAPPED_WIDTH_MIN && capped(limit).sum::<f32>() > WIDTH {
        limit -= 1.0;
    }
    capped(limit).collect()
}

fn joined(lines: &[Row]) -> Row {
    lines.iter().fold(Row::default(), |mut row, line| {
        row.drawing += &format!("q 1 0 0 1 0 -{:.2} cm {}Q\n", row.height, line.drawing);
        row.height += line.height;
        row
    })
}

impl Setter<'_> {
    pub(super) fn text_with_tables(&mut self, style: Style, text: &str) -> Vec<Row> {
        let mut rows = Vec::new();
        for part in parts(text.trim_end_matches('\n')) {
            rows.extend(part.lines.iter().flat_map(|it| self.text(style, &format!("{it}\n"))));
            rows.extend(self.table(style, &part.table));
        }
        rows
    }

    /// Of a column that shows the text on so many lines.
    fn width(&mut self, style: Style, cell: &str, lines: f32) -> f32 {
        let ems: f32 = self.fonts.shape(cell).iter().map(|it| it.width).sum();
        (ems / lines + 0.5) * style.size() + 2.0 * PADDING
    }

    fn table(&mut self, style: Style, table: &[Vec<String>]) -> Vec<Row> {
        let mut widths = vec![0.0_f32; table.first().map_or(0, Vec::len)];
        for (column, cell) in table.iter().flat_map(|row| row.iter().enumerate()) {
            widths[column] = widths[column].max(self.width(style, cell, 1.0));
        }
        self.grid(style, table, &Vec::from_iter(fitted(&widths).into_iter().map(|it| (it, false))))
    }

    /// Long headings wrap before other cells do.
    pub(super) fn wide_table(&mut self, table: &[Vec<String>], flush_right: &[bool]) -> Vec<Row> {
        let mut widths = vec![self.width(Style::Small, "报告", 1.0); flush_right.len()];
        for (at, row) in table.iter().enumerate() {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = width.max(self.width(Style::Small, cell, if at == 0 { HEADING_LINES } else { 1.0 }));
            }
        }
        let widths = fitted(&widths);
        let spare = (WIDTH - widths.iter().sum::<f32>()).max(0.0) / widths.len().max(1) as f32;
        let columns = Vec::from_iter(widths.iter().map(|it| it + spare).zip(flush_right.iter().copied()));
        self.grid(Style::Small, table, &columns)
    }

    fn grid(&mut self, style: Style, table: &[Vec<String>], columns: &[Column]) -> Vec<Row> {
        let Some((first, body)) = table.split_first() else { return Vec::new() };
        let mut rows = vec![space(3.0)];
        rows.extend(self.table_row(style, first, columns));
        let head = (rows.len() <= HEAD_LINES_MAX).then(|| Rc::new(joined(&rows)));
        for cells in body {
            rows.extend(self.table_row(style, cells, columns).into_iter().map(|it| Row { head: head.clone(), ..it }));
            rows.push(Row::default());
        }
        // The gap after the table stays on its last row's page.
        rows.pop();
        rows.push(Row { height: 3.0, ..Row::default() });
        rows
    }

    /// Its lines are tied, so that only a row taller than a page is divided.
    fn table_row(&mut self, style: Style, cells: &[String], columns: &[Column]) -> Vec<Row> {
        let (mut lines, mut edges, mut right) = (Vec::<Row>::new(), vec![0.0], 0.0);
        for (cell, (width, is_flush_right)) in cells.iter().zip(columns) {
            let indent = if *is_flush_right { (width - self.width(style, cell, 1.0)).max(0.0) } else { 0.0 };
            let set = self.lines(style, cell, right + PADDING + indent, width - 2.0 * PADDING);
            for (at, line) in set.into_iter().enumerate() {
                match lines.get_mut(at) {
                    Some(row) => row.drawing.push_str(&line.drawing),
                    None => lines.push(line),
                }
            }
            right += width;
            edges.push(right);
        }
        let (scale, count) = ((WIDTH / right).min(1.0), lines.len());
        let framed = |(at, Row { height, drawing, .. })| {
            let mut path = String::from_iter(edges.iter().map(|x| format!("{x:.2} 0 m {x:.2} -{height:.2} l ")));
            for y in [(at == 0).then_some(0.0), (at + 1 == count).then_some(height)].into_iter().flatten() {
                path += &format!("0 -{y:.2} m {right:.2} -{y:.2} l ");
            }
            Row {
                drawing: format!("{scale:.3} 0 0 {scale:.3} 0 0 cm 0.4 w {path}S\n{drawing}"),
                ..space(height * scale)
            }
        };
        lines.into_iter().enumerate().map(framed).collect()
    }
}
