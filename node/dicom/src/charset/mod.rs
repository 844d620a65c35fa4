//! Text of data sets as UTF-8: DICOM's character sets (PS3.3 C.12.1.1.2, PS3.5 section 6.1), and what to do when the
//! declaration is missing or wrong.
//!
//! `repertoire` names the sets and reads declarations, `decode` turns bytes into text, and `detect` judges whether the
//! declaration fits the bytes, using `plausibility` and the sender's `history`. One verdict covers all text of an
//! object. The data set itself is never changed.

mod decode;
mod detect;
mod history;
mod plausibility;
mod repertoire;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

pub use decode::TextKind;
pub use detect::Samples;
pub use history::{Observation, SenderHistory};
pub use repertoire::{CharacterSet, CharacterSets, Declaration};

/// What is known of an object's character set besides its own bytes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CharsetPolicy {
    /// Believe the declaration unless the bytes contradict it.
    #[default]
    Detect,
    /// These sets where none is declared; otherwise as `Detect`.
    WhenMissing(CharacterSets),
    /// These sets, unless the text proves a declaration of UTF-8 or GB18030 right.
    Always(CharacterSets),
    /// As `Detect`; ambiguous bytes are read as the sender's earlier objects were, or else in the site's default.
    Infer { history: SenderHistory, site_default: CharacterSets },
    /// As `Detect`; ambiguous bytes are read in this set. Repeats what `Infer` chose when the object arrived.
    Assume(CharacterSets),
}

/// How the text of an object is read, and why. Anything but `Declared` is shown to the operator as a flag.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CharsetVerdict {
    /// The declaration fits (or all text is ASCII).
    Declared { used: CharacterSets },
    /// The operator's setting for this sender replaced the declaration.
    Overridden { declared: String, used: CharacterSets },
    /// The bytes contradict the declaration, or there is none; `used` fits.
    Detected { declared: String, used: CharacterSets },
    /// Nothing fits; `used` is applied with replacement characters.
    Undecodable { declared: String, used: CharacterSets },
    /// The bytes are plausible in more than one set; the policy chose `used`.
    Assumed { declared: String, used: CharacterSets },
}

impl CharsetVerdict {
    /// Judges an object by its declaration (value of 0008,0005 at the top level) and samples of its text.
    pub fn of(declared: &[u8], policy: &CharsetPolicy, samples: &Samples) -> Self {
        Self::with_observation(declared, policy, samples).0
    }

    /// As [`Self::of`], and also returns what the object proves about its sender.
    pub fn with_observation(declared: &[u8], policy: &CharsetPolicy, samples: &Samples) -> (Self, Option<Observation>) {
        let declaration = Declaration::parse(declared);
        let overriding = match policy {
            CharsetPolicy::Always(sets) => Some(sets),
            CharsetPolicy::WhenMissing(sets) if declaration.is_missing() => Some(sets),
            _ => None,
        };
        match overriding {
            Some(sets) if declaration.sets() != Some(sets) => {
                let confirmed = declaration.sets().filter(|declared| samples.confirm(declared, sets)).cloned();
                match confirmed {
                    Some(used) => (Self::Declared { used }, None),
                    None => (Self::Overridden { declared: declaration.into_text(), used: sets.clone() }, None),
                }
            }
            Some(sets) => (Self::Declared { used: sets.clone() }, None),
            None => detect::judge(declaration, policy, samples),
        }
    }

    pub fn used(&self) -> &CharacterSets {
        match self {
            Self::Declared { used }
            | Self::Overridden { used, .. }
            | Self::Detected { used, .. }
            | Self::Undecodable { used, .. }
            | Self::Assumed { used, .. } => used,
        }
    }

    /// Whether the operator should look: the declaration was not what the text was read by.
    #[cfg(test)]
    pub fn is_flagged(&self) -> bool {
        !matches!(self, Self::Declared { .. })
    }

    /// The sets for an item that declares its own (PS3.3 C.12.1.1.2 allows it in sequences). A verdict against
    /// the outer declaration also holds for items that repeat it.
    pub fn for_item(&self, outer: &CharacterSets, declared: &[u8]) -> CharacterSets {
        let declaration = Declaration::parse(declared);
        match self {
            Self::Overridden { used, .. } => used.clone(),
            Self::Detected { declared, used }
            | Self::Undecodable { declared, used }
            | Self::Assumed { declared, used }
                if declared == declaration.text() =>
            {
                used.clone()
            }
            _ => declaration.sets().cloned().unwrap_or_else(|| outer.clone()),
        }
    }
}

/// The component groups of one person name (PS3.5 6.2.1): alphabetic, ideographic and phonetic.
pub fn name_groups(name: &str) -> [&str; 3] {
    let mut groups = name.splitn(3, '=');
    std::array::from_fn(|_| groups.next().unwrap_or_default().trim_end_matches(' '))
}

/// A person name for display, in ideographs if it has them.
pub fn display_name(name: &str) -> String {
    let groups = name_groups(name.split('\\').next().unwrap_or_default());
    let shown = [groups[1], groups[0], groups[2]].into_iter().find(|group| !group.trim_matches('^').is_empty());
    let parts: Vec<&str> = shown.unwrap_or_default().split('^').filter(|part| !part.is_empty()).collect();
    let is_ideographic = parts.iter().all(|part| part.chars().all(|it| it >= '\u{2E80}'));
    parts.join(if is_ideographic { "" } else { " " })
}
