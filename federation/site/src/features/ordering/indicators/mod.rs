//! The figures of recognition and quality control. They are running totals, so reading them does not depend on how many
//! studies and decisions there are.
//!
//! - [`LocalCounts`]: a hospital's own, written together with what they count
//! - [`FederationCounts`]: a regulator's, from the statistics that hospitals seal to it

mod federation;
mod local;
mod sealing;
mod site_months;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::{Grade, Outcome};
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::{DecisionStatistics, PromptStep};

pub(crate) use federation::FederationCounts;
pub use local::LocalCounts;
pub(crate) use sealing::{open_statistics, open_study_statistics, two_part_body};
pub(crate) use site_months::{Edits, Grouped, SiteMonth, SiteMonths, or_logged};

/// Distinct reasons that one group tells apart.
const REASONS_MAX: usize = 128;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct QualityGroup {
    /// YYYYMM of the study.
    pub month: u32,
    pub site: SiteId,
    pub modality: String,
    pub device: String,
    /// Known only within the hospital.
    pub technologist: Option<String>,
}

/// What one study adds to its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QualityMark {
    pub group: QualityGroup,
    pub result: Option<Outcome>,
    pub grade: Option<Grade>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QualityCounts {
    /// In the order of [`Outcome::ALL`].
    pub results: [u64; 3],
    /// In the order of [`Grade::ALL`].
    pub grades: [u64; 4],
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PromptGroup {
    /// YYYYMM of the prompt.
    pub month: u32,
    /// The ordering site.
    pub site: SiteId,
    pub modality: String,
}

/// One doctor's share of a group. It is known only within the hospital.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClinicianGroup {
    pub within: PromptGroup,
    /// In lower case.
    pub user: String,
    /// Empty unless an order stated it.
    pub department: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PromptCounts {
    pub prompted: u64,
    pub viewed: u64,
    pub accepted: u64,
    pub repeated: u64,
    /// Repeats that do not count as refusals.
    pub exempt: u64,
    pub reasons: BTreeMap<String, u64>,
    pub cost_avoided_fen: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Indicators {
    pub prompts: BTreeMap<PromptGroup, PromptCounts>,
    pub quality: BTreeMap<QualityGroup, QualityCounts>,
}

impl QualityCounts {
    /// `by` is 1 or -1.
    fn count(&mut self, mark: &QualityMark, by: i64) {
        let result = mark.result.map(|it| &mut self.results[it as usize]);
        for count in result.into_iter().chain(mark.grade.map(|it| &mut self.grades[it as usize])) {
            *count = count.saturating_add_signed(by);
        }
    }
}

impl PromptCounts {
    pub fn count(&mut self, step: PromptStep, decision: Option<&DecisionStatistics>) {
        match step {
            PromptStep::Prompted => self.prompted += 1,
            PromptStep::Viewed => self.viewed += 1,
            PromptStep::Decided(_) => self.count_decision(decision, 1),
        }
    }

    /// `by` is 1 or -1.
    pub(crate) fn count_decision(&mut self, decision: Option<&DecisionStatistics>, by: i64) {
        let add = |count: &mut u64, amount: u64| {
            *count = if by < 0 { count.saturating_sub(amount) } else { count.saturating_add(amount) };
        };
        match decision {
            Some(DecisionStatistics::Accepted { price_fen }) => {
                add(&mut self.accepted, 1);
                add(&mut self.cost_avoided_fen, *price_fen);
            }
            Some(DecisionStatistics::Repeated { reason, is_exempt }) => {
                add(&mut self.repeated, 1);
                add(&mut self.exempt, u64::from(*is_exempt));
                // For an earlier release's decision, `is_exempt` follows the present settings.
                self.exempt = self.exempt.min(self.repeated);
                if self.reasons.len() < REASONS_MAX || self.reasons.contains_key(reason) {
                    add(self.reasons.entry(reason.clone()).or_default(), 1);
                    self.reasons.retain(|_, count| *count > 0);
                }
            }
            None => {}
        }
    }
}
