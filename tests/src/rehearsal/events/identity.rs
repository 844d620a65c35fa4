//! The patient desk: consents, opt-outs, and the county hospital's wrong merges.

use serde_json::json;

use super::Event;
use crate::rehearsal::driver::{Driver, office};
use crate::rehearsal::truth::{Outcome, Person, Site, Truth};
use crate::rehearsal::wire::hl7;
use crate::rehearsal::{Attempt, list, text};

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
pub struct LiftOptOut {
    pub person: Person,
    pub site: Site,
    /// The number of the signed form, which a custodian needs.
    pub form: Option<&'static str>,
}

impl LiftOptOut {
    /// Makes one attempt for each denial in force.
    pub fn request(&self, driver: &Driver) -> Attempt {
        let (desk, patient) = (driver.user(office(self.site)), self.person.identifier(self.site));
        let consents = desk.post("/consents/search", &json!({"patient": patient}))?;
        let (route, body) = match self.form {
            Some(form) => ("form-revocation", json!({"patient": patient, "form": form})),
            None => ("revocation", json!({"patient": patient})),
        };
        let mut denials = list(&consents).iter().filter(|it| it["state_code"] == "denial");
        denials.try_for_each(|it| desk.post(&format!("/consents/{}/{route}", text(&it["consent"])), &body).map(drop))
    }
}

impl Event for LiftOptOut {
    fn person(&self) -> Person {
        self.person
    }

    fn record(&self, truth: &mut Truth) {
        truth.chart(self.person).has_opted_out = false;
    }

    fn perform(&self, driver: &Driver, _: &Truth) -> Attempt {
        driver.retry(|| self.request(driver))
    }
}

/// The patient signs a form that opens the holder's studies to the county for consultations, which no encounter does.
#[derive(Debug)]
pub struct Grant {
    pub person: Person,
    pub holder: Site,
    pub days: usize,
}

impl Event for Grant {
    fn person(&self) -> Person {
        self.person
    }

    fn record(&self, truth: &mut Truth) {
        truth.chart(self.person).grant = Some((self.holder, truth.day + self.days));
    }

    fn perform(&self, driver: &Driver, _: &Truth) -> Attempt {
        let patient = self.person.identifier(self.holder);
        let terms = json!({"patient": patient, "to_site": "county", "purpose": "consultation", "days": self.days});
        let form = json!({"terms": terms, "form": format!("G-{}", self.person.number)});
        driver.retry(|| driver.user(office(self.holder)).post("/consents/forms", &form)).map(drop)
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
        for (person, other) in [(self.survivor, self.retired), (self.retired, self.survivor)] {
            let chart = truth.chart(person);
            chart.merged_with = Some(other);
            chart.once_merged_with = Some(other);
        }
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
