//! Writes tables as an xlsx workbook (ECMA-376). It writes no formulas, and the same input gives the same bytes.

use std::io::{self, Cursor, Write};

use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

const MAIN: &str = "http://schemas.openxmlformats.org/spreadsheetml/2006/main";
const PACKAGE: &str = "http://schemas.openxmlformats.org/package/2006";
const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
const MEDIA: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml";
/// The cell formats are in the order of [`Style`].
const STYLES: &str = r#"<fonts count="2"><font><sz val="11"/><name val="宋体"/></font>
<font><b/><sz val="11"/><name val="宋体"/></font></fonts>
<fills count="3"><fill><patternFill patternType="none"/></fill><fill><patternFill patternType="gray125"/></fill>
<fill><patternFill patternType="solid"><fgColor rgb="FFE8E8E8"/></patternFill></fill></fills>
<borders count="2"><border/>
<border><left style="thin"/><right style="thin"/><top style="thin"/><bottom style="thin"/></border></borders>
<cellStyleXfs count="1"><xf/></cellStyleXfs><cellXfs count="8"><xf numFmtId="0" xfId="0"/>
<xf numFmtId="49" xfId="0" applyNumberFormat="1"/><xf numFmtId="0" fontId="1" xfId="0" applyFont="1"/>
<xf numFmtId="0" fontId="1" fillId="2" borderId="1" xfId="0" applyFont="1" applyFill="1" applyBorder="1"
 applyAlignment="1"><alignment horizontal="center" vertical="center" wrapText="1"/></xf>
<xf numFmtId="49" borderId="1" xfId="0" applyNumberFormat="1" applyBorder="1" applyAlignment="1">
<alignment wrapText="1"/></xf><xf numFmtId="3" borderId="1" xfId="0" applyNumberFormat="1" applyBorder="1"/>
<xf numFmtId="4" borderId="1" xfId="0" applyNumberFormat="1" applyBorder="1"/>
<xf numFmtId="10" borderId="1" xfId="0" applyNumberFormat="1" applyBorder="1"/></cellXfs>"#;
/// Of a column, in digits.
const WIDTH_MIN: usize = 14;
const WIDTH_MAX: usize = 70;

#[derive(Clone, Copy)]
pub(crate) enum Style {
    Plain,
    /// Keeps the leading zeros of what is typed.
    TextInput,
    Title,
    Header,
    Text,
    Whole,
    Decimal,
    Percent,
}

#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Value<'a> {
    Text(&'a str),
    Whole(f64),
    /// Shown with two decimals.
    Decimal(f64),
    /// 1 is shown as 100.00%.
    Percent(f64),
}

#[derive(Default)]
pub struct Writer {
    /// The name and the XML content of each sheet.
    pub(crate) sheets: Vec<(String, String)>,
}

/// What [`Table`](crate::Table) reads from a cell to which this text was written.
pub fn as_read(text: &str) -> String {
    crate::Cell::from_text(&printable(text)).text
}

fn printable(text: &str) -> String {
    text.replace(|it: char| it.is_control() || matches!(it, '\u{FFFE}' | '\u{FFFF}'), " ")
}

/// Spreadsheets read `_x0041_` as `A`, unless its first underscore is written that way too.
fn escaped(text: &str) -> String {
    let (text, mut xml) = (printable(text), String::new());
    let is_escape = |at: usize| matches!(text.as_bytes()[at..], [b'_', b'x', _, _, _, _, b'_', ..]);
    for (at, character) in text.char_indices() {
        match character {
            '&' => xml += "&amp;",
            '<' => xml += "&lt;",
            '>' => xml += "&gt;",
            '"' => xml += "&quot;",
            '_' if is_escape(at) => xml += "_x005F_",
            _ => xml.push(character),
        }
    }
    xml
}

fn column_name(at: usize) -> String {
    let before = if at < 26 { String::new() } else { column_name(at / 26 - 1) };
    format!("{before}{}", char::from(b'A' + (at % 26) as u8))
}

/// `style` applies to the texts.
pub(crate) fn row(line: usize, style: Style, values: &[Value]) -> String {
    let cell = |(at, value): (usize, &Value)| {
        let (style, content) = match value {
            Value::Text("") => (style, ">".to_owned()),
            Value::Text(text) => (style, format!(r#" t="inlineStr"><is><t>{}</t></is>"#, escaped(text))),
            Value::Whole(number) => (Style::Whole, format!("><v>{number}</v>")),
            Value::Decimal(number) => (Style::Decimal, format!("><v>{number}</v>")),
            Value::Percent(number) => (Style::Percent, format!("><v>{number}</v>")),
        };
        format!(r#"<c r="{}{line}" s="{}"{content}</c>"#, column_name(at), style as u8)
    };
    format!(r#"<row r="{line}">{}</row>"#, String::from_iter(values.iter().enumerate().map(cell)))
}

fn width(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.chars().map(|it| if it.is_ascii() { 1 } else { 2 }).sum::<usize>() + 2,
        // With separators and decimals. A number that does not fit is shown as ####.
        Value::Whole(it) | Value::Decimal(it) | Value::Percent(it) => (*it as u64).max(1).ilog10() as usize * 4 / 3 + 7,
    }
}

fn relationships(targets: impl IntoIterator<Item = (&'static str, String)>) -> String {
    let links = targets.into_iter().zip(1..).map(|((kind, target), number)| {
        format!(r#"<Relationship Id="rId{number}" Type="{RELATIONS}/{kind}" Target="{target}"/>"#)
    });
    format!(r#"<Relationships xmlns="{PACKAGE}/relationships">{}</Relationships>"#, String::from_iter(links))
}

impl Writer {
    /// Adds a sheet with a title, a header that stays in view, the rows, and the notes below an empty row.
    pub fn table(&mut self, name: &str, title: &str, header: &[&str], rows: &[Vec<Value>], notes: &[&str]) {
        let columns = String::from_iter((1..=header.len()).map(|number| {
            let widest = rows.iter().filter_map(|it| it.get(number - 1)).map(width).fold(WIDTH_MIN, usize::max);
            format!(r#"<col min="{number}" max="{number}" width="{}" customWidth="1"/>"#, widest.min(WIDTH_MAX))
        }));
        let mut data = row(1, Style::Title, &[Value::Text(title)]);
        data += &row(2, Style::Header, &Vec::from_iter(header.iter().copied().map(Value::Text)));
        data.extend(rows.iter().zip(3..).map(|(values, line)| row(line, Style::Text, values)));
        data.extend(notes.iter().zip(rows.len() + 4..).map(|(it, line)| row(line, Style::Plain, &[Value::Text(it)])));
        let content = format!(
            r#"<sheetPr><pageSetUpPr fitToPage="1"/></sheetPr><sheetViews><sheetView workbookViewId="0">
<pane ySplit="2" topLeftCell="A3" activePane="bottomLeft" state="frozen"/></sheetView></sheetViews>
<cols>{columns}</cols><sheetData>{data}</sheetData><pageSetup paperSize="9" fitToHeight="0" orientation="landscape"/>"#
        );
        self.sheets.push((name.to_owned(), content));
    }

    /// The bytes of the file.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        let (mut types, mut names, mut links, mut sheets) = (String::new(), String::new(), Vec::new(), Vec::new());
        for ((name, content), number) in self.sheets.into_iter().zip(1..) {
            let path = format!("worksheets/sheet{number}.xml");
            types += &format!(r#"<Override PartName="/xl/{path}" ContentType="{MEDIA}.worksheet+xml"/>"#);
            names += &format!(r#"<sheet name="{}" sheetId="{number}" r:id="rId{number}"/>"#, escaped(&name));
            sheets.push((format!("xl/{path}"), format!(r#"<worksheet xmlns="{MAIN}">{content}</worksheet>"#)));
            links.push(("worksheet", path));
        }
        links.push(("styles", "styles.xml".into()));
        let types = format!(
            r#"<Types xmlns="{PACKAGE}/content-types">
<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
<Override PartName="/xl/workbook.xml" ContentType="{MEDIA}.sheet.main+xml"/>
<Override PartName="/xl/styles.xml" ContentType="{MEDIA}.styles+xml"/>{types}</Types>"#
        );
        let workbook = format!(
            r#"<workbook xmlns="{MAIN}" xmlns:r="{RELATIONS}">
<bookViews><workbookView/></bookViews><sheets>{names}</sheets></workbook>"#
        );
        let parts = [
            ("[Content_Types].xml", types),
            ("_rels/.rels", relationships([("officeDocument", "xl/workbook.xml".to_owned())])),
            ("xl/workbook.xml", workbook),
            ("xl/_rels/workbook.xml.rels", relationships(links)),
            ("xl/styles.xml", format!(r#"<styleSheet xmlns="{MAIN}">{STYLES}</styleSheet>"#)),
        ];
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Deflated);
        let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
        for (name, xml) in parts.map(|(name, xml)| (name.to_owned(), xml)).into_iter().chain(sheets) {
            zip.start_file(name.as_str(), options.last_modified_time(DateTime::default()))?;
            write!(zip, r#"<?xml version="1.0" encoding="UTF-8"?>{xml}"#)?;
        }
        Ok(zip.finish()?.into_inner())
    }
}

#[cfg(test)]
mod tests {
    use calamine::{Data, Reader, Xlsx};

    use super::*;

    #[test]
    fn numbers_are_numbers_and_text_stays_text() {
        let texts = ["=1+1", "007", "<甲&\"乙\">", "_x0041_"];
        let numbers = vec![Value::Whole(12.0), Value::Decimal(600.5), Value::Percent(0.1257), Value::Text("a\0b")];
        let mut writer = Writer::default();
        writer.table("空", "题", &["甲"], &[], &["注"]);
        writer.table("表", "题", &["甲", "乙", "丙", "丁"], &[texts.map(Value::Text).to_vec(), numbers], &[]);
        let sheet = Xlsx::new(Cursor::new(writer.finish().unwrap())).unwrap().worksheet_range("表").unwrap();
        let rows = Vec::from_iter(sheet.rows());
        assert_eq!(rows[2], texts.map(|it| Data::String(it.into())));
        assert_eq!(rows[3], [Data::Float(12.0), Data::Float(600.5), Data::Float(0.1257), Data::String("a b".into())]);
        assert_eq!([0, 25, 26, 702].map(column_name), ["A", "Z", "AA", "AAA"]);
    }
}
