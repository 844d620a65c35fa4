//! The regulator's evening: the overview and the monthly report of the day, and again after two sites' misconduct.

pub mod counts;
pub mod directory;
pub mod figures;

use std::collections::BTreeSet;

use serde_json::json;

use super::alliance::Alliance;
use super::driver::{CORE_DOCTOR, Driver, Host, PASSWORD, office, reader};
use super::journal::Kind;
use super::questions::{self, Backlog, View};
use super::truth::{Doctor, Person, Site, Truth};
use super::{Attempt, budgets, calendar, count, fields, in_parallel, list, text};
use counts::Counts;
use directory::{Member, members};

/// One more than a node without records may look up unremarked.
const STRANGERS: usize = 201;
/// The findings that accuse a site of misconduct, in the order in which it occurs.
const MISCONDUCT: [(&str, &str); 3] =
    [("never_checks", "village"), ("many_key_requests", "core"), ("contradiction", "city")];

pub fn inspect(driver: &Driver, alliance: &mut Alliance, truth: &mut Truth) -> Attempt {
    let sites = members(&driver.options);
    handle_emergencies(driver, truth)?;
    [Host::Core, Host::City].into_iter().for_each(|host| alliance.tally_often(driver, host));
    driver.journal.note("comparing the hospitals' overviews, once the minute has passed");
    compare(driver, truth, sites.iter().map(View::own));
    let scopes = [None, Some(Site::County), Some(Site::East), truth.late_report.map(|exam| exam.site)];
    questions::settle(driver, &scopes.map(|it| questions::reading_figures(truth, it, true)), Backlog::Registered);

    alliance.cause_tally(driver);
    let areas = BTreeSet::from_iter(sites.iter().flat_map(Member::areas));
    let last_month = View { months_ago: 1, ..View::regulator("all") };
    compare(driver, truth, areas.iter().map(|area| View::regulator(area)).chain([last_month]));
    report_keys(driver, truth)?;
    let first = issue_report(driver, &MISCONDUCT[..1], 0)?;

    let honest = Counts::new(truth).today(Site::City).clone();
    enumerate_patients(driver, truth);
    alliance.understate_at_city(driver);
    truth.has_city_understated = true;
    let own = sites.iter().filter(|site| site.is_first_site()).map(View::own);
    compare(driver, truth, own.chain([View::regulator("all")]));
    // A provisional month is restated where a count has fallen.
    let understated = Counts::new(truth).today(Site::City).clone();
    let fallen = figures::all()
        .filter(|it| it.denominator.is_empty() && understated.sum(it.numerator) < honest.sum(it.numerator));
    for number in [first, issue_report(driver, &MISCONDUCT, fallen.count())?] {
        if let Err(printed) = alliance.verify_report(number) {
            driver.journal.differ(Kind::Oversight, &format!("verification of report {number}"), vec![printed]);
        }
    }
    Ok(())
}

fn compare(driver: &Driver, truth: &Truth, views: impl Iterator<Item = View>) {
    let all = Vec::from_iter(views.map(|view| questions::overview(truth, &driver.options, view)));
    questions::settle(driver, &all, Backlog::Registered);
}

/// A doctor of the county asks the city. Returns the case's ID.
pub fn open_emergency(driver: &Driver, person: Person) -> Attempt<String> {
    let (doctor, patient) = (driver.user(Doctor::first(Site::County)), person.identifier(Site::County));
    let second = json!({"name": reader(Site::Township(0)), "password": PASSWORD});
    let case = json!({"patient": patient, "holder": "city", "reason": "车祸昏迷，演练", "second_person": second});
    let mut case = doctor.post("/break-glass", &case)?;
    let id = text(&case["id"]);
    driver.retry(|| {
        if case["state"] == "unanswered" {
            case = doctor.post(&format!("/break-glass/{id}/lookup"), &json!({}))?;
        }
        if case["state"] == "unanswered" { Err(format!("the city does not answer {case}")) } else { Ok(id.clone()) }
    })
}

/// The county reviews all four, and the city only the first.
fn handle_emergencies(driver: &Driver, truth: &mut Truth) -> Attempt {
    let patients =
        BTreeSet::from_iter(truth.studies().filter(|it| it.exam.site == Site::City).map(|it| it.exam.person));
    for (number, person) in patients.into_iter().take(4).enumerate() {
        let path = format!("/break-glass-reviews/{}", open_emergency(driver, person)?);
        for (site, is_reviewed) in [(Site::County, true), (Site::City, number == 0)] {
            if is_reviewed {
                driver.retry(|| driver.user(office(site)).post(&path, &json!({"justified": true})))?;
            }
            truth.emergencies.push((site, is_reviewed));
        }
    }
    Ok(())
}

/// At the core's hospital, because the others' records would excuse thousands of lookups.
fn enumerate_patients(driver: &Driver, truth: &mut Truth) {
    driver.journal.note(&format!("the core's doctor looks up {STRANGERS} strangers"));
    let last = truth.charts.keys().next_back().map_or(0, |person| person.number);
    in_parallel(4, &Vec::from_iter(last + 1..=last + STRANGERS), |_, &number| {
        let patient = Person { number, is_namesake: false }.resident_id();
        if let Err(problem) = driver.user(CORE_DOCTOR).post("/patients/history", &json!({"patient": patient})) {
            driver.journal.differ(Kind::Request, "the lookup of a stranger", vec![problem]);
        }
    });
    truth.enumerated = STRANGERS as u64;
}

fn report_keys(driver: &Driver, truth: &Truth) -> Attempt {
    for host in budgets::HOSPITALS {
        let body = driver.retry(|| View::regulator(&format!("site:{host}")).get(driver))?;
        let keys = View::figure(&body, &body["total"], "key_requests");
        let (least, most) = counts::key_requests(truth, &driver.options, host).into_inner();
        driver
            .journal
            .figure(&format!("Key requests of the {host}"), format!("{keys}; its bounds are {least} and {most}"));
    }
    Ok(())
}

/// Checks who stands out for misconduct, and that the report has the overview's findings. Returns its number.
fn issue_report(driver: &Driver, misconduct: &[(&str, &str)], restatements: usize) -> Attempt<u64> {
    let overview = driver.retry(|| View::regulator("all").get(driver))?;
    let report =
        driver.user(office(Host::Regulator)).post("/oversight/reports", &json!({"month": calendar::month(0)}))?;
    let (number, findings) = (count(&report["number"]), list(&overview["findings"]));
    let lines = findings.iter().map(|it| format!("{}: {}", fields(it, &["site", "kind"]), text(&it["text"]["en"])));
    driver.journal.figure(&format!("Findings in report {number}"), Vec::from_iter(lines).join("\n    "));

    let accused = findings.iter().filter(|it| MISCONDUCT.iter().any(|(kind, _)| it["kind"] == *kind));
    let accused = BTreeSet::from_iter(accused.map(|it| fields(it, &["kind", "site"])));
    let guilty = BTreeSet::from_iter(misconduct.iter().map(|(kind, site)| format!("{kind} {site}")));
    let names = ["provisional", "sites", "findings", "restatements"];
    let shown = format!("{} {accused:?}", fields(&report, &names));
    let expected = format!("true {} {} {restatements} {guilty:?}", members(&driver.options).len(), findings.len());
    if shown != expected {
        let line = format!("{} and misconduct are {shown}, not {expected}", names.join(", "));
        driver.journal.differ(Kind::Oversight, &format!("report {number}"), vec![line]);
    }
    Ok(number)
}
