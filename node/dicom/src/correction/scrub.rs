//! Decides what must go when an object is moved to another patient.
//!
//! This is not de-identification: report text, encapsulated documents and annotations burned into the pixels stay.

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use tessera_policy::is_placeholder_patient_id;

use super::Correction;
use super::header::{Header, PATIENT_GROUP};
use crate::charset::{CharacterSets, TextKind};

/// Admission, location and state of the patient.
const VISIT_GROUP: u16 = 0x0038;

/// Replaced or kept at the top level, and emptied inside sequences.
const IDENTITY: [Tag; 6] = [
    tags::PATIENT_NAME,
    tags::PATIENT_ID,
    tags::ISSUER_OF_PATIENT_ID,
    tags::PATIENT_BIRTH_DATE,
    tags::PATIENT_SEX,
    tags::PATIENT_AGE,
];

/// The other attributes of the patient group that stay. They describe the body that was scanned, and dose and SUV
/// calculations need them.
const KEPT: [Tag; 9] = [
    tags::QUALITY_CONTROL_SUBJECT,
    tags::PATIENT_SIZE,
    tags::PATIENT_BODY_MASS_INDEX,
    tags::MEASURED_AP_DIMENSION,
    tags::MEASURED_LATERAL_DIMENSION,
    tags::PATIENT_WEIGHT,
    tags::PATIENT_SPECIES_DESCRIPTION,
    tags::PATIENT_SPECIES_CODE_SEQUENCE,
    tags::ANATOMICAL_ORIENTATION_TYPE,
];

/// Attributes outside the patient and visit groups that describe the previous patient or hold earlier values.
const REMOVED: [Tag; 8] = [
    tags::ADMITTING_DIAGNOSES_DESCRIPTION,
    tags::ADMITTING_DIAGNOSES_CODE_SEQUENCE,
    tags::REFERENCED_PATIENT_SEQUENCE,
    tags::CLINICAL_TRIAL_SUBJECT_ID,
    tags::CLINICAL_TRIAL_SUBJECT_READING_ID,
    tags::CONFIDENTIALITY_CONSTRAINT_ON_PATIENT_DATA_DESCRIPTION,
    tags::ENCRYPTED_ATTRIBUTES_SEQUENCE,
    tags::NONCONFORMING_MODIFIED_ATTRIBUTES_SEQUENCE,
];

/// Standard attributes into which devices copy the patient's ID or name. Private ones are searched too.
const SEARCHED: [Tag; 5] = [
    tags::ACCESSION_NUMBER,
    tags::STUDY_ID,
    tags::IMAGE_COMMENTS,
    tags::PERFORMED_PROCEDURE_STEP_ID,
    tags::REQUESTED_PROCEDURE_ID,
];

/// Shorter IDs and names are not searched for: too many unrelated values equal them.
const TERM_BYTES_MIN: usize = 4;
/// Shorter ASCII terms count only as a whole value.
const EMBEDDED_TERM_BYTES_MIN: usize = 6;

/// Recognises the previous patient's attributes, ID and name.
pub struct Scrubber {
    /// Lower-case spellings of the previous ID and name.
    terms: Vec<String>,
}

impl Scrubber {
    pub fn new(correction: &Correction, header: &Header, charset: &CharacterSets) -> Self {
        let id = charset.text(header.bytes(tags::PATIENT_ID), TextKind::Values);
        let name = charset.text(header.bytes(tags::PATIENT_NAME), TextKind::Name);
        let current =
            spellings(correction.patient_id.as_ref().unwrap_or(&id), correction.name.as_ref().unwrap_or(&name));
        let mut terms = spellings(&id, &name);
        // Words such as "unknown" identify nobody, and vendors' private data is full of them.
        terms
            .retain(|term| term.len() >= TERM_BYTES_MIN && !is_placeholder_patient_id(term) && !current.contains(term));
        terms.dedup();
        Self { terms }
    }

    /// Whether the attribute is removed, at any depth.
    pub fn removes(&self, tag: Tag) -> bool {
        match tag.group() {
            PATIENT_GROUP => !IDENTITY.contains(&tag) && !KEPT.contains(&tag),
            VISIT_GROUP => true,
            _ => REMOVED.contains(&tag),
        }
    }

    /// Whether the attribute loses its value inside a sequence, such as an earlier Original Attributes item.
    pub fn empties_in_items(&self, tag: Tag) -> bool {
        IDENTITY.contains(&tag)
    }

    /// Whether the attribute is emptied if it mentions the previous patient. Private creators never are.
    pub fn searches(&self, tag: Tag) -> bool {
        let is_private_data = !tag.group().is_multiple_of(2) && tag.element() > 0x00FF;
        !self.terms.is_empty() && (is_private_data || SEARCHED.contains(&tag))
    }

    pub fn is_mentioned_in(&self, value: &[u8], charset: &CharacterSets) -> bool {
        let text = charset.text(value, TextKind::Values).to_ascii_lowercase();
        self.terms.iter().any(|term| text == *term || contains_term(&text, term))
    }
}

/// The ID, and each group of the name with its components joined by carets, by spaces and directly.
fn spellings(id: &str, name: &str) -> Vec<String> {
    let groups = name.split(['=', '\\']).map(|group| group.trim_matches(['^', ' ']));
    let names = groups.flat_map(|group| ["^", " ", ""].map(|separator| group.replace(['^', ' '], separator)));
    names.chain([id.to_owned()]).map(|term| term.to_ascii_lowercase()).collect()
}

/// Whether `term` occurs other than as part of a longer ASCII word or of a decimal fraction.
fn contains_term(text: &str, term: &str) -> bool {
    if !term.is_ascii() {
        return text.contains(term);
    }
    let is_number = term.bytes().all(|byte| byte.is_ascii_digit());
    let continues = |c: char| c.is_ascii_alphanumeric() || (is_number && c == '.');
    let is_whole =
        |start: usize| !text[..start].ends_with(continues) && !text[start + term.len()..].starts_with(continues);
    term.len() >= EMBEDDED_TERM_BYTES_MIN && text.match_indices(term).any(|(start, _)| is_whole(start))
}
