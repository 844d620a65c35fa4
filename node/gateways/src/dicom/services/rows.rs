//! Turns search results into C-FIND responses, which have the attributes that the request names.

use dicom_core::header::{Header, Tag, VR};
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use dicom_object::mem::InMemElement;
use tessera_archive::query::attributes::{self, AttributeValue};
use tessera_archive::query::{InstanceMatch, PatientMatch, StudyMatch};
use tessera_dicom::dimse::identifier::{self, text_element};
use tessera_site::catalogue::{Description, SeriesRecord};

use super::keys::{Level, tag_number};

/// The group of the attributes that describe a patient.
const PATIENT_GROUP: u16 = 0x0010;

/// One match at any level.
pub(super) struct Row {
    pub description: Description,
    /// The attributes that the description lacks.
    derived: Vec<(Tag, String)>,
    pub availability: &'static str,
}

fn joined<'a>(values: impl IntoIterator<Item = &'a String>) -> String {
    values.into_iter().map(String::as_str).collect::<Vec<_>>().join("\\")
}

/// A harvested study has 0 objects if its PACS does not count them.
fn counted(objects: u32) -> String {
    if objects == 0 { String::new() } else { objects.to_string() }
}

impl From<PatientMatch> for Row {
    fn from(patient: PatientMatch) -> Self {
        let derived = vec![
            (tags::NUMBER_OF_PATIENT_RELATED_STUDIES, patient.studies.to_string()),
            (tags::NUMBER_OF_PATIENT_RELATED_SERIES, patient.series.to_string()),
            (tags::NUMBER_OF_PATIENT_RELATED_INSTANCES, patient.objects.to_string()),
        ];
        Self { description: patient.description, derived, availability: "" }
    }
}

impl From<StudyMatch> for Row {
    fn from(study: StudyMatch) -> Self {
        match study {
            StudyMatch::Local(study) => {
                let derived = vec![
                    (tags::MODALITIES_IN_STUDY, joined(&study.modalities)),
                    (tags::INSTITUTION_NAME, study.holder),
                    (tags::NUMBER_OF_STUDY_RELATED_SERIES, study.series.to_string()),
                    (tags::NUMBER_OF_STUDY_RELATED_INSTANCES, counted(study.objects)),
                ];
                Self { description: study.description, derived, availability: "ONLINE" }
            }
            StudyMatch::Remote(study) => {
                let derived = vec![
                    (tags::MODALITIES_IN_STUDY, joined(&study.modalities)),
                    (tags::INSTITUTION_NAME, study.holders.join(", ")),
                    (tags::BODY_PART_EXAMINED, study.body_region),
                    (tags::NUMBER_OF_STUDY_RELATED_INSTANCES, counted(study.objects)),
                ];
                let availability = if study.is_unavailable { "UNAVAILABLE" } else { "OFFLINE" };
                Self { description: study.description, derived, availability }
            }
        }
    }
}

impl From<SeriesRecord> for Row {
    fn from(series: SeriesRecord) -> Self {
        let derived = vec![(tags::NUMBER_OF_SERIES_RELATED_INSTANCES, counted(series.objects))];
        Self { description: series.description, derived, availability: "ONLINE" }
    }
}

impl From<InstanceMatch> for Row {
    fn from(instance: InstanceMatch) -> Self {
        let derived = vec![(tags::AVAILABLE_TRANSFER_SYNTAX_UID, instance.transfer_syntax)];
        Self { description: instance.description, derived, availability: "ONLINE" }
    }
}

impl Row {
    fn value(&self, tag: Tag, level: Level) -> Option<String> {
        if let Some((_, value)) = self.derived.iter().find(|(derived, _)| *derived == tag) {
            return Some(value.clone());
        }
        let attribute = attributes::attribute(tag_number(tag)).filter(|attribute| match level {
            Level::Patient => tag.0 == PATIENT_GROUP,
            Level::Study => attribute.level <= attributes::Level::Study,
            Level::Series => attribute.level <= attributes::Level::Series,
            Level::Image => true,
        })?;
        match attribute.value(&self.description) {
            AttributeValue::Text(text) => Some(text.to_owned()),
            AttributeValue::Count(count) => count.map(|count| count.to_string()),
        }
    }

    /// The requested attributes, the level's unique key, and from where the match can be retrieved.
    pub fn response(&self, request: &InMemDicomObject, level: Level, retrieve_ae: &str) -> InMemDicomObject {
        let requested = request.iter().map(|key| (key.tag(), key.vr())).chain([(level.unique_key(), VR::UN)]);
        let element = |(tag, vr)| match self.value(tag, level) {
            Some(value) => text_element(tag, &value),
            None => empty(tag, vr),
        };
        let mut response = InMemDicomObject::from_element_iter(requested.map(element));
        response.put(text_element(tags::QUERY_RETRIEVE_LEVEL, &identifier::text(request, tags::QUERY_RETRIEVE_LEVEL)));
        response.put(text_element(tags::RETRIEVE_AE_TITLE, retrieve_ae));
        if level != Level::Patient {
            response.put(text_element(tags::INSTANCE_AVAILABILITY, self.availability));
        }
        response
    }
}

pub(super) fn empty(tag: Tag, vr: VR) -> InMemElement {
    if vr == VR::SQ { identifier::sequence(tag, Vec::new()) } else { InMemElement::empty(tag, vr) }
}
