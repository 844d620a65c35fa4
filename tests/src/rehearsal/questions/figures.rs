//! The figures of each hospital and of the regulator. Those of the day are summed over months, in case one ends.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Backlog, Question};
use crate::rehearsal::driver::{Host, office};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Finding, Outcome, RECENT_DAYS, Site, Truth};
use crate::rehearsal::{calendar, count, fields, list, text};

const EXEMPT_REASONS: [&str; 2] = ["98", "99"];

/// Whose figures: a hospital's, or with `None` the regulator's.
type Scope = Option<Site>;

#[derive(Default)]
struct Sums(BTreeMap<String, u64>);

impl Sums {
    fn add(&mut self, row: &str, column: &str, count: impl Into<u64>) {
        *self.0.entry(format!("{row} {column}")).or_default() += count.into();
    }

    fn read<'a>(rows: impl IntoIterator<Item = &'a Value>, keys: &[&str], columns: &[&str]) -> Sums {
        let mut sums = Sums::default();
        for row in rows {
            columns.iter().for_each(|column| sums.add(&fields(row, keys), column, count(&row[column])));
        }
        sums
    }

    fn facts(self) -> Vec<String> {
        self.0.into_iter().filter(|(_, sum)| *sum > 0).map(|(cell, sum)| format!("{cell} = {sum}")).collect()
    }
}

fn question(
    name: &str,
    scope: Scope,
    path: &'static str,
    expected: Sums,
    read: impl Fn(&Value) -> Sums + Sync + 'static,
) -> Question {
    let site = scope.map_or(Host::Regulator.to_string(), |site| site.to_string());
    Question::new(Kind::Figure, format!("{name} at {site}"), expected.facts(), move |driver| {
        Ok(read(&driver.user(office(&site)).get(path)?).facts())
    })
}

pub fn figures(truth: &Truth, sites: &[Site], backlog: Backlog) -> Vec<Question> {
    let mut questions = Vec::new();
    for scope in sites.iter().copied().map(Some).chain([None]) {
        questions.extend([recognition_figures(truth, scope), reading_figures(truth, scope)]);
        if backlog == Backlog::Registered || scope.is_some_and(|site| site != Site::City) {
            questions.push(quality_figures(truth, scope));
        }
    }
    questions.extend((backlog == Backlog::Registered).then(|| volumes(truth)));
    questions
}

/// A regulator counts only decisions, and a hospital also the examinations that were performed without one.
pub fn recognition_figures(truth: &Truth, scope: Scope) -> Question {
    let mut sums = Sums::default();
    for order in truth.orders().filter(|it| it.is_prompted && scope.is_none_or(|site| site == it.exam.site)) {
        let row = format!("{} {}", order.exam.site, order.exam.item.modality());
        let cells = match order.outcome {
            Outcome::Accepted(_) => {
                vec![("accepted", 1), ("viewed", 1), ("cost_avoided_fen", order.exam.item.price_yuan * 100)]
            }
            Outcome::Repeated(reason) => {
                vec![("repeated", 1), (reason, 1), ("exempt", EXEMPT_REASONS.contains(&reason).into())]
            }
            Outcome::Performed if scope.is_some() => vec![("repeated", 1), ("none", 1)],
            Outcome::Performed | Outcome::Open => Vec::new(),
        };
        cells.into_iter().chain([("prompted", 1)]).for_each(|(column, count)| sums.add(&row, column, count));
    }
    question("recognition", scope, "/recognition/statistics", sums, |body| {
        let (rows, keys) = (list(&body["recognition"]), ["site", "modality"]);
        let mut sums =
            Sums::read(rows, &keys, &["prompted", "viewed", "accepted", "repeated", "exempt", "cost_avoided_fen"]);
        for row in rows {
            for (reason, repeats) in row["reasons"].as_object().into_iter().flatten() {
                sums.add(&fields(row, &keys), reason, count(repeats));
            }
        }
        sums
    })
}

/// The city's archived months are left out, because a prefetch has such a study checked.
fn quality_figures(truth: &Truth, scope: Scope) -> Question {
    let mut sums = Sums::default();
    let exams = truth.studies().map(|study| study.exam);
    for exam in exams.filter(|exam| !exam.is_archived() && scope.is_none_or(|site| site == exam.site)) {
        let row = format!("{} {} {}", exam.site, calendar::month(exam.age_days), exam.item.modality());
        ["checked", exam.quality()].into_iter().for_each(|column| sums.add(&row, column, true));
    }
    question("quality", scope, "/recognition/statistics", sums, |body| {
        let is_compared = |row: &&Value| row["site"] != "city" || text(&row["month"]) >= calendar::month(RECENT_DAYS);
        let rows = list(&body["quality"]).iter().filter(is_compared);
        Sums::read(rows, &["site", "month", "modality"], &["checked", "pass", "warning", "fail", "graded"])
    })
}

/// The provider counts its readings, but no requests. A regulator learns of critical findings only the next day.
fn reading_figures(truth: &Truth, scope: Scope) -> Question {
    let mut sums = Sums::default();
    for study in truth.studies().filter(|study| study.exam.is_hosted()) {
        let (row, is_read) = (study.exam.site.to_string(), study.finding.is_some());
        if scope.is_none_or(|site| site == study.exam.site || site == Site::County) {
            sums.add(&row, "requested", scope != Some(Site::County));
            ["reported", "reported_in_time", "readings"].into_iter().for_each(|column| sums.add(&row, column, is_read));
            let finding = study.finding.filter(|finding| scope.is_some() && *finding != Finding::Ordinary);
            sums.add(&row, "critical", finding.is_some());
            sums.add(&row, "critical_told", finding == Some(Finding::Acknowledged));
        }
    }
    let mut columns = vec!["requested", "reported", "reported_in_time", "readings"];
    columns.extend(["cancelled", "corrected", "declined", "overdue", "reassigned"]);
    columns.extend(scope.iter().flat_map(|_| ["critical", "critical_told"]));
    question("readings", scope, "/consultations/statistics", sums, move |body| {
        Sums::read(list(&body["rows"]), &["requester"], &columns)
    })
}

fn volumes(truth: &Truth) -> Question {
    let mut sums = Sums::default();
    for study in truth.studies() {
        let row = format!("{} {}", study.exam.site, calendar::month(study.exam.age_days));
        sums.add(&row, "examinations", true);
        sums.add(&row, "objects", 1 + study.report_objects as u64);
    }
    question("volumes", None, "/statistics", sums, |body| {
        Sums::read(list(&body["volumes"]), &["site", "month"], &["examinations", "objects"])
    })
}
