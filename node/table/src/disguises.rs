//! Finds what can make an xlsx file show something other than the values in its cells.

use std::io::{BufReader, Cursor, Read};

use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use crate::{TableError, upload_limits};

/// The built-in number formats that show a value as it is, or rounded.
const PLAIN_FORMATS: [u32; 12] = [0, 1, 2, 3, 4, 9, 10, 37, 38, 39, 40, 49];
const PLAIN_CODES: [&str; 8] = ["general", "@", "0", "0.00", "#,##0", "#,##0.00", "0%", "0.00%"];
/// The font of a written workbook, and those that spreadsheets put in its place.
const PLAIN_FONTS: [&str; 9] =
    ["宋体", "simsun", "等线", "微软雅黑", "arial", "calibri", "dejavu sans", "noto sans cjk sc", "noto serif cjk sc"];

/// Whether an uploaded xlsx file has hidden rows or columns, drawings, conditional formats, or unusual number formats,
/// fonts or colours.
pub fn may_disguise_values(file: &[u8]) -> Result<bool, TableError> {
    upload_limits::check_xlsx(file)?;
    let mut archive = ZipArchive::new(Cursor::new(file)).map_err(TableError::damaged)?;
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(TableError::damaged)?;
        let size = part.size();
        if has_disguise(part.take(size)) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Option<String> {
    Some(tag.try_get_attribute(name).ok()??.value.trim().to_ascii_lowercase())
}

fn is_hidden(tag: &BytesStart<'_>, size: &str) -> bool {
    attribute(tag, "hidden").is_some_and(|it| it != "0" && it != "false")
        || attribute(tag, size).is_some_and(|it| !it.parse::<f32>().is_ok_and(|size| size >= 2.0))
}

/// Follows the fonts and fills of one part. Only black text in a usual font on a light background is plain.
#[derive(Default)]
struct Looks {
    /// The open element that sets a look, or empty.
    within: String,
    /// Whether each is unusual.
    fonts: Vec<bool>,
    fills: Vec<bool>,
}

impl Looks {
    /// Returns whether the element is unusual and applies without a cell style.
    fn read(&mut self, name: &str, tag: &BytesStart<'_>) -> bool {
        match name {
            "font" => self.fonts.push(false),
            "fill" => self.fills.push(false),
            "rPr" | "dk1" | "fills" | "borders" => {}
            _ if is_plain(&self.within, name, tag) => return false,
            _ => {
                let open = match self.within.as_str() {
                    "font" => self.fonts.last_mut(),
                    "fill" => self.fills.last_mut(),
                    _ => None,
                };
                let Some(is_unusual) = open else { return true };
                *is_unusual = true;
                return false;
            }
        }
        name.clone_into(&mut self.within);
        false
    }

    fn end(&mut self, name: &str) {
        if self.within == name {
            self.within.clear();
        }
    }

    fn is_unusual(&self, style: &BytesStart<'_>) -> bool {
        [("fontId", &self.fonts), ("fillId", &self.fills)].into_iter().any(|(name, all)| {
            let index = attribute(style, name).and_then(|it| it.parse::<usize>().ok());
            all.get(index.unwrap_or(0)) == Some(&true)
        })
    }
}

fn is_plain(within: &str, name: &str, tag: &BytesStart<'_>) -> bool {
    let is = |key: &str, plain: &[&str]| attribute(tag, key).is_none_or(|it| plain.contains(&it.as_str()));
    let is_direct = || is("indexed", &[]) && is("tint", &["0"]);
    match (within, name) {
        // The theme's colour 1 is `dk1`.
        ("font" | "rPr", "color") => is_direct() && is("rgb", &["ff000000", "00000000"]) && is("theme", &["1"]),
        ("font" | "rPr", "name" | "rFont") => is("val", &PLAIN_FONTS),
        ("font" | "rPr", "scheme") => is("val", &["none"]),
        ("font" | "rPr", "sz") => {
            attribute(tag, "val").and_then(|it| it.parse::<f32>().ok()).is_some_and(|it| (8.0..=20.0).contains(&it))
        }
        ("fill", "patternFill") => is("patternType", &["none", "solid"]),
        ("fill", "fgColor") => {
            // Green makes up most of a colour's brightness.
            let green = attribute(tag, "rgb").and_then(|it| u8::from_str_radix(it.get(4..6)?, 16).ok());
            is_direct() && is("theme", &[]) && green >= Some(0xa0)
        }
        ("fill", "gradientFill") => false,
        ("dk1", _) => matches!(name, "sysClr" | "srgbClr") && is("val", &["windowtext", "000000"]),
        _ => true,
    }
}

fn has_disguise(part: impl Read) -> bool {
    let mut reader = quick_xml::Reader::from_reader(BufReader::new(part));
    reader.config_mut().check_end_names = false;
    let (mut buffer, mut are_cell_styles, mut looks) = (Vec::new(), false, Looks::default());
    // Spreadsheets also save formats that no cell uses, so only those of cell styles count.
    let mut plain = std::collections::BTreeSet::from(PLAIN_FORMATS);
    loop {
        buffer.clear();
        let tag = match reader.read_event_into(&mut buffer) {
            Ok(Event::Start(tag) | Event::Empty(tag)) => tag,
            Ok(Event::End(tag)) => {
                looks.end(tag.local_name().as_ref());
                continue;
            }
            Ok(Event::Eof) | Err(_) => return false,
            Ok(_) => continue,
        };
        let format = || attribute(&tag, "numFmtId").map_or(0, |it| it.parse::<u32>().unwrap_or(u32::MAX));
        let local = tag.local_name();
        let name: &str = local.as_ref();
        if looks.read(name, &tag) {
            return true;
        }
        match name {
            "row" if is_hidden(&tag, "ht") => return true,
            "col" if is_hidden(&tag, "width") => return true,
            "drawing" | "legacyDrawing" | "picture" | "oleObject" | "cfRule" => return true,
            "numFmt" => {
                let code = attribute(&tag, "formatCode").unwrap_or_default();
                if PLAIN_CODES.contains(&code.trim_end_matches('_')) {
                    plain.insert(format());
                } else {
                    plain.remove(&format());
                }
            }
            "cellXfs" => are_cell_styles = true,
            "xf" if are_cell_styles && (!plain.contains(&format()) || looks.is_unusual(&tag)) => return true,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_what_changes_the_shown_values_is_a_disguise() {
        for (xml, expected) in [
            (r#"<row r="1" hidden="false" ht="14"/><col width="9"/>"#, false),
            (r#"<row r="1" hidden="1"/>"#, true),
            (r#"<col width="0"/>"#, true),
            (r#"<x:drawing id="1"/>"#, true),
            (r#"<numFmt numFmtId="164" formatCode="General"/><cellXfs><xf numFmtId="164"/>"#, false),
            (r#"<numFmt numFmtId="3" formatCode="\1"/><cellXfs><xf numFmtId="3"/>"#, true),
            (r#"<font><color theme="1"/></font><font><color theme="0"/></font><cellXfs><xf/>"#, false),
            (r#"<font/><font><color rgb="FFFFFFFF"/></font><cellXfs><xf fontId="1"/>"#, true),
            (r#"<font><name val="Wingdings"/></font><cellXfs><xf/>"#, true),
            (r#"<fill><fgColor rgb="FFFFFF00"/></fill><cellXfs><xf/>"#, false),
            (r#"<fill><fgColor rgb="FF000000"/></fill><cellXfs><xf/>"#, true),
            (r#"<rPr><sz val="1"/></rPr>"#, true),
            (r#"<a:dk1><a:sysClr val="windowText"/></a:dk1><a:srgbClr val="FFFFFF"/>"#, false),
            (r#"<a:dk1><a:srgbClr val="FFFFFF"/></a:dk1>"#, true),
            (r#"<xf numFmtId="43"/><cellXfs><xf numFmtId="10"/>"#, false),
        ] {
            assert_eq!(super::has_disguise(xml.as_bytes()), expected, "{xml}");
        }
    }
}
