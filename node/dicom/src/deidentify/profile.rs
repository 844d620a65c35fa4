//! What becomes of each allowed value.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use tessera_clinical::deidentification::Clues;

use super::dates::Dates;
use super::header::{Item, Value};
use super::private;
use super::texts::{PUBLIC_SCHEMES, Texts};
use super::{Findings, Options, Recipe};
use crate::charset::{CharacterSets, TextKind};
use crate::correction::age_at;
use crate::{elements, values};

const DUMMY: &str = "REMOVED";
/// A date in one of these would give the shift away.
const COUNTERS: [Tag; 3] = [tags::SERIES_NUMBER, tags::ACQUISITION_NUMBER, tags::INSTANCE_NUMBER];
const METHODS: [(&str, &str); 5] = [
    ("113100", "Basic Application Confidentiality Profile"),
    ("113105", "Clean Descriptors Option"),
    ("113107", "Retain Longitudinal Temporal Information Modified Dates Option"),
    ("113108", "Retain Patient Characteristics Option"),
    ("113101", "Clean Pixel Data Option"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Keep,
    Empty,
    Dummy,
}

static ALLOWED: LazyLock<BTreeMap<u32, Action>> = LazyLock::new(|| {
    let mut allowed = BTreeMap::new();
    for (name, action) in [("keep ", Action::Keep), ("empty ", Action::Empty), ("dummy ", Action::Dummy)] {
        let lines = include_str!("attributes.txt").lines().filter_map(|line| line.strip_prefix(name));
        let tags = lines.flat_map(|line| line.split(' ')).filter_map(|tag| u32::from_str_radix(tag, 16).ok());
        allowed.extend(tags.map(|tag| (tag, action)));
    }
    allowed
});

/// `None` for an element that is dropped.
pub fn action(tag: Tag) -> Option<Action> {
    ALLOWED.get(&((u32::from(tag.0) << 16) | u32::from(tag.1))).copied()
}

pub fn apply(
    item: &mut Item,
    charset: &CharacterSets,
    recipe: &Recipe<'_>,
    options: &Options,
    findings: &mut Findings,
) {
    if let Some(age) = age_at(item.text(tags::PATIENT_BIRTH_DATE), item.text(tags::STUDY_DATE)) {
        item.set(tags::PATIENT_AGE, &age);
    }
    let dates = Dates::of(item, recipe);
    let age_years = item.text(tags::PATIENT_AGE).strip_suffix('Y').and_then(|it| it.parse::<u32>().ok());
    let texts = Texts::new(recipe, options, Clues::new(recipe.known, dates.days(), age_years));
    let mut cleaner = Cleaner { charset, recipe, dates, texts, emptied: 0 };
    cleaner.item(item);
    findings.removed_values = cleaner.dates.removed + cleaner.texts.removed + cleaner.emptied;
    findings.texts = cleaner.texts.offered;
}

struct Cleaner<'a> {
    charset: &'a CharacterSets,
    recipe: &'a Recipe<'a>,
    dates: Dates<'a>,
    texts: Texts<'a>,
    emptied: u32,
}

impl Cleaner<'_> {
    fn item(&mut self, item: &mut Item) {
        let is_public_code = PUBLIC_SCHEMES.contains(&item.text(tags::CODING_SCHEME_DESIGNATOR));
        for (tag, value) in &mut item.0 {
            if private::is_checked(*tag, value) {
                continue;
            }
            let treatment = if private::is_private(*tag) { Some(Action::Keep) } else { action(*tag) };
            self.emptied += u32::from(treatment != Some(Action::Keep) && !value.is_empty());
            match (treatment, value) {
                (Some(Action::Keep), Value::Items(items)) => items.iter_mut().for_each(|it| self.item(it)),
                (_, Value::Items(items)) => items.clear(),
                (Some(Action::Keep), Value::Bytes(vr, bytes)) if is_string(*vr) => {
                    let is_code = is_public_code && (tags::CODE_VALUE..=tags::CODE_MEANING).contains(tag);
                    *bytes = self.element(*tag, *vr, bytes, is_code).into_bytes();
                }
                (Some(Action::Keep), Value::Bytes(..)) => {}
                (Some(Action::Dummy), Value::Bytes(_, bytes)) => *bytes = DUMMY.into(),
                (_, Value::Bytes(_, bytes)) => bytes.clear(),
            }
        }
    }

    /// A malformed value empties its element.
    fn element(&mut self, tag: Tag, vr: VR, bytes: &[u8], is_code: bool) -> String {
        let (all, mut kept) = (self.charset.text(bytes, TextKind::Values), Vec::new());
        for text in all.split('\\').map(|it| it.trim_matches([' ', '\0'])) {
            let cleaned = match vr {
                _ if text.is_empty() => Some(String::new()),
                // A maker's malformed term must not take the standard ones of Image Type with it.
                VR::CS => self.texts.term(tag, text, text.len() == all.len()),
                _ if elements::is_text(vr) => Some(self.texts.text(tag, vr, text, is_code)),
                _ => self.formatted(tag, vr, text),
            };
            let Some(cleaned) = cleaned else {
                self.emptied += 1;
                return String::new();
            };
            kept.push(cleaned);
        }
        kept.join("\\")
    }

    /// A UID, date, time, age or number. `None` if it is malformed.
    fn formatted(&mut self, tag: Tag, vr: VR, text: &str) -> Option<String> {
        let kept_if = |is_valid: bool| is_valid.then(|| text.to_owned());
        match vr {
            VR::UI if text.starts_with("1.2.840.10008.") && has_only(text, ".") && longest_number(text) == 5 => {
                Some(text.to_owned())
            }
            VR::UI => Some((self.recipe.new_uid)(text)),
            VR::DA => self.dates.date(tag, &text.replace(['.', '-'], "")),
            VR::DT => {
                let (date, rest) = text.split(['+', '-']).next()?.split_at_checked(8)?;
                let clock = time(rest)?;
                Some([self.dates.date(tag, date)?, clock].concat())
            }
            VR::TM => time(text),
            VR::AS => match text.split_at_checked(3).filter(|(count, _)| has_only(count, ""))? {
                (count, "Y") if count > "090" => Some("090Y".into()),
                (_, unit) => kept_if(matches!(unit, "D" | "W" | "M" | "Y")),
            },
            _ => {
                let is_known = text.len() >= 6 && self.recipe.known.reveal().any(|it| it == text);
                let number = kept_if(has_only(text, "+-.,eE") && !is_known)?;
                Some(if COUNTERS.contains(&tag) { self.dates.counter(text).unwrap_or(number) } else { number })
            }
        }
    }
}

fn is_string(vr: VR) -> bool {
    elements::is_text(vr) || matches!(vr, VR::AS | VR::CS | VR::DA | VR::DS | VR::DT | VR::IS | VR::TM | VR::UI)
}

fn longest_number(text: &str) -> usize {
    text.split(|it: char| !it.is_ascii_digit()).map(str::len).max().unwrap_or(0)
}

fn has_only(text: &str, others: &str) -> bool {
    text.chars().all(|it| it.is_ascii_digit() || others.contains(it))
}

fn time(text: &str) -> Option<String> {
    let text = values::time(text).unwrap_or_else(|| text.to_owned());
    (has_only(&text, ".") && text.len() <= 13 && longest_number(&text) <= 6).then_some(text)
}

/// Without its private elements, a mosaic's position would misplace or mirror its slices. Counts the removals.
pub fn remove_geometry(top: &mut Item) -> u32 {
    // Converters show this comment.
    top.set(tags::IMAGE_COMMENTS, "NO GEOMETRY: the slice positions of this mosaic were removed");
    let placing = [tags::IMAGE_POSITION_PATIENT, tags::IMAGE_ORIENTATION_PATIENT, tags::SLICE_LOCATION];
    placing.iter().filter_map(|tag| top.0.remove(tag)).count() as u32
}

/// Adds the pseudonym, and records what was done.
pub fn label(top: &mut Item, recipe: &Recipe<'_>) {
    top.set(tags::SPECIFIC_CHARACTER_SET, "ISO_IR 192");
    top.set(tags::PATIENT_NAME, &format!("{}^", recipe.pseudonym));
    top.set(tags::PATIENT_ID, recipe.pseudonym);
    top.set(tags::PATIENT_IDENTITY_REMOVED, "YES");
    top.set(tags::LONGITUDINAL_TEMPORAL_INFORMATION_MODIFIED, "MODIFIED");
    if !recipe.masks.is_empty() {
        top.set(tags::BURNED_IN_ANNOTATION, "NO");
    }
    let methods = METHODS.iter().take(METHODS.len() - usize::from(recipe.masks.is_empty())).map(|(code, meaning)| {
        let mut item = Item::default();
        item.set(tags::CODE_VALUE, code);
        item.set(tags::CODING_SCHEME_DESIGNATOR, "DCM");
        item.set(tags::CODE_MEANING, meaning);
        item
    });
    top.0.insert(tags::DEIDENTIFICATION_METHOD_CODE_SEQUENCE, Value::Items(methods.collect()));
}
