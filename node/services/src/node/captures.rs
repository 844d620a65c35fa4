//! The lists from which a user chooses a file and its study, and the withdrawal of a file.

use tessera_api::captures::{
    CaptureApi, CapturePatient, CaptureTarget, CaptureTargets, CaptureWithdrawal, FiledCapture, WaitingCapture,
};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::features::audit::{Action, Concerning};

use super::Context;
use crate::operations::details_shown;

fn filed(it: ObjectRecord) -> FiledCapture {
    FiledCapture {
        sop_instance_uid: it.description.sop_instance,
        series: it.description.series_description,
        number: it.description.instance_number,
        filed: rfc3339(it.receipt.received_ms),
    }
}

impl Context {
    /// Somebody must answer for the choice of a file's patient.
    pub fn require_uploader(&self) -> Result<()> {
        if self.caller.is_confined {
            return Ok(());
        }
        Err(Error::refused("filing pictures and documents needs an account or a token; create one first"))
    }
}

impl CaptureApi for Context {
    async fn capture_targets(&self, body: CapturePatient) -> Result<CaptureTargets> {
        self.require_uploader()?;
        let about = Concerning::Patient(self.operations.patient(&body.patient));
        let (orders, caller) = (self.site().orders.clone(), self.caller.clone());
        let found = spawn_blocking(move || orders.capture_targets(&caller, &body.patient)).await?;
        let found = self.operations.answer(found)?;
        self.record(Action::Search, about, "orders").await?;
        let mut targets = Vec::from_iter(found.orders.iter().map(|it| CaptureTarget {
            study_uid: it.study_uid.clone(),
            accession: it.details.accession.clone(),
            date: it.details.scheduled_date.clone(),
            description: it.details.procedure_text.clone(),
            is_order: true,
            files: Vec::new(),
        }));
        for study in found.studies {
            let it = study.description;
            let (reports, uid) = (self.site().reports.clone(), it.study.clone());
            let files = spawn_blocking(move || reports.captures(&uid)).await?;
            targets.push(CaptureTarget {
                study_uid: it.study,
                accession: it.accession,
                date: it.study_date,
                description: it.study_description,
                is_order: false,
                files: self.operations.answer(files)?.into_iter().map(filed).collect(),
            });
        }
        Ok(CaptureTargets { person: details_shown(&found.person), targets })
    }

    async fn withdraw_capture(&self, body: CaptureWithdrawal) -> Result<()> {
        self.require_uploader()?;
        let (study, sop) = (body.study_uid.trim(), body.sop_instance_uid.trim());
        let outcome = self.site().reports.withdraw_capture(&self.caller, study, sop, &body.reason).await;
        self.operations.answer(outcome)?.map_err(Error::refused)
    }

    async fn waiting_captures(&self) -> Result<Vec<WaitingCapture>> {
        self.require_uploader()?;
        self.node.captures.waiting(&self.caller.site).await
    }
}
