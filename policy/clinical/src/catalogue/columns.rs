//! The catalogue's columns: their headers, and the values that their cells may hold.

use super::table::{Column, Record, is_blank, is_identifier, write_line};
use super::{Contrast, Item, Side};
use crate::cause::cause;
use crate::directory::{group_label, group_name};
use crate::mapping::{Anatomy, Phrase, normalise};
use crate::{Grade, LineError};

pub(crate) const CODE_BYTES_MAX: usize = 32;
pub(super) const NAME_BYTES_MAX: usize = 200;
const MODALITY_BYTES_MAX: usize = 16;
const SCOPE_BYTES_MAX: usize = 48;
const GROUPS_MAX: usize = 128;
pub(super) const ALIASES_MAX: usize = 32;
const COVERS_MAX: usize = 64;
const VALIDITY_DAYS_MAX: u16 = 3_650;
const PRICE_FEN_MAX: u64 = 100_000_000;
const FEN_PER_YUAN: u64 = 100;

/// The last one is new in protocol 4.
pub(crate) const COLUMNS: [Column; 15] = [
    Column::required(
        "code",
        "项目编码|互认项目编码|互认编码|项目代码|检查项目编码|检查编码|编码|代码|项目编号|item code|编号|id",
    ),
    Column::required(
        "name",
        "项目名称|互认项目名称|检查项目名称|检查名称|中文名称|中文名|名称|检查项目|互认项目|项目|item name|\
         chinese name|name zh|item",
    ),
    Column::optional("name_en", "英文名称|英文名|英文|english name|english"),
    Column::optional("aliases", "别名|别称|同义词|其他名称|常用名|alias|synonyms"),
    Column::required("modality", "检查类型|模态|设备类型|检查类别|影像类型|检查方式|检查方法|设备|类别|类型|type"),
    Column::optional("body_part", "检查部位|部位|身体部位|body part examined|part|anatomy|region"),
    Column::optional("laterality", "侧别|左右|左右侧|方位|侧|side"),
    Column::optional("contrast", "平扫/增强|是否增强|增强|对比剂|造影剂|扫描方式|增强方式|对比|enhancement"),
    Column::required(
        "validity_days",
        "有效期|有效天数|有效期天数|有效期/天|互认有效期|互认时限|互认期限|互认时效|时限|validity|valid days|days",
    ),
    Column::optional(
        "required_grade",
        "质量要求|要求等级|质量等级|质控等级|最低等级|最低质量等级|图像质量|等级|minimum grade|min grade|grade",
    ),
    Column::optional("hr", "是否互认|互认标识|互认标志|互认标记|HR标识|HR标志|互认|hr mark|recognised|recognized"),
    Column::optional("scope", "互认范围|范围|互认级别|hr scope"),
    Column::optional("price", "价格|单价|参考价格|收费标准|收费|费用|金额|价格/元|price yuan|price fen|fee|cost"),
    Column::optional(
        "covers",
        "覆盖项目|覆盖|可覆盖项目|可覆盖|涵盖项目|涵盖|包含项目|包含|可替代项目|可替代|covered items",
    ),
    Column::optional(super::national::COLUMN, "国家检查编码|国家检查代码|WS/T 364.8编码|WS/T 364.8|national code"),
];

/// The DICOM code for a modality as people name it; `None` if the name is not a known one.
pub(crate) fn modality_code(text: &str) -> Option<&'static str> {
    match normalise(text).replace(' ', "").trim_end_matches("检查") {
        "ct" | "计算机断层" | "计算机断层扫描" => Some("CT"),
        "mr" | "mri" | "磁共振" | "磁共振成像" | "核磁" | "核磁共振" => Some("MR"),
        "dx" | "cr" | "dr" | "drcr" | "crdr" | "xr" | "xray" | "radiography" => Some("DX"),
        "x线" | "x光" | "x射线" | "x线摄影" | "普放" | "平片" | "普通放射" => Some("DX"),
        "mg" | "mammography" | "钼靶" | "乳腺钼靶" | "乳腺x线" | "乳腺x线摄影" => Some("MG"),
        "us" | "ultrasound" | "超声" | "彩超" | "b超" => Some("US"),
        "pet" | "petct" => Some("PT"),
        "dsa" => Some("XA"),
        "spect" | "ect" | "核医学" => Some("NM"),
        _ => None,
    }
}

pub(super) fn check_validity_unit(header: &Record) -> Result<(), LineError> {
    let text = header.narrow("validity_days").to_lowercase();
    match ["月", "周", "年", "小时", "month", "week", "year", "hour"].iter().any(|unit| text.contains(unit)) {
        true => Err(header.invalid("validity_days", "the validity in days, under the header 有效期(天)")),
        false => Ok(()),
    }
}

/// How many fen one unit of the price column is.
pub(super) fn price_unit(header: &Record) -> Result<u64, LineError> {
    match header.narrow("price").to_lowercase() {
        text if text.contains(['万', '千']) => {
            Err(header.invalid("price", "prices in yuan, under the header 价格(元)"))
        }
        text if text.contains("(分)") || text.contains("fen") => Ok(1),
        _ => Ok(FEN_PER_YUAN),
    }
}

pub(super) fn read_item(record: &Record, price_unit: u64) -> Result<Item, LineError> {
    let code = record.narrow("code");
    if !is_identifier(&code, CODE_BYTES_MAX) {
        return Err(record.invalid("code", &cause!("1 to {} ASCII letters, digits, '-', '_' or '.'", CODE_BYTES_MAX)));
    }
    let (name, body_part) = (short_text(record, "name")?, short_text(record, "body_part")?);
    if normalise(&name).is_empty() {
        return Err(record.invalid("name", "the item's name"));
    }
    let (named, part) = (Phrase::parse(&name), Phrase::parse(&body_part));
    let groups = groups(record)?;
    let hr_mark = hr_mark(record, &groups)?;
    let mut covers = list(record, "covers", COVERS_MAX)?;
    covers.retain(|entry| entry != "无");
    Ok(Item {
        code,
        name_en: short_text(record, "name_en")?,
        aliases: list(record, "aliases", ALIASES_MAX)?,
        modality: modality(record)?,
        laterality: side(record, named.whole.side.union(part.whole.side))?,
        contrast: contrast(record, named.whole.contrast)?,
        validity_days: validity_days(record, hr_mark.is_some())?,
        required_grade: grade(record)?,
        price_fen: price_fen(record, price_unit)?,
        anatomy: Anatomy::of(&part, &named),
        name,
        body_part,
        groups,
        hr_mark,
        covers,
        national_codes: Vec::new(),
    })
}

pub(super) fn write_item(out: &mut String, item: &Item, columns: usize) {
    let cells: [&str; COLUMNS.len()] = [
        &item.code,
        &item.name,
        &item.name_en,
        &item.aliases.join("|"),
        &item.modality,
        &item.body_part,
        item.laterality.name(),
        item.contrast.name(),
        &item.validity_days.to_string(),
        item.required_grade.chinese(),
        if item.hr_mark.is_some() { "yes" } else { "no" },
        &scope(item),
        &format!("{}.{:02}", item.price_fen / FEN_PER_YUAN, item.price_fen % FEN_PER_YUAN),
        &item.covers.join("|"),
        &Vec::from_iter(item.national_codes.iter().map(|it| it.join("+"))).join("|"),
    ];
    write_line(out, &cells[..columns]);
}

fn short_text(record: &Record, column: &str) -> Result<String, LineError> {
    let text = Some(record.text(column)).filter(|text| text.len() <= NAME_BYTES_MAX);
    text.ok_or_else(|| record.error(column, cause!("the text is longer than {} bytes; shorten it", NAME_BYTES_MAX)))
}

fn list(record: &Record, column: &str, limit: usize) -> Result<Vec<String>, LineError> {
    let fits = |list: &Vec<String>| list.len() <= limit && list.iter().all(|entry| entry.len() <= NAME_BYTES_MAX);
    Some(record.list(column)).filter(fits).ok_or_else(|| {
        record.error(column, cause!("the list is too long; keep to {} entries of {} bytes each", limit, NAME_BYTES_MAX))
    })
}

fn modality(record: &Record) -> Result<String, LineError> {
    let text = record.narrow("modality").to_ascii_uppercase();
    let is_code = is_identifier(&text, MODALITY_BYTES_MAX) && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let code = modality_code(&text).map(str::to_owned).or(is_code.then_some(text));
    code.ok_or_else(|| record.invalid("modality", "one modality, such as CT, MR, DX, MG or US"))
}

/// A blank cell takes the side from the item's name.
fn side(record: &Record, named: Side) -> Result<Side, LineError> {
    let side = match normalise(&record.text("laterality")).as_str() {
        "" => named,
        "none" | "no" | "na" | "n a" | "u" | "无" | "否" | "不分" | "不区分" | "不分侧" | "不适用" => {
            Side::None
        }
        "left" | "l" | "左" | "左侧" => Side::Left,
        "right" | "r" | "右" | "右侧" => Side::Right,
        "both" | "bilateral" | "b" | "双" | "双侧" | "两侧" | "左+右" => Side::Both,
        _ => return Err(record.invalid("laterality", "左, 右, 双侧 or 无 (left, right, both or none)")),
    };
    match side.excludes(named) && named.excludes(side) {
        true => Err(record.error("laterality", cause!("the name says {}; correct one of them", named.name()))),
        false => Ok(side),
    }
}

/// A blank cell takes the contrast from the item's name.
fn contrast(record: &Record, named: Option<Contrast>) -> Result<Contrast, LineError> {
    let text = record.text("contrast");
    let contrast = match normalise(&text).as_str() {
        "" => named.unwrap_or(Contrast::Plain),
        "plain" | "none" | "no" | "n" | "false" | "n a" | "无" | "否" | "不适用" => Contrast::Plain,
        "yes" | "y" | "true" | "有" | "是" => named.filter(|it| *it == Contrast::Both).unwrap_or(Contrast::Enhanced),
        "enhanced" => Contrast::Enhanced,
        "both" => Contrast::Both,
        _ => Some(Phrase::parse(&text).whole)
            .and_then(|clause| clause.contrast.filter(|_| clause.terms.iter().all(|term| term.is_known())))
            .ok_or_else(|| record.invalid("contrast", "平扫, 增强 or 平扫+增强 (plain, enhanced or both)"))?,
    };
    match named.filter(|named| (*named == Contrast::Plain) != (contrast == Contrast::Plain)) {
        Some(named) => Err(record.error("contrast", cause!("the name says {}; correct one of them", named.name()))),
        None => Ok(contrast),
    }
}

/// The whole and the fractional digits of an unsigned decimal number.
fn decimal(text: &str) -> Option<(u64, &str)> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()).then_some((whole.parse().ok()?, fraction))
}

fn validity_days(record: &Record, is_recognised: bool) -> Result<u16, LineError> {
    let text = record.narrow("validity_days").to_lowercase();
    if is_blank(&text) && !is_recognised {
        return Ok(0);
    }
    let units = ["天内", "日内", "天", "日", "days", "day", "d"];
    decimal(units.iter().find_map(|unit| text.strip_suffix(unit)).unwrap_or(&text).trim())
        .filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'))
        .and_then(|(days, _)| u16::try_from(days).ok())
        .filter(|days| *days <= VALIDITY_DAYS_MAX)
        .ok_or_else(|| record.invalid("validity_days", &cause!("a whole number of days up to {}", VALIDITY_DAYS_MAX)))
}

fn grade(record: &Record) -> Result<Grade, LineError> {
    let text = record.narrow("required_grade");
    if is_blank(&text) {
        return Ok(Grade::C);
    }
    let grade = text.trim_start_matches('≥').trim_end_matches("以上").trim_end_matches('及').parse().ok();
    grade.filter(|grade| *grade != Grade::D).ok_or_else(|| record.invalid("required_grade", "甲, 乙 or 丙 (A, B or C)"))
}

/// A scope is a label, or a list of the directory's groups.
fn groups(record: &Record) -> Result<Vec<String>, LineError> {
    if record.list("scope").iter().all(|it| group_name(it).is_none()) {
        return Ok(Vec::new());
    }
    let invalid = || record.invalid("scope", "either a label or groups, not both");
    list(record, "scope", GROUPS_MAX)?.iter().map(|it| group_name(it).ok_or_else(invalid)).collect()
}

fn scope(item: &Item) -> String {
    let label = item.hr_mark.as_deref().and_then(|mark| mark.strip_suffix("HR")).unwrap_or_default();
    if item.groups.is_empty() { label.to_owned() } else { item.groups.join("|") }
}

/// A table without the column `hr` lists recognised items only. In a table with it, a blank means no, unless the row
/// has a scope.
fn hr_mark(record: &Record, groups: &[String]) -> Result<Option<String>, LineError> {
    let (mark, scope) = (record.narrow("hr"), record.narrow("scope"));
    let scope = match mark.to_lowercase().as_str() {
        "no" | "n" | "false" | "0" | "否" | "不互认" | "无" | "×" => return Ok(None),
        "" if record.has("hr") && is_blank(&scope) => return Ok(None),
        "" | "yes" | "y" | "true" | "1" | "hr" | "是" | "互认" | "√" | "✓" => &scope,
        text if is_blank(text) => return Ok(None),
        text if text.ends_with("hr") && is_blank(&scope) => &mark,
        text if text.ends_with("hr") => &scope,
        _ => return Err(record.invalid("hr", "是 or 否 (yes or no)")),
    };
    if let [first, others @ ..] = groups {
        return Ok(Some(format!("{}{}HR", group_label(first), if others.is_empty() { "" } else { "等" })));
    }
    let mut scope = scope.as_str();
    while let Some(rest) = ["HR", "hr", " ", "-"].iter().find_map(|ending| scope.strip_suffix(ending)) {
        scope = rest;
    }
    let scope = match scope.to_lowercase().as_str() {
        "national" | "国家" | "国家级" => "全国",
        "province" | "provincial" | "省" | "省级" | "省内" | "全省" => "本省",
        "city" | "municipal" | "市" | "市级" | "市内" | "全市" => "本市",
        "alliance" | "联盟内" => "联盟",
        text if is_blank(text) => "联盟",
        _ if scope.len() <= SCOPE_BYTES_MAX => scope,
        _ => return Err(record.invalid("scope", "a short scope, such as 全国, 本省 or 联盟")),
    };
    Ok(Some(format!("{scope}HR")))
}

fn price_fen(record: &Record, unit: u64) -> Result<u64, LineError> {
    let text = record.narrow("price").to_lowercase();
    if is_blank(&text) {
        return Ok(0);
    }
    let number = ["¥", "￥", "rmb", "cny", "元", "/次", " "].iter().fold(text, |text, sign| text.replace(sign, ""));
    let has_whole_groups =
        number.split(',').skip(1).all(|group| group.split('.').next().is_some_and(|it| it.len() == 3));
    let fen = |(whole, fraction): (u64, &str)| {
        // Spreadsheets store 199.9 as 199.89999..., so round to the nearest fen.
        let thousandths: u64 = format!("{fraction:0<3.3}").parse().ok()?;
        whole.checked_mul(unit)?.checked_add((thousandths * unit + 500) / 1_000)
    };
    decimal(&number.replace(',', ""))
        .and_then(fen)
        .filter(|fen| has_whole_groups && *fen <= PRICE_FEN_MAX)
        .ok_or_else(|| record.invalid("price", "an amount from 0 to 1000000 yuan, such as 180.00"))
}
