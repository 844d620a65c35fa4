//! The errors of all operations.
//!
//! Each has a stable code such as `consent.not_found`, which programs and translations rely on. `Display` states the
//! cause in English and names no command or page; a gateway adds the remedy that suits its users.

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_consensus::ids::IdError;
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::wire::DecodeError;
use tessera_federation::history::PlaceError;
use tessera_federation::outbox::OutboxError;
use tessera_policy::{ConsentTermsError, CrosswalkFull, CrosswalkRowError, IdentifierError, UidError, UserIdError};
use tessera_storage::engine::EngineError;

use crate::catalogue::CatalogueError;
use crate::catalogue::quarantine::JustificationError;
use crate::features::accounts::AccountError;
use crate::features::algorithms::AlgorithmError;
use crate::features::assessment::AssessmentError;
use crate::features::break_glass::BreakGlassError;
use crate::features::consent::ConsentError;
use crate::features::consultation::ConsultationError;
use crate::features::contracts::ContractError;
use crate::features::deidentified::CopyError;
use crate::features::disclosure::{DisclosureError, ExportError};
use crate::features::encounters::EncounterError;
use crate::features::film::FilmError;
use crate::features::governance::DocumentError;
use crate::features::history::LookupError;
use crate::features::identity::IdentityError;
use crate::features::messages::MessageError;
use crate::features::monthly_report::MonthlyReportError;
use crate::features::orders::OrderError;
use crate::features::overview::OverviewError;
use crate::features::peer_review::PeerReviewError;
use crate::features::policy::{Objection, PolicyError};
use crate::features::recognition::RecognitionError;
use crate::features::registration::RegistrationError;
use crate::features::reports::ReportError;
use crate::features::research::ResearchError;
use crate::features::retention::RetentionError;
use crate::features::sensitivity::SensitivityError;
use crate::features::teaching::TeachingError;
use crate::message;
use crate::patient_keys::KeyError;
use crate::ports::ImageError;
use crate::store::VaultError;
use crate::text::Coded;

pub type Result<T, E = SiteError> = std::result::Result<T, E>;

#[derive(Clone, Debug, thiserror::Error)]
pub enum SiteError {
    #[error(transparent)]
    Input(#[from] InputError),
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Keys(#[from] KeyError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Registration(#[from] RegistrationError),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error(transparent)]
    Consent(#[from] ConsentError),
    #[error(transparent)]
    Disclosure(#[from] DisclosureError),
    #[error(transparent)]
    Export(#[from] ExportError),
    #[error(transparent)]
    Film(#[from] FilmError),
    #[error(transparent)]
    Teaching(#[from] TeachingError),
    #[error(transparent)]
    Contract(#[from] ContractError),
    #[error(transparent)]
    Deidentified(#[from] CopyError),
    #[error(transparent)]
    Account(#[from] AccountError),
    #[error(transparent)]
    Algorithm(#[from] AlgorithmError),
    #[error(transparent)]
    Document(#[from] DocumentError),
    #[error(transparent)]
    Policy(#[from] PolicyError),
    #[error(transparent)]
    Sensitivity(#[from] SensitivityError),
    #[error(transparent)]
    Encounter(#[from] EncounterError),
    #[error(transparent)]
    BreakGlass(#[from] BreakGlassError),
    #[error(transparent)]
    Assessment(#[from] AssessmentError),
    #[error(transparent)]
    Recognition(#[from] RecognitionError),
    #[error(transparent)]
    Research(#[from] ResearchError),
    #[error(transparent)]
    PeerReview(#[from] PeerReviewError),
    #[error(transparent)]
    Message(#[from] MessageError),
    #[error(transparent)]
    Consultation(#[from] ConsultationError),
    #[error(transparent)]
    Order(#[from] OrderError),
    #[error(transparent)]
    Report(#[from] ReportError),
    #[error(transparent)]
    Retention(#[from] RetentionError),
    #[error(transparent)]
    Overview(#[from] OverviewError),
    #[error(transparent)]
    MonthlyReport(#[from] MonthlyReportError),
}

/// A value in a request is invalid.
#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "input.", serialize_all = "snake_case")]
pub enum InputError {
    #[error("{}", message!("you cannot act for the site {_0} at this node"))]
    ForeignCaller(SiteId),
    #[error("{}", _0.coded())]
    InvalidIdentifier(IdentifierError),
    #[error(transparent)]
    InvalidUid(#[from] UidError),
    #[error(transparent)]
    InvalidSite(#[from] IdError),
    #[error("{}", message!(
        "the site {_0} is configured but is not a member of the federation: follow `Add a township` in the manual"
    ))]
    SiteNotMember(SiteId),
    #[error("{}", message!("{_0} is not a site of this federation"))]
    UnknownSite(SiteId),
    #[error(transparent)]
    InvalidUser(#[from] UserIdError),
    #[error("a user name is required")]
    UserRequired,
    #[error(transparent)]
    InvalidJustification(#[from] JustificationError),
    #[error(transparent)]
    InvalidTerms(#[from] ConsentTermsError),
    #[error(transparent)]
    InvalidRow(#[from] CrosswalkRowError),
    #[error(transparent)]
    TooManyRows(#[from] CrosswalkFull),
    #[error("too many proposals await approval; withdraw one, or have it approved")]
    TooManyProposals,
    #[error("this site has used its share of the node's limit; the rest is reserved for the other sites")]
    ShareUsed,
    /// A step of a site's move is out of order, or its folder is unusable.
    #[error("{0}")]
    Handover(crate::text::Message),
    #[error("{}", message!("{site} has moved to the node {node}: do this there"))]
    SiteMoved { site: String, node: String },
    #[error("{}", message!("{site} has retired and takes no new work: turn to its custodian, {custodian}"))]
    SiteRetired { site: String, custodian: String },
    #[error("{}", message!("{_0} has left the federation, and its studies are unavailable: ask that hospital directly"))]
    SiteLeft(String),
    #[error("{}", message!(
        "the hospital that recorded it has left: the patient must sign a form at its custodian, {_0}"
    ))]
    InCustody(String),
    #[error("{}", message!(
        "the hospital that recorded it has left, and it stays in force until the core names a custodian: `tessera site \
         custodian {_0} --custodian SITE`"
    ))]
    NoCustodian(String),
    #[error(
        "as the custodian, this hospital needs the number of the patient's signed form (--form) and the patient (--id)"
    )]
    FormRequired,
    #[error(
        "this patient ID was another person's before the renumbering, so the row is not stored; load \
         the new HIS's file without an issuer"
    )]
    FormerPatient,
}

/// Reading or writing this node's own data failed.
#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "storage.", serialize_all = "snake_case")]
pub enum StorageError {
    #[error("{}", _0.coded())]
    DiskFull(EngineError),
    #[error(transparent)]
    DiskFailed(EngineError),
    #[error("{0}")]
    OutboxFull(OutboxError),
    #[error(transparent)]
    Outbox(OutboxError),
    #[error(transparent)]
    Ledger(ReplicaError),
    #[error(transparent)]
    Vault(VaultError),
    #[error(transparent)]
    Catalogue(CatalogueError),
    #[error(transparent)]
    Images(#[from] ImageError),
    #[error(transparent)]
    Encoding(#[from] DecodeError),
    #[error("{0}")]
    ChainFull(String),
    #[error("{0}")]
    Inconsistent(&'static str),
}

impl SiteError {
    /// The stable code.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Input(error) => error.into(),
            Self::Storage(error) => error.into(),
            Self::Keys(error) => error.into(),
            Self::Identity(error) => error.into(),
            Self::Registration(error) => error.into(),
            Self::Lookup(error) => error.into(),
            Self::Consent(error) => error.into(),
            Self::Disclosure(error) => error.into(),
            Self::Export(error) => error.into(),
            Self::Film(error) => error.into(),
            Self::Teaching(error) => error.into(),
            Self::Contract(error) => error.into(),
            Self::Deidentified(error) => error.into(),
            Self::Account(error) => error.into(),
            Self::Algorithm(error) => error.into(),
            Self::Document(error) => error.into(),
            Self::Policy(error) => Objection::of_error(error).map_or_else(|| error.into(), Objection::code),
            Self::Sensitivity(error) => error.into(),
            Self::Encounter(error) => error.into(),
            Self::BreakGlass(error) => error.into(),
            Self::Assessment(error) => error.into(),
            Self::Recognition(error) => error.into(),
            Self::Research(error) => error.into(),
            Self::PeerReview(error) => error.into(),
            Self::Message(error) => error.into(),
            Self::Consultation(error) => error.into(),
            Self::Order(error) => error.into(),
            Self::Report(error) => error.into(),
            Self::MonthlyReport(error) => error.into(),
            Self::Overview(error) => error.into(),
            Self::Retention(error) => error.into(),
        }
    }

    /// Every code there is.
    pub fn codes() -> Vec<&'static str> {
        [
            InputError::VARIANTS,
            StorageError::VARIANTS,
            KeyError::VARIANTS,
            IdentityError::VARIANTS,
            RegistrationError::VARIANTS,
            LookupError::VARIANTS,
            ConsentError::VARIANTS,
            DisclosureError::VARIANTS,
            ExportError::VARIANTS,
            FilmError::VARIANTS,
            TeachingError::VARIANTS,
            ContractError::VARIANTS,
            CopyError::VARIANTS,
            AccountError::VARIANTS,
            AlgorithmError::VARIANTS,
            DocumentError::VARIANTS,
            PolicyError::VARIANTS,
            &Objection::ALL.map(Objection::code),
            SensitivityError::VARIANTS,
            EncounterError::VARIANTS,
            BreakGlassError::VARIANTS,
            AssessmentError::VARIANTS,
            RecognitionError::VARIANTS,
            ResearchError::VARIANTS,
            PeerReviewError::VARIANTS,
            MessageError::VARIANTS,
            ConsultationError::VARIANTS,
            OrderError::VARIANTS,
            ReportError::VARIANTS,
            MonthlyReportError::VARIANTS,
            OverviewError::VARIANTS,
            RetentionError::VARIANTS,
        ]
        .concat()
    }

    /// Whether the operation can succeed once disk space is freed.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Storage(StorageError::DiskFull(_)))
    }

    /// Whether a disk failed. The process must end then, because the state of its unsynced writes is unknown.
    pub fn is_disk_failure(&self) -> bool {
        matches!(self, Self::Storage(StorageError::DiskFailed(_)))
    }

    pub fn is_outbox_full(&self) -> bool {
        matches!(self, Self::Storage(StorageError::OutboxFull(_)))
    }

    pub(crate) fn inconsistent(what: &'static str) -> Self {
        StorageError::Inconsistent(what).into()
    }
}

// `#[from]` would also make it the source, and a chain of causes would state it twice.
impl From<IdentifierError> for InputError {
    fn from(error: IdentifierError) -> Self {
        Self::InvalidIdentifier(error)
    }
}

// An engine error has the same code whichever layer met it.

impl From<EngineError> for SiteError {
    fn from(error: EngineError) -> Self {
        match error {
            EngineError::DiskFull { .. } => StorageError::DiskFull(error).into(),
            _ => StorageError::DiskFailed(error).into(),
        }
    }
}

impl From<ReplicaError> for SiteError {
    fn from(error: ReplicaError) -> Self {
        match error {
            ReplicaError::Engine(error) => error.into(),
            _ => StorageError::Ledger(error).into(),
        }
    }
}

impl From<OutboxError> for SiteError {
    fn from(error: OutboxError) -> Self {
        match error {
            OutboxError::Engine(error) => error.into(),
            OutboxError::Replica(error) => error.into(),
            OutboxError::Full { .. } => StorageError::OutboxFull(error).into(),
            _ => StorageError::Outbox(error).into(),
        }
    }
}

impl From<PlaceError> for SiteError {
    fn from(error: PlaceError) -> Self {
        match error {
            PlaceError::Replica(error) => error.into(),
            PlaceError::ChainFull { .. } => StorageError::ChainFull(error.to_string()).into(),
        }
    }
}

impl From<VaultError> for SiteError {
    fn from(error: VaultError) -> Self {
        match error {
            VaultError::Engine(error) => error.into(),
            VaultError::Corrupt => StorageError::Vault(error).into(),
        }
    }
}

impl From<CatalogueError> for SiteError {
    fn from(error: CatalogueError) -> Self {
        match error {
            CatalogueError::Engine(error) => error.into(),
            _ => StorageError::Catalogue(error).into(),
        }
    }
}

/// Lets `?` convert an error through the group that wraps it.
macro_rules! from_through {
    ($group:ty: $($source:ty),+) => {$(
        impl From<$source> for SiteError {
            fn from(error: $source) -> Self {
                <$group>::from(error).into()
            }
        }
    )+};
}

from_through!(InputError: IdentifierError, UidError, IdError, UserIdError, JustificationError, ConsentTermsError);
from_through!(InputError: CrosswalkRowError, CrosswalkFull);
from_through!(StorageError: ImageError, DecodeError);
