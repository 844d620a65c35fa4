//! End dates, their warnings and their effects (docs/operate/monitoring.md).

use std::collections::BTreeSet;

use super::Question;
use crate::rehearsal::driver::{Host, office};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Site, Term, Truth};
use crate::rehearsal::wire::http::Request;
use crate::rehearsal::{fields, list, text};

const WARNING_DAYS: usize = 60;

fn state(truth: &Truth, term: &Term) -> &'static str {
    match truth.terms[term].saturating_sub(truth.day) {
        0 => "expired",
        1..=WARNING_DAYS => "expiring",
        _ => "valid",
    }
}

/// The site's list of end dates, and the findings of its status. A contract with a hospital that has left needs no renewal.
pub fn expiries(truth: &Truth, site: Site) -> Question {
    let (mut expected, mut findings) = (Vec::new(), BTreeSet::new());
    expected.extend((truth.has_copy && site == Site::County).then(|| "certificate valid".to_owned()));
    for term in truth.terms.keys() {
        let kind = match term {
            Term::Contract(sites) if truth.departed.is_some_and(|it| sites.contains(&it)) => continue,
            Term::Contract(sites) if sites.contains(&site) => "contract",
            Term::Token(_) if site == Site::County => "token",
            _ => continue,
        };
        let state = state(truth, term);
        expected.push(format!("{kind} {state}"));
        let severity = if state == "expired" { "error" } else { "warning" };
        findings.extend((state != "valid").then(|| format!("{kind}.{state} {severity}")));
    }
    Question::new(Kind::Expiry, format!("expiries at {site}"), expected.into_iter().chain(findings), move |driver| {
        let administrator = driver.user(office(site));
        let (listed, status) = (administrator.get("/expiries")?, administrator.get("/status")?);
        let findings = list(&status["findings"]).iter().filter(|it| text(&it["code"]).contains(".expir"));
        let findings = BTreeSet::from_iter(findings.map(|it| fields(it, &["code", "severity"])));
        Ok(list(&listed).iter().map(|it| fields(it, &["kind", "state"])).chain(findings).collect())
    })
}

/// A program's request is answered, or told that its token has expired.
pub fn token(truth: &Truth, name: &'static str, secret: &str) -> Question {
    let expected = if state(truth, &Term::Token(name)) == "expired" { "expired" } else { "answered" };
    let headers = format!("Authorization: Bearer {secret}\r\n");
    Question::new(Kind::Expiry, format!("token {name}"), [expected.to_owned()], move |driver| {
        let request = Request { method: "GET", path: "/api/v1/consultations", headers: &headers, body: &[] };
        let reply = driver.endpoint(Host::County).http.send(&request).map_err(|error| error.to_string())?;
        Ok(vec![match reply.status {
            200 => "answered".to_owned(),
            401 if reply.text().contains("expired") && reply.text().contains(name) => "expired".to_owned(),
            status => format!("{status} {}", reply.text()),
        }])
    })
}
