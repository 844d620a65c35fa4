//! Reads the level and the keys of a Query/Retrieve identifier (PS3.4 section C.4).

use dicom_core::header::{Header, Tag, VR};
use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use tessera_archive::query::Query;
use tessera_archive::query::attributes::{self, TagNumber};
use tessera_archive::query::matching::Rule;
use tessera_dicom::dimse::{identifier, status};

use super::exchange::{End, Outcome};

pub(super) const PATIENT_KEYS: [Tag; 2] = [tags::PATIENT_ID, tags::ISSUER_OF_PATIENT_ID];
/// Attributes of an identifier that select nothing.
const NOT_MATCHED: [Tag; 4] =
    [tags::QUERY_RETRIEVE_LEVEL, tags::QUERY_RETRIEVE_VIEW, tags::RETRIEVE_AE_TITLE, tags::TIMEZONE_OFFSET_FROM_UTC];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Model {
    PatientRoot,
    StudyRoot,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Patient,
    Study,
    Series,
    Image,
}

impl Level {
    pub fn of(request: &InMemDicomObject, model: Model) -> Result<Self, Outcome> {
        let invalid = |why| Err(Outcome::new(status::INVALID_IDENTIFIER, why));
        match identifier::text(request, tags::QUERY_RETRIEVE_LEVEL).to_ascii_uppercase().as_str() {
            "PATIENT" if model == Model::StudyRoot => invalid("the PATIENT level needs the Patient Root model"),
            "PATIENT" => Ok(Self::Patient),
            "STUDY" => Ok(Self::Study),
            "SERIES" => Ok(Self::Series),
            "IMAGE" | "INSTANCE" => Ok(Self::Image),
            _ => invalid("QueryRetrieveLevel must be PATIENT, STUDY, SERIES or IMAGE"),
        }
    }

    pub fn unique_key(self) -> Tag {
        match self {
            Self::Patient => tags::PATIENT_ID,
            Self::Study => tags::STUDY_INSTANCE_UID,
            Self::Series => tags::SERIES_INSTANCE_UID,
            Self::Image => tags::SOP_INSTANCE_UID,
        }
    }
}

pub(super) fn tag_number(tag: Tag) -> TagNumber {
    (u32::from(tag.0) << 16) | u32::from(tag.1)
}

pub(super) fn is_private_creator(tag: Tag) -> bool {
    tag.0 % 2 == 1 && tag.1 < 0x100
}

/// The value of a key, if it selects exactly one.
pub(super) fn single_value(request: &InMemDicomObject, tag: Tag) -> Option<String> {
    Some(identifier::text(request, tag)).filter(|value| !value.is_empty() && !value.contains(['*', '?', '\\']))
}

/// `None` for universal matching.
pub(super) fn rule(tag: Tag, vr: VR, value: &str) -> Result<Option<Rule>, Outcome> {
    Rule::parse(vr, value).map_err(|problem| Outcome::new(status::INVALID_IDENTIFIER, format!("{tag}: {problem}")))
}

/// The conditions on Patient ID and its issuer.
#[derive(Clone)]
pub(super) struct PatientKeys {
    id: Option<Rule>,
    issuer: Option<Rule>,
}

impl PatientKeys {
    pub fn of(request: &InMemDicomObject) -> Result<Self, Outcome> {
        let rule = |tag| rule(tag, VR::LO, &identifier::text(request, tag));
        Ok(Self { id: rule(tags::PATIENT_ID)?, issuer: rule(tags::ISSUER_OF_PATIENT_ID)? })
    }

    pub fn is_universal(&self) -> bool {
        self.id.is_none() && self.issuer.is_none()
    }

    /// The ID and the issuer, each if it selects one value.
    pub fn exact(&self) -> [Option<&str>; 2] {
        [&self.id, &self.issuer].map(|rule| rule.as_ref().and_then(Rule::exact))
    }

    pub fn matches(&self, id: &str, issuer: &str) -> bool {
        [(&self.id, id), (&self.issuer, issuer)].iter().all(|(rule, value)| rule.iter().all(|it| it.matches(value)))
    }
}

/// The search for a request's keys, except those in `omitted`.
pub(super) fn query(request: &InMemDicomObject, omitted: &[Tag], combines_date_and_time: bool) -> Result<Query, End> {
    let mut query = Query::default();
    query.separate_date_and_time = !combines_date_and_time;
    for element in request.iter() {
        let tag = element.tag();
        match element.items() {
            _ if NOT_MATCHED.contains(&tag) || omitted.contains(&tag) || is_private_creator(tag) => {}
            Some(items) if items.iter().any(has_value) => query.unmatched.push(tag.to_string()),
            Some(_) => {}
            None => query.add_tag(tag_number(tag), &identifier::text(request, tag))?,
        }
    }
    for condition in query.conditions() {
        if matches!(&condition.rule, Rule::OneOf(values) if values.iter().any(|it| it.contains(['*', '?']))) {
            let why = format!("{}: no wildcards in a UID or a list", attributes::keyword(condition.tag));
            return Err(Outcome::new(status::INVALID_IDENTIFIER, why).into());
        }
    }
    Ok(query)
}

fn has_value(item: &InMemDicomObject) -> bool {
    item.iter().any(|element| match element.items() {
        Some(items) => items.iter().any(has_value),
        None => !matches!(identifier::text(item, element.tag()).as_str(), "" | "*"),
    })
}
