//! A site's follow-ups, by the rules of docs/clinical/follow-ups.md.

use std::collections::BTreeMap;

use serde_json::json;

use super::{Answer, Question};
use crate::rehearsal::driver::{Driver, office};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Doctor, Exam, Truth};
use crate::rehearsal::{calendar, fields, list, text};

pub const ADVISED_DAYS: usize = 12;
/// From three quarters of the interval, until a week after it.
const WINDOW: std::ops::RangeInclusive<usize> = 9..=19;

fn fact(truth: &Truth, advised: &Exam) -> String {
    let age = advised.age_on(truth.day);
    let mut same = truth.history(advised.person).filter(|it| it.exam.item == advised.item);
    let found = same.find(|it| WINDOW.contains(&age.saturating_sub(it.exam.age_on(truth.day))));
    let is_done = found.is_some_and(|it| it.report_objects > 0);
    let shown = found.filter(|_| !truth.has_opted_out(advised.person)).map(|it| it.exam);
    let performed = shown.map_or("null null null".to_owned(), |it| format!("{} {} {}", it.site, it.uid(), it.date()));
    let (state, is_overdue) = if is_done { ("done", false) } else { ("open", age > ADVISED_DAYS) };
    let due = calendar::days_before(truth.day + ADVISED_DAYS, age);
    format!("{state} {} {due} {is_overdue}: {performed}", advised.uid())
}

/// The reports of these studies, and no others at their site, advise the same examination again.
pub fn follow_ups(truth: &Truth, advised: &[Exam], when: &str) -> Question {
    let (doctor, expected) = (Doctor::first(advised[0].site), advised.iter().map(|it| fact(truth, it)));
    let ever_own = BTreeMap::from_iter(advised.iter().map(|exam| (exam.uid(), truth.ever_in_history(exam.person))));
    let ask = move |driver: &Driver| {
        let mut facts = Vec::new();
        let mut foreign = Vec::new();
        let mut is_partial = false;
        for state in ["open", "undated", "done", "closed"] {
            for it in list(&driver.user(doctor).post("/follow-ups/search", &json!({"list": state}))?["items"]) {
                let own = fields(it, &["study_uid", "due", "is_overdue"]);
                let performed = fields(&it["performed"], &["site", "study_uid", "date"]);
                facts.push(format!("{state} {own}: {performed}").replace('-', ""));
                // Any new entry about the patient starts a search. One that never ran would look like an opt-out.
                is_partial |= list(&it["missing"]).iter().any(|lack| lack == "unchecked");
                if let Some(repeat) = it["performed"]["study_uid"].as_str()
                    && ever_own.get(&text(&it["study_uid"])).is_some_and(|studies| !studies.contains(repeat))
                {
                    foreign.push(repeat.to_owned());
                }
            }
        }
        let body = json!({"missing": is_partial.then_some("unchecked")});
        Ok(Answer { facts, foreign, is_partial, body, ..Answer::default() })
    };
    Question::asking(Kind::FollowUp, format!("follow-ups {when}"), expected.collect(), Box::new(ask))
}

/// Nobody checked its order, and the advising study was still recognisable.
pub fn advised_repeat(exam: Exam) -> Question {
    let expected = ["repeated_with_reason true".to_owned()];
    Question::new(Kind::FollowUp, "the advised repeat".to_owned(), expected, move |driver| {
        let page = driver.user(office(exam.site)).post("/examinations/search?limit=500", &json!({}))?;
        let cases = list(&page["items"]).iter().filter(|it| text(&it["study_uid"]) == exam.uid());
        Ok(cases.map(|it| fields(it, &["outcome", "is_exempt"])).collect())
    })
}
