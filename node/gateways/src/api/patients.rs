//! Finding a patient, listing the studies at all sites, and fetching one.

use std::collections::BTreeSet;

use axum::Json;
use axum::http::StatusCode;
use serde::{Deserialize, Serialize};
use tessera_api::history::{HistoryApi, HistoryCall, HistoryDone};
use tessera_api::permission::Permission;
use tessera_archive::access::{AccessError, RequestContext};
use tessera_archive::query::{self, LocalStudy, Query, StudyMatch};
use tessera_policy::{Purpose, Uid};
use tessera_services::Context;
use tessera_site::{Site, catalogue};
use utoipa::ToSchema;

use super::Result;
use super::context::{Body, blocking};
use super::paging::{Page, PageParameters, Paging};
use super::transfers::Wait;
use crate::http::problem::Problem;

const NAME_CHARS_MAX: usize = 64;
/// Matching studies that a search by name reads.
const STUDIES_MAX: usize = 1_000;

#[derive(Serialize, ToSchema)]
pub struct SiteName {
    pub id: String,
    pub name: String,
    /// The caller's site.
    pub is_own: bool,
}

/// The federation's active hospitals.
#[utoipa::path(get, path = "/sites", extensions(("x-permission" = json!(Permission::Patients))),
    responses((status = OK, body = Vec<SiteName>)))]
pub async fn sites(context: Context) -> Result<Json<Vec<SiteName>>> {
    blocking(move || hospitals(&context)).await.map(Json)
}

pub(super) fn hospitals(context: &Context) -> tessera_api::Result<Vec<SiteName>> {
    let sites = context.site().base.ledger.hospitals()?.into_iter();
    Ok(sites
        .map(|it| SiteName { is_own: it.id == context.caller.site, id: it.id.to_string(), name: it.legal_name })
        .collect())
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NameSearch {
    /// Any part of the name, in Chinese characters or Latin letters.
    name: String,
}

#[derive(Serialize, ToSchema)]
pub struct LocalPatient {
    /// The identifier to pass to other routes.
    patient: String,
    patient_id: String,
    /// As DICOM has it: `^` separates the parts, and `=` the scripts.
    name: String,
    sex: String,
    /// YYYYMMDD.
    birth_date: String,
    last_study_date: String,
}

/// A DICOM pattern that matches however a device has divided the name into parts.
fn name_pattern(typed: &str) -> Result<String> {
    let mut pattern = String::from("*");
    for c in typed.chars() {
        if c.is_alphanumeric() {
            pattern.push(c);
        }
        if !c.is_ascii_alphanumeric() && !pattern.ends_with('*') {
            pattern.push('*');
        }
    }
    if pattern.len() == 1 || typed.chars().count() > NAME_CHARS_MAX {
        return Err(Problem::invalid("name", format!("enter 1 to {NAME_CHARS_MAX} characters of a name")));
    }
    Ok(if pattern.ends_with('*') { pattern } else { pattern + "*" })
}

/// Find this site's own patients by name, the most recently examined first.
#[utoipa::path(post, path = "/patients/search", extensions(("x-permission" = json!(Permission::Patients))),
    params(PageParameters), request_body = NameSearch, responses((status = OK, body = Page<LocalPatient>)))]
pub async fn search_patients(
    context: Context,
    paging: Paging,
    Body(search): Body<NameSearch>,
) -> Result<Json<Page<LocalPatient>>> {
    let mut query = Query::default();
    query.add_condition("PatientName", &name_pattern(&search.name)?, false)?;
    query.set_limit(STUDIES_MAX);
    let (found, _) = query::studies(&context.access, query, &RequestContext::default()).await?;
    let is_truncated = !found.warnings.is_empty();
    let patients = blocking(move || patients_of(context.site(), found.matches)).await?;
    Ok(Json(paging.page(patients, is_truncated)))
}

/// The patients of the own studies among `studies`, in the order of their first study.
fn patients_of(site: &Site, studies: Vec<StudyMatch>) -> tessera_api::Result<Vec<LocalPatient>> {
    let (mut listed, mut patients) = (BTreeSet::new(), Vec::new());
    for study in studies {
        let StudyMatch::Local(LocalStudy { description: it, .. }) = study else { continue };
        let own = catalogue::study(site.base.catalogue.view(), &it.study)?;
        let Some(patient) = own.and_then(|own| site.identity.input.local_id(&own)) else { continue };
        if listed.insert((patient.clone(), it.patient_name.clone())) {
            let (patient_id, name, last_study_date) = (it.patient_id, it.patient_name, it.study_date);
            patients.push(LocalPatient {
                patient,
                patient_id,
                name,
                sex: it.sex,
                birth_date: it.birth_date,
                last_study_date,
            });
        }
    }
    Ok(patients)
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatientRequest {
    /// A resident ID number or a patient ID of this site as it is, or `KIND:NUMBER` as on the command line.
    pub patient: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HistoryRequest {
    /// A resident ID number or a patient ID of this site as it is, or `KIND:NUMBER` as on the command line.
    patient: String,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    encounter: Option<String>,
}

/// List a patient's studies at all sites.
#[utoipa::path(post, path = "/patients/history", extensions(("x-permission" = json!(Permission::Patients))),
    request_body = HistoryRequest, responses((status = OK, body = HistoryDone)))]
pub async fn history(context: Context, Body(request): Body<HistoryRequest>) -> Result<Json<HistoryDone>> {
    let context = context.acting_in(request.encounter.as_deref(), &request.patient).await?;
    Ok(Json(context.operations.history(HistoryCall { id: request.patient, user: context.caller.user }).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FetchRequest {
    /// Study Instance UID.
    study: String,
    patient: String,
    /// For example `treatment`.
    purpose: String,
    /// The site's ID, if several hold the study.
    holder: Option<String>,
    /// Ask the holder even if a copy is here, to get what it has added since.
    #[serde(default)]
    refresh: bool,
    #[serde(default)]
    wait: Wait,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    encounter: Option<String>,
}

/// Fetch another site's study. When this returns, DICOMweb and the viewer can open it by its UID.
#[utoipa::path(post, path = "/fetches", extensions(("x-permission" = json!(Permission::Images))),
    request_body = FetchRequest, responses((status = NO_CONTENT)))]
pub async fn fetch(context: Context, Body(request): Body<FetchRequest>) -> Result<StatusCode> {
    let FetchRequest { study, patient, purpose, holder, refresh, wait, encounter } = request;
    Uid::parse(&study).map_err(|error| Problem::invalid("study", error))?;
    purpose.parse::<Purpose>().map_err(|error| Problem::invalid("purpose", error))?;
    if patient.trim().is_empty() {
        return Err(Problem::invalid("patient", "the patient's identifier is required"));
    }
    let context = context.acting_in(encounter.as_deref(), &patient).await?;
    let stated = RequestContext { patient, purpose, user: context.caller.user.clone(), holder };
    let fetch = async { Ok(context.access.fetch(&study, &stated, refresh).await.map(drop)?) };
    wait.on(&context, (&study, &stated), fetch).await?;
    match context.access.collides(&study, &stated).await? {
        true => Err(AccessError::UidCollision.into()),
        false => Ok(StatusCode::NO_CONTENT),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_matches_however_it_is_divided() {
        for (typed, expected) in
            [("张三", Some("*张*三*")), (" Zhang  San ", Some("*Zhang*San*")), ("a?\\b", Some("*a*b*")), ("* ?", None)]
        {
            assert_eq!(name_pattern(typed).ok().as_deref(), expected, "{typed}");
        }
    }
}
