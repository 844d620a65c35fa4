//! Reads a roster's cells as a personnel office writes them.

use super::{Certificate, DutyHours, Expert};
use crate::LineError;
use crate::accreditation::date;
use crate::catalogue::table::{Column, Record, is_blank, quoted};
use crate::cause::cause;
use crate::consultation::{HospitalLevel, Title, specialty};
use crate::mapping::normalise;

const USER_CHARS_MAX: usize = 64;
const NAME_CHARS_MAX: usize = 64;
const CAPACITY_MAX: u32 = 200;
/// Applies if the roster has no such column.
const CAPACITY_DEFAULT: u32 = 10;
const RANKED: [&str; 3] = ["specialty_1", "specialty_2", "specialty_3"];

/// How many of the columns the canonical text has.
pub(super) const WRITTEN_COLUMNS: usize = 12;
pub(crate) const COLUMNS: [Column; 16] = [
    Column::required(
        "user",
        "账号|帐号|登录账号|登录名|用户名|工号|医师工号|医生工号|职工号|员工号|员工编号|user id|user name|account|\
         login|staff number|staff id",
    ),
    Column::required("name", "姓名|专家姓名|医师姓名|医生姓名|专家|full name"),
    Column::required("title", "职称|专业技术职称|技术职称|专业技术职务|professional title"),
    Column::required("level", "医院层级|机构层级|行政层级|层级|hospital level"),
    Column::required("hospital_grade", "医院等级|机构等级|医院等次|医院级别|等级|grade"),
    Column::required(
        "licence",
        "执业证有效期|执业证有效期至|执业证书有效期|医师执业证有效期|执业有效期|执业证到期日|执业证|license|\
         licence expiry|license expiry",
    ),
    Column::optional(
        "ct_certificate",
        "CT上岗证有效期|CT上岗证有效期至|CT证有效期|CT上岗证|CT医师上岗证|CT证|ct certificate expiry|ct",
    ),
    Column::optional(
        "mr_certificate",
        "MR上岗证有效期|MRI上岗证有效期|MR上岗证有效期至|MRI上岗证有效期至|磁共振上岗证有效期|MR证有效期|MR上岗证|\
         MRI上岗证|磁共振上岗证|MR医师上岗证|MRI医师上岗证|MR证|MRI证|mr certificate expiry|mri certificate|mr|mri",
    ),
    Column::optional("specialties", "亚专业|专业方向|专业关键词|擅长专业|专业|专长|specialty|specialities|speciality"),
    Column::optional(
        "duty_hours",
        "值班时间|值班时段|会诊时间|出诊时间|在线时间|工作时间|排班|hours|duty|working hours",
    ),
    Column::optional("capacity", "容量|接诊容量|在办上限|接诊上限|open readings"),
    Column::optional("outstanding", "优秀|是否优秀|优秀副主任医师|优秀专家|is outstanding"),
    Column::optional(RANKED[0], "专业1|专业一|第一专业|第1专业|亚专业1|专业方向1|first specialty"),
    Column::optional(RANKED[1], "专业2|专业二|第二专业|第2专业|亚专业2|专业方向2|second specialty"),
    Column::optional(RANKED[2], "专业3|专业三|第三专业|第3专业|亚专业3|专业方向3|third specialty"),
    Column::optional("site", "机构编码|site id|机构代码|机构ID|医院编码|医院代码|站点"),
];

// Words are normalised and written without blanks. 主任 alone is a post, not a title.
const TITLES: [(Title, &str); 5] = [
    (Title::Trainee, "trainee intern 实习 实习医师 实习医生 见习医师 规培 规培生 规培医师"),
    (Title::Resident, "resident residentphysician 住院医师 住院医 医师"),
    (Title::Attending, "attending attendingphysician 主治医师 主治医生 主治 中级"),
    (Title::AssociateChief, "associatechief associatechiefphysician deputychiefphysician 副主任医师 副高 副高级"),
    (Title::Chief, "chief chiefphysician 主任医师 正高 正高级"),
];
const ACADEMIC_TITLES: &str = "教授 副教授 讲师 研究员 副研究员 博导 硕导 博士生导师 硕士生导师 professor";
const LEVELS: [(HospitalLevel, &str); 4] = [
    (HospitalLevel::Township, "township town community 乡 镇 乡镇 乡级 镇级 乡镇级 乡镇卫生院 卫生院 社区"),
    (HospitalLevel::County, "county district 县 县级 区级 区县 县区 区县级 县区级 县级市 县属"),
    (HospitalLevel::City, "city municipal 市 市级 地市 地市级 地级 地级市 州级 市属"),
    (HospitalLevel::Province, "province provincial 省 省级 省属 省部级 自治区级"),
];
const GRADES: [(&str, &str); 10] = [
    ("3A", "3a 三甲 三级甲等 3甲 3级甲等"),
    ("3B", "3b 三乙 三级乙等 3乙 3级乙等"),
    ("3C", "3c 三丙 三级丙等 3丙 3级丙等"),
    ("2A", "2a 二甲 二级甲等 2甲 2级甲等"),
    ("2B", "2b 二乙 二级乙等 2乙 2级乙等"),
    ("2C", "2c 二丙 二级丙等 2丙 2级丙等"),
    ("1A", "1a 一甲 一级甲等 1甲 1级甲等"),
    ("1B", "1b 一乙 一级乙等 1乙 1级乙等"),
    ("1C", "1c 一丙 一级丙等 1丙 1级丙等"),
    ("none", "none ungraded 无 无等级 未定级 未定等 未评级 未评等 未评 三级未定等 二级未定等 一级未定等"),
];
const PERMANENT: &str = "permanent 长期 长期有效 永久 永久有效 终身 终身有效";
const YES: &str = "yes y true 1 是 有 √ ✓ ✔";
const NO: &str = "no n false 0 none 否 无 × ✗";

/// The rules of `tessera_policy::UserId`.
pub(in crate::consultation) fn is_user(text: &str) -> bool {
    (1..=USER_CHARS_MAX).contains(&text.chars().count())
        && text.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '_' | '-' | '@'))
}

fn is_among(words: &str, word: &str) -> bool {
    words.split(' ').any(|it| it == word)
}

fn look_up<T: Copy>(table: &[(T, &str)], text: &str) -> Option<T> {
    let key = normalise(text).replace(' ', "");
    table.iter().find(|(_, words)| is_among(words, key.trim_end_matches("医院"))).map(|(value, _)| *value)
}

pub(super) fn expert(record: &Record) -> Result<Expert, LineError> {
    let (user, name) = (record.narrow("user"), record.text("name"));
    if !is_user(&user) || is_blank(&user) {
        return Err(record.invalid("user", "the account name: 1 to 64 letters, digits and . _ - @"));
    }
    if is_blank(&name) || name.chars().count() > NAME_CHARS_MAX || name.contains('\\') {
        return Err(record.invalid("name", "a name of at most 64 characters without a backslash"));
    }
    let levels = "township (乡镇), county (县级), city (市级) or province (省级)";
    Ok(Expert {
        line: record.line(),
        user,
        name,
        title: title(record)?,
        level: look_up(&LEVELS, &record.text("level")).ok_or_else(|| record.invalid("level", levels))?,
        hospital_grade: look_up(&GRADES, &record.text("hospital_grade"))
            .ok_or_else(|| record.invalid("hospital_grade", "a grade from 3A (三甲) to 1C, or none (未定级)"))?
            .to_owned(),
        licence: validity(record, "licence")?,
        ct: device_certificate(record, "ct_certificate")?,
        mr: device_certificate(record, "mr_certificate")?,
        specialties: specialties(record)?,
        hours: DutyHours::parse(&record.narrow("duty_hours")).map_err(|it| record.invalid("duty_hours", it))?,
        capacity: capacity(record)?,
        is_outstanding: is_outstanding(record)?,
    })
}

fn title(record: &Record) -> Result<Title, LineError> {
    let text = record.narrow("title").to_lowercase();
    let parts = text.split(['/', ',', ';', '、', '(', ')']).map(str::trim);
    let clinical: Vec<_> = parts.filter(|it| !it.is_empty() && !is_among(ACADEMIC_TITLES, it)).collect();
    let expected =
        "trainee, resident (住院医师), attending (主治医师), associate-chief (副主任医师) or chief (主任医师)";
    match clinical[..] {
        [only] => look_up(&TITLES, only),
        _ => None,
    }
    .ok_or_else(|| record.invalid("title", expected))
}

fn validity(record: &Record, column: &str) -> Result<Certificate, LineError> {
    let text = record.narrow(column).to_lowercase();
    if is_among(PERMANENT, &text) {
        return Ok(Certificate::Permanent);
    }
    // The date reader ignores what follows a blank, and would take a period's first day for its last.
    let is_period = text.split_once(' ').is_some_and(|(_, rest)| !rest.chars().all(|c| "0123456789:".contains(c)))
        || text.split(|c: char| !c.is_ascii_digit()).filter(|digits| digits.len() >= 4).count() > 1;
    match date(record, column) {
        Ok(Some(last)) if !is_period => Ok(Certificate::Until(last)),
        _ => Err(record.invalid(column, "the last valid day, such as 2030-12-31, or permanent (长期)")),
    }
}

fn device_certificate(record: &Record, column: &str) -> Result<Certificate, LineError> {
    match record.narrow(column).to_lowercase() {
        text if is_blank(&text) || is_among(NO, &text) => Ok(Certificate::None),
        text if is_among(YES, &text) => Ok(Certificate::Permanent),
        _ => validity(record, column),
    }
}

/// The distinct canonical keywords of one cell. A slash also separates them, and in Chinese so does a blank.
fn keywords(record: &Record, column: &str) -> Result<Vec<String>, LineError> {
    let mut all = Vec::new();
    for entry in record.list(column) {
        let words = entry.split(|c| matches!(c, '/' | '／') || (c == ' ' && !entry.is_ascii()));
        for word in words.map(str::trim).filter(|it| !is_blank(it) && !is_among(NO, it)) {
            let cause = || cause!("{} is not a keyword; write 1 to 32 letters or digits", quoted(word));
            let keyword = specialty::canonical(word).ok_or_else(|| record.error(column, cause()))?;
            if !all.contains(&keyword) {
                all.push(keyword);
            }
            if all.len() > RANKED.len() {
                return Err(record.error(column, "there are more than three specialties; keep the strongest three"));
            }
        }
    }
    Ok(all)
}

fn specialties(record: &Record) -> Result<Vec<String>, LineError> {
    let (listed, mut ranked) = (keywords(record, "specialties")?, Vec::new());
    for (rank, column) in RANKED.into_iter().enumerate() {
        let cause = match &keywords(record, column)?[..] {
            [] => continue,
            [_, _, ..] => "the cell has several specialties; write one in each column",
            _ if !listed.is_empty() => "the column specialties (专业) is also filled in; use one of the two forms",
            _ if ranked.len() < rank => "a higher rank is empty; fill in the columns in order",
            [only] if ranked.contains(only) => "a higher rank has the same specialty; remove one",
            [only] => {
                ranked.push(only.clone());
                continue;
            }
        };
        return Err(record.error(column, cause));
    }
    let column = if record.has(RANKED[0]) { RANKED[0] } else { "specialties" };
    match [listed, ranked].concat() {
        all if all.is_empty() => Err(record.invalid(column, "one to three specialties (专业), such as chest;neuro")),
        all => Ok(all),
    }
}

fn capacity(record: &Record) -> Result<u32, LineError> {
    if !record.has("capacity") {
        return Ok(CAPACITY_DEFAULT);
    }
    let text = record.narrow("capacity");
    let number = text.trim_end_matches(['例', '份', ' ']);
    let count = number.strip_suffix(".0").unwrap_or(number).parse().ok().filter(|it| *it <= CAPACITY_MAX);
    count.ok_or_else(|| record.invalid("capacity", "a number of open readings from 0 to 200"))
}

fn is_outstanding(record: &Record) -> Result<bool, LineError> {
    match record.narrow("outstanding").to_lowercase() {
        text if is_blank(&text) || is_among(NO, &text) => Ok(false),
        text if is_among(YES, &text) || text == "优秀" => Ok(true),
        _ => Err(record.invalid("outstanding", "yes (是) or no (否)")),
    }
}
