//! The federation's settings for recognition: its time zone, and the coded reasons for repeating an examination.

use serde::Deserialize;
use toml::Spanned;

use crate::text::parse_toml;
use crate::{Day, LineError};

/// The reasons of 国卫医发〔2022〕6号, and two that regions add.
pub const DEFAULT_SETTINGS: &str = include_str!("../data/recognition-settings.toml");
pub const REASON_CODE_BYTES_MAX: usize = 16;
const REASONS_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepeatReason {
    pub code: String,
    pub name: String,
    #[serde(default)]
    pub name_en: String,
    /// The doctor must explain it in words.
    #[serde(default)]
    pub needs_note: bool,
    /// It does not count as a refusal to recognise.
    #[serde(default)]
    pub exempt: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    pub utc_offset_hours: i8,
    pub reasons: Vec<RepeatReason>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    utc_offset_hours: Spanned<i8>,
    reason: Vec<Spanned<RepeatReason>>,
}

impl Settings {
    pub fn parse(text: &str) -> Result<Self, LineError> {
        let Written { utc_offset_hours: offset, reason: written } = parse_toml(text)?;
        if !(-12..=14).contains(offset.get_ref()) {
            return Err(LineError::at(text, offset.span().start, "utc_offset_hours must be -12 to 14"));
        }
        let mut reasons: Vec<RepeatReason> = Vec::new();
        for reason in written {
            let (at, reason) = (reason.span().start, reason.into_inner());
            let is_code = (1..=REASON_CODE_BYTES_MAX).contains(&reason.code.len())
                && reason.code.bytes().all(|byte| byte.is_ascii_alphanumeric());
            let cause = match () {
                () if !is_code => "a reason's code must have 1 to 16 letters or digits",
                () if reason.name.trim().is_empty() => "a reason needs a name",
                () if reasons.iter().any(|known| known.code == reason.code) => "another reason has the same code",
                () if reasons.len() == REASONS_MAX => "there can be at most 64 reasons",
                () => {
                    reasons.push(reason);
                    continue;
                }
            };
            return Err(LineError::at(text, at, cause));
        }
        if reasons.is_empty() {
            return Err(LineError::new(1, "list at least one [[reason]]"));
        }
        Ok(Self { utc_offset_hours: offset.into_inner(), reasons })
    }

    pub fn day_at(&self, unix_ms: u64) -> Day {
        Day::at(unix_ms, self.utc_offset_hours)
    }

    /// The reason with this code. `1` finds `01`.
    pub fn reason(&self, code: &str) -> Option<&RepeatReason> {
        let (code, all) = (code.trim(), || self.reasons.iter());
        all()
            .find(|it| it.code == code)
            .or_else(|| all().find(|it| !code.is_empty() && it.code.trim_start_matches('0') == code))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_has_the_national_reasons() {
        let settings = Settings::parse(DEFAULT_SETTINGS).expect("valid");
        assert_eq!(settings.reason(" 4").map(|it| it.name_en.as_str()), Some("Emergency"));
        assert_eq!(Vec::from_iter(settings.reasons.iter().filter(|it| it.exempt).map(|it| &it.code)), ["98", "99"]);
    }

    #[test]
    fn an_error_names_its_line() {
        let reason = "[[reason]]\ncode = \"01\"\nname = \"a\"\n";
        for (text, line, cause) in [
            (format!("\nutc_offset_hours = 20\n{reason}"), 2, "-12 to 14"),
            (format!("utc_offset_hours = 8\n{reason}{reason}"), 5, "same code"),
            (format!("utc_offset_hours = 8\n{}", reason.replace('"', "“")), 3, "ASCII quotes"),
        ] {
            let error = Settings::parse(&text).expect_err("invalid");
            assert!(error.line == line && error.cause.contains(cause), "{error}");
        }
    }
}
