//! Reports: the county's hosted readings, and those that a hospital's own RIS sends after the study is registered.

use std::time::Instant;

use serde_json::{Value, json};

use super::Event;
use crate::rehearsal::driver::{Driver, reader};
use crate::rehearsal::truth::{Doctor, Exam, Finding, Person, Truth};
use crate::rehearsal::{Attempt, consoles, list, lock, text};

#[derive(Debug)]
pub struct LateReport(pub Exam);

impl Event for LateReport {
    fn person(&self) -> Person {
        self.0.person
    }

    fn record(&self, truth: &mut Truth) {
        truth.chart(self.0.person).add_report(self.0, 1);
    }

    fn perform(&self, driver: &Driver, _: &Truth) -> Attempt {
        driver.send_report(&self.0, &self.0.report().concat())
    }
}

#[derive(Debug)]
pub struct Reading {
    pub exam: Exam,
    pub finding: Finding,
}

impl Event for Reading {
    fn person(&self) -> Person {
        self.exam.person
    }

    /// A structured report and a PDF are filed with the study.
    fn record(&self, truth: &mut Truth) {
        truth.chart(self.exam.person).add_report(self.exam, 2).finding = Some(self.finding);
    }

    fn perform(&self, driver: &Driver, truth: &Truth) -> Attempt {
        let (id, reader) = (case_of(driver, &self.exam)?, driver.user(reader(self.exam.site)));
        let case = format!("/consultations/{id}");
        // After a failure, the reader looks whether the step was taken before repeating it.
        let step = |route: &str, body: Value, is_done: fn(&Value) -> bool| {
            let mut is_retry = false;
            driver.retry(|| {
                if std::mem::replace(&mut is_retry, true) && reader.get(&case).is_ok_and(|case| is_done(&case)) {
                    return Ok(());
                }
                reader.post(&format!("{case}/{route}"), &body).map(drop)
            })
        };
        step("take", json!({}), |case| case["summary"]["state"] == "reading")?;
        driver.retry(|| reader.get(&case))?;
        step("fetches", json!({"study": self.exam.uid()}), |_| false)?;
        if self.finding != Finding::Ordinary {
            let raised = Instant::now();
            step("actions", json!({"action": "critical", "text": "演练危急值"}), |case| {
                case["critical"][0].is_object()
            })?;
            consoles::await_finding(driver, self.exam.site, &id, raised);
        }
        if self.finding == Finding::Acknowledged {
            acknowledge(driver, &self.exam)?;
        }
        let [findings, impression] = self.exam.report();
        let report = json!({"text": {"findings": findings, "impression": impression}, "confirmed": true});
        let submitted = Instant::now();
        step("reports", report, |case| case["reports"][0].is_object())?;
        lock(&driver.journal.turnaround).on_report(&self.exam, submitted);
        if self.finding.is_seen_at(self.exam.site) {
            let doctor = driver.user(truth.ordering_doctor(&self.exam).unwrap_or(Doctor::first(self.exam.site)));
            driver.retry(|| doctor.post(&format!("{case}/actions"), &json!({"action": "seen"})))?;
        }
        Ok(())
    }
}

fn case_of(driver: &Driver, exam: &Exam) -> Attempt<String> {
    let search = json!({"filter": {"patient": exam.accession()}});
    let found = driver.retry(|| driver.user(Doctor::first(exam.site)).post("/consultations/search", &search))?;
    match list(&found["items"]) {
        [case] => Ok(text(&case["id"])),
        cases => Err(format!("{} has {} cases", exam.accession(), cases.len())),
    }
}

/// A doctor of the township acknowledges the study's critical finding.
pub fn acknowledge(driver: &Driver, exam: &Exam) -> Attempt {
    let (case, doctor) = (format!("/consultations/{}", case_of(driver, exam)?), driver.user(Doctor::first(exam.site)));
    driver.retry(|| {
        let finding = &doctor.get(&case)?["critical"][0];
        if finding["told"].is_null() {
            doctor.post(&format!("{case}/actions"), &json!({"action": "acknowledge", "finding": finding["id"]}))?;
        }
        Ok(())
    })
}
