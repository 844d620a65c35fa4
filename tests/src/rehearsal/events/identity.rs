//! The patient desk: opt-outs, and the county hospital's wrong merges.

use serde_json::json;

use super::Event;
use crate::rehearsal::Attempt;
use crate::rehearsal::driver::{Driver, office};
use crate::rehearsal::truth::{Outcome, Person, Site, Truth};
use crate::rehearsal::wire::hl7;

#[derive(Debug)]
pub struct OptOut {
    pub person: Person,
    pub site: Site,
}

impl Event for OptOut {
    fn person(&self) -> Person {
        self.person
    }

    fn record(&self, truth: &mut Truth) {
        truth.chart(self.person).has_opted_out = true;
    }

    fn perform(&self, driver: &Driver, _: &Truth) -> Attempt {
        let body = json!({"patient": self.person.identifier(self.site)});
        driver.retry(|| driver.user(office(self.site)).post("/consents/opt-outs", &body)).map(drop)
    }
}

#[derive(Debug)]
pub struct WrongMerge {
    pub survivor: Person,
    pub retired: Person,
}

impl Event for WrongMerge {
    fn person(&self) -> Person {
        self.survivor
    }

    fn record(&self, truth: &mut Truth) {
        truth.chart(self.survivor).merged_with = Some(self.retired);
        truth.chart(self.retired).merged_with = Some(self.survivor);
    }

    fn perform(&self, driver: &Driver, _: &Truth) -> Attempt {
        let retired = hl7::segment("MRG", &[(1, &self.retired.patient_id(Site::County))]);
        driver.hl7("ADT^A40", Site::County, self.survivor, &retired)
    }
}

#[derive(Debug)]
pub struct UndoMerge {
    pub survivor: Person,
    pub retired: Person,
}

impl Event for UndoMerge {
    fn person(&self) -> Person {
        self.survivor
    }

    fn record(&self, truth: &mut Truth) {
        for person in [self.retired, self.survivor] {
            truth.chart(person).studies.iter_mut().for_each(|study| study.decisions.retain(|it| it.2 == person));
        }
        truth.chart(self.retired).merged_with = None;
        let chart = truth.chart(self.survivor);
        chart.merged_with = None;
        for study in chart.studies.iter_mut().filter(|it| it.recognisable.is_some_and(|it| it.person == self.retired)) {
            (study.counts_as, study.recognisable) = ("none_existed", None);
        }
        for order in &mut chart.orders {
            if matches!(order.outcome, Outcome::Accepted(study) if study.person == self.retired) {
                order.alert = Some("withdrawn");
            }
        }
    }

    fn perform(&self, driver: &Driver, _: &Truth) -> Attempt {
        let body = json!({"patient": self.retired.patient_id(Site::County), "reason": "同名的两位患者"});
        driver.retry(|| driver.user(office(Site::County)).post("/merges/undo", &body)).map(drop)
    }
}
