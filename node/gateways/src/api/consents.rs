//! A patient's consents.

use axum::Json;
use serde::Deserialize;
use tessera_api::consent::{
    ConsentApi, ConsentCode, ConsentCodeCall, ConsentDone, ConsentGrantCall, ConsentRevokeCall, ConsentShown, IdCall,
};
use tessera_api::permission::Permission;
use tessera_consensus::SiteId;
use tessera_policy::Purpose;
use tessera_services::Context;
use utoipa::ToSchema;

use super::Result;
use super::context::{Body, PathText};
use super::patients::PatientRequest;
use crate::http::problem::Problem;

/// What a patient agrees to.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConsentTerms {
    patient: String,
    /// The ID of the site that may see the images.
    to_site: String,
    purpose: String,
    /// Limits the consent to one study, by its UID.
    study: Option<String>,
    days: u32,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CodeRedemption {
    /// The purpose and study must be those of the code, and the days no more than it was issued for.
    terms: ConsentTerms,
    code: String,
}

impl ConsentTerms {
    fn grant(self, patient_code: Option<String>) -> Result<ConsentGrantCall> {
        let Self { patient, to_site, purpose, study, days } = self;
        to_site.parse::<SiteId>().map_err(|error| Problem::invalid("to_site", error))?;
        purpose.parse::<Purpose>().map_err(|error| Problem::invalid("purpose", error))?;
        if let Some(study) = &study {
            tessera_policy::Uid::parse(study).map_err(|error| Problem::invalid("study", error))?;
        }
        Ok(ConsentGrantCall { id: patient, to_site, purpose, study, patient_code, days, form: None })
    }
}

/// List a patient's consents and denials.
#[utoipa::path(post, path = "/consents/search", extensions(("x-permission" = json!(Permission::Consents))),
    request_body = PatientRequest, responses((status = OK, body = Vec<ConsentShown>)))]
pub async fn list_consents(context: Context, Body(request): Body<PatientRequest>) -> Result<Json<Vec<ConsentShown>>> {
    Ok(Json(context.operations.consents(IdCall { id: request.patient, user: String::new() }).await?))
}

/// Record a consent with the code that the patient received at the holder. The holder verifies it at the first fetch.
#[utoipa::path(post, path = "/consents", extensions(("x-permission" = json!(Permission::Consents))),
    request_body = CodeRedemption, responses((status = OK, body = ConsentDone)))]
pub async fn redeem_code(context: Context, Body(request): Body<CodeRedemption>) -> Result<Json<ConsentDone>> {
    Ok(Json(context.operations.grant(request.terms.grant(Some(request.code))?).await?))
}

/// Record that the patient agreed in person. It covers only this site's own images.
#[utoipa::path(post, path = "/consents/attestations", extensions(("x-permission" = json!(Permission::Desk))),
    request_body = ConsentTerms, responses((status = OK, body = ConsentDone)))]
pub async fn attest_consent(context: Context, Body(terms): Body<ConsentTerms>) -> Result<Json<ConsentDone>> {
    Ok(Json(context.operations.grant(terms.grant(None)?).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SignedForm {
    terms: ConsentTerms,
    /// The number under which this hospital files the form.
    form: String,
}

/// Record a consent form that the patient signed here. It covers this site's own images, sensitive ones included.
#[utoipa::path(post, path = "/consents/forms", extensions(("x-permission" = json!(Permission::Desk))),
    request_body = SignedForm, responses((status = OK, body = ConsentDone)))]
pub async fn record_form(context: Context, Body(signed): Body<SignedForm>) -> Result<Json<ConsentDone>> {
    let call = ConsentGrantCall { form: Some(signed.form), ..signed.terms.grant(None)? };
    Ok(Json(context.operations.grant(call).await?))
}

/// Issue a code that the patient takes to another site.
#[utoipa::path(post, path = "/consent-codes", extensions(("x-permission" = json!(Permission::Desk))),
    request_body = ConsentTerms, responses((status = OK, body = ConsentCode)))]
pub async fn issue_code(context: Context, Body(terms): Body<ConsentTerms>) -> Result<Json<ConsentCode>> {
    let ConsentGrantCall { id, to_site, purpose, study, days, .. } = terms.grant(None)?;
    Ok(Json(context.operations.issue_code(ConsentCodeCall { id, to_site, purpose, study, days }).await?))
}

/// Revoke a consent, or lift a denial. Another site's consent is overridden with a denial.
#[utoipa::path(post, path = "/consents/{id}/revocation", extensions(("x-permission" = json!(Permission::Desk))),
    params(("id" = String, Path)), request_body = PatientRequest, responses((status = OK, body = ConsentDone)))]
pub async fn revoke_consent(
    context: Context,
    PathText(id): PathText,
    Body(request): Body<PatientRequest>,
) -> Result<Json<ConsentDone>> {
    let call = ConsentRevokeCall { consent: id, id: Some(request.patient), user: String::new() };
    Ok(Json(context.operations.revoke(call).await?))
}
