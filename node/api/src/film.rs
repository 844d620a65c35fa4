//! Cloud films and consent credentials, as the control socket, `--json` and the API show them.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, ToSchema)]
pub struct PortalStatus {
    pub enabled: bool,
    pub public_url: Option<String>,
    /// The longest that a film is valid.
    pub film_days: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewFilm {
    /// Study Instance UID.
    pub study: String,
    /// Default and maximum: `[portal] film_days`.
    pub days: Option<u32>,
    /// Required for a sensitive or restricted study, whose film only a registrar issues.
    pub sensitive_reason: Option<String>,
}

/// How the desk established who receives a consent credential.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum IdentityCheck {
    /// The patient's resident ID card
    IdCard,
    /// The patient's health insurance card
    InsuranceCard,
    /// The patient's passport
    Passport,
    /// A guardian's documents
    Guardian,
    /// Any other way
    Other,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewConsentCredential {
    pub patient: String,
    pub identity_check: IdentityCheck,
    /// Who was identified, and how. Required for `guardian` and `other`.
    pub note: Option<String>,
    /// Default and maximum: `[portal] consent_days`.
    pub days: Option<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LinkKind {
    Film,
    Consent,
}

/// `closed`: the study has gone to another patient, is withdrawn, erased or under review, or has become more sensitive.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LinkState {
    Active,
    Locked,
    Expired,
    Revoked,
    Closed,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ExpertState {
    Waiting,
    Opened,
    Expired,
    Revoked,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ExpertLink {
    pub id: String,
    pub created: String,
    /// Until it is opened, the time to open it by; then the end of its session.
    pub expires: String,
    pub state: ExpertState,
}

/// A film or a consent credential, without its secrets.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct PortalLink {
    pub id: String,
    pub kind: LinkKind,
    pub site: String,
    pub study: Option<String>,
    pub state: LinkState,
    pub issued: String,
    pub issued_by: String,
    pub expires: String,
    /// Since the last right one.
    pub wrong_codes: u8,
    /// The reason for a sensitive study's film, or a credential's identity check.
    pub note: Option<String>,
    pub expert_links: Vec<ExpertLink>,
}

/// What the desk prints. The URL and the code are not stored, and cannot be shown again.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct IssuedLink {
    pub link: PortalLink,
    pub url: String,
    pub code: String,
    /// The URL as a QR code, in an SVG document.
    pub qr_svg: String,
    pub hospital: String,
    /// This and the following are empty for a consent credential.
    pub patient_name: String,
    pub study_date: String,
    pub description: String,
    pub accession: String,
}
