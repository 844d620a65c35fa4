//! Why the portal refuses a request.

use tessera_archive::access::AccessError;
use tessera_site::SiteError;
use tessera_site::features::film::FilmError;

use crate::http::HttpError;

#[derive(Debug, thiserror::Error)]
pub enum PortalError {
    #[error(transparent)]
    Film(FilmError),
    #[error("this image cannot be displayed here; download the study instead")]
    Unrenderable,
    #[error("the images are being retrieved from the hospital's PACS or remote store; retry in a moment")]
    Preparing,
    #[error("{}", FilmError::Busy)]
    Busy,
    /// The text is for the log only.
    #[error("{0}")]
    Internal(String),
    #[error(transparent)]
    Site(SiteError),
}

impl PortalError {
    pub(super) fn internal(cause: impl ToString) -> Self {
        Self::Internal(cause.to_string())
    }
}

impl From<FilmError> for PortalError {
    fn from(error: FilmError) -> Self {
        Self::Film(error)
    }
}

impl From<SiteError> for PortalError {
    fn from(error: SiteError) -> Self {
        match error {
            SiteError::Film(error) => Self::Film(error),
            error => Self::Site(error),
        }
    }
}

impl From<AccessError> for PortalError {
    fn from(error: AccessError) -> Self {
        match error {
            AccessError::Unavailable(_) => Self::Preparing,
            AccessError::ObjectNotFound | AccessError::NotHeld => FilmError::NotFound.into(),
            error => Self::internal(error),
        }
    }
}

impl From<HttpError> for PortalError {
    fn from(error: HttpError) -> Self {
        match error {
            HttpError::NotAcceptable(_) | HttpError::Unprocessable(_) => Self::Unrenderable,
            HttpError::Refused(_) => FilmError::NoSession.into(),
            HttpError::Busy => Self::Busy,
            HttpError::Incomplete(_) => Self::Preparing,
            HttpError::Internal(cause) => Self::Internal(cause),
            error => Self::internal(error),
        }
    }
}
