//! Why the desk or the portal refuses a request.

use tessera_archive::access::AccessError;
use tessera_site::SiteError;

use crate::http::HttpError;

#[derive(Debug, thiserror::Error)]
pub enum PortalError {
    #[error("the portal is off; add a [portal] section to tessera.toml, and restart the node")]
    Disabled,
    #[error("{message}")]
    Invalid { field: &'static str, message: String },
    /// On the portal, an unknown, expired, revoked or closed link, and whatever a session does not open.
    #[error("no such link or item; check it, or ask the hospital's desk for a new one")]
    NotFound,
    /// At the desk.
    #[error("no film, expert link or credential has that ID; see `tessera film list` or `tessera film credentials`")]
    UnknownId,
    #[error("this hospital has no such study; a film is issued only for its own examinations")]
    StudyNotFound,
    #[error("the study is withdrawn, erased or under identity review; see `tessera identity list`")]
    StudyUnavailable,
    #[error("the study is sensitive or restricted; a registrar must state the reason for issuing its film")]
    Sensitive,
    #[error("this account or link may not do that")]
    Forbidden,
    #[error("too many links or consents are in force; revoke one, or wait until one expires")]
    TooMany,
    #[error("wrong access code; attempts left: {attempts_left}")]
    WrongCode { attempts_left: u8 },
    #[error("the link is locked after repeated wrong codes; ask the hospital's desk to unlock it")]
    Locked,
    #[error("the session has ended; open the link again")]
    NoSession,
    #[error("this image cannot be displayed here; download the study instead")]
    Unrenderable,
    #[error("the images are being retrieved from the hospital's PACS; retry in a moment")]
    Preparing,
    #[error("too many requests; retry in a moment")]
    Busy,
    /// The text is for the log only.
    #[error("{0}")]
    Internal(String),
    #[error(transparent)]
    Site(#[from] SiteError),
}

impl PortalError {
    pub(super) fn invalid(field: &'static str, message: impl ToString) -> Self {
        Self::Invalid { field, message: message.to_string() }
    }

    /// Replaces the patient's wording for a missing link by the desk's.
    pub(super) fn at_desk(self) -> Self {
        if matches!(self, Self::NotFound) { Self::UnknownId } else { self }
    }

    pub(super) fn internal(cause: impl ToString) -> Self {
        Self::Internal(cause.to_string())
    }
}

impl From<AccessError> for PortalError {
    fn from(error: AccessError) -> Self {
        match error {
            AccessError::ObjectNotFound | AccessError::NotHeld => Self::NotFound,
            error => Self::internal(error),
        }
    }
}

impl From<HttpError> for PortalError {
    fn from(error: HttpError) -> Self {
        match error {
            HttpError::NotAcceptable(_) | HttpError::Unprocessable(_) => Self::Unrenderable,
            HttpError::Refused(_) => Self::NoSession,
            HttpError::Busy => Self::Busy,
            HttpError::Internal(cause) => Self::Internal(cause),
            error => Self::internal(error),
        }
    }
}
