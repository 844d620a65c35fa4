//! What the holder of a consent credential does: list, grant and withdraw consents for other hospitals.

use serde::{Deserialize, Serialize};
use tessera_base::time::rfc3339;
use tessera_policy::{ConsentDecision, Grantee, Identifier, Purpose, PurposeScope, StudyScope};
use tessera_site::Caller;
use tessera_site::features::audit::Action;
use tessera_site::features::consent::{
    ConsentEntry, ConsentState, Effect, GrantConsent, GrantScope, IssueCode, RevokeConsent, Revoked,
};

use super::admission::Visit;
use super::record::Subject;
use super::{Portal, PortalError, Result};

const DAYS_MAX: u32 = 365;
const PURPOSES: [Purpose; 3] = [Purpose::Treatment, Purpose::Recognition, Purpose::Consultation];

#[derive(Serialize)]
pub struct ConsentSession {
    hospital: String,
    /// Masked.
    patient: String,
    expires: String,
    hospitals: Vec<Hospital>,
    days_max: u32,
}

#[derive(Serialize)]
struct Hospital {
    id: String,
    name: String,
}

#[derive(Serialize)]
pub struct Grant {
    id: String,
    hospital: Option<String>,
    hospital_name: Option<String>,
    purposes: Vec<String>,
    all_studies: bool,
    until: Option<String>,
    state: &'static str,
    can_withdraw: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewGrant {
    hospital: String,
    purpose: String,
    days: u32,
}

#[derive(Serialize)]
pub struct Recorded {
    id: String,
    certified: bool,
}

fn patient_of(visit: &Visit) -> Result<&Identifier> {
    match &visit.link.subject {
        Subject::Consent(patient) => Ok(patient),
        Subject::Film { .. } => Err(PortalError::NoSession),
    }
}

/// The rules on staff's lookups do not apply to a patient. The credential confines every call to one identifier instead.
fn unconfined(visit: &Visit) -> Caller {
    Caller { is_confined: false, ..visit.caller() }
}

fn state_of(entry: &ConsentEntry) -> &'static str {
    let counts = |effect: &Effect| matches!(effect, Effect::Authorises(_) | Effect::CodeUnverified(_));
    match &entry.state {
        ConsentState::Pending | ConsentState::Uncertified => "pending",
        ConsentState::Grant(_) if entry.overridden_by.is_some() => "blocked",
        ConsentState::Grant(effects) if effects.iter().any(counts) => "active",
        ConsentState::Grant(_) | ConsentState::Denial | ConsentState::Void | ConsentState::Rejected(_) => "void",
        ConsentState::Expired => "expired",
        ConsentState::RevokedWhilePending
        | ConsentState::RevokedHere
        | ConsentState::RevocationUncertified
        | ConsentState::Revoked => "withdrawn",
    }
}

impl Portal {
    pub fn consent_session(&self, visit: &Visit) -> Result<ConsentSession> {
        let others = self.site.base.ledger.hospitals()?.into_iter().filter(|it| !self.site.base.config.is_own(&it.id));
        Ok(ConsentSession {
            hospital: self.hospital(visit),
            patient: patient_of(visit)?.to_string(),
            expires: rfc3339(visit.session.expires_ms),
            hospitals: others.map(|site| Hospital { id: site.id.to_string(), name: site.legal_name }).collect(),
            days_max: DAYS_MAX,
        })
    }

    /// Denials are left out: only the desk lifts one.
    async fn grant_entries(&self, visit: &Visit) -> Result<Vec<ConsentEntry>> {
        self.workload.admit_costly(&visit.link.id)?;
        let patient = patient_of(visit)?.reveal_command_form();
        let mut entries = self.site.consent.consents.list(&unconfined(visit), &patient).await?;
        entries.retain(|entry| entry.details.terms.decision() == ConsentDecision::Grant);
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.details.recorded_at));
        Ok(entries)
    }

    /// Newest first.
    pub async fn grants(&self, visit: &Visit) -> Result<Vec<Grant>> {
        Ok(self.grant_entries(visit).await?.iter().map(|entry| self.grant_shown(entry)).collect())
    }

    fn grant_shown(&self, entry: &ConsentEntry) -> Grant {
        let (terms, state) = (&entry.details.terms, state_of(entry));
        let hospital = match terms.grantee() {
            Grantee::Site(site) => Some(site.to_string()),
            Grantee::AllTreatingSites => None,
        };
        let site = hospital.as_ref().and_then(|id| id.parse().ok());
        Grant {
            id: entry.details.consent.to_string(),
            hospital_name: site.map(|site| self.site.base.ledger.site_name(&site)),
            hospital,
            purposes: match terms.purposes() {
                PurposeScope::Any => Vec::new(),
                PurposeScope::Only(purposes) => purposes.iter().map(ToString::to_string).collect(),
            },
            all_studies: *terms.studies() == StudyScope::All,
            until: terms.not_after().map(|time| rfc3339(time.as_u64())),
            state,
            can_withdraw: matches!(state, "pending" | "active" | "blocked"),
        }
    }

    fn scope(&self, new: &NewGrant) -> Result<GrantScope> {
        let mut others = self.site.base.ledger.hospitals()?.into_iter().map(|site| site.id);
        let to_site = others.find(|id| id.as_str() == new.hospital && !self.site.base.config.is_own(id));
        let purpose = new.purpose.parse().ok().filter(|purpose| PURPOSES.contains(purpose));
        let days = Some(new.days).filter(|days| (1..=DAYS_MAX).contains(days));
        Ok(GrantScope {
            to_site: to_site
                .ok_or_else(|| PortalError::invalid("hospital", "choose another hospital of the alliance"))?,
            purpose: purpose
                .ok_or_else(|| PortalError::invalid("purpose", "choose treatment, recognition or consultation"))?,
            study: None,
            days: days.ok_or_else(|| PortalError::invalid("days", format!("choose 1 to {DAYS_MAX} days")))?,
        })
    }

    /// The grant is the patient's own act, so it is confirmed like one: with a one-time code of this site, which here
    /// never leaves the node.
    pub async fn grant(&self, visit: &Visit, new: NewGrant) -> Result<Recorded> {
        let (scope, services) = (self.scope(&new)?, &self.site.consent);
        self.workload.admit_costly(&visit.link.id)?;
        let (caller, patient) = (unconfined(visit), patient_of(visit)?.reveal_command_form());
        let code =
            match services.codes.issue(&caller, IssueCode { patient: patient.clone(), scope: scope.clone() }).await {
                Err(error) if error.code() == "consent.too_many_codes" => return Err(PortalError::TooMany),
                issued => Some(issued?.reveal()),
            };
        let granted = services.consents.grant(&caller, GrantConsent { patient, scope, code }).await?;
        let detail = format!("{} to {} for {}", granted.consent, new.hospital, new.purpose);
        self.links.audit(&visit.caller(), &visit.link, Action::ConsentGranted, detail).await;
        Ok(Recorded { id: granted.consent.to_string(), certified: granted.is_certified })
    }

    pub async fn withdraw(&self, visit: &Visit, id: &str) -> Result<Recorded> {
        let mut own = self.grant_entries(visit).await?.into_iter().map(|entry| entry.details.consent);
        let consent = own.find(|consent| consent.to_string() == id).ok_or(PortalError::NotFound)?;
        let request = RevokeConsent { consent, patient: Some(patient_of(visit)?.reveal_command_form()) };
        let certified = match self.site.consent.consents.revoke(&unconfined(visit), request).await? {
            Revoked::Grant(it) | Revoked::Denial { revocation: it, .. } | Revoked::ByDenial { denial: it, .. } => {
                it.is_certified
            }
            Revoked::OnlyHere { .. } => false,
        };
        self.links.audit(&visit.caller(), &visit.link, Action::ConsentRevoked, consent.to_string()).await;
        Ok(Recorded { id: consent.to_string(), certified })
    }
}
