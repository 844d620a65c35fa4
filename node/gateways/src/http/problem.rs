//! The API's error body, and the one table from error codes to HTTP statuses and form fields.

use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use tessera_archive::access::{AccessError, HolderRefused};
use tessera_archive::query::QueryError;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_services::operations::{Continues, Failure, InvalidField};
use tessera_site::SiteError;
use tessera_site::features::consultation::ConsultationError;
use tessera_site::features::transfers::TransferError;
use utoipa::ToSchema;

use super::error::HttpError;

/// Why a request failed.
#[derive(Debug, Serialize, ToSchema)]
pub struct Problem {
    #[serde(skip)]
    status: StatusCode,
    /// Stable, for programs and translations. Example: `consent.not_found`.
    code: &'static str,
    /// In English. The wording may change.
    message: String,
    /// The field of the request that is wrong, if it is known.
    field: Option<&'static str>,
    refusal: Option<Box<Refusal>>,
}

/// Why a study is not disclosed.
#[derive(Debug, Serialize, ToSchema)]
struct Refusal {
    /// The name of the site that refused.
    by: String,
    /// If the site cannot decide now: after how many seconds it may.
    retry_in_s: Option<u32>,
    reasons: Vec<RefusalReason>,
}

#[derive(Debug, Serialize, ToSchema)]
struct RefusalReason {
    /// The rules' code, such as `no-basis`, if the reason has one.
    code: Option<String>,
    message: String,
}

fn status_of(code: &str) -> StatusCode {
    match code.split_once('.').unwrap_or_default() {
        ("account", "wrong_credentials" | "code_required" | "session_ended" | "invalid_token") => {
            StatusCode::UNAUTHORIZED
        }
        ("account", "locked") | ("keys", "budget_exhausted") => StatusCode::TOO_MANY_REQUESTS,
        ("account", "name_taken")
        | ("document", "outdated" | "not_active")
        | ("break_glass", "already_reviewed")
        | ("recognition", "already_decided" | "outdated" | "not_viewed")
        | ("peer_review", "closed")
        | ("send", "no_local_id" | "several_local_ids")
        | ("disclosure", "copy_incomplete")
        | ("transfer", "completed" | "cancelled")
        | (
            "consultation",
            "not_active" | "not_allowed" | "already_open" | "attachment_pending" | "not_viewed" | "draft_changed"
            | "case_full",
        )
        | ("assessment", "still_changing") => StatusCode::CONFLICT,
        ("policy", "lookup_denied")
        | ("document", "observer" | "not_core" | "not_proposer" | "shared_node")
        | ("send", "not_for_care")
        | ("encounter", "other_clinician" | "not_a_program")
        | ("transfer", "not_yours" | "user_changed")
        | ("break_glass", "not_a_clinician" | "own_case" | "ended") => StatusCode::FORBIDDEN,
        ("policy" | "assessment", "unloadable") | ("message" | "transfer", "queue_full") | ("document", "pending") => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        (_, name) if name.ends_with("not_found") => StatusCode::NOT_FOUND,
        ("consultation", "attachment_too_large") => StatusCode::PAYLOAD_TOO_LARGE,
        ("keys", "observer") => StatusCode::FORBIDDEN,
        ("storage", "disk_full" | "outbox_full") | ("keys", _) => StatusCode::SERVICE_UNAVAILABLE,
        ("storage" | "lookup", _) | ("transfer", "crashed") => StatusCode::INTERNAL_SERVER_ERROR,
        ("disclosure", "transfer_failed" | "incomplete" | "holder_inactive" | "holder_unreachable") => {
            StatusCode::BAD_GATEWAY
        }
        _ => StatusCode::UNPROCESSABLE_ENTITY,
    }
}

fn field_of(code: &str) -> Option<&'static str> {
    Some(match code {
        "input.invalid_identifier"
        | "identity.ambiguous_patient_id"
        | "identity.mistyped"
        | "identity.not_identifying" => "patient",
        "input.invalid_justification" => "reason",
        "input.invalid_uid" => "study",
        "input.unknown_site" | "consent.own_site" => "to_site",
        "input.foreign_caller" => "site",
        "input.invalid_user" | "account.name_taken" | "account.name_reserved" => "name",
        "consent.invalid_code" | "consent.code_revoked" | "account.code_required" | "account.wrong_code" => "code",
        "consent.invalid_days" | "account.invalid_days" => "days",
        "account.password_length" | "account.password_guessable" | "account.external" => "password",
        "account.wrong_password" => "current_password",
        "account.role_required" | "account.own_access" => "roles",
        "account.invalid_display_name" => "display_name",
        "identity.invalid_birth_date" => "birth_date",
        "identity.invalid_sex" => "sex",
        "consent.invalid_form" => "form",
        "document.invalid_text" | "document.unchanged" => "text",
        "document.invalid_note"
        | "break_glass.invalid_note"
        | "recognition.invalid_note"
        | "assessment.invalid_note" => "note",
        "recognition.invalid_item" => "item",
        "recognition.invalid_reason" => "reason",
        "peer_review.invalid_finding" => "problem",
        "peer_review.invalid_action" => "action",
        "peer_review.no_contract" => "reviewers",
        "consultation.needs_signed_form" => "agreement",
        "consultation.attachment_too_large" => "attachments",
        "consultation.no_contract" => "provider",
        "sensitivity.invalid_name" => "name",
        "sensitivity.invalid_condition" => "description",
        "sensitivity.no_effect" => "visibility",
        "sensitivity.invalid_reason" | "break_glass.invalid_reason" => "reason",
        "encounter.clinician_required" | "encounter.invalid_clinician" | "encounter.other_clinician" => "clinician",
        "encounter.invalid_hours" => "hours",
        "encounter.invalid_reference" => "reference",
        "break_glass.no_authenticator" => "code",
        "break_glass.wrong_second_person" | "break_glass.second_person_code" | "break_glass.invalid_second_person" => {
            "second_person"
        }
        _ => return None,
    })
}

impl Problem {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into(), field: None, refusal: None }
    }

    pub fn invalid(field: &'static str, message: impl ToString) -> Self {
        Self {
            field: Some(field),
            ..Self::new(StatusCode::UNPROCESSABLE_ENTITY, "request.invalid_field", message.to_string())
        }
    }

    pub fn with_field(self, field: &'static str) -> Self {
        Self { field: Some(field), ..self }
    }

    fn of_code(code: &'static str, message: String) -> Self {
        Self { field: field_of(code), ..Self::new(status_of(code), code, message) }
    }
}

impl From<SiteError> for Problem {
    fn from(error: SiteError) -> Self {
        let problem = Self::of_code(error.code(), error.to_string());
        match error {
            SiteError::Consultation(ConsultationError::Invalid { field, .. }) => problem.with_field(field),
            SiteError::Consultation(ConsultationError::Incomplete(fields)) => {
                Self { field: fields.first().copied(), ..problem }
            }
            _ => problem,
        }
    }
}

impl From<HolderRefused> for Problem {
    fn from(refused: HolderRefused) -> Self {
        let is_code = |text: &str| text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
        let reason = |text: &String| match text.split_once(": ").filter(|(code, _)| is_code(code)) {
            Some((code, message)) => RefusalReason { code: Some(code.to_owned()), message: message.to_owned() },
            None => RefusalReason { code: None, message: text.clone() },
        };
        let (retry_in_s, reasons) = (refused.code.passes_in_s(), refused.reasons.iter().map(reason).collect());
        let code = match refused.code {
            _ if retry_in_s.is_some() => "holder.cannot_decide",
            RefusalCode::DENIED => "holder.denied",
            RefusalCode::NOT_HERE => "holder.not_here",
            _ => "holder.refused",
        };
        let refusal = Some(Box::new(Refusal { by: refused.by.clone(), retry_in_s, reasons }));
        let error = HttpError::HolderRefused(refused);
        Self { refusal, ..Self::new(error.status(), code, error.to_string()) }
    }
}

impl From<anyhow::Error> for Problem {
    fn from(error: anyhow::Error) -> Self {
        if let Some(failure) = error.downcast_ref::<Failure>() {
            let mut problem = Self::from(failure.error.clone());
            error.downcast_ref::<Continues>().iter().for_each(|it| problem.message += &format!("; {it}"));
            return problem;
        }
        if let Some(error) = error.downcast_ref::<TransferError>() {
            return Self::of_code(error.code(), error.to_string());
        }
        if let Some(InvalidField { field, message }) = error.downcast_ref() {
            return Self::invalid(field, message);
        }
        let uncoded = |error| Self::new(StatusCode::UNPROCESSABLE_ENTITY, "request.failed", format!("{error:#}"));
        error.downcast::<HolderRefused>().map_or_else(uncoded, Self::from)
    }
}

impl From<AccessError> for Problem {
    fn from(error: AccessError) -> Self {
        match error {
            AccessError::HolderRefused(refused) => refused.into(),
            AccessError::FetchFailed(error) => error.into(),
            error => (error.code(), HttpError::from(error)).into(),
        }
    }
}

impl From<QueryError> for Problem {
    fn from(error: QueryError) -> Self {
        (error.code(), HttpError::from(error)).into()
    }
}

impl From<(&'static str, HttpError)> for Problem {
    fn from((code, error): (&'static str, HttpError)) -> Self {
        if let HttpError::Internal(cause) = &error {
            tracing::error!(cause, "API request failed");
        }
        Self::new(error.status(), code, error.to_string())
    }
}

impl IntoResponse for Problem {
    fn into_response(mut self) -> Response {
        // The cause of a storage fault may name files.
        if self.status == StatusCode::INTERNAL_SERVER_ERROR && self.code.starts_with("storage.") {
            tracing::error!(cause = self.message, "API request failed");
            self.message = "the node's storage failed; see its log".into();
        }
        let mut response = (self.status, Json(&self)).into_response();
        if self.status == StatusCode::UNAUTHORIZED {
            response
                .headers_mut()
                .insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"Tessera\""));
        }
        if let Some(seconds) = self.refusal.and_then(|refusal| refusal.retry_in_s) {
            response.headers_mut().insert(header::RETRY_AFTER, seconds.into());
        }
        response
    }
}
