//! A research project of the newcomer on its own studies, through a merge and its undoing.

use serde_json::json;

use super::driver::{Account, Driver, Host, PASSWORD, office};
use super::events::{Event, Scan, UndoMerge, WrongMerge};
use super::planted::plant;
use super::questions::{self, Backlog, PRIVACY_OFFICER, RESEARCHER};
use super::truth::{Exam, Person, Site, Truth};
use super::wire::hl7;
use super::{Attempt, text};

const SITE: Site = Site::Newcomer;

/// The first two examinations become one patient's, and the third a namesake's. No other step meets these patients.
pub fn rehearse(driver: &mut Driver, mut exams: [Exam; 4]) -> Attempt {
    driver.journal.note("the newcomer's researcher gets the studies of merged patients, who are then separated");
    for (name, role) in [(RESEARCHER, "researcher"), (PRIVACY_OFFICER, "privacy-officer")] {
        driver.user(office(SITE)).post("/users", &json!({"name": name, "password": PASSWORD, "roles": [role]}))?;
        driver.accounts.insert(name.to_owned(), Account::new(Host::Newcomer, PASSWORD));
    }
    let (driver, mut truth) = (&*driver, Truth::default());
    let (desk, survivor) = (driver.user(office(SITE)), exams[0].person);
    let retired = Person { is_namesake: true, ..survivor };
    (exams[1].person, exams[2].person) = (survivor, retired);
    for exam in exams {
        Scan(exam).perform(driver, &truth)?;
        truth.chart(exam.person);
    }
    for patient in exams[1..].iter().map(|it| it.person.identifier(SITE)) {
        let terms = json!({"patient": patient, "to_site": "newcomer", "purpose": "research", "days": 30});
        driver.retry(|| desk.post("/consents/forms", &json!({"terms": terms, "form": "R-1"})))?;
    }
    driver.hl7("ADT^A40", SITE, survivor, &hl7::segment("MRG", &[(1, &retired.patient_id(SITE))]))?;
    WrongMerge { survivor, retired }.record(&mut truth);

    let application = json!({
        "title": "演练课题", "aim": "随访", "ethics_approval": "7", "criteria": {}, "holders": ["newcomer"], "days": 30,
    });
    let id = text(&driver.user(RESEARCHER).post("/research/projects", &application)?["id"]);
    driver.user(PRIVACY_OFFICER).post(&format!("/research/applications/{id}/decision"), &json!({"approve": true}))?;
    let merged = [questions::subjects(&truth, &id, &exams)];
    questions::settle(driver, &merged, Backlog::Registered);
    let undo = json!({"patient": retired.patient_id(SITE), "reason": "同名的两位患者"});
    plant(driver, "A research subject is split", &merged[0], || {
        driver.retry(|| desk.post("/merges/undo", &undo)).map(drop)
    })?;
    UndoMerge { survivor, retired }.record(&mut truth);
    questions::settle(driver, &[questions::subjects(&truth, &id, &exams)], Backlog::Registered);
    Ok(())
}
