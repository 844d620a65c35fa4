//! What each role may do over HTTP. Whether another hospital discloses a study is for that hospital's rules to decide.

use serde::Serialize;
use tessera_policy::Role;
use tessera_site::features::accounts::{Accounts, Principal};
use utoipa::ToSchema;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Permission {
    /// Needs no credentials.
    Public,
    /// Any person who has signed in.
    OwnAccount,
    /// Search for patients and list their studies.
    Patients,
    /// View, fetch and download images.
    Images,
    /// Add images to this site's archive.
    Upload,
    /// List a patient's consents, enter a code that the patient brings, and register examinations.
    Consents,
    /// Issue codes, attest and revoke consents, and resolve identity conflicts.
    Desk,
    Administration,
    Audit,
    Statistics,
    /// Open, list and close encounters.
    Encounters,
    /// Emergency access without consent.
    BreakGlass,
    /// Classify this site's studies by hand, and ask who may see one.
    Sensitivity,
    /// Read the access rules and settings.
    Policies,
    /// Read the examination catalogue, the rosters and the report templates.
    Catalogue,
    /// Check an order for recognisable studies.
    OrderChecks,
    /// Accept a study or repeat the examination, and acknowledge alerts.
    Decisions,
    /// Map descriptions and order codes to items.
    Mapping,
    /// Read the quality checks of this site's studies, and run them again.
    Quality,
    Grading,
    /// Attach a report to one of this site's studies.
    Reports,
    PeerReview,
    /// Review de-identified copies for burned-in text and faces.
    CopyReview,
    /// Count studies, run research projects, and read their de-identified copies.
    Research,
    /// Decide on other hospitals' research projects.
    ResearchApproval,
    /// Read the figures of recognition, quality and consultations.
    Indicators,
    /// Request consultations, and follow those of this site or assigned to the user.
    Consultations,
    /// Fetch an assigned case, and write its report.
    Readings,
    /// Issue and manage the cloud films of this site's studies.
    Films,
    /// Submit patients, visits, orders and reports. The configuration must also list the token as a sender.
    Intake,
    /// Open a patient for a doctor. The token must also have been created with this permission.
    Launch,
    /// The part of `administration` that the level-3 profile separates: accounts, tokens and policy changes.
    Security,
    /// Read the security controls and the requests for bulk exports. Only the officers decide on those.
    Controls,
}

const CLINICIANS: [Role; 4] = [Role::Physician, Role::Radiologist, Role::Technologist, Role::Nurse];

impl Permission {
    pub const ALL: [Self; 33] = [
        Self::Public,
        Self::OwnAccount,
        Self::Patients,
        Self::Images,
        Self::Upload,
        Self::Consents,
        Self::Desk,
        Self::Administration,
        Self::Audit,
        Self::Statistics,
        Self::Encounters,
        Self::BreakGlass,
        Self::Sensitivity,
        Self::Policies,
        Self::Catalogue,
        Self::OrderChecks,
        Self::Decisions,
        Self::Mapping,
        Self::Quality,
        Self::Grading,
        Self::Reports,
        Self::PeerReview,
        Self::CopyReview,
        Self::Research,
        Self::ResearchApproval,
        Self::Indicators,
        Self::Consultations,
        Self::Readings,
        Self::Films,
        Self::Intake,
        Self::Launch,
        Self::Security,
        Self::Controls,
    ];

    fn is_held_by(self, role: Role) -> bool {
        let is_clinician = CLINICIANS.contains(&role);
        match self {
            Self::Public | Self::OwnAccount | Self::Catalogue => true,
            Self::Patients => is_clinician || matches!(role, Role::Registrar | Role::Service),
            Self::Images => is_clinician || matches!(role, Role::Service | Role::QualityReviewer),
            Self::Upload | Self::Films => {
                matches!(role, Role::Radiologist | Role::Technologist | Role::Registrar | Role::Service)
            }
            Self::Consents => is_clinician || role == Role::Registrar,
            Self::Intake | Self::Launch => role == Role::Service,
            Self::Desk => role == Role::Registrar,
            Self::Administration => role == Role::Administrator,
            Self::Security => matches!(role, Role::Administrator | Role::SecurityOfficer),
            Self::Controls => matches!(role, Role::Administrator | Role::SecurityOfficer | Role::LegalOfficer),
            Self::Audit => matches!(role, Role::LegalOfficer | Role::Administrator),
            Self::Statistics => matches!(role, Role::Regulator | Role::Administrator),
            Self::Encounters => matches!(role, Role::Physician | Role::Radiologist | Role::Registrar | Role::Service),
            Self::BreakGlass => matches!(role, Role::Physician | Role::Radiologist),
            Self::Sensitivity => matches!(role, Role::Registrar | Role::LegalOfficer | Role::Administrator),
            Self::Policies => role == Role::Regulator || Self::Controls.is_held_by(role),
            Self::OrderChecks | Self::Reports => matches!(role, Role::Physician | Role::Radiologist | Role::Service),
            Self::Consultations => is_clinician || role == Role::Service,
            Self::Decisions | Self::Readings => matches!(role, Role::Physician | Role::Radiologist),
            Self::Mapping => matches!(role, Role::Radiologist | Role::QualityReviewer | Role::Administrator),
            Self::Quality => matches!(role, Role::Technologist | Role::Radiologist | Role::QualityReviewer),
            Self::Grading => matches!(role, Role::Radiologist | Role::QualityReviewer),
            Self::PeerReview => role == Role::QualityReviewer,
            Self::CopyReview => matches!(role, Role::Physician | Role::Radiologist | Role::LegalOfficer),
            Self::Research => role == Role::Researcher,
            Self::ResearchApproval => role == Role::LegalOfficer,
            Self::Indicators => matches!(role, Role::Regulator | Role::Administrator | Role::QualityReviewer),
        }
    }

    /// The first of a principal's roles that has this permission.
    pub fn role_of(self, principal: &Principal) -> Option<Role> {
        let is_excluded = matches!(
            self,
            Self::OwnAccount
                | Self::BreakGlass
                | Self::Decisions
                | Self::Grading
                | Self::PeerReview
                | Self::CopyReview
                | Self::Research
                | Self::ResearchApproval
                | Self::Readings
        ) && principal.is_program;
        // At a regulator's node, these roles see more than a quality reviewer does.
        let wider = if matches!(self, Self::Indicators) { Self::Statistics.role_of(principal) } else { None };
        wider.or_else(|| principal.roles.iter().copied().find(|role| self.is_held_by(*role) && !is_excluded))
    }

    /// Like [`Self::role_of`], but with what the node's security profile takes from a system administrator.
    pub fn role_at(self, accounts: &Accounts, principal: &Principal) -> Option<Role> {
        let is_separated = || match self {
            Self::Audit => true,
            Self::Security => accounts.has_security_officer(&principal.site).unwrap_or(true),
            _ => false,
        };
        self.role_of(principal)
            .filter(|role| !(accounts.is_level_3() && *role == Role::Administrator && is_separated()))
    }

    /// Whether a node without accounts grants it to everybody who can reach the node.
    pub fn is_open_without_accounts(self) -> bool {
        matches!(
            self,
            Self::Public | Self::Patients | Self::Images | Self::Upload | Self::Catalogue | Self::OrderChecks
        )
    }
}
