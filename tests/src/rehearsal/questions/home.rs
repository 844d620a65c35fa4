//! The home page's cases, and the department's day.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Question;
use super::lists::{cases_of, listed_case, true_case};
use crate::rehearsal::consoles::{WAITING, is_critical, last_read, screen};
use crate::rehearsal::driver::reader;
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Doctor, Finding, Site, Study, Truth};
use crate::rehearsal::{count, list, text};

/// The pool's cases on a home page (docs/clinical/console.md).
const POOLED_MAX: usize = 10;

/// For the first day, while the consoles are open.
pub fn home_pages(truth: &Truth, sites: &[Site], doctors: &[Doctor]) -> Vec<Question> {
    let mut questions = Vec::from_iter(doctors.iter().map(|doctor| doctors_home(truth, *doctor)));
    for provider in Site::PROVIDERS {
        let townships = Vec::from_iter(sites.iter().copied().filter(|site| site.provider() == Some(provider)));
        questions.extend(townships.iter().map(|township| readers_home(truth, provider, *township)));
        questions.push(workload(truth, provider, &townships));
    }
    questions
}

fn true_findings(truth: &Truth, site: Site) -> Vec<String> {
    let untold = cases_of(truth, site).filter(|study| study.finding == Some(Finding::Unacknowledged));
    untold.map(|study| format!("critical: {}", true_case(&study.exam))).collect()
}

fn listed_findings(page: &Value) -> Vec<String> {
    list(&page["own"]).iter().filter(|it| is_critical(it)).map(|it| format!("critical: {}", listed_case(it))).collect()
}

/// A site's first doctor requests its readings. Colleagues see those that they ordered, and only the number of the rest.
/// The late report may become overdue at any moment, so it is left out, and so is a number that may include it.
fn doctors_home(truth: &Truth, doctor: Doctor) -> Question {
    let (site, is_requester) = (doctor.site, doctor == Doctor::first(doctor.site));
    let unseen = cases_of(truth, site).filter(|study| study.finding.is_some_and(|it| !it.is_seen_at(site)));
    let unseen = Vec::from_iter(unseen.map(|study| &study.exam));
    let due = unseen.iter().copied().filter(|exam| is_requester || truth.ordering_doctor(exam) == Some(doctor));
    let due = Vec::from_iter(due.map(true_case));
    let late = truth.late_report.filter(|exam| exam.site == site).as_ref().map(true_case);
    let (is_counted, mut expected) = (is_requester || late.is_none(), true_findings(truth, site));
    expected.extend(is_counted.then(|| format!("{} cases", unseen.len())));
    Question::new(Kind::Alert, format!("home page of {doctor}"), expected, move |driver| {
        let page = screen(driver, doctor, WAITING)?;
        let own = list(&page["own"]).iter().filter(|case| Some(listed_case(case)) != late);
        let (mut facts, cases) = (listed_findings(&page), own.clone().count() as u64 + count(&page["more_requested"]));
        facts.extend(is_counted.then(|| format!("{cases} cases")));
        let is_due = |case: &Value| is_critical(case) || due.contains(&listed_case(case));
        facts.extend(own.filter(|case| !is_due(case)).chain(list(&page["pooled"])).map(listed_case));
        Ok(facts)
    })
}

fn readers_home(truth: &Truth, provider: Site, township: Site) -> Question {
    let unread = truth.hosted_by(provider).filter(|study| study.finding.is_none());
    let (unread, mut expected) = (Vec::from_iter(unread.map(|it| true_case(&it.exam))), true_findings(truth, township));
    expected.push(format!("{} pooled, {} more", unread.len().min(POOLED_MAX), unread.len().saturating_sub(POOLED_MAX)));
    let unread = BTreeSet::from_iter(unread);
    Question::new(Kind::Worklist, format!("home page of {}", reader(township)), expected, move |driver| {
        let page = last_read(driver, reader(township), WAITING)?;
        let (pooled, mut facts) = (list(&page["pooled"]), listed_findings(&page));
        facts.push(format!("{} pooled, {} more", pooled.len(), page["more_to_read"]));
        facts.extend(pooled.iter().map(listed_case).filter(|case| !unread.contains(case)));
        Ok(facts)
    })
}

fn load(name: &str, counts: [usize; 3]) -> Option<String> {
    let [requested, signed, waiting] = counts;
    (counts != [0; 3]).then(|| format!("{name}: {requested} requested, {signed} signed, {waiting} waiting"))
}

/// The department's head presses Refresh.
fn workload(truth: &Truth, provider: Site, townships: &[Site]) -> Question {
    let counts = |cases: Vec<&Study>| {
        let signed = cases.iter().filter(|study| study.finding.is_some()).count();
        [cases.len(), signed, cases.len() - signed]
    };
    let total = counts(truth.hosted_by(provider).collect());
    let mut expected = vec![load("total", total), load("not taken", [0, 0, total[2]])];
    for site in townships {
        let own = counts(cases_of(truth, *site).collect());
        expected.extend([load(&site.to_string(), own), load(&reader(*site), [0, own[1], 0])]);
    }
    let subject = format!("the department's day at {provider}");
    Question::new(Kind::Figure, subject, expected.into_iter().flatten(), move |driver| {
        let day = driver.user(reader(provider.first_township())).get("/workload")?;
        let fact = |row: &Value, unnamed: &str| {
            let (id, counts) =
                (text(&row["id"]), ["requested", "signed", "waiting"].map(|it| count(&row[it]) as usize));
            load(if id.is_empty() { unnamed } else { &id }, counts)
        };
        let rows = list(&day["readers"]).iter().chain(list(&day["requesters"]));
        Ok(rows.filter_map(|row| fact(row, "not taken")).chain(fact(&day["total"], "total")).collect())
    })
}
