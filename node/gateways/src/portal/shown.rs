//! Sessions, accesses and consents as the patient's page gets them.

use serde_json::{Value, json};
use tessera_base::roles::role_name;
use tessera_base::time::rfc3339;
use tessera_policy::{Grantee, PurposeScope, StudyScope};
use tessera_site::features::consent::ConsentEntry;
use tessera_site::features::film::{self, GRANT_DAYS_MAX, GrantState, Recorded, Visit};
use tessera_site::internal::LoggedAccess;
use tessera_site::ledger::Ledger;

use super::Result;

pub fn film_session(portal: &film::Portal, visit: &Visit) -> Value {
    let role = if visit.is_expert() { "expert" } else { "patient" };
    let (study, expires) = (visit.link.subject.study(), rfc3339(visit.expires_ms()));
    let (id, hospital) = (visit.sharing_id(), portal.hospital(visit));
    json!({"role": role, "study": study, "sharing_id": id, "hospital": hospital, "expires": expires})
}

/// The patient's identifier is masked.
pub fn consent_session(portal: &film::Portal, visit: &Visit) -> Result<Value> {
    let others = portal.grantees(visit)?.into_iter();
    Ok(json!({
        "hospital": portal.hospital(visit),
        "patient": visit.patient()?.to_string(),
        "expires": rfc3339(visit.expires_ms()),
        "hospitals": Vec::from_iter(others.map(|site| json!({"id": site.id.as_str(), "name": site.legal_name}))),
        "days_max": GRANT_DAYS_MAX,
    }))
}

pub fn access(LoggedAccess { entry, basis }: &LoggedAccess) -> Value {
    json!({
        "time": rfc3339(entry.time.0),
        "who": <&str>::from(entry.who),
        "hospital": entry.hospital,
        "role": entry.role.map(role_name),
        "purpose": entry.purpose.map(|purpose| purpose.to_string()),
        "action": <&str>::from(entry.kind),
        "grounds": basis.map(|basis| basis.to_string()),
    })
}

pub fn grant(ledger: &Ledger, entry: &ConsentEntry) -> Value {
    let (terms, state) = (&entry.details.terms, GrantState::of(entry));
    let hospital = match terms.grantee() {
        Grantee::Site(site) => Some(site.to_string()),
        Grantee::AllTreatingSites => None,
    };
    let purposes: Vec<String> = match terms.purposes() {
        PurposeScope::Any => Vec::new(),
        PurposeScope::Only(purposes) => purposes.iter().map(ToString::to_string).collect(),
    };
    json!({
        "id": entry.details.consent.to_string(),
        "hospital": hospital,
        "hospital_name": hospital.as_ref().and_then(|id| id.parse().ok()).map(|site| ledger.site_name(&site)),
        "purposes": purposes,
        "all_studies": *terms.studies() == StudyScope::All,
        "until": terms.not_after().map(|time| rfc3339(time.as_u64())),
        "state": <&str>::from(state),
        "can_withdraw": state.can_withdraw(),
    })
}

pub fn recorded(Recorded { consent, is_certified }: Recorded) -> Value {
    json!({"id": consent.to_string(), "certified": is_certified})
}
