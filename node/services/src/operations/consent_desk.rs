//! The consent forms of the desk.

use tessera_api::Result;
use tessera_api::consent::{
    CodeRedemption, ConsentApi, ConsentCode, ConsentCodeCall, ConsentDeskApi, ConsentDone, ConsentGrantCall,
    ConsentRevokeCall, ConsentShown, ConsentTerms, IdCall, SignedForm,
};
use tessera_api::patient_request::PatientRequest;
use tessera_consensus::SiteId;
use tessera_policy::{Purpose, Uid};

use super::{Operations, parse_field};

fn checked(terms: ConsentTerms) -> Result<ConsentGrantCall> {
    let ConsentTerms { patient, to_site, purpose, study, days } = terms;
    parse_field::<SiteId>("to_site", &to_site)?;
    parse_field::<Purpose>("purpose", &purpose)?;
    study.as_deref().map(|study| parse_field::<Uid>("study", study)).transpose()?;
    Ok(ConsentGrantCall { id: patient, to_site, purpose, study, patient_code: None, days, form: None })
}

impl ConsentDeskApi for Operations {
    async fn list_consents(&self, request: PatientRequest) -> Result<Vec<ConsentShown>> {
        self.consents(IdCall { id: request.patient, user: String::new() }).await
    }

    async fn redeem_code(&self, request: CodeRedemption) -> Result<ConsentDone> {
        self.grant(ConsentGrantCall { patient_code: Some(request.code), ..checked(request.terms)? }).await
    }

    async fn attest_consent(&self, terms: ConsentTerms) -> Result<ConsentDone> {
        self.grant(checked(terms)?).await
    }

    async fn record_form(&self, signed: SignedForm) -> Result<ConsentDone> {
        self.grant(ConsentGrantCall { form: Some(signed.form), ..checked(signed.terms)? }).await
    }

    async fn issue_code(&self, terms: ConsentTerms) -> Result<ConsentCode> {
        let ConsentGrantCall { id, to_site, purpose, study, days, .. } = checked(terms)?;
        self.new_code(ConsentCodeCall { id, to_site, purpose, study, days }).await
    }

    async fn revoke_consent(&self, id: String, request: PatientRequest) -> Result<ConsentDone> {
        self.revoke(ConsentRevokeCall { consent: id, id: Some(request.patient), user: String::new() }).await
    }
}
