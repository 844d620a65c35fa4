//! Adds the patient's name, sex and birth date to the answers that a signed-in person reads.

use std::collections::BTreeMap;

use tessera_api::Result;
use tessera_api::internal::{RecentResult, TodaysPatientsView};
use tessera_api::patient_details::PatientDetails;
use tessera_api::patients::{TodaysPatient, TodaysPatients};
use tessera_api::quality::Report;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_policy::{Demographics, Identifier, Role, Sex};
use tessera_site::catalogue::{Description, summary};
use tessera_site::internal::{DescribedPatient, StudyGist, todays_patients_with_gists};

use super::Operations;

pub(crate) fn details_shown(it: &Demographics) -> PatientDetails {
    let sex = it.sex().map_or("", |sex| match sex {
        Sex::Male => "M",
        Sex::Female => "F",
        Sex::Other => "O",
    });
    PatientDetails {
        name: it.name().map(|name| name.reveal().to_owned()).unwrap_or_default(),
        sex: sex.to_owned(),
        birth_date: it.birth_date().map(|date| date.reveal().to_string()).unwrap_or_default(),
        differs: false,
    }
}

/// What an object says of its patient.
pub(super) fn stated_in(object: &Description) -> PatientDetails {
    details_shown(&summary::demographics(object))
}

pub(super) fn compared(stated: PatientDetails, own: &Demographics) -> PatientDetails {
    let differs = !own.disagreements(&Demographics::read(&stated.name, &stated.sex, &stated.birth_date)).is_empty();
    PatientDetails { differs, ..stated }
}

pub(super) fn recent_result(found: StudyGist) -> RecentResult {
    RecentResult {
        study_date: found.study.description.study_date,
        modalities: Vec::from_iter(found.study.modalities),
        description: found.study.description.study_description,
        findings: found.gist.into(),
        moved: found.is_moved,
    }
}

impl Operations {
    /// Who this site takes a patient to be. Programs and anonymous users are not told.
    pub(super) fn own_details(&self, patient: &Identifier) -> Result<Option<Demographics>> {
        let person = self.signed_in.as_ref().filter(|it| it.is_confined && it.role != Role::Service);
        person.map(|caller| self.answer(self.site.orders.patient_details(caller, patient))).transpose()
    }

    /// Marks the reports that name another person than this site does.
    pub(crate) fn compare_reports(&self, patient: &str, reports: &mut [Report]) -> Result<()> {
        // A study that is open here is read without naming its patient.
        let Ok(patient) = self.site.identity.input.parse(&self.patient(patient)) else { return Ok(()) };
        let Some(own) = self.own_details(&patient)? else { return Ok(()) };
        for report in reports {
            report.person = report.person.take().map(|it| compared(it, &own));
        }
        Ok(())
    }

    pub(crate) async fn todays_rows(&self) -> Result<TodaysPatientsView> {
        let (rows, truncated) = self.answer(todays_patients_with_gists(&self.site, &self.caller()).await)?;
        let this = self.clone();
        let identifiers = Vec::from_iter(rows.iter().map(|row| row.listed.patient.clone()));
        let lost_reports = spawn_blocking(move || this.patients_with_lost_report(&identifiers)).await??;
        let mut patients = Vec::new();
        let mut results = BTreeMap::new();
        for DescribedPatient { listed, description, .. } in rows {
            let patient = listed.patient.reveal_command_form();
            if let Some(found) = description {
                results.insert(patient.clone(), recent_result(found));
            }
            patients.push(TodaysPatient {
                patient,
                person: details_shown(&listed.details),
                time: rfc3339(listed.at.0),
                orders: listed.orders,
                awaits_decision: listed.awaits_decision,
            });
        }
        Ok(TodaysPatientsView { list: TodaysPatients { patients, truncated }, lost_reports, results })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_contradiction_makes_a_holders_details_differ() {
        let own = Demographics::read("张三", "男", "1980-01-01");
        for (name, sex, born, expected) in [
            ("ZHANG^SAN=张^三", "M", "19800101", false),
            ("", "O", "19000101", false),
            ("李四", "M", "19800101", true),
            ("张三", "F", "19800101", true),
            ("张三", "M", "19800102", true),
        ] {
            let stated = details_shown(&Demographics::read(name, sex, born));
            assert_eq!(compared(stated, &own).differs, expected, "{name} {sex} {born}");
        }
    }
}
