//! Cloud films and consent credentials, at the desk.

use axum::Json;
use axum::extract::RawQuery;
use axum::http::StatusCode;
use tessera_api::film::{IssuedLink, LinkKind, NewConsentCredential, NewFilm, PortalLink, PortalStatus};
use tessera_site::Caller;
use tessera_site::features::film::{self, FilmError};

use super::Result;
use super::context::{Body, Context, PathText};
use super::patients::PatientRequest;
use crate::http::HttpError;
use crate::http::problem::Problem;
use crate::portal::PortalError;

fn issuer(context: &Context) -> Caller {
    let caller = &context.caller;
    context.session().map_or_else(|_| caller.clone(), |it| film::issuer(caller, &it.account.principal.roles))
}

/// Whether the patient portal is on, and its address.
#[utoipa::path(get, path = "/portal", responses((status = OK, body = PortalStatus)))]
pub async fn portal_status(context: Context) -> Json<PortalStatus> {
    Json(context.portal.status())
}

/// Issue a QR code and an access code for one of this site's studies.
#[utoipa::path(post, path = "/films", request_body = NewFilm, responses((status = OK, body = IssuedLink)))]
pub async fn issue_film(context: Context, Body(new): Body<NewFilm>) -> Result<Json<IssuedLink>> {
    Ok(Json(context.portal.issue_film(&issuer(&context), new).await?))
}

/// List a study's films, newest first.
#[utoipa::path(get, path = "/films", params(("study" = String, Query)), responses((status = OK, body = Vec<PortalLink>)))]
pub async fn list_films(context: Context, RawQuery(query): RawQuery) -> Result<Json<Vec<PortalLink>>> {
    let query = query.unwrap_or_default();
    let study = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "study");
    let (_, study) = study.ok_or_else(|| Problem::invalid("study", "give the Study Instance UID"))?;
    Ok(Json(context.portal.films(&context.caller, &study)?))
}

/// Revoke a film, or one of its expert links. Running sessions and downloads end.
#[utoipa::path(post, path = "/films/{id}/revoke", params(("id" = String, Path)), responses((status = OK, body = PortalLink)))]
pub async fn revoke_film(context: Context, PathText(id): PathText) -> Result<Json<PortalLink>> {
    Ok(Json(context.portal.revoke(&context.caller, &id, Some(LinkKind::Film)).await?))
}

/// Unlock a film after wrong codes.
#[utoipa::path(post, path = "/films/{id}/unlock", params(("id" = String, Path)), responses((status = OK, body = PortalLink)))]
pub async fn unlock_film(context: Context, PathText(id): PathText) -> Result<Json<PortalLink>> {
    Ok(Json(context.portal.unlock(&context.caller, &id, Some(LinkKind::Film)).await?))
}

/// Revoke a film, and issue another with a new QR code and access code.
#[utoipa::path(post, path = "/films/{id}/reissue", params(("id" = String, Path)), responses((status = OK, body = IssuedLink)))]
pub async fn reissue_film(context: Context, PathText(id): PathText) -> Result<Json<IssuedLink>> {
    Ok(Json(context.portal.reissue(&issuer(&context), &id).await?))
}

/// After an identity check, issue the credential with which a patient manages consents. It revokes earlier ones.
#[utoipa::path(post, path = "/consent-credentials", request_body = NewConsentCredential, responses((status = OK, body = IssuedLink)))]
pub async fn issue_credential(context: Context, Body(new): Body<NewConsentCredential>) -> Result<Json<IssuedLink>> {
    Ok(Json(context.portal.issue_credential(&context.caller, new).await?))
}

/// List a patient's consent credentials, newest first.
#[utoipa::path(post, path = "/consent-credentials/search", request_body = PatientRequest,
    responses((status = OK, body = Vec<PortalLink>)))]
pub async fn list_credentials(context: Context, Body(request): Body<PatientRequest>) -> Result<Json<Vec<PortalLink>>> {
    Ok(Json(context.portal.credentials(&context.caller, &request.patient).await?))
}

/// Revoke a consent credential. Consents that were granted with it stay in force.
#[utoipa::path(post, path = "/consent-credentials/{id}/revoke", params(("id" = String, Path)),
    responses((status = OK, body = PortalLink)))]
pub async fn revoke_credential(context: Context, PathText(id): PathText) -> Result<Json<PortalLink>> {
    Ok(Json(context.portal.revoke(&context.caller, &id, Some(LinkKind::Consent)).await?))
}

/// Unlock a consent credential after wrong codes.
#[utoipa::path(post, path = "/consent-credentials/{id}/unlock", params(("id" = String, Path)),
    responses((status = OK, body = PortalLink)))]
pub async fn unlock_credential(context: Context, PathText(id): PathText) -> Result<Json<PortalLink>> {
    Ok(Json(context.portal.unlock(&context.caller, &id, Some(LinkKind::Consent)).await?))
}

impl From<PortalError> for Problem {
    fn from(error: PortalError) -> Self {
        let message = error.to_string();
        let (status, code) = match error {
            PortalError::Site(error) => return error.into(),
            PortalError::Film(FilmError::Invalid { field, message }) => return Self::invalid(field, message),
            PortalError::Film(FilmError::Disabled) => (StatusCode::CONFLICT, "portal.disabled"),
            PortalError::Film(FilmError::NotFound | FilmError::UnknownId) => {
                (StatusCode::NOT_FOUND, "portal.not_found")
            }
            PortalError::Film(FilmError::StudyNotFound) => (StatusCode::NOT_FOUND, "portal.study_not_found"),
            PortalError::Film(FilmError::StudyUnavailable) => (StatusCode::CONFLICT, "portal.study_unavailable"),
            PortalError::Film(FilmError::Sensitive) => (StatusCode::CONFLICT, "portal.sensitive"),
            PortalError::Film(FilmError::Forbidden) => (StatusCode::FORBIDDEN, "auth.forbidden"),
            PortalError::Film(FilmError::TooMany) => (StatusCode::CONFLICT, "portal.too_many"),
            _ => return ("portal.internal", HttpError::Internal(message)).into(),
        };
        Self::new(status, code, message)
    }
}
