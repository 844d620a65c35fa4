//! What the holder of a consent credential does: list, grant and withdraw consents for other hospitals.

use strum::IntoStaticStr;
use tessera_consensus::wire::v1::SiteDeclaration;
use tessera_policy::{ConsentDecision, ConsentId, Identifier, Purpose};
use tessera_storage::engine::Batch;

use super::{FilmError, Portal, Subject, Visit};
use crate::features::consent::{
    ConsentEntry, ConsentError, ConsentState, Effect, GrantConsent, GrantScope, IssueCode, RevokeConsent, Revoked,
};
use crate::{Caller, Result, SiteError, message};

pub const GRANT_DAYS_MAX: u32 = 365;
const PURPOSES: [Purpose; 3] = [Purpose::Treatment, Purpose::Recognition, Purpose::Consultation];

/// A grant's state, as its patient sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum GrantState {
    Pending,
    /// A denial overrides it.
    Blocked,
    Active,
    Void,
    Expired,
    Withdrawn,
}

/// As the patient chose it.
#[derive(Clone, Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewGrant {
    /// A site ID.
    pub hospital: String,
    pub purpose: String,
    pub days: u32,
}

#[derive(Clone, Copy, Debug)]
pub struct Recorded {
    pub consent: ConsentId,
    pub is_certified: bool,
}

impl Visit {
    /// The patient whose consents a credential manages.
    pub fn patient(&self) -> Result<&Identifier> {
        match &self.link.subject {
            Subject::Consent(patient) => Ok(patient),
            Subject::Film { .. } | Subject::Archive(_) => Err(FilmError::NoSession.into()),
        }
    }
}

/// The rules on staff's lookups do not apply to a patient. The credential confines every call to one identifier instead.
pub(super) fn unconfined(visit: &Visit) -> Caller {
    Caller { is_confined: false, ..visit.caller() }
}

impl GrantState {
    pub fn of(entry: &ConsentEntry) -> Self {
        let counts = |effect: &Effect| matches!(effect, Effect::Authorises(_) | Effect::CodeUnverified(_));
        match &entry.state {
            ConsentState::Pending | ConsentState::Uncertified => Self::Pending,
            ConsentState::Grant(_) if entry.overridden_by.is_some() => Self::Blocked,
            ConsentState::Grant(effects) if effects.iter().any(counts) => Self::Active,
            ConsentState::Grant(_) | ConsentState::Denial | ConsentState::Void | ConsentState::Rejected(_) => {
                Self::Void
            }
            ConsentState::Expired => Self::Expired,
            ConsentState::RevokedWhilePending
            | ConsentState::RevokedHere
            | ConsentState::RevocationUncertified
            | ConsentState::Revoked => Self::Withdrawn,
        }
    }

    pub const fn can_withdraw(self) -> bool {
        matches!(self, Self::Pending | Self::Active | Self::Blocked)
    }
}

impl Portal {
    /// The hospitals to which a patient can grant access.
    pub fn grantees(&self, visit: &Visit) -> Result<Vec<SiteDeclaration>> {
        let holder = visit.caller().site;
        Ok(self.ledger.hospitals()?.into_iter().filter(|site| site.id != holder).collect())
    }

    /// Newest first. Denials are left out: only the desk lifts one.
    pub async fn grants(&self, visit: &Visit) -> Result<Vec<ConsentEntry>> {
        self.admit_costly(&visit.link.id)?;
        let mut entries = self.consents.list(&unconfined(visit), &visit.patient()?.reveal_command_form()).await?;
        entries.retain(|entry| entry.details.terms.decision() == ConsentDecision::Grant);
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.details.recorded_at));
        Ok(entries)
    }

    fn scope(&self, visit: &Visit, new: &NewGrant) -> Result<GrantScope> {
        let to_site = self.grantees(visit)?.into_iter().map(|site| site.id).find(|id| id.as_str() == new.hospital);
        let purpose = new.purpose.parse().ok().filter(|purpose| PURPOSES.contains(purpose));
        let days = Some(new.days).filter(|days| (1..=GRANT_DAYS_MAX).contains(days));
        Ok(GrantScope {
            to_site: to_site
                .ok_or_else(|| FilmError::invalid("hospital", "choose another hospital of the alliance"))?,
            purpose: purpose
                .ok_or_else(|| FilmError::invalid("purpose", "choose treatment, recognition or consultation"))?,
            study: None,
            days: days
                .ok_or_else(|| FilmError::invalid("days", message!("choose 1 to {GRANT_DAYS_MAX} days").carried()))?,
        })
    }

    /// The grant is the patient's own act, so it is confirmed like one: with a one-time code of this site, which here
    /// never leaves the node.
    pub async fn grant(&self, visit: &Visit, new: NewGrant) -> Result<Recorded> {
        let scope = self.scope(visit, &new)?;
        self.admit_costly(&visit.link.id)?;
        let (caller, patient) = (unconfined(visit), visit.patient()?.reveal_command_form());
        let request = IssueCode { patient: patient.clone(), scope: scope.clone() };
        let code = match self.codes.issue_in(Batch::new(), &caller, request).await {
            Err(SiteError::Consent(ConsentError::TooManyCodes)) => return Err(FilmError::TooMany.into()),
            issued => Some(issued?.reveal()),
        };
        let granted = self.consents.grant(&caller, GrantConsent { patient, scope, code }).await?;
        Ok(Recorded { consent: granted.consent, is_certified: granted.is_certified })
    }

    pub async fn withdraw(&self, visit: &Visit, id: &str) -> Result<Recorded> {
        let mut own = self.grants(visit).await?.into_iter().map(|entry| entry.details.consent);
        let consent = own.find(|consent| consent.to_string() == id).ok_or(FilmError::NotFound)?;
        let request = RevokeConsent { consent, patient: Some(visit.patient()?.reveal_command_form()) };
        let is_certified = match self.consents.revoke(&unconfined(visit), request).await? {
            Revoked::Grant(it) | Revoked::Denial { revocation: it, .. } | Revoked::ByDenial { denial: it, .. } => {
                it.is_certified
            }
            Revoked::OnlyHere { .. } => false,
        };
        Ok(Recorded { consent, is_certified })
    }
}
