//! The stored form of an audit event.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_policy::Role;

use crate::Caller;

/// The order is part of the disk format, and the names are part of the API: add new actions at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum Action {
    HistoryLookup,
    ConsentLookup,
    RevocationLookup,
    FetchLookup,
    SignIn,
    SignInFailed,
    SignOut,
    Search,
    View,
    Export,
    Fetch,
    FetchFailed,
    ConsentCodeIssued,
    ConsentGranted,
    ConsentRevoked,
    CrosswalkChanged,
    IdentityDecided,
    StudyErased,
    Import,
    QuarantineDecided,
    ContractChanged,
    MembershipChanged,
    AccountAdded,
    AccountChanged,
    TokenCreated,
    TokenRevoked,
    AuditSearch,
    AuditExport,
    LookupDenied,
    PolicyChanged,
    SensitivityChanged,
    AccessExplained,
    EncounterOpened,
    EncounterClosed,
    ActedForClinician,
    OptedOut,
    DirectLookup,
    DirectLookupReceived,
    BreakGlass,
    BreakGlassReceived,
    BreakGlassQueue,
    BreakGlassReviewed,
    RecognitionDecided,
    AlertAcknowledged,
    MappingChanged,
    StudyGraded,
    ReportAttached,
    ReportRead,
    PeerReview,
    QualityList,
    AlertList,
    Consultation,
    ConsultationRead,
    ConsultationList,
    Disclosed,
    DeviceChanged,
    PortalLinkChanged,
    TransferList,
    MergeUndone,
    ReportWithdrawn,
    AccessRefused,
    Recalled,
    /// Patients whom a search or a list showed. If it names none, the list went on with patients who were not
    /// recorded.
    Listed,
    PacsCorrection,
    LegalHold,
    DeletionPlan,
    Deleted,
    RestoreConfirmed,
    SettingsChanged,
    OrderChanged,
    ExportApproval,
    WarningAcknowledged,
    AlgorithmDecided,
    CopyReviewed,
    Research,
    CaptureWithdrawn,
    Teaching,
    /// The node's own lookup, to count whether a study repeats another.
    RepeatLookup,
    ImagesWrittenOff,
}

impl Action {
    /// Whether the identifiers of one record can be those of different patients.
    pub fn names_several_patients(self) -> bool {
        matches!(self, Self::Listed | Self::CrosswalkChanged)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    pub action: Action,
    pub site: SiteId,
    /// The role in which the user acted, if the user had signed in.
    pub role: Option<Role>,
    /// A Study Instance UID.
    pub study: Option<String>,
    pub detail: String,
}

impl Event {
    pub(crate) fn by(caller: &Caller, action: Action) -> Self {
        let role = caller.is_confined.then_some(caller.role);
        Self { action, site: caller.site.clone(), role, study: None, detail: String::new() }
    }
}
