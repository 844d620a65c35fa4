//! The reasons for which a study is not shown.

use tessera_api::{Error, Kind};
use tessera_site::catalogue::CatalogueError;
use tessera_site::catalogue::copies::Closed;
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::HolderRefused;
use crate::messages::COLLIDES;

/// How a request asks for a study of another site.
const HOW_TO_FETCH: &str = "specify the patient, purpose and user to fetch it: \
                            ?patient=resident:NUMBER&purpose=treatment&user=NAME (or the headers Tessera-Patient, \
                            Tessera-Purpose and Tessera-User)";

/// Why a working copy cannot be shown.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CopyUnavailable {
    #[error(transparent)]
    Closed(Closed),
    #[error("it was evicted")]
    Evicted,
    /// The check itself failed, which counts as a refusal.
    #[error("{0}")]
    Unverifiable(String),
}

/// Why a request for a study fails. A gateway adds how its clients state the patient, purpose, user or holder.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    #[error("{}", message!("unknown purpose {_0}; example: treatment"))]
    UnknownPurpose(String),
    /// The request names neither a patient nor a holder.
    #[error("studies of different patients share this Study Instance UID here")]
    AmbiguousStudy,
    /// The patient has a study with this UID elsewhere, but this site's own is another patient's.
    #[error("{COLLIDES}")]
    UidCollision,
    #[error(
        "no study with this Study Instance UID was found under this identifier; the study held here under that UID \
         belongs to another patient or is not linked to this identifier"
    )]
    OtherPatient,
    #[error("{}", message!(
        "a study with this UID is held here but not shown: cannot verify that it belongs to this patient: {_0}"
    ))]
    PatientUnverified(String),
    /// The request lacks the patient, purpose or user that a fetch needs.
    #[error("this archive does not hold the complete study")]
    NotHeld,
    /// The request lacks the patient, purpose or user that a new fetch needs.
    #[error("{}", message!("the working copy cannot be shown: {_0}"))]
    CopyClosed(CopyUnavailable),
    #[error(
        "not all images of this study have arrived, and its transfer is interrupted; try again later, or fetch it again"
    )]
    Incomplete,
    #[error(transparent)]
    HolderRefused(HolderRefused),
    #[error("{}", message!("cannot fetch the study: {_0}"))]
    FetchFailed(Error),
    #[error("{0}")]
    ExportRefused(Error),
    #[error("{}", message!("the study was fetched, but access has since ended: {_0}"))]
    ClosedAfterFetch(CopyUnavailable),
    #[error("the study was fetched but is not in the catalogue; see the node's log")]
    MissingAfterFetch,
    #[error("series or instance not found in this study")]
    ObjectNotFound,
    /// The images are evicted, and no off-site copy can be read now.
    #[error(transparent)]
    Unavailable(tessera_storage::pixels::StoreError),
    /// The text is for the log only, because it may name files.
    #[error("{0}")]
    Internal(String),
}

impl AccessError {
    /// The text for HTTP clients, with how they state what is missing.
    pub fn advised(&self) -> Message {
        match self {
            Self::AmbiguousStudy => {
                message!("{self}: specify the patient (?patient=resident:NUMBER) or the holder (?holder=SITE)")
            }
            Self::NotHeld => message!(
                "{self}. If another site does, {HOW_TO_FETCH}. A routed case must be accepted before its images come"
            ),
            Self::CopyClosed(_) => message!("{self}; {HOW_TO_FETCH}"),
            Self::Internal(_) => "cannot read the archive; see the node's log".into(),
            _ => Message::of(self),
        }
    }

    in_english!(with_advice(&self) -> String = advised);

    /// A stable code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::UnknownPurpose(_) => "access.unknown_purpose",
            Self::AmbiguousStudy => "access.ambiguous_study",
            Self::UidCollision => "access.uid_collision",
            Self::OtherPatient => "access.other_patient",
            Self::PatientUnverified(_) => "access.patient_unverified",
            Self::NotHeld => "access.not_held",
            Self::CopyClosed(_) => "access.copy_closed",
            Self::Incomplete => "access.incomplete",
            Self::Unavailable(_) => "storage.images_unavailable",
            Self::HolderRefused(_) => "access.holder_refused",
            Self::FetchFailed(_) => "access.fetch_failed",
            Self::ExportRefused(_) => "access.export_refused",
            Self::ClosedAfterFetch(_) => "access.closed_after_fetch",
            Self::MissingAfterFetch => "access.missing_after_fetch",
            Self::ObjectNotFound => "access.object_not_found",
            Self::Internal(_) => "access.internal",
        }
    }
}

impl From<CatalogueError> for AccessError {
    fn from(error: CatalogueError) -> Self {
        Self::Internal(error.to_string())
    }
}

impl From<AccessError> for Error {
    fn from(error: AccessError) -> Self {
        use AccessError as E;
        let kind = match error {
            E::HolderRefused(refused) => return refused.into(),
            E::FetchFailed(error) | E::ExportRefused(error) => return error,
            E::UnknownPurpose(_) => Kind::Malformed,
            E::AmbiguousStudy | E::UidCollision => Kind::Conflict,
            E::OtherPatient | E::ObjectNotFound | E::NotHeld => Kind::NotFound,
            E::CopyClosed(_) | E::ClosedAfterFetch(_) => Kind::Forbidden,
            E::Incomplete | E::Unavailable(_) => Kind::Unavailable,
            E::PatientUnverified(_) | E::MissingAfterFetch => Kind::Elsewhere,
            E::Internal(_) => Kind::Internal,
        };
        Self::new(kind, error.code(), error.advised()).for_operator(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_who_misses_a_study_is_told_to_accept_its_case() {
        let advice = AccessError::NotHeld.advised();
        assert!(advice.as_str().contains("must be accepted before its images come"), "{advice}");
        assert!(advice.chinese().contains("须先接诊"), "{}", advice.chinese());
    }
}
