//! Parses the parameters of a QIDO-RS request (PS3.18 section 8.3.4) into a query.

use tessera_archive::query::matching::list;
use tessera_archive::query::{Query, attributes};

use super::items;
use crate::http::error::HttpError;

/// Options of the standard and of other servers that change nothing here.
const UNSUPPORTED: [&str; 3] = ["orderby", "emptyvaluematching", "multiplevaluematching"];

pub fn parse(parameters: &[(String, String)]) -> Result<Query, HttpError> {
    let fuzzy = parameters.iter().any(|(name, value)| name == "fuzzymatching" && value.eq_ignore_ascii_case("true"));
    let mut query = Query::default();
    for (name, value) in parameters {
        match name.as_str() {
            "limit" | "offset" if value.is_empty() => {}
            "limit" => query.set_limit(number(name, value)?),
            "offset" => query.offset = number(name, value)?,
            "includefield" => query.not_catalogued.extend(list(value).into_iter().filter(|name| !is_returned(name))),
            "priorsOf" => query.set_priors_of(list(value))?,
            // Read above, as headers, or into the request's context.
            "fuzzymatching" | "accept" | "charset" | "patient" | "purpose" | "user" | "holder" => {}
            _ if UNSUPPORTED.contains(&name.as_str()) => {
                query.unsupported.extend((!value.eq_ignore_ascii_case("false")).then(|| name.clone()));
            }
            _ => query.add_condition(name, value, fuzzy)?,
        }
    }
    Ok(query)
}

fn number(name: &str, value: &str) -> Result<usize, HttpError> {
    value.parse().map_err(|_| HttpError::BadRequest(format!("{name} must be a number, such as {name}=50")))
}

fn is_returned(name: &str) -> bool {
    name.eq_ignore_ascii_case("all") || attributes::tag_of(name).is_some_and(items::can_contain)
}

#[cfg(test)]
mod tests {
    use tessera_archive::query::attributes::{ISSUER_OF_PATIENT_ID, PATIENT_ID};

    use super::*;

    fn parse(pairs: &[(&str, &str)]) -> Result<Query, String> {
        let pairs: Vec<_> = pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        super::parse(&pairs).map_err(|error| error.to_string())
    }

    #[test]
    fn invalid_parameters_are_explained() {
        let table = [
            ("limit", "x", "limit must be a number"),
            ("offset", "-1", "offset must be a number"),
            ("PatientsName", "A", "unknown DICOM attribute"),
            ("00400275.Nothing", "A", "unknown DICOM attribute"),
            ("StudyTime", "10:15", "HHMMSS"),
            ("StudyDate", "2026", "YYYYMMDD"),
        ];
        for (name, value, expected) in table {
            let error = parse(&[(name, value)]).err().unwrap_or_default();
            assert!(error.contains(expected), "{name}: {error}");
        }
    }

    #[test]
    fn conditions_are_gathered() {
        let query = parse(&[
            ("00100020", "H-1"),
            ("IssuerOfPatientID", "HOSP-A"),
            ("PatientName", ""),
            ("limit", "5000"),
            ("includefield", "all"),
            ("PatientWeight", "70"),
            ("00400275.00400009", "SPS-1"),
            ("RequestAttributesSequence.ScheduledProcedureStepID", "SPS-1"),
            ("accept", "application/dicom+json"),
            ("includefield", "00081030,PatientWeight"),
            ("includefield", "NumberOfStudyRelatedSeries"),
        ])
        .expect("a query");
        assert_eq!((query.exact(PATIENT_ID), query.exact(ISSUER_OF_PATIENT_ID)), (Some("H-1"), Some("HOSP-A")));
        assert_eq!((query.conditions().len(), query.limit()), (2, 1000));
        let sequence = "RequestAttributesSequence.ScheduledProcedureStepID";
        assert_eq!(query.unmatched, ["PatientWeight", "00400275.00400009", sequence]);
        assert_eq!(query.not_catalogued, ["PatientWeight"]);
        assert_eq!(parse(&[("PatientID", "H*")]).expect("a query").exact(PATIENT_ID), None);
    }
}
