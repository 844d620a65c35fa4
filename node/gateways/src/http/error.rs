//! What went wrong with a request, as a status and a plain sentence that says what to do. This is the one table from
//! outcome to HTTP status (PS3.18 section 8.5).
//!
//! The text of an internal failure goes to the log, not to the client: it may name files.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use tessera_api::Kind;
use tessera_archive::ArchiveError;
use tessera_archive::access::{AccessError, HolderRefused};
use tessera_archive::query::QueryError;
use tessera_dicom::pixels::PixelError;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_storage::pixels::StoreError;

/// When a transfer is likely to have ended.
const BUSY_SECONDS: u32 = 5;
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("{0}")]
    BadRequest(String),
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    NotAcceptable(String),
    #[error("{0}")]
    UnsupportedMedia(String),
    /// Something else here has the same name.
    #[error("{0}")]
    Conflict(String),
    /// This node may not show it; the reasons are in the text.
    #[error("{0}")]
    Refused(String),
    /// The holder of a study decided against it.
    #[error("{0}")]
    HolderRefused(HolderRefused),
    /// Another site, or the way to it, failed.
    #[error("{0}")]
    Elsewhere(String),
    /// The object's own bytes can't be given in this form.
    #[error("{0}")]
    Unprocessable(String),
    /// Nobody reads this.
    #[error("the client disconnected")]
    ClientLeft,
    /// The object's bytes on this node's disk are damaged.
    #[error(
        "cannot serve the object: it is damaged on this node's disk ({0}). Resend it from its device or PACS, or \
         contact the node's operator; `tessera status` lists the damage"
    )]
    Damaged(String),
    /// The study has not arrived completely, or its evicted images cannot be read now.
    #[error("{0}")]
    Incomplete(String),
    #[error("too many transfers are running; try again in a few seconds")]
    Busy,
    #[error("cannot read the archive; see the node's log")]
    Internal(String),
}

impl HttpError {
    /// Only a decision is a *forbidden*: who can't decide now has forbidden nothing.
    fn of_refusal(refused: &HolderRefused) -> StatusCode {
        match refused.code {
            code if code.passes_in_s().is_some() => StatusCode::SERVICE_UNAVAILABLE,
            RefusalCode::DENIED | RefusalCode::NOT_A_MEMBER => StatusCode::FORBIDDEN,
            RefusalCode::NOT_HERE => StatusCode::NOT_FOUND,
            _ => StatusCode::BAD_GATEWAY,
        }
    }

    pub fn status(&self) -> StatusCode {
        match self {
            Self::BadRequest(_) => StatusCode::BAD_REQUEST,
            Self::NotFound(_) => StatusCode::NOT_FOUND,
            Self::NotAcceptable(_) => StatusCode::NOT_ACCEPTABLE,
            Self::UnsupportedMedia(_) => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::Conflict(_) => StatusCode::CONFLICT,
            Self::Refused(_) => StatusCode::FORBIDDEN,
            Self::HolderRefused(refused) => Self::of_refusal(refused),
            Self::Elsewhere(_) => StatusCode::BAD_GATEWAY,
            Self::Unprocessable(_) => StatusCode::UNPROCESSABLE_ENTITY,
            Self::ClientLeft => StatusCode::REQUEST_TIMEOUT,
            Self::Busy | Self::Incomplete(_) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Internal(_) | Self::Damaged(_) => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

impl From<ArchiveError> for HttpError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Store(error) => error.into(),
            other => Self::Internal(other.to_string()),
        }
    }
}

impl From<AccessError> for HttpError {
    fn from(error: AccessError) -> Self {
        tracing::debug!(code = error.code(), "study not served");
        let text = error.with_advice();
        match error {
            AccessError::UnknownPurpose(_) => Self::BadRequest(text),
            AccessError::AmbiguousStudy | AccessError::UidCollision => Self::Conflict(text),
            AccessError::OtherPatient | AccessError::ObjectNotFound | AccessError::NotHeld => Self::NotFound(text),
            AccessError::CopyClosed(_) | AccessError::ClosedAfterFetch(_) => Self::Refused(text),
            AccessError::Incomplete | AccessError::Unavailable(_) => Self::Incomplete(text),
            AccessError::ExportRefused(error) if error.kind == Kind::Forbidden => Self::Refused(text),
            AccessError::ExportRefused(_) => Self::Internal(text),
            // The cause may name files.
            AccessError::FetchFailed(error) if error.kind == Kind::Internal => Self::Internal(error.to_string()),
            AccessError::HolderRefused(refused) => Self::HolderRefused(refused),
            AccessError::PatientUnverified(_) | AccessError::FetchFailed(_) | AccessError::MissingAfterFetch => {
                Self::Elsewhere(text)
            }
            AccessError::Internal(cause) => Self::Internal(cause),
        }
    }
}

impl From<QueryError> for HttpError {
    fn from(error: QueryError) -> Self {
        tracing::debug!(code = error.code(), "search failed");
        let text = error.to_string();
        match error {
            QueryError::UnknownAttribute(_) | QueryError::InvalidValue { .. } => Self::BadRequest(text),
            QueryError::OpenStudyCount => Self::BadRequest(format!("{text}, separated by commas")),
            QueryError::Cancelled => Self::ClientLeft,
            QueryError::Access(error) => error.into(),
            QueryError::Internal(_) => Self::Internal(text),
        }
    }
}

impl From<StoreError> for HttpError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Unavailable { .. } => Self::Incomplete(error.to_string()),
            StoreError::Damaged { damage } => Self::Damaged(damage.to_string()),
            other => Self::Internal(other.to_string()),
        }
    }
}

impl From<PixelError> for HttpError {
    fn from(error: PixelError) -> Self {
        match error {
            PixelError::Unsupported(_) => Self::NotAcceptable(error.to_string()),
            PixelError::Malformed(_) => Self::Unprocessable(error.to_string()),
            PixelError::Busy => Self::Busy,
            PixelError::Read(error) => error.into(),
            PixelError::Worker(_) => Self::Internal(error.to_string()),
        }
    }
}

/// Readers of stored objects wrap the cause of their failure.
impl From<std::io::Error> for HttpError {
    fn from(error: std::io::Error) -> Self {
        let known = error.downcast::<StoreError>().map(Self::from);
        let known = known.or_else(|error| error.downcast::<PixelError>().map(Self::from));
        known.unwrap_or_else(|error| Self::Internal(error.to_string()))
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        if let Self::Internal(cause) | Self::Damaged(cause) = &self {
            tracing::error!(cause, "HTTP request failed");
        }
        let mut response = (self.status(), format!("{self}\n")).into_response();
        let again = match self {
            Self::Busy | Self::Incomplete(_) => Some(BUSY_SECONDS),
            Self::HolderRefused(refused) => refused.code.passes_in_s(),
            _ => None,
        };
        if let Some(seconds) = again {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}
