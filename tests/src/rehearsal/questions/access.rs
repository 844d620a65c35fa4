//! Opt-outs, and who can open a study.

use serde_json::json;

use super::Question;
use crate::rehearsal::driver::{Host, office};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Doctor, Exam, Person, Site, Truth};
use crate::rehearsal::wire::http::Request;
use crate::rehearsal::{list, text};

const OPENED: &str = "opened";
const REFUSED: &str = "refused";
const LEFT: &str = "input.site_left";

/// As the county's desk sees it, wherever it was recorded.
pub fn opt_out(truth: &Truth, person: Person) -> Question {
    let (patient, expected) = (person.identifier(Site::County), [truth.has_opted_out(person).to_string()]);
    Question::new(Kind::Access, format!("opt-out of {patient}"), expected, move |driver| {
        let consents = driver.user(office(Site::County)).post("/consents/search", &json!({"patient": patient}))?;
        Ok(vec![list(&consents).iter().any(|it| it["state_code"] == "denial").to_string()])
    })
}

/// The users of a site about whom its privacy officer is alerted. Those who work normally must not be among them.
pub fn flagged_users(site: Site) -> Question {
    Question::new(Kind::Access, format!("users flagged at {site}"), [], move |driver| {
        let review = driver.user(office(site)).get("/access-reviews")?;
        let alerted = list(&review["users"]).iter().filter(|row| row["is_alerted"] == true);
        let users = alerted.map(|row| text(&row["user"]));
        Ok(users.filter(|user| *user != Doctor::comparing(site).to_string()).collect())
    })
}

/// The status that the county gives to a program's request.
pub fn token_status(secret: &str, expected: u16) -> Question {
    let headers = format!("Authorization: Bearer {secret}\r\n");
    Question::new(Kind::Access, format!("token that must get {expected}"), [expected.to_string()], move |driver| {
        let request = Request { method: "GET", path: "/api/v1/consultations", headers: &headers, body: &[] };
        let reply = driver.endpoint(Host::County).http.send(&request).map_err(|error| error.to_string())?;
        Ok(vec![reply.status.to_string()])
    })
}

/// In an encounter at another node.
pub fn fetch(truth: &Truth, study: Exam) -> Question {
    question(truth, study, other_site(study), "treatment", true)
}

/// Where [`fetch`] asks.
pub(super) fn other_site(study: Exam) -> Site {
    if study.site == Site::Newcomer { Site::County } else { Site::Newcomer }
}

/// Whether [`fetch`] must open it.
pub(super) fn is_open_elsewhere(truth: &Truth, study: Exam) -> bool {
    is_shared(truth, study, other_site(study)) && truth.departed != Some(study.site)
}

fn is_shared(truth: &Truth, study: Exam, site: Site) -> bool {
    !truth.has_opted_out(study.person) && !truth.is_kept_from(&study, site)
}

/// For a purpose that only the patient's grant opens.
pub fn granted_fetch(truth: &Truth, study: Exam) -> Question {
    let grant = truth.charts[&study.person].grant;
    let has_basis = grant.is_some_and(|(holder, end)| holder == study.site && truth.day < end);
    question(truth, study, Site::County, "consultation", has_basis)
}

fn question(truth: &Truth, study: Exam, site: Site, purpose: &'static str, has_basis: bool) -> Question {
    let is_allowed = has_basis && is_shared(truth, study, site);
    let expected = match is_allowed {
        _ if truth.departed == Some(study.site) => LEFT,
        true => OPENED,
        false => REFUSED,
    };
    let subject = format!("{} of {} for {purpose} at {site}", study.uid(), study.site);
    Question::new(Kind::Access, subject.clone(), [expected.to_owned()], move |driver| {
        let (doctor, patient) = (driver.user(Doctor::first(site)), study.person.identifier(site));
        doctor.post("/encounters", &json!({"patient": patient, "notice_given": true}))?;
        let body = json!({"patient": patient, "study": study.uid(), "purpose": purpose, "refresh": true});
        let reply = doctor.send("POST", "/fetches", &body.to_string())?;
        let outcome = match reply.status {
            200 | 204 => OPENED,
            _ if reply.code() == LEFT => LEFT,
            403 if expected == REFUSED => REFUSED,
            status => return Err(format!("{status} {}", reply.text())),
        };
        // No later refusal makes up for it.
        if outcome == OPENED && !is_allowed {
            driver.journal.differ(Kind::Access, &subject, vec!["it was disclosed".to_owned()]);
        }
        Ok(vec![outcome.to_owned()])
    })
}
