//! One hospital's follow-ups, which another performs, through an undone merge and an opt-out.

use serde_json::json;

use super::driver::{Driver, office};
use super::events::{Event, LateReport, LiftOptOut, OptOut, Scan, UndoMerge, WrongMerge};
use super::planted::plant;
use super::questions::{self, ADVISED_DAYS, Backlog};
use super::truth::{Doctor, Exam, Person, Truth};
use super::wire::hl7;
use super::{Attempt, calendar};

fn perform(driver: &Driver, truth: &mut Truth, event: impl Event) -> Attempt {
    event.perform(driver, truth).map(|()| event.record(truth))
}

/// The third advice becomes a namesake's, and the fourth patient stays away. No other step meets these patients.
pub fn rehearse(driver: &Driver, mut advised: [Exam; 4], repeated: [Exam; 4]) -> Attempt {
    driver.journal.note("the newcomer's reports advise follow-ups, which the township performs");
    let (site, [plain, private, merged, absent]) = (advised[0].site, repeated);
    let (desk, mut truth) = (driver.user(office(site)), Truth { day: plain.day, ..Truth::default() });
    let (survivor, retired) = (merged.person, Person { is_namesake: true, ..merged.person });
    advised[2].person = retired;
    let compare = |truth: &Truth, when: &str| {
        questions::settle(driver, &[questions::follow_ups(truth, &advised, when)], Backlog::Registered);
    };
    desk.post("/follow-ups/settings", &json!({"enabled": true}))?;
    for exam in advised {
        perform(driver, &mut truth, Scan(exam))?;
        driver.send_report(&exam, &format!("{}建议{ADVISED_DAYS}天后复查。", exam.report().concat()))?;
        LateReport(exam).record(&mut truth);
    }
    driver.hl7("ADT^A28", site, survivor, "")?;
    driver.hl7("ADT^A40", site, survivor, &hl7::segment("MRG", &[(1, &retired.patient_id(site))]))?;
    WrongMerge { survivor, retired }.record(&mut truth);
    let history = questions::history(&truth, plain.person, Doctor::first(plain.site));
    questions::settle(driver, &[history], Backlog::Registered);
    let registered = calendar::now();
    compare(&truth, "at first");
    // A study's time has whole seconds, and a repeat must follow the registration.
    driver.retry(|| (calendar::now() > registered).then_some(()).ok_or("the clock stands still".to_owned()))?;

    [merged, private, plain].into_iter().try_for_each(|exam| perform(driver, &mut truth, Scan(exam)))?;
    compare(&truth, "before the reports");
    [merged, private, plain].into_iter().try_for_each(|exam| perform(driver, &mut truth, LateReport(exam)))?;
    compare(&truth, "after the reports");
    questions::settle(driver, &[questions::advised_repeat(plain)], Backlog::Registered);

    let undo = json!({"patient": retired.patient_id(site), "reason": "同名的两位患者"});
    driver.retry(|| desk.post("/merges/undo", &undo))?;
    UndoMerge { survivor, retired }.record(&mut truth);
    perform(driver, &mut truth, OptOut { person: private.person, site: private.site })?;
    compare(&truth, "after an undone merge and an opt-out");
    perform(driver, &mut truth, LiftOptOut { person: private.person, site: private.site, form: None })?;
    compare(&truth, "after the opt-out is lifted");

    let question = questions::follow_ups(&truth, &advised, "at last");
    plant(driver, "A follow-up has an examination too many", &question, || Scan(absent).perform(driver, &truth))
}
