//! What each entry's sealed statistics add to the regulator's counts.
//!
//! A regulator keeps the mark because an erasure destroys the sealed body. A hospital keeps it because it cannot open
//! what it has sealed.

use serde::{Deserialize, Serialize};
use tessera_clinical::{Grade, Outcome};
use tessera_consensus::SiteId;
use tessera_consensus::wire::v1::{SealedName, sealed_name};
use tessera_federation::wire::v2::{AssessmentStatistics, PromptStep, StepStatistics};
use tessera_storage::engine::Batch;

use crate::features::measures::{Measure, Measures};
use crate::store::{Store, tables};

tables! {
    /// A command's public part and sealed body: the month, the site and the counts of its statistics.
    pub(crate) STATISTICS_MARKS: Table<(Vec<u8>, SealedName), Mark> {
        number: 490, scope: Federation, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Recovered,
        correction: Impersonal, deletion: Never("earlier reports are recomputed with them"),
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Mark {
    Read {
        month: u32,
        site: SiteId,
        counts: Measures,
    },
    /// The body seals nothing to this regulator.
    Unaddressed,
    Unreadable,
}

impl Mark {
    fn of(month: u32, site: &SiteId, measures: &[(Measure, bool)]) -> Self {
        let counts = measures.iter().filter(|it| it.1).map(|it| (it.0, 1)).collect();
        Self::Read { month, site: site.clone(), counts }
    }

    pub fn study(month: u32, site: &SiteId) -> Self {
        Self::of(month, site, &[(Measure::Registered, true)])
    }

    /// A grade overrides the automatic result.
    pub fn assessment(it: &AssessmentStatistics) -> Self {
        let failed = it.grade.map(|it| it == Grade::D as u8).or(it.result.map(|it| it == Outcome::Fail as u8));
        let measures = [(Measure::QualityChecked, failed.is_some()), (Measure::QualityFailed, failed == Some(true))];
        Self::of(it.month, &it.site, &measures)
    }

    /// The statistics of a correction or a retraction have no decision.
    pub fn step(site: &SiteId, step: PromptStep, it: &StepStatistics) -> Self {
        let decides = matches!(step, PromptStep::Decided(_)) && it.decision.is_some();
        Self::of(it.month, site, &[(Measure::Prompts, step == PromptStep::Prompted), (Measure::Decisions, decides)])
    }

    /// Stores the mark in the batch that queues its command.
    pub fn put(&self, store: &Store, batch: &mut Batch, public: &[u8], sealed: &[u8]) {
        STATISTICS_MARKS.put(store, batch, &(public.to_vec(), sealed_name(sealed)), self);
    }
}
