//! A site's standing arrangements for hosted reading (托管).

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr};
use toml::Spanned;

use super::roster::is_user;
use crate::LineError;
use crate::catalogue::modality_code;
use crate::catalogue::table::quoted;
use crate::cause::cause;
use crate::text::parse_toml;

/// Explains the keys, and has no entry.
pub const DEFAULT: &str = include_str!("../../data/hosting.toml");
pub const ENTRIES_MAX: usize = 32;
const IMAGING_MODALITIES: &str = "BMD CR CT DX ECG ES GM IO IVOCT IVUS MG MR NM OCT OP OPT OT PT PX RF RG SM US XA XC";
/// These hold nothing to read.
const DOCUMENT_MODALITIES: [&str; 4] = ["SR", "DOC", "KO", "PR"];

/// Whole (全托管) or half (半托管) hosting. The order of variants is part of the wire and disk formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case", ascii_case_insensitive)]
pub enum Mode {
    Whole,
    Half,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The site ID of the reading hospital.
    pub provider: String,
    pub mode: Mode,
    /// DICOM codes; empty for all. DX also covers CR.
    #[serde(default)]
    pub modalities: Vec<String>,
    /// The user name of the requesting physician.
    pub responsible: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosting {
    pub entries: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    #[serde(default)]
    hosting: Vec<Spanned<Entry>>,
    prefer_groups: Option<Vec<String>>,
}

/// The DICOM code of an imaging modality, from the code or a common name.
pub(super) fn imaging_modality(text: &str) -> Result<String, String> {
    let code = IMAGING_MODALITIES.split(' ').find(|it| it.eq_ignore_ascii_case(text.trim()));
    let cause = || cause!("{} is not an imaging modality; write a DICOM code such as CT, MR or DX", quoted(text));
    code.or_else(|| modality_code(text)).map(str::to_owned).ok_or_else(cause)
}

/// The rules of `tessera_policy::SiteId`.
fn is_site(text: &str) -> bool {
    (2..=32).contains(&text.len())
        && text.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '-'))
        && text.trim_matches('-') == text
}

impl Entry {
    fn checked(self) -> Result<Self, String> {
        if !is_site(&self.provider) {
            return Err("provider is not a site ID; write 2 to 32 lower-case letters, digits and inner hyphens".into());
        }
        if !is_user(&self.responsible) {
            return Err("responsible is not a user name; write 1 to 64 letters, digits and . _ - @".into());
        }
        let mut modalities = Vec::new();
        for text in &self.modalities {
            let code = imaging_modality(text)?;
            if !modalities.contains(&code) {
                modalities.push(code);
            }
        }
        Ok(Self { modalities, ..self })
    }

    fn covers(&self, modality: &str) -> bool {
        let lists = |code: &str| self.modalities.iter().any(|it| it == code);
        !modality.is_empty()
            && !DOCUMENT_MODALITIES.contains(&modality)
            && (self.modalities.is_empty() || lists(modality) || (modality == "CR" && lists("DX")))
    }

    fn to_text(&self) -> String {
        let string = |text: &String| toml::Value::from(text.as_str()).to_string();
        let (provider, mode, responsible) = (string(&self.provider), self.mode, string(&self.responsible));
        let modalities = Vec::from_iter(self.modalities.iter().map(string)).join(", ");
        format!(
            "[[hosting]]\nprovider = {provider}\nmode = \"{mode}\"\nmodalities = [{modalities}]\n\
             responsible = {responsible}\n"
        )
    }
}

impl Hosting {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        let Written { hosting, prefer_groups } = parse_toml(text)?;
        if prefer_groups.is_some_and(|it| it.len() > ENTRIES_MAX) {
            return Err(LineError::new(1, "prefer_groups can list at most 32 groups"));
        }
        if let Some(extra) = hosting.get(ENTRIES_MAX) {
            return Err(LineError::at(text, extra.span().start, "there are more than 32 entries; combine some"));
        }
        let checked = |entry: Spanned<Entry>| {
            let at = entry.span().start;
            entry.into_inner().checked().map_err(|cause| LineError::at(text, at, cause))
        };
        Ok(Self { entries: hosting.into_iter().map(checked).collect::<Result<_, _>>()? })
    }

    /// The groups whose experts a document has routing try first, in order, if it says. The key needs protocol 4.
    pub fn preferred_groups(text: &str) -> Option<Vec<String>> {
        parse_toml::<Written>(text).ok()?.prefer_groups
    }

    /// Canonical TOML; [`DEFAULT`] if there is no entry.
    pub fn to_text(&self) -> String {
        match self.entries.is_empty() {
            true => DEFAULT.to_owned(),
            false => Vec::from_iter(self.entries.iter().map(Entry::to_text)).join("\n"),
        }
    }

    /// The first entry that covers one of a study's modalities.
    pub fn entry_for(&self, modalities: &[String]) -> Option<&Entry> {
        self.entries.iter().find(|entry| modalities.iter().any(|it| entry.covers(&it.to_ascii_uppercase())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRY: &str = "[[hosting]]\nprovider = \"county\"\nmode = \"whole\"\nresponsible = \"007\"\n";

    #[test]
    fn a_study_follows_the_first_entry_that_covers_it() {
        let text = format!("{}modalities = [\"mri\", \"DX\"]\n{ENTRY}", ENTRY.replace("whole", "half"));
        let hosting = Hosting::parse(&text).unwrap();
        assert_eq!(Hosting::parse(&hosting.to_text()).as_ref(), Ok(&hosting));
        for (modalities, expected) in [
            ("MR", Some(Mode::Half)),
            ("SR CR", Some(Mode::Half)),
            ("CT PR", Some(Mode::Whole)),
            ("SR DOC KO PR", None),
            ("", None),
        ] {
            let codes = Vec::from_iter(modalities.split(' ').map(String::from));
            assert_eq!(hosting.entry_for(&codes).map(|it| it.mode), expected, "{modalities}");
        }
    }

    #[test]
    fn the_default_is_empty_and_its_example_is_valid() {
        assert_eq!(Hosting::parse(DEFAULT), Ok(Hosting::default()));
        let example = DEFAULT[DEFAULT.find("# [[").unwrap()..].replace("# ", "");
        assert_eq!(Hosting::parse(&example).unwrap().to_text(), example);
    }

    #[test]
    fn an_error_names_its_line() {
        for (text, line, cause) in [
            (ENTRY.replace("county", "县医院"), 1, "not a site ID"),
            (ENTRY.replace("007", "a b"), 1, "not a user name"),
            (ENTRY.replace("whole", "all"), 3, "`whole` or `half`"),
            (format!("{ENTRY}modality = []"), 5, "unknown field"),
            (format!("{ENTRY}{ENTRY}modalities = [\"SR\"]"), 5, "not an imaging modality"),
            (ENTRY.repeat(33), 129, "more than 32"),
        ] {
            let error = Hosting::parse(&text).expect_err(cause);
            assert!(error.line == line && error.cause.contains(cause), "{error}");
        }
    }
}
