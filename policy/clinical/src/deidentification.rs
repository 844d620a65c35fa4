//! What the de-identifier and its callers share: masks, the patient's known values, and the words that may stay.

mod description;
mod vocabulary;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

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
pub struct KnownValues(BTreeSet<String>);

fn words(text: &str) -> Vec<String> {
    let plain: String = text.chars().map(crate::mapping::narrow).flat_map(char::to_lowercase).collect();
    plain.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

impl KnownValues {
    /// Ignores a value that is too short to identify anybody.
    pub fn add(&mut self, value: &str) {
        let value = words(value).concat();
        if value.len() >= 4 {
            self.0.insert(value);
        }
    }

    /// In lower case, without separators.
    pub fn reveal(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    pub fn occur_in(&self, text: &str) -> bool {
        let words = words(text);
        let joined = words.concat();
        self.0.iter().filter(|it| joined.contains(it.as_str())).any(|it| {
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
