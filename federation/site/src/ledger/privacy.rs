//! The governed document `privacy-settings`, which holds the switch for stricter privacy. Release 0.4 ignores it.

use std::sync::Arc;

use serde::Deserialize;

use super::Ledger;
use super::versions::Governed;
use crate::{Result, message};

const DEFAULT_BUDGET: usize = 10;
const BUDGET_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PrivacySettings {
    #[serde(rename = "strict_privacy")]
    pub is_strict: bool,
    /// The patients at whom one user may look without a reason within 24 hours.
    #[serde(default = "default_budget")]
    pub self_declared_budget: usize,
}

const fn default_budget() -> usize {
    DEFAULT_BUDGET
}

impl Default for PrivacySettings {
    fn default() -> Self {
        Self { is_strict: false, self_declared_budget: DEFAULT_BUDGET }
    }
}

impl PrivacySettings {
    pub const STRICT: Self = Self { is_strict: true, self_declared_budget: DEFAULT_BUDGET };

    /// An error is a text for the author.
    pub fn parse(text: &str) -> Result<Self, String> {
        let settings: Self = toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            message!("line {}: {}", before.matches('\n').count() + 1, error.message()).carried()
        })?;
        if settings.self_declared_budget > BUDGET_MAX {
            return Err(message!("self_declared_budget must be at most {BUDGET_MAX}").carried());
        }
        Ok(settings)
    }

    pub fn to_text(self) -> String {
        format!("strict_privacy = {}\nself_declared_budget = {}\n", self.is_strict, self.self_declared_budget)
    }
}

impl Governed for PrivacySettings {
    const DOCUMENT_TYPE: u8 = 20;

    /// A text that this release cannot read must not switch the protection off.
    fn read(_: u32, text: Option<&str>) -> Self {
        text.and_then(|text| Self::parse(text).ok()).unwrap_or(Self::STRICT)
    }
}

impl Ledger {
    /// The newest certified version.
    pub(crate) fn privacy(&self) -> Result<Arc<PrivacySettings>> {
        self.privacy.at(self, self.replica.certified_size())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_must_state_the_switch_and_an_unreadable_one_is_strict() {
        assert_eq!(PrivacySettings::parse("strict_privacy = true"), Ok(PrivacySettings::STRICT));
        assert_eq!(PrivacySettings::parse(&PrivacySettings::default().to_text()), Ok(PrivacySettings::default()));
        for (text, why) in [
            ("", "line 1: missing field `strict_privacy`"),
            ("strict_privacy = false\nbudget = 3", "line 2: unknown field"),
            ("strict_privacy = false\nself_declared_budget = -1", "line 2: invalid value"),
            ("strict_privacy = false\nself_declared_budget = 101", "self_declared_budget must be at most 100"),
        ] {
            let error = PrivacySettings::parse(text).unwrap_err();
            assert!(error.starts_with(why), "{error}");
            assert_eq!(PrivacySettings::read(1, Some(text)), PrivacySettings::STRICT);
        }
    }
}
