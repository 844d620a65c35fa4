//! The figures of each hospital and of the regulator.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Backlog, Question};
use crate::rehearsal::driver::{Host, office};
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{EXEMPT_REASONS, Finding, Outcome, RECENT_DAYS, Site, Truth};
use crate::rehearsal::{calendar, count, fields, list, lock, text};

/// The default for writing a hosted report. An associate chief's needs no audit.
const FEE_FEN: u64 = 2000;
const CRITICAL_COLUMNS: [&str; 3] = ["critical", "critical_told", "critical_in_time"];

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

    fn add_finding(&mut self, row: &str, finding: Option<Finding>, is_late: bool) {
        let is_told = finding == Some(Finding::Acknowledged);
        let counts = [is_told || finding == Some(Finding::Unacknowledged), is_told, is_told && !is_late];
        CRITICAL_COLUMNS.into_iter().zip(counts).for_each(|(column, count)| self.add(row, column, count));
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
    let mut questions = vec![disclosures(truth)];
    for scope in sites.iter().copied().map(Some).chain([None]) {
        questions.extend([
            recognition_figures(truth, scope),
            reading_figures(truth, scope, false),
            turnaround(sites, scope),
        ]);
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
            Outcome::AcceptedAndPerformed(_) if scope.is_some() => {
                vec![("repeated", 1), ("viewed", 1), ("after-acceptance", 1)]
            }
            Outcome::Accepted(_) | Outcome::AcceptedAndPerformed(_) => {
                let fen = if scope.is_some() { order.saving().unwrap_or(0) } else { order.exam.item.price_yuan * 100 };
                vec![("accepted", 1), ("viewed", 1), ("cost_avoided_fen", fen)]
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
pub fn quality_figures(truth: &Truth, scope: Scope) -> Question {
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

/// The provider counts its readings, but no requests. A regulator learns of critical findings only from a tally.
///
/// Until `is_evening`, the late report may or may not be overdue yet.
pub fn reading_figures(truth: &Truth, scope: Scope, is_evening: bool) -> Question {
    let mut sums = Sums::default();
    for study in truth.studies().filter(|study| study.exam.is_hosted()) {
        let (row, is_read) = (study.exam.site.to_string(), study.finding.is_some());
        if scope.is_none_or(|site| site == study.exam.site || Some(site) == study.exam.site.provider()) {
            sums.add(&row, "requested", scope.is_none_or(|site| site == study.exam.site));
            ["reported", "reported_in_time", "readings"].into_iter().for_each(|column| sums.add(&row, column, is_read));
            sums.add(&row, "fee_fen", FEE_FEN * u64::from(is_read));
            sums.add(&row, "overdue", is_evening && truth.late_report == Some(study.exam));
            sums.add_finding(&row, scope.and(study.finding), truth.late_finding == Some(study.exam));
        }
    }
    let mut columns = vec!["requested", "reported", "reported_in_time", "readings", "fee_fen", "waived_fen"];
    columns.extend(["cancelled", "corrected", "declined", "overdue", "reassigned"]);
    columns.extend(scope.iter().flat_map(|_| CRITICAL_COLUMNS));
    let undecided = truth.late_report.filter(|_| !is_evening).map(|exam| format!("{} overdue", exam.site));
    question("readings", scope, "/consultations/statistics", sums, move |body| {
        let mut sums = Sums::read(list(&body["rows"]), &["requester"], &columns);
        sums.0.retain(|cell, sum| Some(cell) != undecided.as_ref() || *sum > 1);
        sums
    })
}

/// Right only once both counties have sent a tally.
pub fn critical_tally(truth: &Truth) -> Question {
    let mut sums = Sums::default();
    for study in truth.studies().filter(|study| study.exam.is_hosted()) {
        sums.add_finding(&study.exam.site.to_string(), study.finding, truth.late_finding == Some(study.exam));
    }
    question("critical findings", None, "/consultations/statistics", sums, |body| {
        Sums::read(list(&body["rows"]), &["requester"], &CRITICAL_COLUMNS)
    })
}

/// Its facts are the sums outside the bounds that the driver has observed.
fn turnaround(sites: &[Site], scope: Scope) -> Question {
    let asked = scope.map_or(Host::Regulator.to_string(), |site| site.to_string());
    let is_counted =
        |requester: &Site| scope.is_none_or(|site| site == *requester || Some(site) == requester.provider());
    let requesters = Vec::from_iter(sites.iter().copied().filter(is_counted));
    Question::new(Kind::Figure, format!("turnaround at {asked}"), [], move |driver| {
        let body = driver.user(office(&asked)).get("/consultations/statistics")?;
        let outlier = |site: &Site| {
            let rows = list(&body["rows"]).iter().filter(|row| row["requester"] == site.to_string());
            let sum: u64 = rows.map(|row| count(&row["turnaround_seconds"])).sum();
            let bounds = lock(&driver.journal.turnaround).seconds(*site);
            (!bounds.contains(&sum)).then(|| format!("{site} {sum} s, outside {bounds:?}"))
        };
        Ok(requesters.iter().filter_map(outlier).collect())
    })
}

/// For each holder and requester that have a patient in common, the studies that were certainly opened.
fn opened_studies(truth: &Truth) -> BTreeMap<String, BTreeSet<usize>> {
    let mut flows = BTreeMap::<_, BTreeSet<_>>::new();
    let visits = truth.orders().map(|order| match order.outcome {
        Outcome::Accepted(study) | Outcome::AcceptedAndPerformed(study) => {
            (order.exam.person, order.exam.site, Some(study))
        }
        _ => (order.exam.person, order.exam.site, None),
    });
    let read = truth.studies().filter(|study| study.finding.is_some()).map(|study| study.exam);
    let readings = read.filter_map(|exam| Some((exam.person, exam.site.provider()?, Some(exam))));
    for (person, requester, opened) in visits.chain(readings) {
        for exam in truth.history(person).map(|study| study.exam).chain(opened) {
            let studies = flows.entry(format!("{} {requester}", exam.site)).or_default();
            studies.extend((Some(exam) == opened).then_some(exam.number));
        }
    }
    flows
}

/// Prefetches and retries add disclosures, so the truth is a minimum. The rows must add up to the ledger's entries.
fn disclosures(truth: &Truth) -> Question {
    let flows = opened_studies(truth);
    Question::new(Kind::Figure, "disclosures at regulator".into(), [], move |driver| {
        let body = driver.user(office(Host::Regulator)).get("/statistics")?;
        let mut rows = Sums::read(list(&body["disclosures"]), &["holder", "requester"], &["count"]);
        let (sum, entries) = (rows.0.values().sum::<u64>(), count(&body["totals"]["disclosure"]));
        let mut facts = Vec::from_iter((sum != entries).then(|| format!("{sum} in all, for {entries} entries")));
        for (flow, studies) in &flows {
            let (counted, opened) = (rows.0.remove(&format!("{flow} count")).unwrap_or(0), studies.len() as u64);
            facts.extend((counted < opened).then(|| format!("{flow} count = {counted}, for {opened} studies")));
        }
        Ok([facts, rows.facts()].concat())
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
