//! The reasons for which a search fails.

use tessera_api::{Error, Kind};
use tessera_site::catalogue::CatalogueError;

use super::conditions::OPEN_STUDIES_MAX;
use crate::access::AccessError;

#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error("unknown DICOM attribute {0:?}; use a keyword (PatientID) or a tag (00100020)")]
    UnknownAttribute(String),
    #[error("invalid value for {attribute}: {problem}")]
    InvalidValue { attribute: String, problem: String },
    #[error("priorsOf must name 1 to {OPEN_STUDIES_MAX} Study Instance UIDs")]
    OpenStudyCount,
    #[error("the search was cancelled")]
    Cancelled,
    #[error(transparent)]
    Access(#[from] AccessError),
    /// The text is for the log only, because it may name files.
    #[error("{0}")]
    Internal(String),
}

impl QueryError {
    /// A stable code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::UnknownAttribute(_) => "query.unknown_attribute",
            Self::InvalidValue { .. } => "query.invalid_value",
            Self::OpenStudyCount => "query.open_study_count",
            Self::Cancelled => "query.cancelled",
            Self::Access(error) => error.code(),
            Self::Internal(_) => "query.internal",
        }
    }
}

impl From<CatalogueError> for QueryError {
    fn from(error: CatalogueError) -> Self {
        Self::Internal(error.to_string())
    }
}

impl From<QueryError> for Error {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Access(error) => error.into(),
            QueryError::Internal(_) => {
                let code = error.code();
                let mut error = Self::internal(error);
                error.code = code;
                error
            }
            _ => Self::new(Kind::Malformed, error.code(), error),
        }
    }
}
