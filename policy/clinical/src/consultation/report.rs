//! Checks a report for plain errors before it is signed. The checks match words, so they warn and never refuse.

mod assertion;
mod body_part;
mod categories;
pub mod data;
pub(crate) mod gist;
mod lexicon;
mod outcome;
pub(crate) mod quote;
pub(crate) mod raised;
mod remains;
mod resolution;
mod sides;
mod statements;
#[cfg(test)]
mod tests;
mod wording;

use std::sync::LazyLock;

use strum::IntoStaticStr;

use self::assertion::{Status, statuses};
use self::lexicon::{Lexicon, fold, is_whole_word};
pub use self::outcome::{is_positive, is_same_impression};
use self::statements::Section;
use super::settings::CriticalFinding;

pub const WARNINGS_MAX: usize = 20;
const BLANK: &str = "___";

#[derive(Clone, Copy)]
pub struct Text<'a> {
    pub findings: &'a str,
    pub impression: &'a str,
    pub advice: &'a str,
}

#[derive(Clone, Copy)]
pub struct Subject<'a> {
    /// As in DICOM: `M`, `F` or anything else.
    pub sex: &'a str,
    /// The study description.
    pub description: &'a str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Kind {
    /// Left and right disagree.
    Side,
    /// An organ that the patient's sex excludes.
    Sex,
    /// A blank is not filled in, or a normal statement or a RADS category contradicts a finding.
    Template,
    /// The impression asserts a critical finding.
    Critical,
    /// The report is about another body part than the study.
    BodyPart,
}

#[derive(Clone, PartialEq, Eq)]
pub struct Warning {
    pub kind: Kind,
    pub message: String,
    pub message_zh: String,
}

/// The messages tell of a patient's findings.
impl std::fmt::Debug for Warning {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Warning").field("kind", &self.kind).finish_non_exhaustive()
    }
}

/// The sex that has the organ, and its words, of which the first two are its names.
const SEX_ORGANS: [(&str, &str); 11] = [
    ("F", "uterus|子宫|宫颈|宫腔|宫体|uterine|endometrium|endometrial"),
    ("F", "ovary|卵巢|ovaries|ovarian"),
    ("F", "fallopian tube|输卵管|fallopian"),
    ("F", "vagina|阴道|vaginal"),
    ("M", "prostate|前列腺|prostatic"),
    ("M", "seminal vesicle|精囊|seminal vesicles"),
    ("M", "testis|睾丸|testes|testicle|testicles|testicular"),
    ("M", "epididymis|附睾"),
    ("M", "scrotum|阴囊|scrotal"),
    ("M", "penis|阴茎|penile"),
    ("", "前列腺素|前列腺特异|prostate-specific|prostate specific"),
];

/// Critical findings come first, so that the limit does not drop them for lesser warnings.
pub fn check(report: &Text<'_>, subject: &Subject<'_>, critical: &[CriticalFinding]) -> Vec<Warning> {
    let [findings, impression, advice] = [report.findings, report.impression, report.advice].map(fold);
    let folded = Text { findings: &findings, impression: &impression, advice: &advice };
    let described = Section::read(report.findings, &findings);
    let concluded = Section::read(report.impression, &impression);
    let mut warnings = critical_findings(&impression, critical);
    warnings.extend(sides::check(&described, &concluded, subject.description));
    warnings.extend(excluded_organs(&folded, subject.sex));
    warnings.extend(blanks(&folded));
    warnings.extend(categories::check(&folded));
    warnings.extend(remains::check(&described, &concluded));
    warnings.extend(body_part::check(&folded, subject.description, remains::is_verdict));
    warnings.truncate(WARNINGS_MAX);
    warnings
}

fn critical_findings(impression: &str, critical: &[CriticalFinding]) -> Vec<Warning> {
    let statuses = statuses(impression);
    let is_asserted = |keyword: &String| {
        let keyword = fold(keyword.trim());
        let is_hit = |at: usize| {
            let end = at + keyword.len();
            let end = end + usize::from(keyword.is_ascii() && impression[end..].starts_with('s'));
            statuses[at] == Status::Asserted && is_whole_word(impression, at..end)
        };
        !keyword.is_empty() && impression.match_indices(&keyword).any(|(at, _)| is_hit(at))
    };
    let warning = |it: &CriticalFinding| Warning {
        kind: Kind::Critical,
        message: format!(
            "the impression names a critical finding ({}); report it as one if it is present",
            if it.name_en.is_empty() { &it.name } else { &it.name_en }
        ),
        message_zh: format!("诊断意见涉及危急值（{}），如属实请按危急值上报", it.name),
    };
    let is_named = |it: &&CriticalFinding| {
        it.keywords.iter().chain([&it.name, &it.name_en]).any(is_asserted)
            || wording::asserts(&it.code, impression, &statuses)
    };
    critical.iter().filter(is_named).map(warning).collect()
}

/// A negated mention counts too, because "the prostate is not enlarged" is the usual remnant of a wrong template.
fn excluded_organs(report: &Text<'_>, sex: &str) -> Vec<Warning> {
    static ORGANS: LazyLock<Lexicon<usize>> =
        LazyLock::new(|| Lexicon::new(SEX_ORGANS.iter().map(|it| it.1).enumerate()));
    let (excluded, sex, sex_zh) = match sex.trim() {
        "M" | "m" => ("F", "male", "男"),
        "F" | "f" => ("M", "female", "女"),
        _ => return Vec::new(),
    };
    let mentions = [report.findings, report.impression, report.advice].into_iter().flat_map(|text| ORGANS.scan(text));
    let organs = std::collections::BTreeSet::from_iter(mentions.map(|(_, organ)| organ));
    let warning = |(_, words): (&str, &str)| {
        let (organ, organ_zh) = lexicon::names(words);
        Warning {
            kind: Kind::Sex,
            message: format!(
                "the report mentions the {organ}, but the patient is {sex}; check the patient and the text"
            ),
            message_zh: format!("患者为{sex_zh}性，报告中却提到{organ_zh}，请核对患者和报告内容"),
        }
    };
    organs.into_iter().map(|at| SEX_ORGANS[at]).filter(|it| it.0 == excluded).map(warning).collect()
}

fn blanks(report: &Text<'_>) -> impl Iterator<Item = Warning> {
    let sections = [
        (report.findings, "findings", "影像所见"),
        (report.impression, "impression", "诊断意见"),
        (report.advice, "advice", "建议"),
    ];
    // A line of nothing but a long run of underscores is a rule, not a blank.
    let is_rule = |line: &str| line.len() >= 10 && line.bytes().all(|byte| byte == b'_');
    sections.into_iter().filter_map(move |(text, section, section_zh)| {
        let blank = text.lines().filter(|line| !is_rule(line.trim())).find_map(blank_in)?;
        Some(Warning {
            kind: Kind::Template,
            message: format!("a blank ({blank}) is left in the {section}; fill it in or remove it"),
            message_zh: format!("{section_zh}中留有模板空白（{blank}），请填写或删除"),
        })
    })
}

/// A template's blank or field, or what writers type in place of a value. 46,XX is a karyotype.
fn blank_in(line: &str) -> Option<&'static str> {
    let has_field = line.split_once('{').is_some_and(|(_, rest)| rest.contains('}'));
    let line = line.replace("46,xx", "");
    [BLANK, "xx", "××"].into_iter().find(|it| line.contains(it)).or(has_field.then_some("{…}"))
}
