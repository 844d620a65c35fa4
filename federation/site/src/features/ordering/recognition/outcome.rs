//! What follows a prompt besides its first decision: corrections, and the examination itself.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_federation::RecognitionId;
use tessera_federation::wire::v2::DecisionStatistics;

use super::{Decision, PROMPTS, Prompt, PromptBook, REASON_NOT_STATED};
use crate::Result;
use crate::store::moving::{EvidenceOf, moves};
use crate::store::{Store, tables};

/// The code under which an acceptance is counted as a repeat, once the examination was performed all the same.
const REASON_AFTER_ACCEPTANCE: &str = "after-acceptance";
pub(super) const CORRECTIONS_MAX: usize = 8;

/// The order of fields is part of the disk format.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// How the decision in force counts by itself.
    pub(crate) stated: Option<DecisionStatistics>,
    /// Oldest first. The last one is in force, and the stored prompt keeps the original.
    pub(super) corrections: Vec<Decision>,
    /// This site's studies that performed the ordered examination, by UID.
    pub(crate) performed: BTreeMap<String, Performed>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Performed {
    pub day: Day,
    /// A study may perform several prompts for one item, and is the repeat of only one.
    pub is_counted: bool,
}

tables! {
    /// Prompt: the corrections of its decision, and the studies that performed its examination.
    pub(crate) PROMPT_OUTCOMES: Table<RecognitionId, Outcome> {
        number: 292, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [super::uses::CORRECTED_USES],
        owner: Patient, restore: Backup, correction: Follows, deletion: Never("it belongs to the medical record"),
    }
}

moves! {
    find [PROMPT_OUTCOMES] |packer, prompt: &Prompt| {
        packer.take(&PROMPT_OUTCOMES, &prompt.id)?;
        let outcome = PROMPT_OUTCOMES.get(packer.store, &prompt.id)?;
        for decision in outcome.iter().flat_map(|it| &it.corrections).chain(&prompt.decision) {
            if decision.reason.is_none() {
                packer.owner(&EvidenceOf(decision.study.uid.to_string()))?;
            }
        }
    }
}

impl Outcome {
    fn has_counted_study(&self) -> bool {
        self.performed.values().any(|it| it.is_counted)
    }

    /// How the prompt counts in this hospital's figures.
    pub(super) fn counted(&self) -> Option<DecisionStatistics> {
        let repeat = |reason: &str| {
            self.has_counted_study().then(|| DecisionStatistics::Repeated { reason: reason.into(), is_exempt: false })
        };
        match (&self.stated, self.performed.is_empty()) {
            (None, false) => repeat(REASON_NOT_STATED),
            (Some(DecisionStatistics::Accepted { .. }), false) => repeat(REASON_AFTER_ACCEPTANCE),
            (stated, _) => stated.clone(),
        }
    }
}

/// The IDs under which the ledger has a decision and then each of its corrections, since it takes one decision an ID.
pub(super) fn ledger_ids(first: RecognitionId) -> impl Iterator<Item = RecognitionId> {
    let next = |id: &RecognitionId| {
        let hash = blake3::derive_key("tessera recognition correction v1", id.as_bytes());
        hash.first_chunk().copied().map(RecognitionId::from_bytes)
    };
    std::iter::successors(Some(first), next).take(1 + CORRECTIONS_MAX)
}

impl PromptBook {
    pub(crate) fn stored_outcome(&self, id: &RecognitionId) -> Result<Outcome> {
        Ok(PROMPT_OUTCOMES.get(&self.store, id)?.unwrap_or_default())
    }

    /// Also of a prompt that an earlier release decided.
    pub(crate) fn outcome(&self, prompt: &Prompt) -> Result<Outcome> {
        let mut outcome = self.stored_outcome(&prompt.id)?;
        if let (None, Some(decision)) = (&outcome.stated, &prompt.decision) {
            outcome.stated = Some(match decision.reason.clone() {
                None => DecisionStatistics::Accepted { price_fen: prompt.item.price_fen },
                Some(reason) => {
                    let is_exempt = self.standards.settings()?.value.reason(&reason).is_some_and(|it| it.exempt);
                    DecisionStatistics::Repeated { reason, is_exempt }
                }
            });
        }
        Ok(outcome)
    }

    /// The day on which the ordering site performed the examination, if it has.
    pub fn performed_on(&self, id: &RecognitionId) -> Result<Option<Day>> {
        Ok(self.stored_outcome(id)?.performed.into_values().map(|it| it.day).min())
    }

    /// Whether the examination was performed, and counts under this prompt rather than under another for its item.
    pub fn has_counted_study(&self, id: &RecognitionId) -> Result<bool> {
        Ok(self.stored_outcome(id)?.has_counted_study())
    }

    /// Whether a decision can still avoid the examination.
    pub(crate) fn awaits_decision(&self, prompt: &Prompt) -> Result<bool> {
        Ok(prompt.decision.is_none() && self.performed_on(&prompt.id)?.is_none() && !self.is_rejected(&prompt.id)?)
    }

    pub(super) fn original_decision(&self, id: &RecognitionId) -> Result<Option<Decision>> {
        Ok(PROMPTS.get(&self.store, id)?.and_then(|it| it.decision))
    }

    /// The original decision and its corrections, oldest first.
    pub fn all_decisions(&self, id: &RecognitionId) -> Result<Vec<Decision>> {
        Ok(self.original_decision(id)?.into_iter().chain(self.stored_outcome(id)?.corrections).collect())
    }
}

/// The corrections of a stored prompt, for a reader that has only the store.
pub(crate) fn corrections(store: &Store, id: &RecognitionId) -> Result<Vec<Decision>> {
    Ok(PROMPT_OUTCOMES.get(store, id)?.unwrap_or_default().corrections)
}
