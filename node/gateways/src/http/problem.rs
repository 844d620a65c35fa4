//! The API's error body, and the status of each kind of error.

use axum::Json;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use tessera_api::message::MessageSchema;
use tessera_api::{Error, Kind};
use tessera_archive::access::{AccessError, HolderRefused};
use tessera_archive::query::QueryError;
use tessera_site::SiteError;
use tessera_site::text::Message;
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
    #[schema(value_type = MessageSchema, required = false)]
    coded_message: Box<Message>,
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
    #[schema(value_type = MessageSchema, required = false)]
    coded_message: Message,
}

impl Problem {
    pub fn new(status: StatusCode, code: &'static str, message: impl Into<String>) -> Self {
        Self::coded(status, code, Message::from(message.into()))
    }

    pub(crate) fn coded(status: StatusCode, code: &'static str, message: Message) -> Self {
        Self { status, code, message: message.to_string(), coded_message: message.into(), field: None, refusal: None }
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
}

fn status_of(kind: Kind) -> StatusCode {
    match kind {
        Kind::Malformed => StatusCode::BAD_REQUEST,
        Kind::Unauthenticated => StatusCode::UNAUTHORIZED,
        Kind::Forbidden => StatusCode::FORBIDDEN,
        Kind::NotFound => StatusCode::NOT_FOUND,
        Kind::Conflict => StatusCode::CONFLICT,
        Kind::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        Kind::Refused => StatusCode::UNPROCESSABLE_ENTITY,
        Kind::TooMany => StatusCode::TOO_MANY_REQUESTS,
        Kind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
        Kind::Elsewhere => StatusCode::BAD_GATEWAY,
        Kind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
    }
}

impl Refusal {
    fn of(error: &Error) -> Option<Self> {
        let HolderRefused { code, by, reasons, .. } = error.refusal.as_deref()?;
        let is_code = |text: &str| text.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
        let reason = |text: &String| {
            let ruled = text.split_once(": ").filter(|(code, _)| is_code(code));
            let (code, message) = ruled.map_or((None, text.as_str()), |(code, rest)| (Some(code.to_owned()), rest));
            RefusalReason { code, message: message.to_owned(), coded_message: error.coded(message) }
        };
        Some(Self { by: by.clone(), retry_in_s: code.passes_in_s(), reasons: reasons.iter().map(reason).collect() })
    }
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        if error.kind == Kind::Internal {
            tracing::error!(cause = error.to_string(), "API request failed");
        }
        let problem = Self::coded(status_of(error.kind), error.code, error.coded(&error.message));
        Self { field: error.field, refusal: Refusal::of(&error).map(Box::new), ..problem }
    }
}

/// Lets `?` convert an error as an operation does.
macro_rules! from_operation {
    ($($source:ty),+) => {$(
        impl From<$source> for Problem {
            fn from(error: $source) -> Self {
                Error::from(error).into()
            }
        }
    )+};
}

from_operation!(SiteError, AccessError, anyhow::Error);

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
        Self::coded(error.status(), code, Message::of(&error))
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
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

#[cfg(test)]
mod tests {
    use tessera_storage::engine::EngineError;

    use super::*;

    #[test]
    fn only_the_operator_sees_the_cause_of_a_fault() {
        let fault = || EngineError::Io { detail: "/srv/secret".into() };
        for (error, status, code) in [
            (Error::from(fault()), 500, "storage.disk_failed"),
            (anyhow::Error::new(fault()).into(), 500, "request.failed"),
            (AccessError::Internal(fault().to_string()).into(), 500, "access.internal"),
            (AccessError::FetchFailed(fault().into()).into(), 500, "storage.disk_failed"),
            (Error::refused("/srv/secret is no report"), 422, "request.failed"),
        ] {
            assert!(error.to_string().contains("/srv/secret"), "{error}");
            let problem = Problem::from(error);
            assert_eq!((problem.status.as_u16(), problem.code), (status, code));
            assert_eq!(problem.message.contains("/srv/secret"), status == 422, "{}", problem.message);
        }
    }
}
