//! An empty staff list. It is a workbook with text columns, because Excel drops the leading zeros of a CSV file.

use std::io;

use crate::writer::{Style, Value, Writer, row};

const HEADERS: [&str; 5] = ["工号 (Staff number)", "姓名 (Name)", "科室 (Department)", "角色 (Roles)", "职称 (Title)"];

/// The bytes of an xlsx file.
pub fn template() -> io::Result<Vec<u8>> {
    let columns = format!(r#"<col min="1" max="5" width="24" style="{}" customWidth="1"/>"#, Style::TextInput as u8);
    let header = row(1, Style::Plain, &HEADERS.map(Value::Text));
    Writer { sheets: vec![("人员".into(), format!("<cols>{columns}</cols><sheetData>{header}</sheetData>"))] }.finish()
}
