//! Whom critical findings are for.

use tessera_api::internal::{FindingOpening, ResponsibleDoctor, ResponsibleDoctorApi, UnopenedFinding};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_site::internal::{Raised, Unopened, case_gist, open_finding, responsible_doctor, unopened_findings};

use super::super::Operations;

const IDS_MAX: usize = 100;

impl Operations {
    fn shown_unopened(&self, unopened: Unopened) -> UnopenedFinding {
        let time = rfc3339(unopened.rang.0);
        match unopened.raised {
            Raised::InCase(case) => {
                let caller = self.caller();
                // An error only costs the row the finding's text.
                let findings = case_gist(&self.site, &caller, &case).ok().flatten().map(Into::into);
                UnopenedFinding { time, case: Some(self.case_summary(&caller, &case)), finding: None, findings }
            }
            Raised::Direct(finding) => {
                let findings = self.finding_row(&finding);
                UnopenedFinding { time, case: None, finding: Some(self.shown_finding(*finding)), findings }
            }
        }
    }
}

impl ResponsibleDoctorApi for Operations {
    fn responsible_doctors(&self, ids: Option<String>) -> Result<Vec<ResponsibleDoctor>> {
        let caller = self.caller();
        let mut doctors = Vec::new();
        for id in ids.unwrap_or_default().split(',').filter(|id| !id.is_empty()).take(IDS_MAX) {
            let parsed = id.parse().map_err(|_| Error::invalid("ids", "this is not the ID of a critical finding"))?;
            let found = self.answer(responsible_doctor(self.consultations().findings(), &caller, &parsed))?;
            doctors.extend(found.map(|doctor| ResponsibleDoctor {
                id: id.to_owned(),
                name: doctor.name,
                has_account: doctor.has_account,
                opened: doctor.opened.map(|time| rfc3339(time.0)),
                awaits_caller: doctor.awaits_caller,
            }));
        }
        Ok(doctors)
    }

    async fn unopened_findings(&self) -> Result<Vec<UnopenedFinding>> {
        let this = self.clone();
        let read = move || -> Result<_> {
            let listed = this.answer(unopened_findings(this.consultations().findings(), &this.caller()))?;
            let subjects = Vec::from_iter(listed.iter().map(|unopened| unopened.raised.subject()));
            let shown = Vec::from_iter(listed.into_iter().map(|unopened| this.shown_unopened(unopened)));
            Ok((shown, subjects))
        };
        let (shown, subjects) = spawn_blocking(read).await??;
        if !subjects.is_empty() {
            self.record_list(subjects).await?;
        }
        Ok(shown)
    }

    async fn open_finding(&self, id: String, body: FindingOpening) -> Result<()> {
        self.answer(open_finding(self.consultations().findings(), &self.caller(), &id, body.revision).await)
    }
}
