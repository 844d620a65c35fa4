//! How a report is signed.

use serde::{Deserialize, Serialize};
use tessera_site::features::consultation::signatures as site;
use utoipa::ToSchema;

use crate::states::states;

states! {
    /// A report whose certificate signature is `pending` or `refused` has only its account signature.
    SignatureKind from site::SignatureKind { Account, Pending, Certificate, Timestamped, Refused }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ReportSignature {
    pub kind: SignatureKind,
    /// Once this node has verified the signature.
    pub certificate: Option<SigningCertificate>,
    /// The code of why it was refused or, at the signer's node, why none was obtained.
    pub fault: Option<String>,
    /// The patient's details were corrected after signing.
    pub patient_changed: bool,
    /// The caller may add a certificate signature.
    pub may_sign: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SigningCertificate {
    /// `SM2` or `RSA`.
    pub algorithm: String,
    pub subject: String,
    pub issuer: String,
    pub sha256: String,
    /// The time that the time-stamp server attests.
    pub timestamp: Option<String>,
    /// The signature came with a current revocation list.
    pub revocation_checked: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSignature {
    /// Of the report.
    pub version: u32,
}
