//! Histories and offers.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Answer, Ask, Question};
use crate::rehearsal::driver::Driver;
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Doctor, Exam, Outcome, Person, Site, Truth};
use crate::rehearsal::{fields, list, text};

/// The codes with which an order check says that its lookup failed, or timed out.
const FAILED_CHECK: [&str; 2] = ["clinical.check_could_not_made", "clinical.check_could_not_made_core"];

/// A fact, and the study on which it rests.
type Facts = Vec<(String, Exam)>;

fn question(kind: Kind, subject: String, facts: Facts, ask: Ask) -> Question {
    let backlog = facts.iter().filter(|(_, exam)| exam.site == Site::City && exam.age_days > 0);
    let backlog = backlog.map(|(fact, exam)| (fact.clone(), exam.date())).collect();
    Question { kind, subject, expected: facts.into_iter().map(|(fact, _)| fact).collect(), backlog, ask }
}

/// `is_unassessed`: it lists a recent study, and says that its assessment is still to come.
fn answer(facts: Vec<String>, foreign: Vec<String>, body: Value, is_unassessed: bool) -> Answer {
    let city = list(&body["incomplete_sites"]).iter().find(|it| it["site"] == "city").cloned();
    // Without a date, it excuses no dated study.
    let complete_from = city.map(|it| it["complete_from"].as_str().unwrap_or_default().replace('-', ""));
    let notices = list(&body["coded_missing"]).iter().filter(|it| text(&it["code"]).starts_with("backlog.")).count();
    let is_partial = is_unassessed || body["partial"] == true || list(&body["missing"]).len() > notices;
    Answer { facts, foreign, is_partial, complete_from, body }
}

/// The UIDs of the listed studies that were never the patient's.
fn foreign_studies(listed: &Value, ever_own: &BTreeSet<String>) -> Vec<String> {
    list(listed).iter().map(|study| text(&study["study_uid"])).filter(|uid| !ever_own.contains(uid)).collect()
}

fn uids(truth: &Truth, person: Person, is_wanted: impl Fn(&Exam) -> bool) -> BTreeSet<String> {
    truth.history(person).filter(|study| is_wanted(&study.exam)).map(|study| study.exam.uid()).collect()
}

/// Each person's history at each of the sites. Somebody without a document is known only at the county hospital.
pub fn histories(truth: &Truth, sites: &[Site], persons: impl IntoIterator<Item = Person>) -> Vec<Question> {
    let pairs = persons.into_iter().flat_map(|person| sites.iter().map(move |site| (person, *site)));
    let pairs = pairs.filter(|(person, site)| !person.is_namesake || *site == Site::County);
    pairs.map(|(person, site)| history(truth, person, Doctor::comparing(site))).collect()
}

pub fn history(truth: &Truth, person: Person, doctor: Doctor) -> Question {
    let mut facts = Facts::new();
    for study in truth.history(person) {
        let (exam, uid, reports) = (study.exam, study.exam.uid(), study.report_objects);
        facts.push((format!("{uid} {} {}, objects: {}", exam.site, exam.date(), 1 + reports), exam));
        facts.extend(study.decisions.iter().map(|(site, it, _)| (format!("{uid} {site} accepted: {it}"), exam)));
        facts.extend((truth.departed == Some(exam.site)).then(|| (format!("{uid} unavailable"), exam)));
        if !exam.is_archived() {
            facts.push((format!("{uid} is {}, {}, report: {}", exam.item.code, exam.quality(), reports > 0), exam));
        }
    }
    let (own, archived) = (uids(truth, person, |_| true), uids(truth, person, Exam::is_archived));
    let ever_own = truth.ever_in_history(person);
    let ask = move |driver: &Driver| {
        let body =
            driver.user(doctor).post("/patients/history", &json!({"patient": person.identifier(doctor.site)}))?;
        let mut facts = Vec::new();
        for study in list(&body["studies"]) {
            let (uid, date) = (text(&study["study_uid"]), text(&study["study_date"]).replace('-', ""));
            facts.push(format!("{uid} {} {date}, objects: {}", text(&study["site"]), study["objects"]));
            let assessment = &study["assessment"];
            if let Some(result) = assessment["result"].as_str().filter(|_| !archived.contains(&uid)) {
                let items = Vec::from_iter(list(&assessment["items"]).iter().map(|item| text(&item["code"])));
                facts.push(format!("{uid} is {}, {result}, report: {}", items.join("+"), assessment["has_report"]));
            }
            let marks = ["identity_in_doubt", "incomplete", "collides", "unavailable"];
            let marks = marks.into_iter().filter(|mark| study[mark] == true);
            facts.extend(marks.map(|mark| format!("{uid} {mark}")));
        }
        // A decision on a study that has left the history shows as an alert instead.
        let decisions = list(&body["decisions"]).iter().filter(|it| own.contains(&text(&it["study_uid"])));
        facts
            .extend(decisions.map(|it| format!("{} accepted: {}", fields(it, &["study_uid", "site"]), it["accepted"])));
        let mut recent = list(&body["studies"]).iter().filter(|it| !archived.contains(&text(&it["study_uid"])));
        let is_unassessed = recent.any(|study| study["assessment"]["result"].is_null());
        let foreign = foreign_studies(&body["studies"], &ever_own);
        Ok(answer(facts, foreign, body, is_unassessed))
    };
    question(Kind::History, format!("{} at {}", person.identifier(doctor.site), doctor.site), facts, Box::new(ask))
}

/// The orders that are still open. Checking any other again could raise a prompt, and so change the figures.
pub fn standing_offers(truth: &Truth) -> impl Iterator<Item = Question> {
    truth.orders().filter(|order| order.outcome == Outcome::Open).map(|order| offer(truth, order.exam, order.doctor))
}

pub fn offer(truth: &Truth, order: Exam, doctor: Doctor) -> Question {
    let exams = Vec::from_iter(truth.history(order.person).map(|study| study.exam));
    let mut facts = Facts::from_iter(truth.offer(&order).map(|study| ("prompt".to_owned(), study)));
    for exam in exams.iter().filter(|exam| exam.item == order.item) {
        let obstacles = truth.obstacles(exam, &order);
        facts.extend(obstacles.iter().map(|reason| (format!("{} {reason}", exam.uid()), *exam)));
        if obstacles.is_empty() {
            facts.push((format!("{} recognisable", exam.uid()), *exam));
            let newer = exams.iter().find(|it| it.item.body_part() == exam.item.body_part() && it.date() > exam.date());
            facts.extend(newer.map(|newer| (format!("{} has a newer study", exam.uid()), *newer)));
        }
    }
    let (others, patient) =
        (uids(truth, order.person, |it| it.item != order.item), order.person.identifier(order.site));
    let subject = format!("{} for {patient} at {}", order.item.code, order.site);
    let ever_own = truth.ever_in_history(order.person);
    let ask = move |driver: &Driver| {
        let body =
            driver.user(doctor).post("/recognition/checks", &json!({"patient": patient, "item": order.item.name}))?;
        let mut facts = Vec::from_iter(list(&body["candidates"]).iter().flat_map(|it| candidate_facts(it, &others)));
        facts.extend(prompt_fact(&body));
        let is_unassessed = list(&body["candidates"])
            .iter()
            .map(|it| list(&it["reasons"]))
            .any(|reasons| !reasons.is_empty() && reasons.iter().all(is_pending));
        let foreign = foreign_studies(&body["candidates"], &ever_own);
        let mut answer = answer(facts, foreign, body, is_unassessed);
        answer.is_partial |= answer.body["state"] == "unknown" && answer.complete_from.is_none();
        Ok(answer)
    };
    question(Kind::Offer, subject, facts, Box::new(ask))
}

/// A check whose lookup failed or timed out still returns the earlier prompt (docs/reference/recognition.md), which is
/// untrue unless the truth has an offer. Any other prompt needs a recognisable study.
fn prompt_fact(check: &Value) -> Option<String> {
    let has_failed =
        list(&check["coded_missing"]).iter().any(|gap| FAILED_CHECK.contains(&text(&gap["code"]).as_str()));
    match (text(&check["state"]).as_str(), check["prompt"].is_object()) {
        ("recognisable", true) => Some("prompt".to_owned()),
        ("unknown", true) if has_failed => Some("prompt".to_owned()),
        ("none" | "unknown", false) => None,
        (state, has_prompt) => Some(format!("{state}, prompt: {has_prompt}")),
    }
}

/// These reasons say only what is not known yet.
fn is_pending(reason: &Value) -> bool {
    reason == "not-assessed" || reason == "quality-not-checked"
}

/// The patient's studies of other items may be listed as related, but not as recognisable.
fn candidate_facts(candidate: &Value, other_items: &BTreeSet<String>) -> Vec<String> {
    let (uid, mut facts) = (text(&candidate["study_uid"]), Vec::new());
    if candidate["recognisable"] == true {
        facts.push(format!("{uid} recognisable"));
        facts.extend(candidate["newer"].is_object().then(|| format!("{uid} has a newer study")));
    } else if !other_items.contains(&uid) {
        let reasons = list(&candidate["reasons"]).iter().filter(|it| !is_pending(it)).map(text);
        facts.extend(reasons.map(|reason| format!("{uid} {reason}")));
    }
    facts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failed_check_may_show_a_prompt_without_a_recognisable_study() {
        for (state, has_prompt, gap, fact) in [
            ("recognisable", true, "", Some("prompt")),
            ("recognisable", false, "", Some("recognisable, prompt: false")),
            ("unknown", true, "clinical.check_could_not_made_core", Some("prompt")),
            ("unknown", true, "clinical.check_could_not_made", Some("prompt")),
            ("unknown", true, "another.gap", Some("unknown, prompt: true")),
            ("unknown", false, "clinical.check_could_not_made_core", None),
            ("none", true, "", Some("none, prompt: true")),
        ] {
            let prompt = if has_prompt { json!({}) } else { Value::Null };
            let check = json!({"state": state, "prompt": prompt, "coded_missing": [{"code": gap}]});
            assert_eq!(prompt_fact(&check).as_deref(), fact, "{check}");
        }
    }
}
