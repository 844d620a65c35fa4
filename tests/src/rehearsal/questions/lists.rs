//! Worklists and alerts.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Question;
use crate::rehearsal::consoles::{is_critical, screen};
use crate::rehearsal::driver::{office, reader};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Doctor, Exam, Finding, Order, Outcome, Site, Study, Truth};
use crate::rehearsal::wire::dicom;
use crate::rehearsal::{calendar, count, fields, list, text};

pub fn lists(truth: &Truth, sites: &[Site], doctors: &[Doctor]) -> Vec<Question> {
    let of_site =
        [modality_worklist, requested_cases, quality_list, kept_messages, case_alerts, recognition_alerts, recalls];
    let mut questions = Vec::from(Site::PROVIDERS.map(|provider| pool(truth, provider)));
    questions.extend(sites.iter().flat_map(|site| of_site.map(|question| question(truth, *site))));
    let orders = Vec::from_iter(truth.orders());
    for doctor in doctors {
        let orders = Vec::from_iter(orders.iter().copied().filter(|order| order.doctor == *doctor));
        questions.extend([todays_patients(&orders, *doctor), pending_prompts(&orders, *doctor)]);
    }
    questions
}

fn orders_at(truth: &Truth, site: Site) -> impl Iterator<Item = &Order> {
    truth.orders().filter(move |order| order.exam.site == site)
}

pub(super) fn cases_of(truth: &Truth, site: Site) -> impl Iterator<Item = &Study> {
    truth.studies().filter(move |study| study.exam.site == site && study.exam.is_hosted())
}

pub(super) fn true_case(exam: &Exam) -> String {
    format!("{} {} {} {}", exam.site, exam.patient_id(), exam.person.name(), exam.item.name)
}

pub(super) fn listed_case(case: &Value) -> String {
    format!("{} {}", text(&case["requester"]["site"]), fields(case, &["patient_id", "patient_name", "description"]))
}

pub fn modality_worklist(truth: &Truth, site: Site) -> Question {
    let open = orders_at(truth, site).filter(|order| order.outcome == Outcome::Open);
    let expected = open.map(|order| format!("{} {}", order.exam.accession(), order.exam.patient_id()));
    Question::new(Kind::Worklist, format!("modality worklist of {site}"), expected, move |driver| {
        let items =
            driver.timed("C-FIND worklist", || dicom::worklist(driver.endpoint(driver.host_of(site)).dicom, site))?;
        Ok(items.iter().map(|item| item.join(" ")).collect())
    })
}

pub fn pool(truth: &Truth, provider: Site) -> Question {
    let unread = truth.hosted_by(provider).filter(|study| study.finding.is_none());
    let expected = unread.map(|study| true_case(&study.exam));
    Question::new(Kind::Worklist, format!("readers' pool at {provider}"), expected, move |driver| {
        let cases = driver.user(reader(provider.first_township())).pages("/consultations?list=pool")?;
        Ok(cases.iter().map(listed_case).collect())
    })
}

pub fn requested_cases(truth: &Truth, site: Site) -> Question {
    let state = |study: &Study| if study.finding.is_some() { "reported" } else { "offered" };
    let expected = cases_of(truth, site).map(|study| format!("{} {}", true_case(&study.exam), state(study)));
    Question::new(Kind::Worklist, format!("cases of {site}"), expected, move |driver| {
        let cases = driver.user(Doctor::first(site)).pages("/consultations?all=true")?;
        Ok(cases.iter().map(|case| format!("{} {}", listed_case(case), text(&case["state"]))).collect())
    })
}

pub fn reported_cases(truth: &Truth, site: Site) -> Question {
    let expected = cases_of(truth, site).filter(|study| study.finding.is_some()).map(|study| true_case(&study.exam));
    Question::new(Kind::Worklist, format!("reported cases of {site}"), expected, move |driver| {
        let cases = driver.user(Doctor::first(site)).pages("/consultations?all=true")?;
        Ok(cases.iter().filter(|case| case["state"] == "reported").map(listed_case).collect())
    })
}

/// A case outside hosting, as one of its sites shows it to this user: its state, and its expert's site while it is open.
pub fn case(id: &str, user: String, expected: &str) -> Question {
    let path = format!("/consultations/{id}");
    Question::new(Kind::Worklist, format!("case {id} for {user}"), [expected.to_owned()], move |driver| {
        let summary = &driver.user(&user).get(&path)?["summary"];
        let state = text(&summary["state"]);
        Ok(vec![if state == "offered" { format!("offered to {}", text(&summary["expert"]["site"])) } else { state }])
    })
}

fn quality_list(truth: &Truth, site: Site) -> Question {
    let today = truth.studies().map(|study| study.exam).filter(|exam| exam.site == site && exam.age_days == 0);
    let expected = today.map(|exam| format!("{} {} {}", exam.uid(), exam.patient_id(), exam.quality()));
    let path = format!("/quality/studies/pages?date={}-{}", calendar::month(0), &calendar::days_ago(0)[6..]);
    Question::new(Kind::Worklist, format!("quality list of {site}"), expected, move |driver| {
        let studies = driver.user(office(site)).pages(&path)?;
        Ok(studies.iter().map(|study| fields(study, &["study_uid", "patient_id", "result"])).collect())
    })
}

/// Every message is valid, so none is left for review.
fn kept_messages(_: &Truth, site: Site) -> Question {
    Question::new(Kind::Worklist, format!("HL7 messages for review at {site}"), [], move |driver| {
        let messages = driver.user(office(site)).pages("/hl7/messages?limit=500")?;
        Ok(messages.iter().map(|message| fields(message, &["kind", "state", "cause"])).collect())
    })
}

fn todays_patients(orders: &[&Order], doctor: Doctor) -> Question {
    let expected = orders.chunk_by(|one, next| one.exam.person == next.exam.person).map(|orders| {
        format!("{}, undecided: {}", orders[0].exam.person.name(), orders.iter().any(|it| it.outcome == Outcome::Open))
    });
    Question::new(Kind::Worklist, format!("today's patients of {doctor}"), expected, move |driver| {
        let fact = |it: &Value| format!("{}, undecided: {}", text(&it["person"]["name"]), it["awaits_decision"]);
        Ok(list(&screen(driver, doctor, "/patients/today")?["patients"]).iter().map(fact).collect())
    })
}

fn pending_prompts(orders: &[&Order], doctor: Doctor) -> Question {
    let open = orders.iter().filter(|order| order.outcome == Outcome::Open);
    let expected = open.map(|order| format!("{} {}", order.exam.person.name(), order.exam.item.code));
    Question::new(Kind::Alert, format!("prompts of {doctor}"), expected, move |driver| {
        let fact = |it: &Value| format!("{} {}", text(&it["person"]["name"]), text(&it["item"]["code"]));
        Ok(list(&screen(driver, doctor, "/recognition/pending")?).iter().map(fact).collect())
    })
}

/// A report is an alert until it is marked as seen. Those beyond 50 are only counted. The late report is left out,
/// because it may become overdue at any moment.
pub fn case_alerts(truth: &Truth, site: Site) -> Question {
    let critical = cases_of(truth, site).filter(|study| study.finding == Some(Finding::Unacknowledged));
    let mut expected = Vec::from_iter(critical.map(|study| format!("critical: {}", true_case(&study.exam))));
    expected.push(format!("the alarm rings for {}", expected.len()));
    let unseen = cases_of(truth, site).filter(|study| study.finding.is_some_and(|it| !it.is_seen_at(site)));
    expected.push(format!("{} cases", unseen.count()));
    let late = truth.late_report.as_ref().map(true_case);
    Question::new(Kind::Alert, format!("case alerts of {site}"), expected, move |driver| {
        let doctor = driver.user(Doctor::first(site));
        let (changes, ticket) = (doctor.get("/consultations/changes")?, doctor.get("/alarm/ticket")?);
        let critical = list(&changes["alerts"]).iter().filter(|case| is_critical(case));
        let mut facts = Vec::from_iter(critical.map(|case| format!("critical: {}", listed_case(case))));
        facts.push(format!("the alarm rings for {}", doctor.post("/alarm", &ticket)?["findings"]));
        let listed = list(&changes["alerts"]).iter().filter(|case| Some(listed_case(case)) != late);
        facts.push(format!("{} cases", listed.count() as u64 + count(&changes["more_requested"])));
        Ok(facts)
    })
}

fn alerted_studies(truth: &Truth, site: Site) -> impl Iterator<Item = (String, &str)> {
    orders_at(truth, site).filter_map(|order| match order.outcome {
        Outcome::Accepted(study) => Some((study.uid(), order.alert?)),
        _ => None,
    })
}

/// An undone merge both removes a link and withdraws a record, and either alert ends the citation.
fn recognition_alerts(truth: &Truth, site: Site) -> Question {
    let expected = alerted_studies(truth, site).map(|(uid, alert)| format!("{uid} {alert}"));
    Question::new(Kind::Alert, format!("recognition alerts of {site}"), expected, move |driver| {
        let fact = |prompt: &Value| {
            let kinds = list(&prompt["alerts"]).iter().map(|it| text(&it["kind"]).replace("unlinked", "withdrawn"));
            let mut kinds = Vec::from_iter(kinds);
            kinds.dedup();
            format!("{} {}", text(&prompt["decision"]["study_uid"]), kinds.join(", "))
        };
        Ok(list(&screen(driver, Doctor::first(site), "/recognition/alerts")?).iter().map(fact).collect())
    })
}

/// A study has one notice, with either of those causes. Any copy from the time of the merge is recalled
/// (docs/reference/corrections.md), so the survivor's own studies are too if the order's prefetch came before its cancellation.
fn recalls(truth: &Truth, site: Site) -> Question {
    let expected =
        alerted_studies(truth, site).filter(|(_, alert)| *alert == "withdrawn").map(|(uid, it)| format!("{uid} {it}"));
    let merged = orders_at(truth, site).filter(|order| order.alert == Some("withdrawn"));
    let priors = merged.flat_map(|order| truth.history(order.exam.person)).filter(|study| study.exam.age_days > 0);
    let optional = BTreeSet::from_iter(priors.map(|study| format!("{} withdrawn", study.exam.uid())));
    Question::new(Kind::Alert, format!("recalls at {site}"), expected, move |driver| {
        let notices = screen(driver, Doctor::first(site), "/recalls")?;
        let fact = |it| fields(it, &["study_uid", "cause"]).replace("unlinked", "withdrawn");
        let mut optional = optional.clone();
        Ok(list(&notices).iter().map(fact).filter(|it| !optional.remove(it)).collect())
    })
}
