//! The lists from which a user chooses a file and its study.

use tessera_api::captures::{CaptureApi, CapturePatient, CaptureTarget, CaptureTargets, WaitingCapture};
use tessera_api::{Error, Result};
use tessera_site::features::audit::{Action, Concerning};

use super::Context;
use crate::operations::details_shown;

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
        let found = tokio::task::spawn_blocking(move || orders.capture_targets(&caller, &body.patient)).await?;
        let found = self.operations.answer(found)?;
        self.record(Action::Search, about, "orders").await?;
        let mut targets = Vec::from_iter(found.orders.iter().map(|it| CaptureTarget {
            study_uid: it.study_uid.clone(),
            accession: it.details.accession.clone(),
            date: it.details.scheduled_date.clone(),
            description: it.details.procedure_text.clone(),
            is_order: true,
        }));
        targets.extend(found.studies.into_iter().map(|it| it.description).map(|it| CaptureTarget {
            study_uid: it.study,
            accession: it.accession,
            date: it.study_date,
            description: it.study_description,
            is_order: false,
        }));
        Ok(CaptureTargets { person: details_shown(&found.person), targets })
    }

    async fn waiting_captures(&self) -> Result<Vec<WaitingCapture>> {
        self.require_uploader()?;
        self.node.captures.waiting(&self.caller.site).await
    }
}
