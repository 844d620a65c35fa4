//! Renders an issued consultation report as a printable page, a PDF, a FHIR resource and a DICOM structured report.

pub mod fhir;
mod fonts;
pub(crate) mod monthly;
mod page;
mod pdf;
#[cfg(test)]
mod tests;

use tessera_clinical::consultation::{Service, Title};
use tessera_clinical::layout::with_bars;
use time::macros::format_description;
use time::{Date, OffsetDateTime, Time, UtcOffset};

pub(crate) use fonts::installed_fonts;
pub use fonts::rare_font;
pub use page::PAGE_POLICY;
pub(crate) use page::markup;
pub use pdf::{FilmCode, transcript};

use tessera_dicom::charset::name_groups;
use tessera_dicom::correction::age_at;
use tessera_dicom::facts::DicomDate;
use tessera_dicom::report::Signed;
use tessera_site::internal::WITHDRAWN_SINCE;

const TITLE: &str = "远程影像会诊报告";
const CRITICAL: &str = "危急值记录";
const SIGNATURE_KIND: &str = "签名方式";
/// Responsibility stays with the requester (R-E8).
const ADVICE_NOTE: &str = "远程会诊意见仅供临床参考，诊断与治疗的决定及责任由申请会诊的医疗机构承担。";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Preliminary,
    Final,
    Corrected,
}

#[derive(Clone)]
pub struct Signer {
    pub name: String,
    pub title: Option<Title>,
    pub site_name: String,
}

/// One version of a case's report. It holds personal data, so there is no `Debug`.
#[derive(Clone)]
pub struct Issued {
    pub case: String,
    /// The case's short number.
    pub number: String,
    /// The requesting hospital's own staff wrote and signed it.
    pub is_in_house: bool,
    pub version: u32,
    pub status: Status,
    pub is_superseded: bool,
    /// The study was corrected or withdrawn after this report.
    pub is_study_changed: bool,
    /// The study is another patient's, so the report is void.
    pub is_moved: bool,
    /// The patient's identity in the study is under review.
    pub is_in_doubt: bool,
    pub is_withdrawn: bool,
    pub service: Service,
    /// The requesting hospital.
    pub requester_name: String,
    pub requested_by: String,
    pub department: String,
    /// A DICOM PN value.
    pub patient_name: String,
    pub patient_id: String,
    pub issuer: String,
    pub sex: String,
    /// A DICOM DA value. An invalid one is left out.
    pub birth_date: String,
    pub study_uid: String,
    pub study_date: String,
    /// A DICOM TM value. Only the requester's node knows it.
    pub study_time: String,
    pub study_description: String,
    pub modality: String,
    pub accession: String,
    pub question: String,
    pub history: String,
    pub findings: String,
    pub impression: String,
    pub advice: String,
    /// The critical findings that were raised before this version, each with its time.
    pub critical: Vec<(String, u64)>,
    pub correction_reason: String,
    pub author: Signer,
    pub signer: Option<Signer>,
    /// The kind of signature, in words, if there is a signer. A note on skipped version numbers may follow.
    pub signature: String,
    pub panel: Vec<Signer>,
    pub time_ms: u64,
    pub utc_offset_hours: i8,
}

/// A warning that must be seen before the report's text.
struct Notice {
    code: &'static str,
    heading: &'static str,
    text: &'static str,
}

impl Issued {
    /// The content of the structured report. It is filed as verified, so this is only for a report with a `signer`.
    pub fn signed(&self, predecessor: Option<(String, String)>) -> Signed {
        let signer = self.signer.as_ref();
        Signed {
            // A filed report cannot change when the doubt ends.
            title: self.title() + if self.is_in_doubt { "（签发时患者身份待核实）" } else { "" },
            author: self.author.name.clone(),
            verifier: signer.map(|signer| signer.name.clone()).unwrap_or_default(),
            organisation: signer.map(|signer| signer.site_name.clone()).unwrap_or_default(),
            author_organisation: self.author.site_name.clone(),
            time: self.local_minute(),
            utc_offset_hours: self.offset().whole_hours(),
            history: self.history.clone(),
            question: self.question.clone(),
            findings: self.findings.clone(),
            impression: self.impression.clone(),
            advice: self.advice.clone(),
            critical: self.critical_lines(),
            panel: self.panel.iter().map(Signer::describe).collect(),
            correction_reason: self.correction_reason.clone(),
            predecessor,
        }
    }

    fn advice_note(&self) -> &'static str {
        if self.is_in_house { "本报告仅供临床医师参考。" } else { ADVICE_NOTE }
    }

    /// The title without the status.
    fn kind(&self) -> &'static str {
        if self.is_in_house { "影像诊断报告" } else { TITLE }
    }

    fn title(&self) -> String {
        let title = self.kind();
        match self.status {
            _ if self.is_moved => format!("{title}（作废）"),
            Status::Preliminary => format!("{title}（初步）"),
            Status::Final => title.to_owned(),
            Status::Corrected => format!("{title}（更正）"),
        }
    }

    /// Whether a critical finding was withdrawn after signing. The struct is released, so this has no field of its own.
    fn has_withdrawn_finding(&self) -> bool {
        self.critical.iter().any(|(line, _)| line == WITHDRAWN_SINCE)
    }

    /// The notices that apply, the gravest first.
    fn notices(&self) -> Vec<Notice> {
        let all = [
            (self.is_moved, "wrong-patient", "报告已作废", "该检查不属于此患者，请勿作为诊疗依据。"),
            (self.is_withdrawn, "withdrawn", "报告已撤回", "本报告已撤回，请勿作为诊疗依据。"),
            (self.is_in_doubt, "identity-in-doubt", "患者身份待核实", "图像可能不属于该患者，使用前请核对。"),
            (
                self.has_withdrawn_finding(),
                "finding-withdrawn",
                "危急值已撤回",
                "本报告签发后，该检查有危急值已撤回或经复核否定，请向检查医院核实。",
            ),
            (self.is_superseded, "superseded", "已被取代", "本报告已有新版本，请勿作为诊疗依据。"),
            (
                self.is_study_changed,
                "study-changed",
                "检查已变更",
                "本报告出具后，检查已被更正或撤回，请核对患者和影像。",
            ),
            (self.status == Status::Preliminary, "preliminary", "初步报告", "尚未审核签发，以正式报告为准。"),
            (self.status == Status::Corrected, "corrected", "更正报告", "本报告取代此前的版本。"),
        ];
        all.into_iter()
            .filter_map(|(applies, code, heading, text)| applies.then_some(Notice { code, heading, text }))
            .collect()
    }

    fn critical_lines(&self) -> String {
        let raised = self.critical.iter().map(|(text, at_ms)| format!("{} {text}", self.minute_at(*at_ms)));
        Vec::from_iter(raised).join("\n")
    }

    /// Heading and text of the sections that are not blank.
    fn sections(&self) -> impl Iterator<Item = (&'static str, String)> {
        let critical = self.critical_lines();
        let all = [
            ("更正说明", &self.correction_reason),
            (CRITICAL, &critical),
            ("病史", &self.history),
            (if self.is_in_house { "检查目的" } else { "会诊目的" }, &self.question),
            ("影像所见", &self.findings),
            ("诊断意见", &self.impression),
            ("建议", &self.advice),
        ];
        all.map(|(heading, text)| (heading, plain(text))).into_iter().filter(|(_, text)| !text.is_empty())
    }

    /// Role and description of everyone who answers for the report.
    fn signatures(&self) -> Vec<(&'static str, String)> {
        let mut lines = vec![("报告医师", self.author.describe())];
        lines.push(("审核医师", self.signer.as_ref().map_or_else(|| "未审核".to_owned(), Signer::describe)));
        lines.extend(self.panel.iter().map(|member| ("会诊专家", member.describe())));
        let kind = if self.is_moved || self.is_withdrawn { "原签名不再适用" } else { self.signature.as_str() };
        lines.extend((!self.signature.is_empty()).then(|| (SIGNATURE_KIND, kind.to_owned())));
        lines
    }

    fn offset(&self) -> UtcOffset {
        UtcOffset::from_hms(self.utc_offset_hours.clamp(-12, 14), 0, 0).unwrap_or(UtcOffset::UTC)
    }

    fn local_time(&self, time_ms: u64) -> Option<OffsetDateTime> {
        let time = OffsetDateTime::from_unix_timestamp(i64::try_from(time_ms / 1000).ok()?).ok()?;
        time.checked_to_offset(self.offset())
    }

    fn local_minute(&self) -> String {
        self.minute_at(self.time_ms)
    }

    /// `YYYY-MM-DD HH:MM`, or empty for a time after the year 9999.
    fn minute_at(&self, time_ms: u64) -> String {
        let format = format_description!("[year]-[month]-[day] [hour]:[minute]");
        self.local_time(time_ms).and_then(|time| time.format(format).ok()).unwrap_or_default()
    }

    /// At the examination; empty if it is not known.
    fn age(&self) -> String {
        let [born, examined] = [&self.birth_date, &self.study_date].map(|it| iso_date(it).replace('-', ""));
        match age_at(&born, &examined).unwrap_or_default().trim_start_matches('0') {
            "D" => "出生当天".to_owned(),
            age => age.replace('Y', "岁").replace('M', "个月").replace('D', "天"),
        }
    }

    /// The examination's date, with its time if that is known.
    fn examined(&self) -> String {
        let (date, digits) = (iso_date(&self.study_date), self.study_time.trim().replace(':', ""));
        match digits.get(..4).and_then(|it| Time::parse(it, format_description!("[hour][minute]")).ok()) {
            Some(time) if !date.is_empty() => format!("{date} {:02}:{:02}", time.hour(), time.minute()),
            _ => date,
        }
    }

    /// The patient's name for display, in ideographs if it has them.
    fn patient_display_name(&self) -> String {
        let [alphabetic, ideographic, phonetic] = name_groups(&self.patient_name);
        let group = [ideographic, alphabetic, phonetic].into_iter().find(|it| !it.trim_matches(['^', ' ']).is_empty());
        let parts: Vec<&str> = group.unwrap_or_default().split('^').filter(|part| !part.is_empty()).collect();
        let is_ideographic = parts.iter().all(|part| part.chars().all(|it| it >= '\u{2E80}'));
        parts.join(if is_ideographic { "" } else { " " })
    }

    /// The patient's sex as a FHIR code and in Chinese; empty if it is not known.
    fn gender(&self) -> (&'static str, &'static str) {
        match self.sex.trim() {
            "M" | "m" | "男" => ("male", "男"),
            "F" | "f" | "女" => ("female", "女"),
            "O" | "o" => ("other", "其他"),
            _ => ("", ""),
        }
    }
}

impl Signer {
    fn title_name(&self) -> &'static str {
        self.title.map_or("", |title| match title {
            Title::Trainee => "实习/规培医师",
            Title::Resident => "住院医师",
            Title::Attending => "主治医师",
            Title::AssociateChief => "副主任医师",
            Title::Chief => "主任医师",
        })
    }

    fn describe(&self) -> String {
        let parts = [self.name.trim(), self.title_name(), self.site_name.trim()];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }
}

/// A DICOM date as `YYYY-MM-DD`; empty if it is not a day of the calendar.
pub fn iso_date(text: &str) -> String {
    let compact = DicomDate::parse(text).map(|date| date.to_string()).unwrap_or_default();
    let date = Date::parse(&compact, format_description!("[year][month][day]")).ok();
    date.filter(|date| date.year() > 0).map(|date| date.to_string()).unwrap_or_default()
}

/// Text with `\n` as its only control character, and bars in its tables. Marks that reorder text, and so can disguise
/// it, become visible.
fn plain(text: &str) -> String {
    let text =
        with_bars(text).replace(|it| matches!(it, '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}'), "\u{FFFD}");
    text.trim_end().trim_start_matches('\n').to_owned()
}
