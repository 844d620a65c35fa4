//! What becomes of each allowed value.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use dicom_core::header::{Tag, VR};
use dicom_dictionary_std::tags;
use tessera_clinical::Day;
use tessera_clinical::deidentification::clean_description;

use super::Recipe;
use super::header::{Item, Value};
use super::terms::{is_standard_code, is_standard_term};
use crate::charset::{CharacterSets, TextKind};
use crate::correction::age_at;
use crate::{elements, values};

const DUMMY: &str = "REMOVED";
/// Their codes and meanings are the standard's, not a hospital's.
const PUBLIC_SCHEMES: [&str; 9] = ["DCM", "SCT", "SRT", "SNM3", "UCUM", "LN", "RADLEX", "FMA", "NCIt"];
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

pub fn apply(item: &mut Item, charset: &CharacterSets, recipe: &Recipe<'_>) {
    if let Some(age) = age_at(item.text(tags::PATIENT_BIRTH_DATE), item.text(tags::STUDY_DATE)) {
        item.set(tags::PATIENT_AGE, &age);
    }
    let is_public_code = PUBLIC_SCHEMES.contains(&item.text(tags::CODING_SCHEME_DESIGNATOR));
    for (tag, value) in &mut item.0 {
        match (action(*tag), value) {
            (Some(Action::Keep), Value::Items(items)) => items.iter_mut().for_each(|it| apply(it, charset, recipe)),
            (_, Value::Items(items)) => items.clear(),
            (Some(Action::Keep), Value::Bytes(vr, bytes)) if is_string(*vr) => {
                let is_code = is_public_code && (tags::CODE_VALUE..=tags::CODE_MEANING).contains(tag);
                let text = charset.text(bytes, TextKind::Values);
                // A maker's malformed term must not take the standard ones of Image Type with it.
                let has_terms = *vr == VR::CS && text.contains('\\');
                let each = text.split('\\').map(|it| match clean(*vr, it.trim_matches([' ', '\0']), is_code, recipe) {
                    Some(number) if COUNTERS.contains(tag) => Some(shifted_counter(&number, recipe).unwrap_or(number)),
                    None if has_terms => Some(DUMMY.to_owned()),
                    cleaned => cleaned,
                });
                *bytes = each.collect::<Option<Vec<_>>>().unwrap_or_default().join("\\").into_bytes();
            }
            (Some(Action::Keep), Value::Bytes(..)) => {}
            (Some(Action::Dummy), Value::Bytes(_, bytes)) => *bytes = DUMMY.into(),
            (_, Value::Bytes(_, bytes)) => bytes.clear(),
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

/// `None` if the value is invalid, which empties the element.
fn clean(vr: VR, text: &str, is_code: bool, recipe: &Recipe<'_>) -> Option<String> {
    let kept_if = |is_valid: bool| is_valid.then(|| text.to_owned());
    match vr {
        _ if text.is_empty() => Some(String::new()),
        VR::UI if text.starts_with("1.2.840.10008.") && has_only(text, ".") && longest_number(text) == 5 => {
            Some(text.to_owned())
        }
        VR::UI => Some((recipe.new_uid)(text)),
        VR::DA => shifted(&text.replace(['.', '-'], ""), recipe),
        VR::DT => {
            let (date, rest) = text.split(['+', '-']).next()?.split_at_checked(8)?;
            Some([shifted(date, recipe)?, time(rest)?].concat())
        }
        VR::TM => time(text),
        VR::AS => match text.split_at_checked(3).filter(|(count, _)| has_only(count, ""))? {
            (count, "Y") if count > "090" => Some("090Y".into()),
            (_, unit) => kept_if(matches!(unit, "D" | "W" | "M" | "Y")),
        },
        VR::DS | VR::IS => {
            let is_known = text.len() >= 6 && recipe.known.reveal().any(|it| it == text);
            kept_if(has_only(text, "+-.,eE") && !is_known)
        }
        VR::CS => {
            let is_valid = text.bytes().all(|it| it.is_ascii_alphanumeric() || b" _-/".contains(&it));
            // An unlisted term is replaced, because its element may require a value.
            kept_if(is_valid && longest_number(text) < 6 && !recipe.known.occur_in(text))
                .map(|term| if is_standard_term(&term) { term } else { DUMMY.into() })
        }
        _ => {
            let is_listed = is_code && (PUBLIC_SCHEMES.contains(&text) || is_standard_code(text));
            let is_standard = is_listed && !has_mobile_number(text) && !recipe.known.occur_in(text);
            let left = if is_standard { text.to_owned() } else { clean_description(text) };
            Some(if left.is_empty() || recipe.known.occur_in(&left) { DUMMY.into() } else { left })
        }
    }
}

fn shifted(date: &str, recipe: &Recipe<'_>) -> Option<String> {
    Some(Day::parse(date)?.plus(recipe.shift_days).compact())
}

/// `None` unless the number starts with a date.
fn shifted_counter(number: &str, recipe: &Recipe<'_>) -> Option<String> {
    let (date, rest) = number.split_at_checked(8).filter(|it| it.0.starts_with("19") || it.0.starts_with("20"))?;
    Some(format!("{}{rest}", shifted(date, recipe)?))
}

/// SNOMED's identifiers of this length have a 0 or a 1 in second place.
fn has_mobile_number(text: &str) -> bool {
    text.split(|it: char| !it.is_ascii_digit())
        .any(|it| it.len() == 11 && matches!(it.as_bytes(), [b'1', b'3'..=b'9', ..]))
}

fn time(text: &str) -> Option<String> {
    let text = values::time(text).unwrap_or_else(|| text.to_owned());
    (has_only(&text, ".") && text.len() <= 13 && longest_number(&text) <= 6).then_some(text)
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
