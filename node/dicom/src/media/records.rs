//! The directory record type of each SOP class, and the keys that it takes from the object (PS3.3 F.5).

use dicom_core::header::Tag;
use dicom_dictionary_std::{tags, uids};

pub const IMAGE: &str = "IMAGE";

/// An attribute, and what the record has if the object gives it no value. With `None` it is then left out.
pub type Key = (Tag, Option<&'static str>);

const EMPTY: Option<&str> = Some("");
const DATE: Option<&str> = Some("19000101");
const TIME: Option<&str> = Some("000000");
const LABEL: Option<&str> = Some("UNKNOWN");

const DATED: &[Key] = &[(tags::CONTENT_DATE, DATE), (tags::CONTENT_TIME, TIME)];
const DESCRIBED: &[Key] = &[(tags::CONTENT_DESCRIPTION, EMPTY), (tags::CONTENT_CREATOR_NAME, EMPTY)];
const LABELLED: &[Key] = &[(tags::CONTENT_LABEL, LABEL)];
const CONTENT: &[&[Key]] = &[DATED, LABELLED, DESCRIBED];
const TITLED: &[Key] = &[(tags::CONCEPT_NAME_CODE_SEQUENCE, EMPTY), (tags::CONTENT_SEQUENCE, None)];
const REPORT: &[Key] = &[(tags::COMPLETION_FLAG, Some("PARTIAL")), (tags::VERIFICATION_FLAG, Some("UNVERIFIED"))];
const DOCUMENT: &[Key] = &[
    (tags::CONTENT_DATE, EMPTY),
    (tags::CONTENT_TIME, EMPTY),
    (tags::CONCEPT_NAME_CODE_SEQUENCE, EMPTY),
    (tags::DOCUMENT_TITLE, EMPTY),
    (tags::HL7_INSTANCE_IDENTIFIER, None),
    (tags::MIME_TYPE_OF_ENCAPSULATED_DOCUMENT, Some("application/octet-stream")),
];
const PRESENTATION: &[Key] = &[
    (tags::PRESENTATION_CREATION_DATE, DATE),
    (tags::PRESENTATION_CREATION_TIME, TIME),
    (tags::REFERENCED_SERIES_SEQUENCE, None),
    (tags::BLENDING_SEQUENCE, None),
];
const SPECTROSCOPY: &[Key] = &[
    (tags::IMAGE_TYPE, None),
    (tags::REFERENCED_IMAGE_EVIDENCE_SEQUENCE, None),
    (tags::NUMBER_OF_FRAMES, Some("1")),
    (tags::ROWS, None),
    (tags::COLUMNS, None),
    (tags::DATA_POINT_ROWS, None),
    (tags::DATA_POINT_COLUMNS, None),
];
const ASSESSMENT: &[Key] = &[(tags::INSTANCE_CREATION_DATE, DATE), (tags::INSTANCE_CREATION_TIME, EMPTY)];
const DOSE: &[Key] = &[(tags::DOSE_SUMMATION_TYPE, LABEL)];
const STRUCTURES: &[Key] =
    &[(tags::STRUCTURE_SET_LABEL, LABEL), (tags::STRUCTURE_SET_DATE, EMPTY), (tags::STRUCTURE_SET_TIME, EMPTY)];
const PLAN: &[Key] = &[(tags::RT_PLAN_LABEL, LABEL), (tags::RT_PLAN_DATE, EMPTY), (tags::RT_PLAN_TIME, EMPTY)];
const TREATMENT: &[Key] = &[(tags::TREATMENT_DATE, EMPTY), (tags::TREATMENT_TIME, EMPTY)];
const RADIOTHERAPY: &[Key] = &[(tags::USER_CONTENT_LABEL, None), (tags::USER_CONTENT_LONG_LABEL, None)];

const DELIVERY_INSTRUCTIONS: [&str; 2] =
    [uids::RT_BEAMS_DELIVERY_INSTRUCTION_STORAGE, uids::RT_BRACHY_APPLICATION_SETUP_DELIVERY_INSTRUCTION_STORAGE];

/// A class that is not listed counts as an image.
pub fn record_type(sop_class: &str) -> (&'static str, Vec<Key>) {
    let class = sop_class.strip_prefix("1.2.840.10008.5.1.4.1.1.").unwrap_or_default();
    let numbers: Vec<u16> = class.split('.').map_while(|it| it.parse().ok()).collect();
    match numbers[..] {
        [4, 2] => ("SPECTROSCOPY", [DATED, SPECTROSCOPY].concat()),
        [9, 100, _] => ("WF PRESENTATION", [LABELLED, DESCRIBED, PRESENTATION].concat()),
        [9, _, ..] => ("WAVEFORM", DATED.to_vec()),
        [11, _] | [131] => ("PRESENTATION", [LABELLED, DESCRIBED, PRESENTATION].concat()),
        [66] => ("RAW DATA", DATED.to_vec()),
        [66, 1 | 3] => ("REGISTRATION", CONTENT.concat()),
        [66, 2] => ("FIDUCIAL", CONTENT.concat()),
        [66, 5] => ("SURFACE", CONTENT.concat()),
        [66, 6] => ("TRACT", CONTENT.concat()),
        [67] => ("VALUE MAP", CONTENT.concat()),
        [68, _] => ("SURFACE SCAN", DATED.to_vec()),
        [77, 1, 5, 3] => ("STEREOMETRIC", [LABELLED, DESCRIBED].concat()),
        [88, 59] => ("KEY OBJECT DOC", [DATED, TITLED].concat()),
        [88, _] | [78, 6] | [79, 1] => ("SR DOCUMENT", [DATED, TITLED, REPORT].concat()),
        [78, _] | [80, 1] => ("MEASUREMENT", CONTENT.concat()),
        [90, 1] => ("ASSESSMENT", ASSESSMENT.to_vec()),
        [91, 1] => ("ANNOTATION", CONTENT.concat()),
        [104, _] => ("ENCAP DOC", DOCUMENT.to_vec()),
        [481, 2] => ("RT DOSE", DOSE.to_vec()),
        [481, 3] => ("RT STRUCTURE SET", STRUCTURES.to_vec()),
        [481, 4 | 6 | 7 | 9] => ("RT TREAT RECORD", TREATMENT.to_vec()),
        [481, 5 | 8] => ("RT PLAN", PLAN.to_vec()),
        [481, 10..=22 | 25] => ("RADIOTHERAPY", [RADIOTHERAPY, DESCRIBED].concat()),
        _ if DELIVERY_INSTRUCTIONS.contains(&sop_class) => ("PLAN", Vec::new()),
        _ => (IMAGE, Vec::new()),
    }
}
