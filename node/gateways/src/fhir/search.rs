//! Searches for a patient's studies or reports, and answers with a Bundle.

use axum::http::StatusCode;
use serde_json::{Value, json};
use tessera_api::quality::Report;
use tessera_archive::access::{AccessError, RequestContext};
use tessera_archive::query::attributes::{
    ISSUER_OF_PATIENT_ID, MODALITIES_IN_STUDY, PATIENT_ID, STUDY_DATE, STUDY_INSTANCE_UID, TagNumber,
};
use tessera_archive::query::{self, Query, Warning};
use tessera_services::operations::Operations;

use super::resources::Study;
use super::{Kind, Request, Resource, Result, dates, identifier, outcome};
use crate::http::problem::Problem;

const COUNT_DEFAULT: usize = 50;
const COUNT_MAX: usize = 200;
const ANY_DATE: &str = "00010101-";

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

fn is_study_uid(token: &str) -> bool {
    token.split_once('|').map_or(token.starts_with("urn:oid:"), |(system, _)| system == "urn:dicom:uid")
}

/// Ignoring a modifier would answer another question, so FHIR requires an error.
fn unsupported_modifier(name: &str) -> Problem {
    invalid(name, "unsupported modifier; codes take :not, and dates take :missing with true or false")
}

/// Adds alternatives such as `SYSTEM|CODE,CODE`.
fn add_tokens(query: &mut Query, tag: TagNumber, name: &str, value: &str) -> Result<()> {
    let modifier = name.split_once(':').map(|(_, modifier)| modifier);
    if modifier.is_some_and(|it| it != "not") {
        return Err(unsupported_modifier(name));
    }
    let codes = value.split(',').filter_map(|token| token.rsplit('|').next());
    let codes: Vec<&str> = codes.map(|code| code.trim_start_matches("urn:oid:")).collect();
    Ok(query.require(tag, &codes.join(","), modifier.is_none())?)
}

fn add_date(query: &mut Query, name: &str, value: &str, utc_offset_hours: i8) -> Result<()> {
    match (name.split_once(':'), value) {
        (Some((_, "missing")), "true" | "false") => {
            return Ok(query.require(STUDY_DATE, ANY_DATE, value == "false")?);
        }
        (Some(_), _) => return Err(unsupported_modifier(name)),
        (None, _) => {}
    }
    let excluded = value.strip_prefix("ne");
    let expected = || invalid(name, "expected one year, month, date or time, such as 2024 or ge2024-05-31");
    let range = dates::range(excluded.unwrap_or(value), utc_offset_hours).ok_or_else(expected)?;
    if excluded.is_some() {
        query.require(STUDY_DATE, ANY_DATE, true)?;
    }
    Ok(query.require(STUDY_DATE, &range, excluded.is_none())?)
}

impl Search {
    fn parse(kind: Kind, request: &Request) -> Result<Self> {
        let (mut query, mut applied, mut ignored) = (Query::default(), Vec::new(), Vec::new());
        query.set_limit(COUNT_DEFAULT);
        query.only_with_reports = kind == Kind::DiagnosticReport;
        query.for_clinician = Some(request.header("tessera-user"));
        for (name, value) in request.parameters.iter().filter(|(_, value)| !value.is_empty()) {
            let number = || value.parse::<usize>().map_err(|_| invalid(name, "expected a number"));
            match name.split(':').next().unwrap_or_default() {
                "_offset" => {
                    query.offset = number()?;
                    continue;
                }
                "_count" => query.set_limit(number()?.min(COUNT_MAX)),
                "_format" => {}
                "_sort" if value.strip_prefix('-') == Some(kind.date_parameter()) => {}
                "_id" => add_tokens(&mut query, STUDY_INSTANCE_UID, name, value)?,
                "identifier" if kind == Kind::ImagingStudy && value.split(',').all(is_study_uid) => {
                    add_tokens(&mut query, STUDY_INSTANCE_UID, name, value)?;
                }
                "modality" if kind == Kind::ImagingStudy => add_tokens(&mut query, MODALITIES_IN_STUDY, name, value)?,
                parameter if parameter == kind.date_parameter() => {
                    let offset = request.node.site.quality.standards.settings()?.value.utc_offset_hours;
                    add_date(&mut query, name, value, offset)?;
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
            Kind::DiagnosticReport => study.report_summary(&open_reports(&request, &study, &context).await?),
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

/// The reports of a study that is open here. A search never asks a holder for one.
async fn open_reports(request: &Request, study: &Study, context: &RequestContext) -> Result<Vec<Report>> {
    if study.is_remote {
        return Ok(Vec::new());
    }
    let read = async {
        let Some(proof) = request.access.open_current(&study.description.study, context).await? else {
            return Ok(Vec::new());
        };
        Operations::read_reports(&request.access, proof).await
    };
    match read.await {
        Err(error @ AccessError::Internal(_)) => Err(error.into()),
        // The summary is still right, and reading the resource explains the refusal.
        reports => Ok(reports.unwrap_or_default()),
    }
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
