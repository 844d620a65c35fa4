//! What the de-identifier and its callers share: masks, the patient's known values, and the words that may stay.

mod clues;
mod description;
mod vocabulary;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

pub use self::clues::Clues;
pub use self::description::{clean_description, has_personal_number, is_technical_name};

/// A shorter ASCII value counts only as one or two whole words, because it also occurs inside ordinary ones.
const SUBSTRING_BYTES_MIN: usize = 6;

/// A rectangle that is blanked in every frame, in pixels from the top left corner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mask {
    pub x: u16,
    pub y: u16,
    pub width: u16,
    pub height: u16,
}

/// A patient's names and numbers. Case, character width and separators are ignored.
#[derive(Clone, Default)]
pub struct KnownValues {
    values: BTreeSet<String>,
    /// Too short to search a whole image for, so only [`Clues`] uses them.
    initials: BTreeSet<String>,
}

fn words(text: &str) -> Vec<String> {
    let plain: String = text.chars().map(crate::mapping::narrow).flat_map(char::to_lowercase).collect();
    plain.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

/// The first letter of each pinyin syllable: `jg` for `jianguo`.
fn syllable_initials(word: &str) -> String {
    let word = word.replace("zh", "z").replace("ch", "c").replace("sh", "s");
    let is_vowel = |it: char| "aeiouv".contains(it);
    let later = word.chars().zip(word.chars().skip(1)).skip(1).filter(|it| !is_vowel(it.0) && is_vowel(it.1));
    word.chars().take(1).chain(later.map(|it| it.0)).collect()
}

impl KnownValues {
    /// Ignores a value that is too short to identify anybody.
    pub fn add(&mut self, value: &str) {
        let value = words(value).concat();
        if value.len() >= 4 {
            self.values.insert(value);
        }
    }

    /// Adds the initials of a name in Latin letters, with the family name first and last.
    pub fn add_initials(&mut self, name: &str) {
        let mut parts = words(name);
        parts.retain(|it| it.starts_with(|first: char| first.is_ascii_lowercase()));
        for _ in 0..parts.len().min(3) {
            let by_word = String::from_iter(parts.iter().map(|it| &it[..1]));
            let by_syllable = String::from_iter(parts.iter().map(|it| syllable_initials(it)));
            self.initials.extend([by_word, by_syllable].into_iter().filter(|it| it.len() > 1));
            parts.rotate_left(1);
        }
    }

    /// In lower case, without separators.
    pub fn reveal(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(String::as_str)
    }

    pub fn occur_in(&self, text: &str) -> bool {
        let words = words(text);
        let joined = words.concat();
        self.values.iter().filter(|it| joined.contains(it.as_str())).any(|it| {
            it.len() >= SUBSTRING_BYTES_MIN || words.contains(it) || words.windows(2).any(|pair| pair.concat() == *it)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_values_are_found_however_they_are_written() {
        let mut known = KnownValues::default();
        ["李^娜", "Li^Na", "P004711", "1"].iter().for_each(|it| known.add(it));
        for (text, expected) in
            [("患者李 娜", true), ("LI_NA", true), ("idｐ００４７１１", true), ("declination", false), ("1", false)]
        {
            assert_eq!(known.occur_in(text), expected, "{text}");
        }
    }
}
