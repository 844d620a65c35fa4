//! The federation's access settings, a TOML document.

use serde::Deserialize;

const ENCOUNTER_HOURS_MAX: u32 = 90 * 24;
const BREAK_GLASS_BUDGET_MAX: u32 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AccessSettings {
    /// Holders accept a requester's word for an open encounter with a patient notice.
    pub encounter_access: bool,
    pub encounter_hours_max: u32,
    /// The unreviewed cases that a holder accepts from one site.
    pub break_glass_budget: u32,
}

impl Default for AccessSettings {
    fn default() -> Self {
        Self { encounter_access: false, encounter_hours_max: 30 * 24, break_glass_budget: 10 }
    }
}

impl AccessSettings {
    /// An error is a text for the author.
    pub fn parse(text: &str) -> Result<Self, String> {
        let settings: Self = toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            format!("line {}: {}", before.matches('\n').count() + 1, error.message())
        })?;
        if !(1..=ENCOUNTER_HOURS_MAX).contains(&settings.encounter_hours_max) {
            return Err(format!("encounter_hours_max must be 1 to {ENCOUNTER_HOURS_MAX}"));
        }
        if settings.break_glass_budget > BREAK_GLASS_BUDGET_MAX {
            return Err(format!("break_glass_budget must be 0 to {BREAK_GLASS_BUDGET_MAX}"));
        }
        Ok(settings)
    }

    pub fn to_text(self) -> String {
        let Self { encounter_access, encounter_hours_max, break_glass_budget } = self;
        format!(
            "encounter_access = {encounter_access}\nencounter_hours_max = {encounter_hours_max}\n\
             break_glass_budget = {break_glass_budget}\n"
        )
    }
}
