//! The federation's access settings, a TOML document.

use serde::Deserialize;
use tessera_clinical::directory::{group_name, groups_line};

use crate::message;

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

/// Every key of the document. Programs build [`AccessSettings`], so that cannot gain a field.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    encounter_access: Option<bool>,
    encounter_groups: Option<Vec<String>>,
    encounter_hours_max: Option<u32>,
    break_glass_budget: Option<u32>,
    assignment_priors: Option<bool>,
}

impl AccessSettings {
    /// Whether a document lets a reader's assignment open a third hospital's priors, if it says. The key needs protocol 4.
    pub fn assignment_priors(text: &str) -> Option<bool> {
        toml::from_str::<Keys>(text).ok()?.assignment_priors
    }

    /// The document with that key, which is left out while it is off.
    pub fn to_text_with(self, assignment_priors: bool) -> String {
        self.to_text() + if assignment_priors { "assignment_priors = true\n" } else { "" }
    }

    /// The groups that have encounter access among their members, if a document says. The key needs protocol 4.
    pub fn encounter_groups(text: &str) -> Option<Vec<String>> {
        toml::from_str::<Keys>(text).ok()?.encounter_groups
    }

    /// The line with that key, for groups as they were typed; empty without any.
    pub fn encounter_groups_line(typed: &[String]) -> String {
        let groups = Vec::from_iter(typed.iter().map(|it| group_name(it).unwrap_or_else(|| it.clone())));
        groups_line("encounter_groups", &groups)
    }

    /// An error is a text for the author.
    pub fn parse(text: &str) -> Result<Self, String> {
        let keys: Keys = toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            message!("line {}: {}", before.matches('\n').count() + 1, error.message()).carried()
        })?;
        // Whoever lists groups means to exclude the other hospitals.
        if keys.encounter_access == Some(true) && keys.encounter_groups.as_ref().is_some_and(|it| !it.is_empty()) {
            let why = message!("encounter_access applies to every hospital; switch it off, or empty encounter_groups");
            return Err(why.carried());
        }
        let default = Self::default();
        let settings = Self {
            encounter_access: keys.encounter_access.unwrap_or(default.encounter_access),
            encounter_hours_max: keys.encounter_hours_max.unwrap_or(default.encounter_hours_max),
            break_glass_budget: keys.break_glass_budget.unwrap_or(default.break_glass_budget),
        };
        if !(1..=ENCOUNTER_HOURS_MAX).contains(&settings.encounter_hours_max) {
            return Err(message!("encounter_hours_max must be 1 to {ENCOUNTER_HOURS_MAX}").carried());
        }
        if settings.break_glass_budget > BREAK_GLASS_BUDGET_MAX {
            return Err(message!("break_glass_budget must be 0 to {BREAK_GLASS_BUDGET_MAX}").carried());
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
