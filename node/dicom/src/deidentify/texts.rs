//! Replaces what may not stay of a text with a label, so that texts that differed still differ.

use std::collections::BTreeMap;

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use tessera_clinical::deidentification::{Clues, clean_description, has_personal_number, is_technical_name};

use super::terms::{is_standard_code, is_standard_term};
use super::{Options, Recipe};

/// Their codes and meanings are the standard's, not a hospital's.
pub const PUBLIC_SCHEMES: [&str; 9] = ["DCM", "SCT", "SRT", "SNM3", "UCUM", "LN", "RADLEX", "FMA", "NCIt"];
/// Nobody types these, so their short words and numbers are no initials or ages.
const WRITTEN_BY_DEVICE: [Tag; 11] = [
    tags::MANUFACTURER,
    tags::MANUFACTURER_MODEL_NAME,
    tags::SOFTWARE_VERSIONS,
    tags::CODING_SCHEME_DESIGNATOR,
    tags::IMAGED_NUCLEUS,
    tags::RECEIVE_COIL_NAME,
    tags::TRANSMIT_COIL_NAME,
    tags::MULTI_COIL_ELEMENT_NAME,
    tags::STACK_ID,
    tags::RESCALE_TYPE,
    tags::MODALITY_LUT_TYPE,
];
/// Devices write these too, but an operator may have renamed them.
const SETTING_NAMES: [Tag; 6] = [
    tags::SEQUENCE_NAME,
    tags::PULSE_SEQUENCE_NAME,
    tags::FILTER_TYPE,
    tags::CONVOLUTION_KERNEL,
    tags::RECONSTRUCTION_METHOD,
    tags::WINDOW_CENTER_WIDTH_EXPLANATION,
];
/// Without vowels and digits, a label spells no name or number.
const LABEL_LETTERS: &[u8; 20] = b"BCDFGHJKLMNPQRSTVWXZ";
const OFFERED_BYTES_MAX: usize = 256;
/// Unapproved texts of one image.
const OFFERED_MAX: usize = 500;

pub struct Texts<'a> {
    recipe: &'a Recipe<'a>,
    options: &'a Options,
    clues: Clues<'a>,
    /// Those that need approval, by their IDs.
    pub offered: BTreeMap<u64, String>,
    pub removed: u32,
}

/// A number that only the holder can derive from a text. The new UID has the secret; FNV-1a only shortens it.
pub fn keyed_number(recipe: &Recipe<'_>, scope: &str, text: &str) -> u64 {
    let uid = (recipe.new_uid)(&format!("text\0{scope}\0{text}"));
    uid.bytes().fold(0xCBF2_9CE4_8422_2325_u64, |hash, it| (hash ^ u64::from(it)).wrapping_mul(0x0100_0000_01B3))
}

/// SNOMED's identifiers of this length have a 0 or a 1 in second place.
fn has_mobile_number(text: &str) -> bool {
    text.split(|it: char| !it.is_ascii_digit())
        .any(|it| it.len() == 11 && matches!(it.as_bytes(), [b'1', b'3'..=b'9', ..]))
}

fn has_digit(text: &str) -> bool {
    text.contains(char::is_numeric)
}

impl<'a> Texts<'a> {
    pub fn new(recipe: &'a Recipe<'a>, options: &'a Options, clues: Clues<'a>) -> Self {
        Self { recipe, options, clues, offered: BTreeMap::new(), removed: 0 }
    }

    /// A code string. `None` if it is malformed and its element's only value.
    pub fn term(&mut self, tag: Tag, text: &str, is_alone: bool) -> Option<String> {
        let is_valid = text.bytes().all(|it| it.is_ascii_alphanumeric() || b" _-/".contains(&it));
        let has_number = has_digit(text) && (tag == tags::BODY_PART_EXAMINED || has_personal_number(text));
        let has_clue = tag == tags::BODY_PART_EXAMINED && text.len() <= OFFERED_BYTES_MAX && self.clues.occur_in(text);
        if is_valid && !has_number && !has_clue && is_standard_term(text) && !self.recipe.known.occur_in(text) {
            return Some(text.to_owned());
        }
        (is_valid || !is_alone).then(|| self.replace(tag, text, ""))
    }

    /// Free text, or with `is_code` a part of a public scheme's code.
    pub fn text(&mut self, tag: Tag, vr: VR, text: &str, is_code: bool) -> String {
        let is_plain = if is_code {
            let has_number = has_mobile_number(text) || (tag == tags::CODE_MEANING && has_personal_number(text));
            !has_number && (PUBLIC_SCHEMES.contains(&text) || is_standard_code(text))
        } else if SETTING_NAMES.contains(&tag) {
            is_technical_name(text) && !self.clues.occur_in_name(text)
        } else {
            WRITTEN_BY_DEVICE.contains(&tag) && is_technical_name(text)
        };
        let mut start = if is_plain { text.to_owned() } else { clean_description(text) };
        if self.recipe.known.occur_in(&start) {
            start.clear();
        }
        if start == text {
            return start;
        }
        // The label fills a short string, and leaves 47 bytes of a long one.
        let fits = vr != VR::SH && start.len() <= 47;
        self.replace(tag, text, if fits { start.as_str() } else { "" })
    }

    /// The text if it is approved, otherwise `start` and its label.
    fn replace(&mut self, tag: Tag, text: &str, start: &str) -> String {
        let id = keyed_number(self.recipe, "", text);
        let is_personal = text.len() > OFFERED_BYTES_MAX
            || has_personal_number(text)
            || self.recipe.known.occur_in(text)
            || (!WRITTEN_BY_DEVICE.contains(&tag) && self.clues.occur_in(text));
        if !is_personal && !text.contains(char::is_control) {
            let is_approved = self.options.approved_texts.contains(&id);
            if is_approved || self.offered.len() < OFFERED_MAX {
                self.offered.insert(id, text.to_owned());
            }
            if is_approved {
                return text.to_owned();
            }
        }
        self.removed += 1;
        // One label for a typed date would show which subjects came on the same day, and so relate their shifts.
        let is_typed = !WRITTEN_BY_DEVICE.contains(&tag) && !SETTING_NAMES.contains(&tag);
        let is_per_subject = is_personal || (has_digit(text) && is_typed);
        let number = if is_per_subject { keyed_number(self.recipe, self.recipe.pseudonym, text) } else { id };
        let letter = |place: u32| char::from(LABEL_LETTERS[(number / 20_u64.pow(place) % 20) as usize]);
        format!("{start} REMOVED_{}", String::from_iter((0..8).map(letter))).trim_start().to_owned()
    }
}
