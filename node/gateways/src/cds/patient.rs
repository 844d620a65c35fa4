//! Chooses the identifier under which a hook's patient is looked up, and refuses where that would be a guess.

use std::collections::BTreeSet;

use axum::http::StatusCode;
use serde_json::Value;
use tessera_base::config::CdsConfig;
use tessera_policy::{Demographics, Identifier, IdentifierKind, Issuer};

use super::fhir::{codes, descriptions, list, text};
use crate::http::problem::Problem;

/// The number of a patient's identity document, in China's national OID tree.
const RESIDENT_OID: &str = "2.16.156.10011.1.3";
/// The types of identity documents (CV02.01.101), and the resident ID card's code among them.
const DOCUMENT_TYPES_OID: &str = "2.16.156.10011.2.3.1.1";
const RESIDENT_DOCUMENT_TYPE: &str = "01";
/// From HL7 table 0203.
const RESIDENT_TYPE: &str = "NNCHN";
const RECORD_NUMBER_TYPE: &str = "MR";
const RESIDENT_NAMES: [&str; 6] = ["身份证", "身份证号", "身份证号码", "居民身份证", "居民身份证号", "居民身份证号码"];

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unidentified {
    #[error("prefetch.patient must be the Patient resource; this service does not query fhirServer")]
    NotPrefetched,
    #[error("the id of prefetch.patient is not context.patientId; send the Patient that the orders are for")]
    OtherPatient,
    #[error("the Patient has several resident ID numbers; mark the outdated ones with use: old")]
    SeveralResidentIds,
    #[error(
        "the Patient has several medical record numbers; the node's operator selects one in cds.patient_id_systems"
    )]
    SeveralRecordNumbers,
    #[error(
        "the Patient has no valid resident ID number (system urn:oid:{RESIDENT_OID}) that agrees with its birthDate, \
         and no medical record number (type MR); add one to its identifiers"
    )]
    NoIdentifier,
}

impl From<Unidentified> for Problem {
    fn from(error: Unidentified) -> Self {
        Self::new(StatusCode::PRECONDITION_FAILED, "cds.patient_unidentified", error.to_string())
    }
}

fn has_system(element: &Value, system: &str) -> bool {
    text(&element["system"])
        .is_some_and(|given| given.trim_start_matches("urn:oid:") == system.trim_start_matches("urn:oid:"))
}

fn is_resident_id(identifier: &Value, config: &CdsConfig) -> bool {
    let kind = &identifier["type"];
    if let Some(document) = list(&kind["coding"]).iter().find(|coding| has_system(coding, DOCUMENT_TYPES_OID)) {
        return document["code"] == RESIDENT_DOCUMENT_TYPE;
    }
    has_system(identifier, RESIDENT_OID)
        || config.resident_id_systems.iter().any(|system| has_system(identifier, system))
        || codes(kind).any(|code| code == RESIDENT_TYPE)
        || descriptions(kind).any(|name| RESIDENT_NAMES.contains(&name))
}

fn is_record_number(identifier: &Value, config: &CdsConfig) -> bool {
    match config.patient_id_systems.as_slice() {
        [] => codes(&identifier["type"]).any(|code| code == RECORD_NUMBER_TYPE),
        systems => systems.iter().any(|system| has_system(identifier, system)),
    }
}

fn has_newborn_name(patient: &Value) -> bool {
    list(&patient["name"]).iter().filter(|name| name["use"] != "old").any(|name| {
        let parts = Vec::from_iter([&name["family"]].into_iter().chain(list(&name["given"])).filter_map(text));
        let spellings = format!("{}={}", text(&name["text"]).unwrap_or_default(), parts.join("^"));
        Demographics::read(&spellings, "", "").is_newborn()
    })
}

/// Newborns are often registered under a parent's number, which the name or the year of birth reveals.
fn resident_id(value: &str, patient: &Value) -> Option<Identifier> {
    let number = Identifier::new(IdentifierKind::Resident, Issuer::state(), value).ok()?;
    let born = text(&patient["birthDate"]).and_then(|date| date.get(..4));
    let agrees = born.is_none_or(|year| number.reveal().get(6..10) == Some(year));
    (agrees && !has_newborn_name(patient) && number.check().is_ok() && number.defect().is_none()).then_some(number)
}

fn values(patient: &Value, is_wanted: impl Fn(&Value) -> bool) -> impl Iterator<Item = &str> {
    let current = list(&patient["identifier"]).iter().filter(|identifier| identifier["use"] != "old");
    current.filter(move |identifier| is_wanted(identifier)).filter_map(|identifier| text(&identifier["value"]))
}

fn at_most_one<T: Ord>(found: impl Iterator<Item = T>, otherwise: Unidentified) -> Result<Option<T>, Unidentified> {
    let mut distinct: BTreeSet<T> = found.collect();
    if distinct.len() > 1 { Err(otherwise) } else { Ok(distinct.pop_first()) }
}

/// The identifier as `KIND:NUMBER`. A patient ID always gets its issuer, so that it cannot be taken for another kind.
pub fn identify(
    patient: Option<&Value>,
    context_id: &str,
    config: &CdsConfig,
    site_issuer: &str,
) -> Result<String, Unidentified> {
    let local = |id: &str| format!("hospital:{}/{id}", config.patient_id_issuer.as_deref().unwrap_or(site_issuer));
    let from_context = (config.use_context_patient_id && !context_id.is_empty()).then(|| local(context_id));
    let Some(patient) = patient else { return from_context.ok_or(Unidentified::NotPrefetched) };
    if text(&patient["id"]).is_some_and(|id| id != context_id) {
        return Err(Unidentified::OtherPatient);
    }
    let residents = values(patient, |it| is_resident_id(it, config)).filter_map(|value| resident_id(value, patient));
    if let Some(resident) = at_most_one(residents, Unidentified::SeveralResidentIds)? {
        return Ok(resident.reveal_command_form());
    }
    let number = at_most_one(values(patient, |it| is_record_number(it, config)), Unidentified::SeveralRecordNumbers)?;
    number.map(local).or(from_context).ok_or(Unidentified::NoIdentifier)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Unidentified::*;
    use super::*;

    const NUMBER: &str = "000000195204140009";
    const RESIDENT: &str = "resident:000000195204140009";

    fn typed(kind: Value, value: &str) -> Value {
        json!({"type": kind, "value": value})
    }

    #[test]
    fn the_strongest_unambiguous_identifier_is_used() {
        let card = |value: &str| json!({"system": "urn:oid:2.16.156.10011.1.3", "value": value});
        let record = |value: &str| typed(json!({"coding": [{"code": "MR"}]}), value);
        let document = |code: &str| typed(json!({"coding": [{"system": DOCUMENT_TYPES_OID, "code": code}]}), NUMBER);
        let old = json!({"use": "old", "system": RESIDENT_OID, "value": "000000195204140017"});
        for (identifiers, born, expected) in [
            (json!([record("M1"), card(NUMBER)]), "1952-04-14", Ok(RESIDENT)),
            (json!([card(NUMBER), card(NUMBER), old]), "", Ok(RESIDENT)),
            (json!([document("01")]), "1952", Ok(RESIDENT)),
            (json!([typed(json!({"coding": [{"code": "NNCHN"}]}), NUMBER)]), "", Ok(RESIDENT)),
            (json!([typed(json!({"text": "居民身份证"}), NUMBER)]), "", Ok(RESIDENT)),
            (json!([card(NUMBER), record("M1")]), "2026-01-01", Ok("hospital:CA/M1")),
            (json!([card("000000195204140008"), record("M1")]), "", Ok("hospital:CA/M1")),
            (json!([card("无"), record("M1")]), "", Ok("hospital:CA/M1")),
            (json!([record(RESIDENT)]), "", Ok("hospital:CA/resident:000000195204140009")),
            (json!([card(NUMBER), card("000000195204140017")]), "", Err(SeveralResidentIds)),
            (json!([record("M1"), record("M2")]), "", Err(SeveralRecordNumbers)),
            (json!([typed(json!({"text": "监护人身份证"}), NUMBER)]), "", Err(NoIdentifier)),
            (json!([document("03")]), "", Err(NoIdentifier)),
            (json!([{"value": NUMBER}]), "", Err(NoIdentifier)),
            (Value::Null, "", Err(NoIdentifier)),
        ] {
            let patient = json!({"id": "p1", "birthDate": born, "identifier": identifiers});
            let found = identify(Some(&patient), "p1", &CdsConfig::default(), "CA");
            assert_eq!(found, expected.map(str::to_owned), "{patient}");
        }
    }

    #[test]
    fn a_newborn_is_not_looked_up_under_a_resident_id() {
        for name in [json!({"text": "测试之女"}), json!({"family": "测", "given": ["试之女"]})] {
            let patient = json!({"name": [name], "identifier": [{"system": RESIDENT_OID, "value": NUMBER}]});
            assert_eq!(identify(Some(&patient), "p1", &CdsConfig::default(), "CA"), Err(NoIdentifier));
        }
    }

    #[test]
    fn local_conventions_count_only_if_configured() {
        let patient = json!({"id": "p1", "identifier": [
            {"system": "urn:his:card", "value": NUMBER},
            {"system": "urn:his:pid", "value": "M1"},
        ]});
        for (settings, patient, id, expected) in [
            ("", Some(&patient), "p1", Err(NoIdentifier)),
            ("", None, "p1", Err(NotPrefetched)),
            ("resident_id_systems = ['urn:his:card']", Some(&patient), "p1", Ok(RESIDENT)),
            ("patient_id_systems = ['urn:his:pid']", Some(&patient), "p1", Ok("hospital:CA/M1")),
            ("use_context_patient_id = true", Some(&patient), "p1", Ok("hospital:CA/p1")),
            ("use_context_patient_id = true", Some(&patient), "p2", Err(OtherPatient)),
            ("use_context_patient_id = true", None, "", Err(NotPrefetched)),
            ("use_context_patient_id = true\npatient_id_issuer = 'HIS'", None, "p1", Ok("hospital:HIS/p1")),
        ] {
            let config = toml::from_str(settings).expect("settings");
            assert_eq!(identify(patient, id, &config, "CA"), expected.map(str::to_owned), "{settings} {id}");
        }
    }
}
