//! The tables of the site directory and of the regulators' scopes. The caller supplies the types of their IDs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::str::FromStr;

use crate::catalogue::table::{Column, Record, Table, csv_rows, header_key, is_blank, quoted, write_line};
use crate::cause::{cause, parts_of_cause};
use crate::{LineError, Row};

const ROWS_MAX: usize = 5_000;
/// The limit of a name that a node declares.
const CELL_BYTES_MAX: usize = 128;
const NONE: &str = "/";
const NONE_WORDS: [&str; 9] = ["无", "暂无", "none", "市直", "市属", "市本级", "省直", "省属", "省本级"];
const DITTO_WORDS: [&str; 7] = ["同上", "同前", "同左", "如上", "同", "ditto", "same as above"];
const DITTO_MARKS: &str = "〃々″\"'“”‘’↑";
const ALLIANCE_ENDINGS: [&str; 7] = ["alliances", "alliance", "联盟", "医共体", "医联体", "联合体", "医疗集团"];
/// In place of a regulator's county.
pub const EVERY_SITE: &str = "*";

pub(crate) const COLUMNS: [Column; 8] = [
    Column::optional("site", "站点ID|site id|站点编号|站点代码|站点|机构ID"),
    Column::required("name", "机构名称|医疗机构名称|医院名称|单位名称|机构全称|医疗机构|名称|医院|机构|hospital"),
    Column::optional(
        "code",
        "医疗机构代码|institution code|医疗机构编码|卫生机构代码|机构代码|机构编码|医院代码|医院编码|组织机构代码|\
         统一社会信用代码|登记号",
    ),
    Column::optional("grade", "医院等级|机构等级|医疗机构等级|等级|级别等次|医院级别|机构级别|级别"),
    Column::optional("telephone", "联系电话|值班电话|电话|电话号码|办公电话|联系方式|手机|手机号|手机号码|phone|tel"),
    Column::optional("city", "地市|所属地市|所在地市|所属市|所在市|地级市|设区市|市州|所属市州|州市|盟市|城市|市"),
    Column::required(
        "county",
        "区县|所属区县|所在区县|县区|所属县区|所在县区|县市区|所属县市区|所属县|所在县|旗县|县|区|district",
    ),
    Column::optional("alliances", "所属医联体|所属联盟"),
];
const SCOPE_COLUMNS: [Column; 4] = [
    Column::required("node", "节点"),
    Column::required("name", "名称"),
    Column::required("city", "地市"),
    Column::required("county", "区县"),
];

/// What the directory says about a site. Only the name is never empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct DirectoryEntry {
    pub name: String,
    pub code: String,
    pub grade: String,
    pub telephone: String,
    pub city: String,
    pub county: String,
    pub alliances: Vec<String>,
}

impl DirectoryEntry {
    /// The names by which rules and settings refer to its alliances, county and city.
    pub fn groups(&self) -> BTreeSet<String> {
        let city = (!self.city.is_empty()).then(|| format!("city:{}", self.city));
        let county = (!self.county.is_empty()).then(|| format!("county:{}/{}", self.city, self.county));
        self.alliances.iter().map(|it| format!("alliance:{it}")).chain(county).chain(city).collect()
    }
}

/// A group's name from a typed one, whose kind may have capitals or a full-width colon. `None` if it has no kind.
pub fn group_name(typed: &str) -> Option<String> {
    let (kind, name) = typed.split_once([':', '：'])?;
    let kind = ["alliance", "county", "city"].into_iter().find(|it| it.eq_ignore_ascii_case(kind.trim()))?;
    Some(format!("{kind}:{}", name.trim()))
}

/// A group's name without its kind, for people.
pub fn group_label(group: &str) -> &str {
    group.split_once(':').map_or(group, |(_, name)| name.trim_start_matches('/'))
}

/// The TOML line that lists groups under a key; empty if there are none.
pub fn groups_line(key: &str, groups: &[String]) -> String {
    if groups.is_empty() { String::new() } else { format!("{key} = {}\n", toml::Value::from(groups.to_vec())) }
}

/// Two cities can have counties of one name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct County {
    pub city: String,
    pub name: String,
}

impl County {
    pub fn new(city: &str, name: &str) -> Self {
        Self { city: city.into(), name: name.into() }
    }

    pub fn contains(&self, entry: &DirectoryEntry) -> bool {
        self.name == entry.county && self.city == entry.city
    }
}

impl Display for County {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.city.is_empty() { f.write_str(&self.name) } else { write!(f, "{}/{}", self.city, self.name) }
    }
}

/// Each regulator's name and counties, by node.
pub type Scopes<Id> = BTreeMap<Id, (String, Vec<County>)>;

/// Reads a published directory.
pub fn parse<Id: FromStr + Ord>(text: &str) -> Result<BTreeMap<Id, DirectoryEntry>, LineError> {
    let rows = csv_rows(text)?;
    let (table, mut sites) = (Table::find(&rows, &COLUMNS)?, BTreeMap::new());
    let alliances = Vec::from_iter(table.header().position("alliances"));
    for record in records_or_none(&table)? {
        insert(&mut sites, &record, site_id(&record)?, entry(&record, &alliances)?)?;
    }
    Ok(sites)
}

/// Reads a spreadsheet. `identify` finds the site of a row that has no ID.
pub fn import<Id: FromStr + Ord>(
    rows: &[Row],
    identify: impl Fn(&DirectoryEntry) -> Option<Id>,
) -> Result<BTreeMap<Id, DirectoryEntry>, LineError> {
    let table = Table::find(rows, &COLUMNS)?;
    import_table(rows, &table, identify).map_err(|error| with_sheets_header(&table, error))
}

/// Names an error's column as the sheet does.
fn with_sheets_header(table: &Table<'_>, error: LineError) -> LineError {
    let Some(("column {}: {}", parts)) = parts_of_cause(&error.cause) else { return error };
    let (header, column) = (table.header(), parts[0].as_str());
    let usual = COLUMNS.iter().find(|it| it.name == column).and_then(|it| it.synonyms.split('|').next());
    let name = match usual {
        _ if header.has(column) => header.text(column),
        Some(chinese) if !header.text("name").is_ascii() => chinese.to_owned(),
        _ => return error,
    };
    LineError::new(error.line, cause!("column {}: {}", name, parts[1]))
}

fn import_table<Id: FromStr + Ord>(
    rows: &[Row],
    table: &Table<'_>,
    identify: impl Fn(&DirectoryEntry) -> Option<Id>,
) -> Result<BTreeMap<Id, DirectoryEntry>, LineError> {
    let mut sites = BTreeMap::new();
    let headers = rows.iter().filter(|row| row.line == table.header().line()).flat_map(|row| &row.cells);
    let alliances = Vec::from_iter(headers.enumerate().filter(|(_, it)| names_alliances(it)).map(|(at, _)| at));
    let mut records = table.records(ROWS_MAX)?;
    records.retain(|it| !it.is_caption() || !(it.text("name").is_empty() || it.narrow("name").contains(':')));
    check_areas_are_filled(&records)?;
    for record in records {
        let mut entry = entry(&record, &alliances)?;
        refuse_dittos(&record, &entry)?;
        restore_trunk_prefix(&mut entry.telephone);
        let unknown = || cause!("{} does not name exactly one member; add its site ID (站点ID)", quoted(&entry.name));
        let site = match is_blank(&record.text("site")) {
            true => identify(&entry).ok_or_else(|| record.error("name", unknown()))?,
            false => site_id(&record)?,
        };
        insert(&mut sites, &record, site, entry)?;
    }
    if sites.is_empty() { Err(table.empty()) } else { Ok(sites) }
}

/// Canonical CSV, one site per line.
pub fn to_text<Id: Display>(sites: &BTreeMap<Id, DirectoryEntry>) -> String {
    write(sites, COLUMNS.map(|it| it.name), str::to_owned)
}

/// CSV with Chinese headers. An apostrophe keeps Excel from rounding a number or dropping its zeros.
pub fn to_spreadsheet<Id: Display>(sites: &BTreeMap<Id, DirectoryEntry>) -> String {
    let marked = |cell: &str| if is_digits(cell) { format!("'{cell}") } else { cell.to_owned() };
    write(sites, COLUMNS.map(|it| it.synonyms.split('|').next().unwrap_or_default()), marked)
}

pub fn parse_scopes<Id: FromStr + Ord>(text: &str) -> Result<Scopes<Id>, LineError> {
    let rows = csv_rows(text)?;
    let (table, mut scopes) = (Table::find(&rows, &SCOPE_COLUMNS)?, Scopes::<Id>::new());
    for record in records_or_none(&table)? {
        let node = record.text("node").parse().map_err(|_| record.invalid("node", "the node's full ID"))?;
        let county = County { city: area(&record, "city")?, name: area(&record, "county")? };
        if county.name.is_empty() || (county.name == EVERY_SITE && !county.city.is_empty()) {
            return Err(record.invalid("county", "a county, or * without a city for every site"));
        }
        scopes.entry(node).or_insert_with(|| (record.text("name"), Vec::new())).1.push(county);
    }
    Ok(scopes)
}

pub fn scopes_to_text<Id: Display>(scopes: &Scopes<Id>) -> String {
    let mut text = String::new();
    write_line(&mut text, &SCOPE_COLUMNS.map(|it| it.name));
    for (node, (name, counties)) in scopes {
        for county in counties {
            write_line(&mut text, &[&node.to_string(), name, &county.city, &county.name]);
        }
    }
    text
}

fn write<Id: Display>(sites: &BTreeMap<Id, DirectoryEntry>, header: [&str; 8], cell: fn(&str) -> String) -> String {
    let mut text = String::new();
    write_line(&mut text, &header);
    for (site, it) in sites {
        let [city, county] = [&it.city, &it.county].map(|area| if area.is_empty() { NONE } else { area.as_str() });
        let (site, alliances) = (site.to_string(), it.alliances.join(";"));
        let cells: [&str; 8] = [&site, &it.name, &it.code, &it.grade, &it.telephone, city, county, &alliances];
        write_line(&mut text, &cells.map(cell).each_ref().map(String::as_str));
    }
    text
}

fn records_or_none<'a>(table: &'a Table<'_>) -> Result<Vec<Record<'a>>, LineError> {
    match table.records(ROWS_MAX) {
        Err(error) if error == table.empty() => Ok(Vec::new()),
        records => records,
    }
}

fn site_id<Id: FromStr>(record: &Record) -> Result<Id, LineError> {
    record.narrow("site").to_lowercase().parse().map_err(|_| record.invalid("site", "a site ID such as county-a"))
}

fn insert<Id: Ord>(
    sites: &mut BTreeMap<Id, DirectoryEntry>,
    record: &Record,
    site: Id,
    entry: DirectoryEntry,
) -> Result<(), LineError> {
    match sites.insert(site, entry) {
        Some(_) => Err(record.error("site", "an earlier row has the same site; keep one, with all its alliances")),
        None => Ok(()),
    }
}

fn entry(record: &Record, alliance_columns: &[usize]) -> Result<DirectoryEntry, LineError> {
    let name = checked(record, "name", record.text("name"))?;
    if name.is_empty() {
        return Err(record.invalid("name", "the institution's name"));
    }
    let mut alliances = Vec::new();
    for listed in alliance_columns.iter().flat_map(|at| record.list_at(*at)) {
        // A blank separates Chinese names, and the words of an English one.
        let is_chinese_list = listed.split(' ').all(|word| ALLIANCE_ENDINGS[2..].iter().any(|it| word.ends_with(*it)));
        for alliance in listed.split(|c| matches!(c, '/' | '／') || (c == ' ' && is_chinese_list)) {
            let alliance = checked(record, "alliances", alliance.trim().to_owned())?;
            if !alliance.is_empty() && !alliances.contains(&alliance) {
                alliances.push(alliance);
            }
        }
    }
    let cell = |column: &str| checked(record, column, record.narrow(column));
    let (code, grade, telephone) = (cell("code")?, cell("grade")?, cell("telephone")?);
    let (city, county) = (area(record, "city")?, area(record, "county")?);
    Ok(DirectoryEntry { name, code, grade, telephone, city, county, alliances })
}

/// Empty if the cell says that there is none. DICOM would read a backslash as a separator.
fn checked(record: &Record, column: &str, text: String) -> Result<String, LineError> {
    if text.len() > CELL_BYTES_MAX || text.contains('\\') {
        return Err(record.error(column, "write at most 42 Chinese characters or 128 letters, without a backslash"));
    }
    Ok(if is_blank(&text) || NONE_WORDS.contains(&text.as_str()) { String::new() } else { text })
}

/// People pad short Chinese names with blanks, as in `沛 县`.
fn area(record: &Record, column: &str) -> Result<String, LineError> {
    let text = record.narrow(column);
    let name = checked(record, column, if text.is_ascii() { text } else { text.replace(' ', "") })?;
    if name.contains(['/', ';', '、']) { Err(record.invalid(column, "the name of one area")) } else { Ok(name) }
}

/// CSV keeps a merged cell's value only in its first row, so an empty cell below may mean the same area, or none.
fn check_areas_are_filled(records: &[Record]) -> Result<(), LineError> {
    for (upper, lower) in records.iter().zip(records.iter().skip(1)) {
        for column in ["city", "county"] {
            if lower.text(column).is_empty() && !area(upper, column)?.is_empty() {
                return Err(lower.invalid(column, "the area, or / for none; merged cells need an Excel file"));
            }
        }
    }
    Ok(())
}

/// The row that a ditto meant may have been sorted away.
fn refuse_dittos(record: &Record, entry: &DirectoryEntry) -> Result<(), LineError> {
    let is_ditto = |text: &str| {
        let text = text.trim_matches(['(', ')', '（', '）', '.', '。']).to_lowercase();
        DITTO_WORDS.contains(&text.as_str()) || (!text.is_empty() && text.chars().all(|c| DITTO_MARKS.contains(c)))
    };
    let DirectoryEntry { name, code, grade, telephone, city, county, alliances } = entry;
    let single = ["name", "code", "grade", "telephone", "city", "county"];
    let cells = single.into_iter().zip([name, code, grade, telephone, city, county]);
    match cells.chain(alliances.iter().map(|it| ("alliances", it))).find(|(_, text)| is_ditto(text.as_str())) {
        Some((column, _)) => Err(record.error(column, "write the value in full instead of a ditto")),
        None => Ok(()),
    }
}

/// A sheet can have several such columns, as in `所属医共体` and `专科联盟1`.
fn names_alliances(header: &str) -> bool {
    let key = header_key(header);
    let stem = key.trim_end_matches(|c: char| c.is_numeric() || "一二三名称".contains(c));
    !stem.starts_with("是否") && ALLIANCE_ENDINGS.iter().any(|it| stem.ends_with(*it))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// A numeric cell loses the zero before an area code. Mobile, 400 and 800 numbers have none.
fn restore_trunk_prefix(number: &mut String) {
    let is_beijing = number.len() == 10 && number.starts_with("10");
    let is_other =
        matches!(number.len(), 10 | 11) && !["0", "1", "400", "800"].iter().any(|it| number.starts_with(*it));
    if is_digits(number) && (is_beijing || is_other) {
        number.insert(0, '0');
    }
}
