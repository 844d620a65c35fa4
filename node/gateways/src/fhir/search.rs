//! Searches for a patient's studies or reports, and answers with a Bundle.

use axum::http::StatusCode;
use serde_json::{Value, json};
use tessera_archive::access::{AccessError, RequestContext};
use tessera_archive::query::attributes::{
    ISSUER_OF_PATIENT_ID, MODALITIES_IN_STUDY, PATIENT_ID, STUDY_DATE, STUDY_INSTANCE_UID,
};
use tessera_archive::query::{self, Query, Warning};
use tessera_services::operations::Operations;
use time::Date;
use time::macros::format_description;

use super::resources::{self, Study};
use super::{Kind, Request, Resource, Result, identifier, outcome};
use crate::http::problem::Problem;

const COUNT_DEFAULT: usize = 50;
const COUNT_MAX: usize = 200;
/// A longer report is only in the resource's own URL.
const CONCLUSION_BYTES_MAX: usize = 64 << 10;

struct Search {
    query: Query,
    /// The parameters that were applied, except the offset.
    applied: Vec<(String, String)>,
    ignored: Vec<String>,
}

fn invalid(name: &str, problem: &str) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, "fhir.invalid_parameter", format!("{name}: {problem}"))
}

fn names_patient(parameter: &str) -> bool {
    let rest = parameter.strip_prefix("patient").or(parameter.strip_prefix("subject"));
    matches!(rest, Some(".identifier" | ":identifier" | ":Patient.identifier"))
}

/// Converts a date with a prefix, such as `ge2026-01-31`, to a DICOM range.
fn date_range(value: &str) -> Option<String> {
    let (prefix, date) = value.split_at(value.find(|c: char| c.is_ascii_digit())?);
    let date = Date::parse(date, format_description!("[year]-[month]-[day]")).ok()?;
    let compact = |date: Date| date.to_string().replace('-', "");
    Some(match prefix {
        "" | "eq" => compact(date),
        "ge" => format!("{}-", compact(date)),
        "gt" => format!("{}-", compact(date.next_day()?)),
        "le" => format!("-{}", compact(date)),
        "lt" => format!("-{}", compact(date.previous_day()?)),
        _ => return None,
    })
}

impl Search {
    fn parse(kind: Kind, request: &Request) -> Result<Self> {
        let (mut query, mut applied, mut ignored) = (Query::default(), Vec::new(), Vec::new());
        query.set_limit(COUNT_DEFAULT);
        query.only_with_reports = kind == Kind::DiagnosticReport;
        for (name, value) in request.parameters.iter().filter(|(_, value)| !value.is_empty()) {
            let number = || value.parse::<usize>().map_err(|_| invalid(name, "expected a number"));
            match name.as_str() {
                "_offset" => {
                    query.offset = number()?;
                    continue;
                }
                "_count" => query.set_limit(number()?.min(COUNT_MAX)),
                "_format" => {}
                "_id" => query.add_tag(STUDY_INSTANCE_UID, value)?,
                "modality" if kind == Kind::ImagingStudy => {
                    let codes: Vec<&str> = value.split(',').filter_map(|token| token.rsplit('|').next()).collect();
                    query.add_tag(MODALITIES_IN_STUDY, &codes.join(","))?;
                }
                _ if name == kind.date_parameter() => {
                    let expected = || invalid(name, "expected YYYY-MM-DD, optionally after eq, ge, gt, le or lt");
                    query.add_tag(STUDY_DATE, &date_range(value).ok_or_else(expected)?)?;
                }
                _ if names_patient(name) && query.exact(PATIENT_ID).is_none() => {
                    let (issuer, id) =
                        identifier::parse(value, &request.node.config).map_err(|problem| invalid(name, &problem))?;
                    query.add_tag(PATIENT_ID, &id)?;
                    query.add_tag(ISSUER_OF_PATIENT_ID, &issuer)?;
                }
                _ if name.starts_with("patient") || name.starts_with("subject") => {
                    return Err(invalid(name, "name the patient once, as patient.identifier=SYSTEM|VALUE"));
                }
                _ if request.header("prefer").contains("handling=strict") => {
                    return Err(invalid(name, "not supported; /fhir/metadata lists the parameters"));
                }
                _ => {
                    ignored.push(name.clone());
                    continue;
                }
            }
            applied.push((name.clone(), value.clone()));
        }
        if query.exact(PATIENT_ID).is_none() {
            return Err(invalid("patient.identifier", "required; give it as SYSTEM|VALUE"));
        }
        Ok(Self { query, applied, ignored })
    }

    fn link(&self, relation: &str, url: &str, offset: usize) -> Value {
        let mut parameters = form_urlencoded::Serializer::new(String::new());
        parameters.extend_pairs(&self.applied).append_pair("_offset", &offset.to_string());
        json!({"relation": relation, "url": format!("{url}?{}", parameters.finish())})
    }
}

pub async fn run(kind: Kind, request: Request) -> Result<Resource> {
    let (search, url) = (Search::parse(kind, &request)?, format!("{}/{}", request.base(), kind.name()));
    let patient = query::patient_identifier(&search.query).unwrap_or_default();
    let context = RequestContext { patient, holder: None, ..request.context() };
    let (found, _) = query::studies(&request.access, search.query.clone(), &context).await?;
    let (offset, count) = (search.query.offset, found.matches.len());
    // The total is known only on the last page of a complete list.
    let total = (found.warnings.is_empty() && (count > 0 || offset == 0)).then(|| offset + count);
    let (mut links, mut issues) = (vec![search.link("self", &url, offset)], Vec::new());
    for warning in found.warnings {
        match warning {
            Warning::MoreResults { next_offset } if count > 0 => links.push(search.link("next", &url, next_offset)),
            Warning::MoreResults { .. } => {}
            Warning::Linked { .. } => issues.push(outcome::warning("informational", warning)),
            warning => issues.push(outcome::warning("incomplete", warning)),
        }
    }
    if !search.ignored.is_empty() {
        issues.push(outcome::warning("not-supported", Warning::Unsupported(search.ignored)));
    }
    let mut entries = Vec::new();
    for study in found.matches.into_iter().map(Study::from) {
        let resource = match kind {
            Kind::ImagingStudy => study.imaging_study(&[], &[]),
            Kind::DiagnosticReport => study.report_summary(conclusion(&request, &study, &context).await?.as_deref()),
        };
        let full_url = (!study.collides).then(|| format!("{url}/{}", study.description.study));
        entries.push(json!({"fullUrl": full_url, "resource": resource, "search": {"mode": "match"}}));
    }
    if !issues.is_empty() {
        entries.push(json!({"resource": outcome::of_issues(issues), "search": {"mode": "outcome"}}));
    }
    Ok(Resource(
        json!({"resourceType": "Bundle", "type": "searchset", "total": total, "link": links, "entry": entries}),
    ))
}

/// The text of a study that is open here. A search never asks a holder for one.
async fn conclusion(request: &Request, study: &Study, context: &RequestContext) -> Result<Option<String>> {
    if study.is_remote {
        return Ok(None);
    }
    let read = async {
        let Some(proof) = request.access.open_current(&study.description.study, context).await? else {
            return Ok(Vec::new());
        };
        Operations::read_reports(&request.access, proof).await
    };
    let reports = match read.await {
        Err(error @ AccessError::Internal(_)) => return Err(error.into()),
        // The summary is still right, and reading the resource explains the refusal.
        reports => reports.unwrap_or_default(),
    };
    Ok(resources::conclusion(&reports).filter(|text| text.len() <= CONCLUSION_BYTES_MAX).map(str::to_owned))
}

/// Finds a study of the request's patient, who is named as `KIND:ID` or `KIND:ISSUER/ID`.
pub async fn in_history(request: &Request, uid: &str, context: &RequestContext) -> Result<Option<Study>> {
    let patient = request.operations.patient(&context.patient);
    let (issuer, id) = patient.split_once('/').or(patient.split_once(':')).unwrap_or_default();
    let mut query = Query::default();
    query.add_tag(STUDY_INSTANCE_UID, uid)?;
    query.add_tag(ISSUER_OF_PATIENT_ID, issuer.strip_prefix("hospital:").unwrap_or(issuer))?;
    query.add_tag(PATIENT_ID, id)?;
    if query::patient_identifier(&query).is_none() {
        return Err(invalid("Tessera-Patient", "expected an identifier, such as resident:NUMBER"));
    }
    let (found, _) = query::studies(&request.access, query, context).await?;
    match found.warnings.into_iter().find(|warning| matches!(warning, Warning::HistoryFailed(_))) {
        Some(Warning::HistoryFailed(reason)) => Err(AccessError::PatientUnverified(reason).into()),
        _ => Ok(found.matches.into_iter().next().map(Study::from)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_become_ranges() {
        let table = [
            ("2026-01-31", Some("20260131")),
            ("ge2026-01-31", Some("20260131-")),
            ("gt2026-01-31", Some("20260201-")),
            ("lt2026-01-01", Some("-20251231")),
            ("ne2026-01-01", None),
            ("2026-02-30", None),
            ("今天", None),
        ];
        for (value, expected) in table {
            assert_eq!(date_range(value).as_deref(), expected, "{value}");
        }
    }
}
