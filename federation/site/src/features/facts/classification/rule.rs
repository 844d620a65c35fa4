//! A site's rule for sensitive studies, and how it matches text as hospitals write it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_policy::{SensitiveMark, VisibilityClass};

use super::SensitivityError;

pub(super) const TEXT_CHARS_MAX: usize = 64;
pub(super) const ENTRIES_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Class {
    pub visibility: VisibilityClass,
    pub marks: BTreeSet<SensitiveMark>,
}

impl Class {
    /// What is assumed of a study whose class is unknown.
    pub(crate) const HIDDEN: Self = Self { visibility: VisibilityClass::Hidden, marks: BTreeSet::new() };
}

impl Default for Class {
    fn default() -> Self {
        Self { visibility: VisibilityClass::Open, marks: BTreeSet::new() }
    }
}

/// A study matches if each list that is not empty has a matching entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub name: String,
    /// Words in the study's or a series' description.
    pub description: Vec<String>,
    pub modality: Vec<String>,
    pub body_part: Vec<String>,
    /// Words in the referring physician's name.
    pub referrer: Vec<String>,
    /// The AE title that sent the study's first object.
    pub sender: Vec<String>,
    pub class: Class,
}

/// A study's values for each of a rule's lists, in their order and [`folded`].
pub(super) type Attributes = [Vec<String>; 5];
/// Whether an entry of each list may be a part of the value.
const IS_PARTIAL: [bool; 5] = [true, false, false, true, false];

/// Lower case and half width, with only letters and digits, and a space before each Latin word. So `hiv` is found in
/// `HIV-test` and not in `archive`, and `产科` is found in `产 科`.
pub(super) fn folded(text: &str) -> String {
    let (mut folded, mut is_in_word) = (String::new(), false);
    for c in text.chars().map(tessera_policy::half_width).flat_map(char::to_lowercase) {
        if c.is_ascii_alphabetic() && !is_in_word {
            folded.push(' ');
        }
        is_in_word = c.is_ascii_alphabetic();
        folded.extend(c.is_alphanumeric().then_some(c));
    }
    folded
}

impl Rule {
    fn lists(&self) -> [&[String]; 5] {
        [&self.description, &self.modality, &self.body_part, &self.referrer, &self.sender]
    }

    pub(crate) fn validate(&self) -> Result<(), SensitivityError> {
        let is_short = |text: &str| text.chars().count() <= TEXT_CHARS_MAX && !text.chars().any(char::is_control);
        if folded(&self.name).is_empty() || !is_short(&self.name) || self.name.contains('/') {
            return Err(SensitivityError::InvalidName);
        }
        let is_valid = |list: &&[String]| {
            list.len() <= ENTRIES_MAX && list.iter().all(|it| is_short(it) && !folded(it).is_empty())
        };
        if self.lists().iter().all(|list| list.is_empty()) || !self.lists().iter().all(is_valid) {
            return Err(SensitivityError::InvalidCondition);
        }
        if self.class == Class::default() { Err(SensitivityError::NoEffect) } else { Ok(()) }
    }

    pub(super) fn matches(&self, study: &Attributes) -> bool {
        self.lists().into_iter().zip(study).zip(IS_PARTIAL).all(|((list, values), is_partial)| {
            let is_found =
                |entry: String| values.iter().any(|value| *value == entry || (is_partial && value.contains(&entry)));
            list.is_empty() || list.iter().map(|entry| folded(entry)).any(is_found)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_matches_however_it_is_written() {
        for (word, description, expected) in [
            ("HIV", "胸部CT(ＨＩＶ)", true),
            ("hiv", "Chest_HIV-follow up", true),
            ("hiv", "ARCHIVE", false),
            ("产科", "产 科 超声", true),
            ("产科", "妇科", false),
            ("fetal MR", "FETAL^MRI", true),
            ("NT", "早孕NT筛查", true),
            ("NT", "CONTRAST", false),
        ] {
            let rule = Rule { description: vec![word.into()], ..Rule::default() };
            let study = [vec![folded(description)], vec![], vec![], vec![], vec![]];
            assert_eq!(rule.matches(&study), expected, "{word} in {description}");
        }
    }
}
