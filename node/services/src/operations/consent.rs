//! `tessera consent`.

use std::sync::Arc;

use tessera_api::access::OptOut;
use tessera_api::consent::{
    ConsentApi, ConsentCode, ConsentCodeCall, ConsentDone, ConsentGrantCall, ConsentRevokeCall, ConsentShown,
    ConsentStatus, IdCall,
};
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_federation::machine::rejections;
use tessera_federation::wire::v1::EvidenceProof;
use tessera_policy::{ConsentId, Grantee, PurposeScope, StudyScope, Uid};
use tessera_site::features::consent::{
    AccessAfterLifting, BlockingDenial, ConsentEntry, ConsentState, Effect, GrantConsent, GrantScope, IssueCode,
    NoDenial, OptedOut, RevokeConsent, Revoked, Submitted,
};
use tessera_site::text::{English, Message};
use tessera_site::{Caller, message};

use super::policy::site_named;
use super::{Operations, joined, parse_purpose, time_text};

fn scope(to_site: &str, purpose: &str, study: Option<&str>, days: u32) -> Result<GrantScope> {
    let (to_site, purpose) = (to_site.parse().map_err(Error::refused)?, parse_purpose(purpose)?);
    Ok(GrantScope { to_site, purpose, study: study.map(Uid::parse).transpose().map_err(Error::refused)?, days })
}

fn done(consent: ConsentId, submitted: &Submitted) -> ConsentDone {
    ConsentDone {
        consent: consent.to_string(),
        ledger_index: submitted.index.map(|index| index.0),
        certified: submitted.is_certified,
        recorded_at: time_text(submitted.times.recorded),
        effective_at_latest: time_text(submitted.times.deadline),
        ..ConsentDone::default()
    }
}

fn partly(done: ConsentDone, coded_undone: Vec<Message>) -> ConsentDone {
    ConsentDone { undone: coded_undone.clone().english(), coded_undone, ..done }
}

fn effect_text(effect: &Effect) -> String {
    match effect {
        Effect::Authorises(site) => format!("in force for images of {site}"),
        Effect::CodeInvalid(site) => format!(
            "authorises nothing at {site}: its code was not issued there for these terms, was already used, or had expired"
        ),
        Effect::CodeUnverified(site) => format!("{site} verifies the code when images are requested"),
        Effect::SelfAttested => "authorises nothing: a requester cannot attest its own consent".into(),
    }
}

fn state_text(state: &ConsentState) -> String {
    match state {
        ConsentState::Pending => "kept here, waits for the ledger".into(),
        ConsentState::RevokedWhilePending => "revoked before it reached the ledger".into(),
        ConsentState::Rejected(why) => {
            format!("not recorded, because the ledger rejected it: {}", rejections::sentence(*why))
        }
        ConsentState::Uncertified => "not certified yet".into(),
        ConsentState::Grant(effects) => joined(effects.iter().map(effect_text), "; "),
        ConsentState::Denial => "in force".into(),
        ConsentState::Void => {
            "authorises nothing at this hospital: its identifier may be other people's too; record it again".into()
        }
        ConsentState::Expired => "ended".into(),
        ConsentState::RevokedHere => "revoked here, not yet in the ledger".into(),
        ConsentState::RevocationUncertified => "revoked, not certified yet".into(),
        ConsentState::Revoked => "revoked".into(),
    }
}

fn state_code(entry: &ConsentEntry) -> ConsentStatus {
    match &entry.state {
        ConsentState::Pending | ConsentState::Uncertified => ConsentStatus::Pending,
        ConsentState::Rejected(_) => ConsentStatus::Rejected,
        ConsentState::Grant(_) if entry.overridden_by.is_some() => ConsentStatus::Overridden,
        ConsentState::Grant(effects) if effects.iter().any(|it| matches!(it, Effect::CodeUnverified(_))) => {
            ConsentStatus::Unverified
        }
        ConsentState::Grant(effects) if effects.iter().any(|it| matches!(it, Effect::Authorises(_))) => {
            ConsentStatus::InForce
        }
        ConsentState::Grant(_) | ConsentState::Void => ConsentStatus::Ineffective,
        ConsentState::Denial => ConsentStatus::Denial,
        ConsentState::Expired => ConsentStatus::Expired,
        ConsentState::RevokedWhilePending
        | ConsentState::RevokedHere
        | ConsentState::RevocationUncertified
        | ConsentState::Revoked => ConsentStatus::Revoked,
    }
}

impl Operations {
    /// The operator, acting for one of the node's sites. The services refuse any other site.
    fn as_holder(&self, site: &str) -> Result<Arc<Self>> {
        Ok(self.for_caller(&Caller { site: super::parse_field("holder", site)?, ..self.caller() }))
    }

    /// A bare patient ID is that site's.
    fn own_patient(&self, typed: &str) -> String {
        self.site.identity.input.qualify(&Caller { is_confined: true, ..self.caller() }, typed)
    }
}

impl ConsentApi for Operations {
    async fn new_code_as(&self, holder: String, call: ConsentCodeCall) -> Result<ConsentCode> {
        let holder = self.as_holder(&holder)?;
        holder.new_code(ConsentCodeCall { id: holder.own_patient(&call.id), ..call }).await
    }

    async fn grant_as(&self, holder: String, call: ConsentGrantCall) -> Result<ConsentDone> {
        let holder = self.as_holder(&holder)?;
        holder.grant(ConsentGrantCall { id: holder.own_patient(&call.id), ..call }).await
    }

    async fn new_code(&self, call: ConsentCodeCall) -> Result<ConsentCode> {
        let ConsentCodeCall { id, to_site, purpose, study, days } = call;
        let patient = self.patient(&id);
        let request = IssueCode { patient, scope: scope(&to_site, &purpose, study.as_deref(), days)? };
        let issued =
            self.site.consent.codes.issue(&self.caller(), request).await.map_err(|error| self.failed(error))?;
        let (code, valid_days, until) = (issued.reveal(), issued.valid_days, rfc3339(issued.until.0));
        Ok(ConsentCode { code, valid_days, to_site, purpose, until })
    }

    async fn grant(&self, call: ConsentGrantCall) -> Result<ConsentDone> {
        let scope = scope(&call.to_site, &call.purpose, call.study.as_deref(), call.days)?;
        let patient = self.patient(&call.id);
        let (consents, caller) = (&self.site.consent.consents, self.caller());
        let granted = self.answer(match &call.form {
            Some(form) => consents.record_form(&caller, &patient, scope, form).await,
            None => consents.grant(&caller, GrantConsent { patient, scope, code: call.patient_code }).await,
        })?;
        Ok(done(granted.consent, &granted))
    }

    async fn opt_out(&self, call: OptOut) -> Result<ConsentDone> {
        let (patient, against) = (self.patient(&call.patient), site_named(call.site.as_deref())?);
        let OptedOut { denial, others, is_local } =
            self.answer(self.site.consent.consents.opt_out(&self.caller(), &patient, against).await)?;
        let undone = is_local.then(|| {
            "other hospitals do not know this patient ID, so the opt-out may not cover their studies. Record it again \
             with the patient's resident ID or passport number"
                .into()
        });
        let other_denials = others.iter().map(ToString::to_string).collect();
        Ok(partly(ConsentDone { other_denials, ..done(denial.consent, &denial) }, Vec::from_iter(undone)))
    }

    async fn revoke(&self, call: ConsentRevokeCall) -> Result<ConsentDone> {
        let consent: ConsentId =
            call.consent.parse().map_err(|_| Error::refused(message!("invalid consent ID {}", call.consent)))?;
        let patient = call.id.map(|id| self.patient(&id));
        let request = RevokeConsent { consent, patient };
        let revoked = self.site.consent.consents.revoke(&self.caller_named(&call.user), request).await;
        let revoked = revoked.map_err(|error| self.failed(error))?;
        Ok(self.revocation_shown(consent, revoked))
    }

    async fn consents(&self, call: IdCall) -> Result<Vec<ConsentShown>> {
        let entries = self.site.consent.consents.list(&self.caller_named(&call.user), &self.patient(&call.id)).await;
        Ok(entries.map_err(|error| self.failed(error))?.iter().map(|entry| self.consent_shown(entry)).collect())
    }
}

impl Operations {
    pub(super) fn revocation_shown(&self, consent: ConsentId, revoked: Revoked) -> ConsentDone {
        match revoked {
            Revoked::Grant(revocation) => done(consent, &revocation),
            Revoked::Denial { revocation, access } => {
                let coded_access = Some(self.access_text(&access));
                let access = coded_access.clone().english();
                ConsentDone { denied: true, access, coded_access, ..done(consent, &revocation) }
            }
            Revoked::ByDenial { denial, author } => partly(
                ConsentDone { denial: Some(denial.consent.to_string()), ..done(consent, &denial) },
                vec![message!(
                    "the consent itself stays in the ledger, because only {author} can revoke it; the denial overrides it"
                )],
            ),
            Revoked::OnlyHere { why, author } => partly(
                ConsentDone { consent: consent.to_string(), ..ConsentDone::default() },
                vec![
                    self.no_denial_text(&why, &author),
                    message!("other hospitals may still act on the consent: have it revoked at {author} as well"),
                ],
            ),
        }
    }

    pub(super) fn how_to_lift(&self, blocking: &BlockingDenial) -> Message {
        let (denial, author) = (blocking.denial, self.site_name(&blocking.author));
        if blocking.is_being_lifted {
            return message!("denial {denial} applies until its revocation is certified; retry in a moment");
        }
        if let Ok(Some(remedy)) = self.site.consent.consents.custody(&self.caller(), &denial) {
            return message!("denial {denial} of {author} overrides every consent; {remedy}");
        }
        let acting = self.site.base.ledger.acting_site(&blocking.author).ok().filter(|it| *it != blocking.author);
        if let Some(custodian) = acting.map(|it| self.site_name(&it)) {
            let remedy = message!("to lift it, the patient must ask its custodian, {custodian}");
            return message!("denial {denial} of {author} overrides every consent; {remedy}");
        }
        message!(
            "the patient withdrew consent at {author}, and denial {denial} overrides every consent, including new \
             ones. To lift it, the patient must ask {author} to run `tessera consent revoke {denial}`"
        )
    }

    fn no_denial_text(&self, why: &NoDenial, author: &str) -> tessera_site::text::Message {
        match why {
            NoDenial::PatientNotGiven => message!(
                "nothing was written to the ledger: only {author}, which recorded the consent, can revoke it. Specify \
                 the patient (--id) to record a denial that every hospital enforces"
            ),
            NoDenial::LookupFailed(error) => message!("nothing was written to the ledger: {}", self.describe(error)),
            NoDenial::NotThisPatients => "nothing was written to the ledger: this patient has no such consent".into(),
            NoDenial::NotRecorded(error) => message!(
                "the denial was not recorded: {}. Only this hospital refuses access from now on: run the command again",
                self.describe(error)
            ),
        }
    }

    fn access_text(&self, access: &tessera_site::Result<AccessAfterLifting>) -> tessera_site::text::Message {
        match access {
            Err(error) => message!(
                "access is open again where a consent is in force and no other denial applies; check with `tessera \
                 consent list` (this node could not tell: {})",
                self.describe(error)
            ),
            Ok(AccessAfterLifting::Closed(other)) => {
                message!("access stays closed, because another denial applies: {}", self.how_to_lift(other))
            }
            Ok(AccessAfterLifting::Unblocked { grants, others }) => {
                let open = match grants.is_empty() {
                    false => message!("access is open again under consent {}", joined(grants, ", ")),
                    true => tessera_site::text::Message::from(
                        "the denial no longer blocks access, but no usable consent remains (a consent withdrawn at \
                             this hospital stays void here): access is open again as soon as the patient gives a new \
                             consent",
                    ),
                };
                let closed =
                    others.iter().map(|other| message!("part of it stays closed: {}", self.how_to_lift(other)));
                Message::join([open].into_iter().chain(closed), "; ")
            }
        }
    }

    fn overridden_text(&self, BlockingDenial { author, denial, .. }: &BlockingDenial) -> Message {
        match self.site.consent.consents.revoking_site(denial, author).unwrap_or_else(|_| Some(author.clone())) {
            Some(site) => message!("authorises nothing until {} revokes denial {denial}", self.site_name(&site)),
            None => message!(
                "authorises nothing until a custodian is named for {} and revokes denial {denial}",
                self.site_name(author)
            ),
        }
    }

    fn consent_shown(&self, entry: &ConsentEntry) -> ConsentShown {
        let (details, terms) = (&entry.details, &entry.details.terms);
        let overridden = entry.overridden_by.as_ref().map(|by| format!("; {}", self.overridden_text(by)));
        ConsentShown {
            consent: details.consent.to_string(),
            decision: terms.decision().into(),
            to_site: match terms.grantee() {
                Grantee::Site(site) => site.to_string(),
                Grantee::AllTreatingSites => "all treating sites".into(),
            },
            purposes: match terms.purposes() {
                PurposeScope::Any => vec!["any".into()],
                PurposeScope::Only(purposes) => purposes.iter().map(ToString::to_string).collect(),
            },
            studies: match terms.studies() {
                StudyScope::All => Vec::new(),
                StudyScope::Studies(studies) => studies.iter().map(|study| study.as_str().to_owned()).collect(),
            },
            recorded_by: details.author.to_string(),
            evidence: match &details.proof {
                EvidenceProof::Code { site, .. } => format!("{} (a code that {site} verifies)", details.evidence),
                _ => details.evidence.to_string(),
            },
            until: terms.not_after().map(|time| rfc3339(time.as_u64())),
            state: state_text(&entry.state) + &overridden.unwrap_or_default(),
            state_code: state_code(entry),
            recorded_at: time_text(entry.times.recorded),
            effective_at_latest: time_text(entry.times.deadline),
        }
    }
}
