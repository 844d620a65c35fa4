//! Recognises the header, the totals and the periods in a spreadsheet that is imported.
//!
//! These rules apply only to imports, which publish canonical text. Every release must read a published text alike.

use crate::catalogue::table::{Column, Table, header_key, is_blank};
use crate::cause::cause;
use crate::mapping::narrow;
use crate::{LineError, Row, accreditation, catalogue, consultation, directory, mapping};

const TOTALS: [&str; 9] = ["合计", "总计", "小计", "共计", "总数", "共", "grandtotal", "subtotal", "total"];
/// What a count or an amount has besides digits.
const AMOUNT_SIGNS: &str = ":.,()¥￥共项目个条家人名位例份元";
const SIGNATURES: [&str; 5] = ["制表", "填表", "填报", "审核", "打印"];
/// Each unit with its days. A longer spelling comes before its ending.
const UNITS: [(&str, u32); 12] = [
    ("个月", 30),
    ("月", 30),
    ("months", 30),
    ("month", 30),
    ("个星期", 7),
    ("星期", 7),
    ("周", 7),
    ("weeks", 7),
    ("week", 7),
    ("年", 365),
    ("years", 365),
    ("year", 365),
];
const NUMERALS: [&str; 12] = ["一", "二", "三", "四", "五", "六", "七", "八", "九", "十", "十一", "十二"];
const VALIDITY: &str = "validity_days";

/// A table that can be imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableKind {
    Catalogue,
    Accreditation,
    Roster,
    LocalCodes,
    Directory,
}

impl TableKind {
    fn columns(self) -> &'static [Column] {
        match self {
            Self::Catalogue => &catalogue::COLUMNS,
            Self::Accreditation => &accreditation::COLUMNS,
            Self::Roster => &consultation::roster::COLUMNS,
            Self::LocalCodes => &mapping::CODE_COLUMNS,
            Self::Directory => &directory::COLUMNS,
        }
    }

    /// The positions of the columns that hold dates.
    pub fn date_columns(self, rows: &[Row]) -> Vec<usize> {
        self.positions(rows, &["from", "until", "licence", "ct_certificate", "mr_certificate"])
    }

    /// The positions of those of these columns that the table has.
    pub fn positions(self, rows: &[Row], names: &[&str]) -> Vec<usize> {
        let Ok(table) = Table::find(rows, self.columns()) else { return Vec::new() };
        names.iter().filter_map(|name| table.header().position(name)).collect()
    }

    /// The line of the header, and the positions of the required columns.
    pub fn header(self, rows: &[Row]) -> Option<(usize, Vec<usize>)> {
        let table = Table::find(rows, self.columns()).ok()?;
        let (header, required) = (table.header(), self.columns().iter().filter(|column| column.is_required));
        let positions = required.filter_map(|column| header.position(column.name)).collect();
        Some((header.line(), positions))
    }

    /// Refuses an unknown header that may mean a missing column whose absence recognises more, or loses data.
    pub fn check_headers(self, rows: &[Row]) -> Result<(), LineError> {
        let limits: &[(&str, &str)] = match self {
            Self::Catalogue => &[("hr", "纳入互认|是否认|可互认|互认状态|互认与否"), ("required_grade", "质量|质控")],
            Self::Accreditation => &[("until", "有效|期限|到期|截止|截至|失效|终止|expir"), ("from", "生效|起始|开始")],
            Self::Directory => &[("city", "市|city"), ("telephone", "电话|手机|phone"), ("code", "机构代码|信用代码")],
            Self::Roster | Self::LocalCodes => &[],
        };
        let Ok(table) = Table::find(rows, self.columns()) else { return Ok(()) };
        let header = table.header();
        let is_unknown = |cell: &&String| self.columns().iter().all(|it| it.positions(&[header_key(cell)]).is_empty());
        for cell in rows.iter().filter(|row| row.line == header.line()).flat_map(|row| &row.cells).filter(is_unknown) {
            let is_meant = |hints: &str| hints.split('|').any(|hint| squeezed(cell).contains(hint));
            let missing = limits.iter().find(|(name, hints)| !header.has(name) && is_meant(hints));
            if let Some(column) = missing.and_then(|(name, _)| self.columns().iter().find(|it| it.name == *name)) {
                let (name, chinese) = (column.name, column.synonyms.split('|').next().unwrap_or_default());
                let cause = cause!(
                    "the column {} would be ignored; name it {} ({}), or remove it",
                    format!("{cell:.40}"),
                    name,
                    chinese
                );
                return Err(LineError::new(header.line(), cause));
            }
        }
        Ok(())
    }

    /// Whether a row names several of the columns, even if a required one is missing.
    pub fn resembles_header(self, row: &Row) -> bool {
        let keys: Vec<String> = row.cells.iter().map(|cell| header_key(cell)).collect();
        self.columns().iter().filter(|column| !column.positions(&keys).is_empty()).count() >= 2
    }
}

fn squeezed(text: &str) -> String {
    text.chars().map(narrow).filter(|c| !c.is_whitespace()).map(|c| c.to_ascii_lowercase()).collect()
}

/// Whether a row holds nothing but a total with its figures, or signatures such as `制表人：张三`.
pub fn is_summary<'a>(cells: impl Iterator<Item = &'a str>) -> bool {
    let cells: Vec<String> = cells.map(squeezed).filter(|text| !is_blank(text)).collect();
    let Some((first, rest)) = cells.split_first() else { return false };
    let is_amount = |text: &str| text.chars().all(|c| c.is_ascii_digit() || AMOUNT_SIGNS.contains(c));
    // `TOTAL1` can be a code.
    let is_code = first.chars().all(|c| c.is_ascii_alphanumeric() || c == '.') && !TOTALS.contains(&first.as_str());
    let is_total = !is_code && TOTALS.iter().any(|word| first.strip_prefix(*word).is_some_and(is_amount));
    (is_total && rest.iter().map(String::as_str).all(is_amount))
        || cells.iter().all(|text| text.contains(':') && SIGNATURES.iter().any(|word| text.starts_with(*word)))
}

/// Rewrites a catalogue's periods, such as `3个月` or `3` under `有效期(月)`, as days. Other cells stay as they are.
pub fn validity_in_days(rows: &mut [Row]) {
    let Some((line, column, header)) = validity_column(rows) else { return };
    let unit = header.split_once('(').and_then(|(_, rest)| rest.trim_start_matches("单位:").strip_suffix(')'));
    let unit = unit.filter(|unit| UNITS.iter().any(|(name, _)| name == unit));
    for cell in rows.iter_mut().filter(|row| row.line >= line).filter_map(|row| row.cells.get_mut(column)) {
        let text = squeezed(cell);
        match unit {
            Some(_) if text == header => *cell = VALIDITY.into(),
            Some(unit) if text.ends_with(|c: char| c.is_ascii_digit() || c == '.') => cell.push_str(unit),
            _ => {}
        }
        if let Some(days) = days(cell) {
            *cell = days.to_string();
        }
    }
}

/// The header's line, the column's position and its header.
fn validity_column(rows: &[Row]) -> Option<(usize, usize, String)> {
    let table = Table::find(rows, &catalogue::COLUMNS).ok()?;
    let header = table.header();
    Some((header.line(), header.position(VALIDITY)?, squeezed(&header.text(VALIDITY))))
}

fn days(period: &str) -> Option<u32> {
    let text = period.chars().map(narrow).collect::<String>().to_lowercase();
    let text = ["以内", "之内", "内"].iter().find_map(|word| text.strip_suffix(*word)).unwrap_or(text.as_str());
    let (count, unit) = UNITS.iter().find_map(|(name, days)| Some((text.strip_suffix(*name)?.trim(), *days)))?;
    let numeral = NUMERALS.iter().position(|it| *it == count).map(|at| at as u32 + 1);
    match (count, unit) {
        ("半", 365) => Some(180),
        ("半", 30) => Some(15),
        ("两", _) => Some(2 * unit),
        _ => numeral.or_else(|| count.parse().ok())?.checked_mul(unit),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::Catalogue;
    use crate::catalogue::table::csv_rows;

    #[test]
    fn periods_are_imported_as_days() {
        for (header, cell, expected) in [
            ("有效期", "3个月", Some(90)),
            ("有效期(天)", "３ 个月内", Some(90)),
            ("有效期", "三个月", Some(90)),
            ("有效期", "两周", Some(14)),
            ("有效期", "半年", Some(180)),
            ("有效期", "1 Year", Some(365)),
            ("有效期", "3", Some(3)),
            ("有效期（月）", "3", Some(90)),
            ("有效期（月）", "7天", Some(7)),
            ("有效期（月）", "3.000", None),
            ("有效期(天或月)", "3", None),
            ("有效期", "1-3个月", None),
            ("有效期", "2026年", None),
            ("有效期", "4294967295年", None),
            ("有效期", "24小时", None),
        ] {
            let mut rows = csv_rows(&format!("code,name,modality,{header}\nA,x,CT,{cell}")).unwrap();
            validity_in_days(&mut rows);
            let days = Catalogue::from_rows(&rows).ok().map(|it| it.items()[0].validity_days);
            assert_eq!(days, expected, "{header} {cell}");
        }
    }

    #[test]
    fn a_column_that_may_limit_recognition_is_not_ignored() {
        for (kind, header, is_read) in [
            (TableKind::Accreditation, "机构,项目,有效期限", false),
            (TableKind::Accreditation, "机构,项目,有效期至,有效期限", true),
            (TableKind::Accreditation, "序号,机构,项目,有效期起,备注", true),
            (TableKind::Catalogue, "code,name,modality,有效期,是否纳入互认", false),
        ] {
            assert_eq!(kind.check_headers(&csv_rows(header).unwrap()).is_ok(), is_read, "{header}");
        }
    }

    #[test]
    fn only_rows_without_data_are_summaries() {
        for row in ["合 计||2项|—|390.5", "|小计：3人", "共12家", "Total|2", "制表人：张三||审核：李四"]
        {
            assert!(is_summary(row.split('|')), "{row}");
        }
        for row in ["", "合计|胸部CT|30", "共和县医院", "total|CT", "TOTAL1|1001", "1|合计", "审核：李四|county-a"]
        {
            assert!(!is_summary(row.split('|')), "{row}");
        }
    }

    #[test]
    fn a_local_code_cannot_have_two_mappings() {
        let read = |rows: &str| mapping::code_table(&csv_rows(&format!("local,items\n{rows}")).unwrap());
        assert!(read("X1,A\nX1,A").is_ok());
        assert_eq!(read("X1,A\nX1,B").unwrap_err().line, 3);
    }
}
