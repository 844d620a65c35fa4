//! The federation's settings for consultations: deadlines, fees, critical findings and report templates.

use std::collections::BTreeMap;

use serde::Deserialize;
use strum::VariantNames;
use toml::Spanned;

use super::hosting::imaging_modality;
use super::{Duty, Service, Urgency, specialty};
use crate::LineError;
use crate::catalogue::table::{is_identifier, quoted};
use crate::cause::cause;
use crate::text::parse_toml;

/// Also supplies every key that another document leaves out.
pub const DEFAULT: &str = include_str!("../../data/consultation-settings.toml");
pub const CRITICAL_CODE_BYTES_MAX: usize = 32;
/// Critical findings, and templates.
const ENTRIES_MAX: usize = 100;
const KEYWORDS_MAX: usize = 64;
const NAME_CHARS_MAX: usize = 64;
const SECTION_CHARS_MAX: usize = 4_000;
const MINUTES_MAX: u32 = 30 * 24 * 60;
const FEE_YUAN_MAX: f64 = 1_000_000.0;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CriticalFinding {
    pub code: String,
    pub name: String,
    #[serde(default)]
    pub name_en: String,
    /// Other words for it in an impression.
    #[serde(default)]
    pub keywords: Vec<String>,
}

/// The starting text of a report. `___` is a blank to fill in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Template {
    pub name: String,
    pub name_en: String,
    /// A DICOM code; empty for any.
    pub modality: String,
    /// A canonical keyword; empty for any.
    pub specialty: String,
    pub findings: String,
    pub impression: String,
    pub advice: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The time within which a critical finding must be told.
    pub critical_minutes: u32,
    pub critical: Vec<CriticalFinding>,
    pub templates: Vec<Template>,
    // Each array is indexed by the position of the variant.
    service_minutes: [u32; Service::COUNT],
    urgency_minutes: [u32; Urgency::COUNT],
    answer_minutes: [u32; Urgency::COUNT],
    fees_fen: [[u64; Duty::COUNT]; Service::COUNT],
}

/// An enum whose variants are the keys of a TOML table.
trait Key: VariantNames {
    const COUNT: usize = Self::VARIANTS.len();

    fn position(text: &str, key: &Spanned<String>) -> Result<usize, LineError> {
        let cause = || cause!("unknown key {}; write one of {}", quoted(key.get_ref()), Self::VARIANTS.join(", "));
        let position = Self::VARIANTS.iter().position(|name| name == key.get_ref());
        position.ok_or_else(|| LineError::at(text, key.span().start, cause()))
    }
}

impl<T: VariantNames> Key for T {}

type Keyed<T> = BTreeMap<Spanned<String>, T>;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Written {
    critical_minutes: Option<Spanned<i64>>,
    report_minutes: Keyed<Spanned<i64>>,
    report_minutes_by_urgency: Keyed<Spanned<i64>>,
    answer_minutes: Keyed<Spanned<i64>>,
    fees: Keyed<Keyed<Spanned<f64>>>,
    critical: Option<Vec<Spanned<CriticalFinding>>>,
    template: Option<Vec<Spanned<Template>>>,
}

impl Settings {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        let unset = Self {
            critical_minutes: MINUTES_MAX,
            critical: Vec::new(),
            templates: Vec::new(),
            service_minutes: [MINUTES_MAX; Service::COUNT],
            urgency_minutes: [MINUTES_MAX; Urgency::COUNT],
            answer_minutes: [MINUTES_MAX; Urgency::COUNT],
            fees_fen: Default::default(),
        };
        unset.overlaid(DEFAULT)?.overlaid(text)
    }

    fn overlaid(mut self, text: &str) -> Result<Self, LineError> {
        let written: Written = parse_toml(text)?;
        if let Some(value) = &written.critical_minutes {
            self.critical_minutes = minutes(text, value)?;
        }
        for (service, value) in &written.report_minutes {
            self.service_minutes[Service::position(text, service)?] = minutes(text, value)?;
        }
        for (urgency, value) in &written.report_minutes_by_urgency {
            self.urgency_minutes[Urgency::position(text, urgency)?] = minutes(text, value)?;
        }
        for (urgency, value) in &written.answer_minutes {
            self.answer_minutes[Urgency::position(text, urgency)?] = minutes(text, value)?;
        }
        for (service, duties) in &written.fees {
            let fees = &mut self.fees_fen[Service::position(text, service)?];
            for (duty, value) in duties {
                fees[Duty::position(text, duty)?] = fen(text, value)?;
            }
        }
        if let Some(critical) = written.critical {
            self.critical = list(text, critical, CriticalFinding::checked)?;
        }
        if let Some(templates) = written.template {
            self.templates = list(text, templates, Template::checked)?;
        }
        Ok(self)
    }

    /// The time until the report is due.
    pub fn report_minutes(&self, service: Service, urgency: Urgency) -> u32 {
        self.service_minutes[service as usize].min(self.urgency_minutes[urgency as usize])
    }

    /// The time within which an expert must accept or decline.
    pub fn answer_minutes(&self, urgency: Urgency) -> u32 {
        self.answer_minutes[urgency as usize]
    }

    pub fn fee_fen(&self, service: Service, duty: Duty) -> u64 {
        self.fees_fen[service as usize][duty as usize]
    }

    /// Ignores case.
    pub fn critical_finding(&self, code: &str) -> Option<&CriticalFinding> {
        self.critical.iter().find(|it| it.code.eq_ignore_ascii_case(code.trim()))
    }
}

fn minutes(text: &str, value: &Spanned<i64>) -> Result<u32, LineError> {
    let minutes = u32::try_from(*value.get_ref()).ok().filter(|it| (1..=MINUTES_MAX).contains(it));
    minutes
        .ok_or_else(|| LineError::at(text, value.span().start, cause!("a limit must be 1 to {} minutes", MINUTES_MAX)))
}

fn fen(text: &str, yuan: &Spanned<f64>) -> Result<u64, LineError> {
    let fen = yuan.get_ref() * 100.0;
    match (0.0..=FEE_YUAN_MAX).contains(yuan.get_ref()) && (fen - fen.round()).abs() < 1e-6 {
        true => Ok(fen.round() as u64),
        false => Err(LineError::at(text, yuan.span().start, "a fee must be 0 to 1000000 yuan, in whole fen")),
    }
}

/// Checks each entry against those before it.
fn list<T>(text: &str, written: Vec<Spanned<T>>, check: fn(T, &[T]) -> Result<T, String>) -> Result<Vec<T>, LineError> {
    let mut all = Vec::new();
    for entry in written {
        let at = entry.span().start;
        if all.len() == ENTRIES_MAX {
            return Err(LineError::at(text, at, cause!("the list has more than {} entries; remove some", ENTRIES_MAX)));
        }
        all.push(check(entry.into_inner(), &all).map_err(|cause| LineError::at(text, at, cause))?);
    }
    Ok(all)
}

fn is_name(text: &str) -> bool {
    !text.trim().is_empty() && text.chars().count() <= NAME_CHARS_MAX && !text.contains(char::is_control)
}

fn check_names(name: &str, name_en: &str) -> Result<(), String> {
    match is_name(name) && (name_en.is_empty() || is_name(name_en)) {
        true => Ok(()),
        false => Err(cause!("name, and name_en if given, must be one line of 1 to {} characters", NAME_CHARS_MAX)),
    }
}

impl CriticalFinding {
    fn checked(self, earlier: &[Self]) -> Result<Self, String> {
        check_names(&self.name, &self.name_en)?;
        let cause = if !is_identifier(&self.code, CRITICAL_CODE_BYTES_MAX) {
            "a finding's code must have 1 to 32 ASCII letters, digits and . _ -"
        } else if earlier.iter().any(|it| it.code.eq_ignore_ascii_case(&self.code)) {
            "another finding has the same code; change one"
        } else if self.keywords.len() > KEYWORDS_MAX || !self.keywords.iter().all(|it| is_name(it)) {
            "a finding can have at most 64 keywords, each of 1 to 64 characters"
        } else {
            return Ok(self);
        };
        Err(cause.to_owned())
    }
}

impl Template {
    fn checked(mut self, earlier: &[Self]) -> Result<Self, String> {
        check_names(&self.name, &self.name_en)?;
        if earlier.iter().any(|it| it.name == self.name) {
            return Err("another template has the same name; change one".to_owned());
        }
        if [&self.findings, &self.impression, &self.advice].iter().any(|it| it.chars().count() > SECTION_CHARS_MAX) {
            return Err(cause!("a template's section has more than {} characters; shorten it", SECTION_CHARS_MAX));
        }
        if !self.modality.is_empty() {
            self.modality = imaging_modality(&self.modality)?;
        }
        if !self.specialty.is_empty() {
            self.specialty = specialty::canonical(&self.specialty).ok_or("a specialty must have 1 to 32 characters")?;
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lesser_limit_applies() {
        let settings = Settings::parse(DEFAULT).unwrap();
        for (service, expected) in [
            (Service::Emergency, [30, 30, 30]),
            (Service::PublicWelfare, [30, 120, 720]),
            (Service::Hosted, [30, 120, 240]),
            (Service::Difficult, [30, 120, 720]),
            (Service::Special, [30, 120, 720]),
        ] {
            let urgencies = [Urgency::Emergency, Urgency::Urgent, Urgency::Routine];
            assert_eq!(urgencies.map(|it| settings.report_minutes(service, it)), expected, "{service}");
            assert_eq!(urgencies.map(|it| settings.answer_minutes(it)), [5, 15, 60]);
        }
        assert_eq!((settings.critical_minutes, settings.critical.len(), settings.templates.len()), (10, 12, 6));
        assert_eq!(settings.critical_finding("Tamponade").map(|it| it.name.as_str()), Some("心脏压塞"));
    }

    #[test]
    fn a_key_that_is_left_out_keeps_its_default() {
        assert_eq!(Settings::parse(""), Settings::parse(DEFAULT));
        let settings =
            Settings::parse("template = []\nreport_minutes.hosted = 90\n[fees.hosted]\nwrite = 19.99").unwrap();
        let minutes = [Service::Hosted, Service::Special].map(|it| settings.report_minutes(it, Urgency::Routine));
        let fees = [Duty::Write, Duty::Audit].map(|it| settings.fee_fen(Service::Hosted, it));
        assert_eq!((minutes, fees), ([90, 720], [1_999, 1_000]));
        assert_eq!(settings.fee_fen(Service::PublicWelfare, Duty::Write), 0);
        assert_eq!((settings.critical.len(), settings.templates.len()), (12, 0));
    }

    #[test]
    fn an_error_names_its_line() {
        let finding = "[[critical]]\ncode = \"a\"\nname = \"甲\"\n";
        let many = String::from_iter((0..=ENTRIES_MAX).map(|it| format!("[[template]]\nname = \"{it}\"\n")));
        for (text, line, cause) in [
            ("\ncritical_minute = 5", 2, "unknown field"),
            ("critical_minutes = 0", 1, "1 to 43200 minutes"),
            ("[answer_minutes]\nurgent = -1", 2, "1 to 43200 minutes"),
            ("[report_minutes]\nurgent = 5", 2, "unknown key \"urgent\""),
            ("\n[fees.hostd]", 2, "unknown key"),
            ("[fees.hosted]\nread = 1", 2, "write, audit, advise"),
            ("[fees.hosted]\nwrite = 1000000.01", 2, "0 to 1000000 yuan"),
            ("[fees.hosted]\nwrite = 0.001", 2, "whole fen"),
            ("[fees.hosted]\nwrite = nan", 2, "0 to 1000000 yuan"),
            (&finding.repeat(2), 4, "same code"),
            (&finding.replace("\"a\"", "\"甲\""), 1, "ASCII"),
            (&format!("{finding}keywords = [\" \"]"), 1, "keywords"),
            ("[[template]]\nmodality = \"CT\"", 1, "name"),
            ("[[template]]\nname = \"a\"\nmodality = \"CTT\"", 1, "not an imaging modality"),
            (&many, 201, "more than 100"),
        ] {
            let error = Settings::parse(text).expect_err(cause);
            assert!(error.line == line && error.cause.contains(cause), "{text}: {error}");
        }
    }
}
