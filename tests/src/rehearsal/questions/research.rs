//! A research project's subjects, and the days between their studies.

use std::collections::BTreeMap;

use serde_json::json;

use super::Question;
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Exam, Truth};
use crate::rehearsal::{calendar, list, text};

pub const RESEARCHER: &str = "newcomer.researcher";
pub const PRIVACY_OFFICER: &str = "newcomer.privacy";

/// One fact for each subject, from each study's subject, sex and date.
fn facts<K: Ord>(studies: impl Iterator<Item = (K, String, String)>) -> Vec<String> {
    let (days, mut subjects) = (Vec::from_iter(0..50_000), BTreeMap::<_, Vec<usize>>::new());
    for (subject, sex, date) in studies {
        subjects.entry((subject, sex)).or_default().push(days.partition_point(|it| calendar::date(*it) < date));
    }
    let facts = subjects.into_iter().map(|((_, sex), mut days)| {
        days.sort_unstable();
        format!("a subject ({sex}) on the days {:?}", Vec::from_iter(days.iter().map(|it| it - days[0])))
    });
    facts.collect()
}

/// The privacy officer first releases whatever is held.
pub fn subjects(truth: &Truth, project: &str, consented: &[Exam]) -> Question {
    let person = |it: &Exam| truth.charts[&it.person].merged_with.map_or(it.person, |other| other.min(it.person));
    let expected = facts(consented.iter().map(|it| (person(it), it.person.sex().to_owned(), it.date())));
    let path = format!("/research/projects/{project}/studies");
    Question::new(Kind::Research, format!("{} research subjects", expected.len()), expected, move |driver| {
        let (officer, reviews) = (driver.user(PRIVACY_OFFICER), "/deidentified/reviews");
        for it in list(&officer.get(reviews)?["items"]) {
            officer.post(reviews, &json!({"study": it["study"], "group": it["group"], "release": true}))?;
        }
        let page = driver.user(RESEARCHER).get(&path)?;
        let ready = list(&page["items"]).iter().filter(|it| it["state"] == "ready");
        Ok(facts(ready.map(|it| (text(&it["pseudonym"]), text(&it["sex"]), text(&it["date"])))))
    })
}
