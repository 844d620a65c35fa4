//! The character sets that one sender is known to have used, which settle its ambiguous text.

use serde::{Deserialize, Serialize};

use super::repertoire::{CharacterSet, CharacterSets};

/// Observations kept for one sender. The oldest is evicted first.
const OBSERVATIONS_MAX: usize = 16;

/// An object's declaration, and the set that its bytes were clearly in. Stored: never add or reorder fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    pub(super) declared: String,
    pub(super) used: CharacterSets,
}

/// The distinct observations of one sender, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SenderHistory(Vec<Observation>);

impl SenderHistory {
    pub fn contains(&self, observation: &Observation) -> bool {
        self.0.contains(observation)
    }

    pub fn add(&mut self, observation: Observation) {
        if self.contains(&observation) {
            return;
        }
        if self.0.len() >= OBSERVATIONS_MAX {
            self.0.remove(0);
        }
        self.0.push(observation);
    }

    /// Whether the sender used `set` under this declaration, or under any declaration if `declared` is `None`.
    pub(super) fn has_used(&self, set: CharacterSet, declared: Option<&str>) -> bool {
        self.0.iter().any(|seen| seen.used.first() == set && declared.is_none_or(|text| text == seen.declared))
    }
}
