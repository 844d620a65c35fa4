//! Marks the rows whose report a restore has lost. Each function may block.

use std::sync::Arc;

use tessera_api::Result;
use tessera_api::history::HistoryDone;
use tessera_api::internal::{HistoryView, LostReportTask};
use tessera_policy::Identifier;
use tessera_site::features::consultation::Case;

use super::Operations;

impl Operations {
    pub(crate) fn history_view(&self, history: HistoryDone, patient: &str) -> Result<HistoryView> {
        let own = history.studies.iter().filter(|study| study.here && !study.collides);
        let uids = own.map(|study| study.study_uid.clone()).collect();
        let lost_reports = self.answer(self.lost_reports.among_studies(&uids))?;
        let held_studies = self.held_shown(&history, patient)?;
        Ok(HistoryView { history, lost_reports, held_studies })
    }

    pub(super) fn cases_with_lost_report(&self, listed: &[Arc<Case>]) -> Result<Vec<String>> {
        Ok(self.answer(self.lost_reports.among_cases(listed))?.iter().map(ToString::to_string).collect())
    }

    pub(super) fn patients_with_lost_report(&self, listed: &[Identifier]) -> Result<Vec<String>> {
        let patients = self.answer(self.lost_reports.among_patients(&self.caller(), listed))?;
        Ok(patients.iter().map(|patient| patient.reveal_command_form()).collect())
    }

    pub(super) fn lost_report_tasks(&self, listed: &[Arc<Case>]) -> Result<Vec<LostReportTask>> {
        let mut tasks = Vec::new();
        for lost in self.answer(self.lost_reports.tasks(&self.caller(), listed))? {
            let patient = self.answer(self.lost_reports.patient_of(&lost))?;
            let case = lost.cases.iter().max_by_key(|case| case.state.requested).map(|case| case.id().to_string());
            let description = lost.study.description;
            tasks.push(LostReportTask {
                study_uid: description.study,
                patient: patient.map(|patient| patient.reveal_command_form()),
                patient_name: description.patient_name,
                patient_id: description.patient_id,
                study_date: description.study_date,
                description: description.study_description,
                case,
            });
        }
        Ok(tasks)
    }
}
