//! Turns search results into C-FIND responses, which have the attributes that the request names.

use std::collections::BTreeMap;
use std::sync::Arc;

use dicom_core::header::{Header, Tag, VR};
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use dicom_object::mem::InMemElement;
use tessera_archive::access::Access;
use tessera_archive::query::attributes::{self, AttributeValue};
use tessera_archive::query::{self, InStudy, InstanceMatch, LocalStudy, PatientMatch, QueryError, StudyMatch};
use tessera_dicom::dimse::identifier::{self, text_element};
use tessera_site::catalogue::{Description, LocalPatient, SeriesRecord, patient_of};

use super::keys::{Level, PATIENT_KEYS, tag_number};

/// The group of the attributes that describe a patient.
const PATIENT_GROUP: u16 = 0x0010;
pub(super) const PATIENT_COUNTS: [Tag; 3] = [
    tags::NUMBER_OF_PATIENT_RELATED_STUDIES,
    tags::NUMBER_OF_PATIENT_RELATED_SERIES,
    tags::NUMBER_OF_PATIENT_RELATED_INSTANCES,
];
/// A patient with this many studies is counted once for a request, and any other once for each batch.
const CACHED_STUDIES_MIN: u64 = 64;

/// One match at any level.
pub(super) struct Row {
    pub description: Description,
    /// The attributes that the description lacks.
    derived: Vec<(Tag, String)>,
    /// Of a series or an instance. Its attributes were matched, and an object may state older ones or none.
    study: Option<Arc<LocalStudy>>,
    pub availability: &'static str,
}

fn joined<'a>(values: impl IntoIterator<Item = &'a String>) -> String {
    values.into_iter().map(String::as_str).collect::<Vec<_>>().join("\\")
}

/// A harvested study has 0 series or objects if its PACS does not count them.
fn counted(objects: u32) -> String {
    if objects == 0 { String::new() } else { objects.to_string() }
}

fn study_summary(study: &LocalStudy) -> Vec<(Tag, String)> {
    vec![
        (tags::MODALITIES_IN_STUDY, joined(&study.modalities)),
        (tags::NUMBER_OF_STUDY_RELATED_SERIES, counted(study.series)),
        (tags::NUMBER_OF_STUDY_RELATED_INSTANCES, counted(study.objects)),
    ]
}

/// The patients who were counted for a request.
#[derive(Default)]
pub(super) struct PatientCounts(BTreeMap<LocalPatient, [Option<u64>; 3]>);

impl PatientCounts {
    /// Blocks for the disk.
    pub fn add_to(&mut self, rows: &mut [Row], access: &Access) -> Result<(), QueryError> {
        for row in rows.iter_mut().filter(|it| !it.description.patient_id.is_empty()) {
            let patient = patient_of(&row.description);
            let counts = self.0.get(&patient).copied().map_or_else(|| query::patient_counts(access, &patient), Ok)?;
            self.0.insert(patient, counts);
            let texts = counts.map(|count| count.map(|it| it.to_string()).unwrap_or_default());
            row.derived.retain(|(tag, _)| !PATIENT_COUNTS.contains(tag));
            row.derived.extend(PATIENT_COUNTS.into_iter().zip(texts));
        }
        self.0.retain(|_, counts| counts[0] >= Some(CACHED_STUDIES_MIN));
        Ok(())
    }
}

impl From<PatientMatch> for Row {
    fn from(patient: PatientMatch) -> Self {
        let derived = vec![
            (tags::NUMBER_OF_PATIENT_RELATED_STUDIES, patient.studies.to_string()),
            (tags::NUMBER_OF_PATIENT_RELATED_SERIES, patient.series.to_string()),
            (tags::NUMBER_OF_PATIENT_RELATED_INSTANCES, patient.objects.to_string()),
        ];
        Self { description: patient.description, derived, study: None, availability: "" }
    }
}

impl From<StudyMatch> for Row {
    fn from(study: StudyMatch) -> Self {
        match study {
            StudyMatch::Local(study) => {
                let mut derived = study_summary(&study);
                derived.push((tags::INSTITUTION_NAME, study.holder));
                Self { description: study.description, derived, study: None, availability: "ONLINE" }
            }
            StudyMatch::Remote(study) => {
                let derived = vec![
                    (tags::MODALITIES_IN_STUDY, joined(&study.modalities)),
                    (tags::INSTITUTION_NAME, study.holders.join(", ")),
                    (tags::BODY_PART_EXAMINED, study.body_region),
                    (tags::NUMBER_OF_STUDY_RELATED_INSTANCES, counted(study.objects)),
                ];
                let availability = if study.is_unavailable { "UNAVAILABLE" } else { "OFFLINE" };
                Self { description: study.description, derived, study: None, availability }
            }
        }
    }
}

impl From<InStudy<SeriesRecord>> for Row {
    fn from(it: InStudy<SeriesRecord>) -> Self {
        Self::below(it.study, it.found.description, it.series_objects)
    }
}

impl From<InStudy<InstanceMatch>> for Row {
    fn from(it: InStudy<InstanceMatch>) -> Self {
        let mut row = Self::below(it.study, it.found.description, it.series_objects);
        row.derived.push((tags::AVAILABLE_TRANSFER_SYNTAX_UID, it.found.transfer_syntax));
        row
    }
}

impl Row {
    fn below(study: Arc<LocalStudy>, mut description: Description, series_objects: u32) -> Self {
        description.patient_id.clone_from(&study.description.patient_id);
        description.issuer.clone_from(&study.description.issuer);
        let mut derived = study_summary(&study);
        derived.push((tags::NUMBER_OF_SERIES_RELATED_INSTANCES, counted(series_objects)));
        Self { description, derived, study: Some(study), availability: "ONLINE" }
    }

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
        // The row's own ID is the local one, also for a working copy.
        let is_of_study = attribute.level == attributes::Level::Study && !PATIENT_KEYS.contains(&tag);
        let study = self.study.as_ref().filter(|_| is_of_study);
        match attribute.value(study.map_or(&self.description, |it| &it.description)) {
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
