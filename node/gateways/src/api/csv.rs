//! CSV downloads that spreadsheets open as text.

use axum::http::header;
use axum::response::{IntoResponse, Response};

use super::Result;

/// An apostrophe keeps a spreadsheet from running a cell as a formula.
fn as_text(cell: &str) -> String {
    let is_formula =
        cell.starts_with(['\t', '\r']) || cell.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    if is_formula { format!("'{cell}") } else { cell.to_owned() }
}

pub fn encode(head: &[impl AsRef<[u8]>], rows: impl Iterator<Item: AsRef<[String]>>) -> anyhow::Result<Vec<u8>> {
    // Without the byte order mark, Excel reads the file in the system's code page.
    let mut writer = csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(b"\xEF\xBB\xBF".to_vec());
    writer.write_record(head)?;
    for row in rows {
        writer.write_record(row.as_ref().iter().map(|cell| as_text(cell)))?;
    }
    Ok(writer.into_inner()?)
}

fn attachment(name: &'static str, file: Vec<u8>) -> Response {
    let disposition = format!("attachment; filename=\"{name}.csv\"");
    ([(header::CONTENT_TYPE, "text/csv; charset=utf-8"), (header::CONTENT_DISPOSITION, &disposition)], file)
        .into_response()
}

pub fn download<const N: usize>(
    name: &'static str,
    head: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> Result<Response> {
    Ok(attachment(name, encode(&head, rows)?))
}

pub fn download_table(name: &'static str, (head, rows): (Vec<String>, Vec<Vec<String>>)) -> Result<Response> {
    Ok(attachment(name, encode(&head, rows.iter())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_stay_text() {
        let rows = [["=1+1", " @SUM(A1)"], ["张三, \"甲\"", "a-b\nc"]].map(|row| row.map(str::to_owned));
        let text = String::from_utf8(encode(&["a", "b"], rows.into_iter()).expect("CSV")).expect("UTF-8");
        assert_eq!(text, "\u{feff}a,b\r\n'=1+1,' @SUM(A1)\r\n\"张三, \"\"甲\"\"\",\"a-b\nc\"\r\n");
    }
}
