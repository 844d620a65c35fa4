//! Cloud films and consent credentials, as the control socket, `--json` and the API show them.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::patient_request::PatientRequest;

operations! {
    /// Cloud films and consent credentials, at the desk.
    pub trait FilmApi {
        /// Whether the patient portal is on, and its address.
        #[http(Get "/portal", Films)]
        async fn portal_status() -> PortalStatus;

        /// Issue a QR code and an access code for one of this site's studies.
        #[socket("/film/issue")]
        #[http(Post "/films", Films)]
        async fn issue_film(body: NewFilm) -> IssuedLink;

        /// List a study's films, newest first.
        #[socket("/film/list")]
        #[http(Get "/films?study", Films)]
        async fn list_films(study: String) -> Vec<PortalLink>;

        /// Revoke a film, and issue another with a new QR code and access code.
        #[socket("/film/reissue")]
        #[http(Post "/films/{id}/reissue", Films)]
        async fn reissue_film(id: String) -> IssuedLink;

        /// Make the patient's printout: the report that is current now, with the film's QR code and access code.
        #[http(Post "/films/{id}/printout", Films)]
        async fn film_printout(id: String, body: FilmSecrets) -> FilmPrintout;

        /// Revoke a film, or one of its expert links. Running sessions and downloads end.
        #[http(Post "/films/{id}/revoke", Films)]
        async fn revoke_film(id: String) -> PortalLink;

        /// Unlock a film after wrong codes.
        #[http(Post "/films/{id}/unlock", Films)]
        async fn unlock_film(id: String) -> PortalLink;

        /// After an identity check, issue the credential with which a patient manages consents. It revokes earlier
        /// ones.
        #[socket("/film/issue-credential")]
        #[http(Post "/consent-credentials", Desk)]
        async fn issue_credential(body: NewConsentCredential) -> IssuedLink;

        /// List a patient's consent credentials, newest first.
        #[socket("/film/credentials")]
        async fn credentials(patient: String) -> Vec<PortalLink>;

        /// List a patient's consent credentials, newest first.
        #[http(Post "/consent-credentials/search", Desk)]
        async fn list_credentials(body: PatientRequest) -> Vec<PortalLink>;

        /// Revoke a consent credential. Consents that were granted with it stay in force.
        #[http(Post "/consent-credentials/{id}/revoke", Desk)]
        async fn revoke_credential(id: String) -> PortalLink;

        /// Unlock a consent credential after wrong codes.
        #[http(Post "/consent-credentials/{id}/unlock", Desk)]
        async fn unlock_credential(id: String) -> PortalLink;

        /// Revoke a film, an expert link or a consent credential.
        #[socket("/film/revoke")]
        async fn revoke_link(id: String) -> PortalLink;

        /// Unlock a film or a consent credential.
        #[socket("/film/unlock")]
        async fn unlock_link(id: String) -> PortalLink;
    }
}

#[derive(Serialize, ToSchema)]
pub struct PortalStatus {
    pub enabled: bool,
    pub public_url: Option<String>,
    /// The longest that a film is valid.
    pub film_days: u32,
    /// A gateway for text messages is configured.
    pub sends_texts: bool,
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
    Archive,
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
    /// This and the following are empty for a consent credential. An archive credential has the name.
    pub patient_name: String,
    pub study_date: String,
    pub description: String,
    pub accession: String,
    /// The study has a signed report for the patient's printout.
    #[serde(default)]
    pub has_printout: bool,
}

/// As they were issued. The node does not store them.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FilmSecrets {
    pub url: String,
    pub code: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FilmPrintout {
    /// In base64.
    pub pdf: String,
}
