//! A patient's consents.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::OptOut;
use crate::operation::operations;
use crate::patient_request::PatientRequest;
use crate::states::states;

use tessera_site::text::Message;

operations! {
    /// Recording, listing and revoking consents.
    pub trait ConsentApi {
        /// Issue a code that the patient takes to another site.
        #[socket("/consent/code", anonymous)]
        async fn new_code(call: ConsentCodeCall) -> ConsentCode;

        /// Record a consent.
        #[socket("/consent/grant", anonymous)]
        async fn grant(call: ConsentGrantCall) -> ConsentDone;

        /// Issue a code for one of this node's sites.
        #[socket("/consent/code-as")]
        async fn new_code_as(holder: String, call: ConsentCodeCall) -> ConsentCode;

        /// Record a consent for one of this node's sites.
        #[socket("/consent/grant-as")]
        async fn grant_as(holder: String, call: ConsentGrantCall) -> ConsentDone;

        /// Record that the patient opts out. The denial overrides consents and encounters at every holder until it is
        /// revoked.
        #[socket("/consent/opt-out")]
        #[http(Post "/consents/opt-outs", Desk)]
        async fn opt_out(body: OptOut) -> ConsentDone;

        /// Revoke a consent, or lift a denial.
        #[socket("/consent/revoke", anonymous)]
        async fn revoke(call: ConsentRevokeCall) -> ConsentDone;

        /// List a patient's consents and denials.
        #[socket("/consent/list", anonymous)]
        async fn consents(call: IdCall) -> Vec<ConsentShown>;
    }

    /// The same at the desk, with each field checked.
    pub trait ConsentDeskApi {
        /// List a patient's consents and denials.
        #[http(Post "/consents/search", Consents)]
        async fn list_consents(body: PatientRequest) -> Vec<ConsentShown>;

        /// Record a consent with the code that the patient received at the holder. The holder verifies it at the first fetch.
        #[http(Post "/consents", Consents)]
        async fn redeem_code(body: CodeRedemption) -> ConsentDone;

        /// Record that the patient agreed in person. It covers only this site's own images.
        #[http(Post "/consents/attestations", Desk)]
        async fn attest_consent(body: ConsentTerms) -> ConsentDone;

        /// Record a consent form that the patient signed here. It covers this site's own images, sensitive ones included.
        #[http(Post "/consents/forms", Desk)]
        async fn record_form(body: SignedForm) -> ConsentDone;

        /// Issue a code that the patient takes to another site.
        #[http(Post "/consent-codes", Desk)]
        async fn issue_code(body: ConsentTerms) -> ConsentCode;

        /// Revoke a consent, or lift a denial. Another site's consent is overridden with a denial.
        #[http(Post "/consents/{id}/revocation", Desk)]
        async fn revoke_consent(id: String, body: PatientRequest) -> ConsentDone;
    }
}

states! {
    #[derive(Default)]
    ConsentDecision from tessera_policy::ConsentDecision { Grant, #[default] Deny }
    /// The state for programs. A consent is `unverified` until the holder checks its code.
    #[derive(Default)]
    ConsentStatus {
        InForce, Unverified, Ineffective, Overridden, Denial, #[default] Pending, Rejected, Expired, Revoked
    }
}

/// A code for the patient, for what the patient agrees to.
#[derive(Debug, Serialize, Deserialize)]
pub struct ConsentCodeCall {
    pub id: String,
    pub to_site: String,
    pub purpose: String,
    /// As in [`ConsentGrantCall`].
    pub study: Option<String>,
    /// From the recording of the grant.
    pub days: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ConsentCode {
    pub code: String,
    /// Days within which it must be used.
    pub valid_days: u32,
    pub to_site: String,
    pub purpose: String,
    /// The latest end of what it confirms, RFC 3339.
    pub until: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConsentGrantCall {
    pub id: String,
    pub to_site: String,
    pub purpose: String,
    /// Study Instance UID, where the patient allows one examination only.
    pub study: Option<String>,
    pub patient_code: Option<String>,
    pub days: u32,
    /// The number of a form that the patient signed here.
    #[serde(default)]
    pub form: Option<String>,
}

/// How far a consent or its revocation has come.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ConsentOutcome)]
pub struct ConsentDone {
    pub consent: String,
    /// Absent: it is kept here and waits for the ledger.
    pub ledger_index: Option<u64>,
    pub certified: bool,
    /// Time of the certified ledger entry, RFC 3339 (revocations only).
    pub recorded_at: Option<String>,
    /// From then on no holder sends anything on it, whether it could be reached or not (revocations only).
    pub effective_at_latest: Option<String>,
    /// What was revoked is a denial: what it forbade may be allowed again.
    #[serde(default)]
    pub denied: bool,
    /// After the revocation of a denial: whether access is open again, as a sentence.
    #[serde(default)]
    pub access: Option<String>,
    #[serde(default)]
    #[schema(value_type = Option<crate::message::MessageSchema>)]
    pub coded_access: Option<Message>,
    /// The denial that was recorded because another site recorded the consent; figures above are the denial's.
    pub denial: Option<String>,
    /// What was not done, and who can do it.
    pub undone: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_undone: Vec<Message>,
    /// After an opt-out: the same denial under the patient's other identity numbers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_denials: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ConsentRevokeCall {
    pub consent: String,
    /// Whose; needed when another site recorded it.
    pub id: Option<String>,
    /// In whose name; empty when nobody is named.
    #[serde(default)]
    pub user: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct IdCall {
    pub id: String,
    /// In whose name; empty when nobody is named.
    #[serde(default)]
    pub user: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Consent)]
pub struct ConsentShown {
    pub consent: String,
    pub decision: ConsentDecision,
    pub to_site: String,
    pub purposes: Vec<String>,
    /// Study Instance UIDs; none: all examinations.
    pub studies: Vec<String>,
    pub recorded_by: String,
    pub evidence: String,
    pub until: Option<String>,
    pub state: String,
    #[serde(default)]
    pub state_code: ConsentStatus,
    /// Of the revocation, or of a denial: time of its ledger entry, and from when on no holder acts against it. A
    /// revoked denial has only the first.
    pub recorded_at: Option<String>,
    pub effective_at_latest: Option<String>,
}

/// What a patient agrees to.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConsentTerms {
    pub patient: String,
    /// The ID of the site that may see the images.
    pub to_site: String,
    pub purpose: String,
    /// Limits the consent to one study, by its UID.
    pub study: Option<String>,
    pub days: u32,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CodeRedemption {
    /// The purpose and study must be those of the code, and the days no more than it was issued for.
    pub terms: ConsentTerms,
    pub code: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SignedForm {
    pub terms: ConsentTerms,
    /// The number under which this hospital files the form.
    pub form: String,
}
