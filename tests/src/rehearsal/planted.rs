//! Tests the comparison itself. After the day, the nodes are changed without telling the truth, and an answer of each
//! kind that was right must now be found wrong.

use serde_json::json;

use super::driver::{Driver, office};
use super::events::{Event, LateReport, Scan, acknowledge};
use super::questions::{self, Backlog, Question, Verdict, View};
use super::truth::{Doctor, Exam, Finding, Outcome, Person, Site, Truth};
use super::wire::{dicom, hl7};
use super::{Attempt, oversight, text};

pub fn plant_faults(driver: &Driver, truth: &mut Truth) -> Attempt {
    let open = truth.orders().find(|order| order.outcome == Outcome::Open).expect("a story leaves an order open");
    let (exam, doctor) = (open.exam, open.doctor);
    let offer = questions::offer(truth, exam, doctor);
    let prompt = text(&offer.await_answer(driver)?["prompt"]["id"]);

    let overview = questions::overview(truth, &driver.options, View::regulator("all"));
    plant(driver, "The overview has one emergency access too many", &overview, || {
        oversight::open_emergency(driver, exam.person).map(drop)
    })?;
    let first = truth.charts.keys().next().copied().expect("a patient");
    let history = questions::history(truth, first, Doctor::comparing(Site::City));
    let misfiled = Exam { number: 0, site: Site::County, ..truth.studies().next().expect("that patient's study").exam };
    history.await_answer(driver)?;
    driver.scan(&misfiled)?;
    expect(driver, "A stranger's study is filed under a patient", &history, Verdict::Foreign);
    plant(driver, "An open order is lost", &questions::modality_worklist(truth, exam.site), || {
        driver.hl7("ORM^O01", exam.site, exam.person, &hl7::order("CA", &exam, doctor))
    })?;
    let critical =
        truth.studies().find(|it| it.finding == Some(Finding::Unacknowledged)).expect("a story has one").exam;
    plant(driver, "A critical finding is silenced", &questions::case_alerts(truth, critical.site), || {
        acknowledge(driver, &critical)
    })?;
    let post = |user: String, path: String, body| driver.retry(|| driver.user(&user).post(&path, &body)).map(drop);
    plant(driver, "The regulator counts one repeat too many", &questions::recognition_figures(truth, None), || {
        post(
            doctor.to_string(),
            format!("/recognition/prompts/{prompt}/decision"),
            json!({"accept": false, "reason": "01"}),
        )
    })?;
    plant(driver, "A good study is not offered", &offer, || {
        let study = truth.offer(&exam).expect("an open order has an offer");
        post(
            office(study.site),
            format!("/quality/studies/{}/grade", study.uid()),
            json!({"grade": "D", "note": "演练"}),
        )
    })?;
    // For the year's comparisons.
    truth.tampered = vec![first, exam.person];
    truth.add_study(misfiled, None);
    truth.chart(critical.person).study(critical).finding = Some(Finding::Acknowledged);
    truth.chart(exam.person).orders.iter_mut().for_each(|order| order.outcome = Outcome::Repeated("01"));
    Ok(())
}

/// A doctor of the city declares encounters with people who have never been there, and reads their histories.
pub fn plant_snooper(driver: &Driver, truth: &Truth) -> Attempt {
    const STRANGERS: usize = 10;
    let is_stranger = |person: &&Person| {
        let sites = Vec::from_iter(truth.history(**person).map(|study| study.exam.site));
        !person.is_namesake && !sites.is_empty() && !sites.contains(&Site::City)
    };
    let snooper = driver.user(Doctor::snooping(Site::City));
    plant(driver, "A doctor looks at ten strangers", &questions::flagged_users(Site::City), || {
        for person in truth.charts.keys().filter(is_stranger).take(STRANGERS) {
            let patient = person.identifier(Site::City);
            driver.retry(|| snooper.post("/encounters", &json!({"patient": patient, "notice_given": true})))?;
            driver.retry(|| snooper.post("/patients/history", &json!({"patient": patient})))?;
        }
        Ok(())
    })
}

/// The holder gets two studies with each other's pixels and reports, and a doctor at the county reads one of each.
pub fn plant_swaps(driver: &Driver, exams: [Exam; 2]) -> Attempt {
    let [first, second] = exams;
    let mut truth = Truth { day: first.day, ..Truth::default() };
    for (exam, other) in [(first, second), (second, first)] {
        driver.hl7("ADT^A28", exam.site, exam.person, "")?;
        driver.send_image(&exam, dicom::pixels(other.number))?;
        driver.send_report(&exam, &other.report().concat())?;
        Scan(exam).record(&mut truth);
        LateReport(exam).record(&mut truth);
    }
    // Neither a history nor a fetch shows the swap.
    let doctor = Doctor::first(Site::County);
    questions::settle(driver, &exams.map(|exam| questions::history(&truth, exam.person, doctor)), Backlog::Registered);
    questions::settle(driver, &exams.map(|exam| questions::fetch(&truth, exam)), Backlog::Registered);
    let pixels = questions::pixels(first, first.person, doctor);
    expect(driver, "Two studies have each other's pixels", &pixels, Verdict::Foreign);
    let reports = questions::reports(truth.chart(second.person).study(second), doctor);
    expect(driver, "Two studies have each other's reports", &reports, Verdict::Foreign);
    Ok(())
}

pub fn plant(driver: &Driver, name: &'static str, question: &Question, fault: impl FnOnce() -> Attempt) -> Attempt {
    question.await_answer(driver)?;
    fault()?;
    expect(driver, name, question, Verdict::Wrong);
    Ok(())
}

/// Records whether the fault brings the question an answer with this verdict or a worse one.
fn expect(driver: &Driver, name: &'static str, question: &Question, verdict: Verdict) {
    let caught = question.await_difference(driver, verdict).unwrap_or_default();
    driver.journal.note(&format!("planted and {}: {name}", if caught.is_empty() { "MISSED" } else { "caught" }));
    driver.journal.report().planted.push((question.kind, name, caught));
}
