//! Which sites' examinations may be recognised, for which items, and when.

use crate::catalogue::table::{self, Column, Record, Table, is_blank, is_identifier, quoted};
use crate::catalogue::{CODE_BYTES_MAX, Item, modality_code};
use crate::cause::cause;
use crate::mapping::narrow;
use crate::{Day, LineError, Row};

/// Accredits every site for every item.
pub const DEFAULT: &str = include_str!("../data/accreditation.csv");

pub const ENTRIES_MAX: usize = 20_000;
const SITE_BYTES_MAX: usize = 64;
const ANY: &str = "*";
/// Spreadsheet day numbers that are taken as dates: 1982 to 2173.
const SERIAL_DAYS: std::ops::Range<i32> = 30_000..100_000;

pub(crate) const COLUMNS: [Column; 4] = [
    Column::required(
        "site",
        "机构编码|site id|机构代码|机构ID|医院编码|医院代码|站点|节点|医疗机构|机构|医院|sites|hospital",
    ),
    Column::required(
        "items",
        "项目编码|项目代码|互认项目|检查项目|认可项目|项目|item|item code|item codes|检查类型|模态|modality|范围",
    ),
    Column::optional(
        "from",
        "生效日期|开始日期|起始日期|有效期起|有效期自|生效时间|开始时间|生效|开始|起|valid from|start|start date|\
         since",
    ),
    Column::optional(
        "until",
        "截止日期|结束日期|失效日期|到期日期|终止日期|到期日|有效期至|有效期止|截止时间|结束时间|到期时间|有效期|\
         截止|结束|止|valid until|valid to|to|end|end date|expires|expiry|expiry date",
    ),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub line: usize,
    /// A site ID, or `*`.
    pub site: String,
    /// An item code, a modality, or `*`.
    pub items: String,
    /// The first day.
    pub from: Option<Day>,
    /// The last day.
    pub until: Option<Day>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    Accredited,
    /// An entry ended before that day, and none covers it.
    Lapsed,
    None,
}

#[derive(Clone, Debug)]
pub struct Accreditation {
    entries: Vec<Entry>,
}

impl Entry {
    fn applies_to(&self, site: &str, item: &Item) -> bool {
        (self.site == ANY || self.site.eq_ignore_ascii_case(site))
            && (self.items == ANY || self.items.eq_ignore_ascii_case(&item.code) || item.has_modality(&self.items))
    }
}

impl Accreditation {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        Self::from_rows(&table::csv_rows(text)?)
    }

    pub fn from_rows(rows: &[Row]) -> Result<Self, LineError> {
        let table = Table::find(rows, &COLUMNS)?;
        let mut entries = Vec::new();
        for record in table.records(ENTRIES_MAX)? {
            let (line, from, until) = (record.line(), date(&record, "from")?, date(&record, "until")?);
            if from.zip(until).is_some_and(|(from, until)| until < from) {
                return Err(record.error("until", "the last day is before the first; correct the dates"));
            }
            let (sites, items) = (sites(&record)?, items(&record)?);
            if sites.len().saturating_mul(items.len()) > ENTRIES_MAX - entries.len() {
                return Err(record.error("items", cause!("more than {} entries; use modalities or *", ENTRIES_MAX)));
            }
            for site in sites {
                entries.extend(items.iter().map(|it| Entry {
                    line,
                    site: site.clone(),
                    items: it.clone(),
                    from,
                    until,
                }));
            }
        }
        Ok(Self { entries })
    }

    /// Canonical CSV, one entry per line.
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        table::write_line(&mut text, &COLUMNS.map(|column| column.name));
        for entry in &self.entries {
            let [from, until] = [entry.from, entry.until].map(|day| day.map(|it| it.to_string()).unwrap_or_default());
            table::write_line(&mut text, &[&entry.site, &entry.items, &from, &until]);
        }
        text
    }

    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub fn standing(&self, site: &str, item: &Item, on: Day) -> Standing {
        let mut standing = Standing::None;
        for entry in self.entries.iter().filter(|entry| entry.applies_to(site, item)) {
            if entry.until.is_some_and(|until| until < on) {
                standing = Standing::Lapsed;
            } else if entry.from.is_none_or(|from| from <= on) {
                return Standing::Accredited;
            }
        }
        standing
    }
}

/// A list's entries in ASCII, with the words for "all" as `*`.
fn names(record: &Record, column: &str) -> Vec<String> {
    let name = |entry: &String| match entry.as_str() {
        "全部" | "所有" | "全部项目" | "所有项目" | "全部机构" | "所有机构" => ANY.to_owned(),
        _ => entry.chars().map(narrow).collect(),
    };
    record.list(column).iter().map(name).collect()
}

fn sites(record: &Record) -> Result<Vec<String>, LineError> {
    let sites = names(record, "site");
    match !sites.is_empty() && sites.iter().all(|site| site == ANY || is_identifier(site, SITE_BYTES_MAX)) {
        true => Ok(sites),
        false => Err(record.invalid("site", "the site's ID, or * for every site")),
    }
}

fn items(record: &Record) -> Result<Vec<String>, LineError> {
    if record.text("items").is_empty() {
        return Ok(vec![ANY.to_owned()]);
    }
    let read = |name: String| match modality_code(&name) {
        Some(modality) => Ok(modality.to_owned()),
        None if name == ANY || is_identifier(&name, CODE_BYTES_MAX) => Ok(name),
        None => Err(record.error("items", cause!("{} is not an item code, a modality or *", quoted(&name)))),
    };
    match names(record, "items") {
        names if names.is_empty() => Err(record.invalid("items", "item codes, modalities or *")),
        names => names.into_iter().map(read).collect(),
    }
}

pub(crate) fn date(record: &Record, column: &str) -> Result<Option<Day>, LineError> {
    let text = record.narrow(column);
    if is_blank(&text) || ["长期", "长期有效", "永久", "不限", "无", ANY].contains(&text.as_str()) {
        return Ok(None);
    }
    let text = text.strip_suffix(".0").unwrap_or(&text);
    let serial = || Some(Day::new(1899, 12, 30)?.plus(text.parse().ok().filter(|days| SERIAL_DAYS.contains(days))?));
    Day::parse(text).or_else(serial).map(Some).ok_or_else(|| record.invalid(column, "a date such as 2026-01-31"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::{Catalogue, STARTER};

    const LIST: &str = "互认机构名单\n机构名称,机构编码,项目,生效日期,有效期至\n\
        甲院,a,CT、磁共振,2026/1/1,2026年6月30日\n甲院,a,CT-HEAD,2026-09-01,长期\n\
        乙院,b;c,,,46203\n各院,＊,CR|MG-L,,\n";

    #[test]
    fn standing_follows_sites_items_and_inclusive_dates() {
        let (catalogue, list) = (Catalogue::parse(STARTER).unwrap(), Accreditation::parse(LIST).unwrap());
        let canonical = Accreditation::parse(&list.to_text()).unwrap();
        assert_eq!((canonical.to_text(), list.entries().len()), (list.to_text(), 7));
        for (site, code, day, expected) in [
            ("a", "CT-CHEST", "2025-12-31", Standing::None),
            ("a", "CT-CHEST", "2026-01-01", Standing::Accredited),
            ("a", "MR-KNEE-L", "2026-06-30", Standing::Accredited),
            ("a", "CT-CHEST", "2026-07-01", Standing::Lapsed),
            ("a", "CT-HEAD", "2026-08-31", Standing::Lapsed),
            ("a", "CT-HEAD", "2026-09-01", Standing::Accredited),
            ("c", "US-ABDOMEN", "2026-06-30", Standing::Accredited),
            ("c", "US-ABDOMEN", "2026-07-01", Standing::Lapsed),
            ("d", "DX-CHEST", "2026-07-01", Standing::Accredited),
            ("d", "MG-L", "2026-07-01", Standing::Accredited),
            ("d", "MG-R", "2026-07-01", Standing::None),
        ] {
            let (item, on) = (catalogue.item(code).unwrap(), Day::parse(day).unwrap());
            assert_eq!(canonical.standing(site, item, on), expected, "{site} {code} {day}");
            assert_eq!(Accreditation::parse(DEFAULT).unwrap().standing(site, item, on), Standing::Accredited);
        }
    }

    #[test]
    fn invalid_lists_name_line_and_cause() {
        for (rows, expected) in [
            ("", "line 1: the table is empty"),
            (",CT,,", "line 2: column site: the cell is empty"),
            ("甲院,CT,,", "line 2: column site: \"甲院\" is not valid"),
            ("a,胸部CT,,", "line 2: column items: \"胸部CT\" is not an item code"),
            ("a,乳腺超声,,", "line 2: column items"),
            ("a,CT增强,,", "line 2: column items"),
            ("a,-,,", "line 2: column items"),
            ("a,CT,2026-02-30,", "line 2: column from"),
            ("a,CT,2026-02-02,2026-02-01", "line 2: column until: the last day is before the first"),
        ] {
            let error = Accreditation::parse(&format!("site,items,from,until\n{rows}")).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{rows}: {error}");
        }
    }
}
