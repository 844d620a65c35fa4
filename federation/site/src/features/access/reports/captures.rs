//! Withdraws a picture, video or PDF file from the study in which it was filed by mistake.

use tessera_clinical::capture::{CaptureKind, MODEL};
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::Reports;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, ObjectRecord, retired};
use crate::features::audit::{Action, Concerning};
use crate::text::Message;
use crate::{Caller, Result};

#[derive(Debug, thiserror::Error)]
pub enum CaptureRefusal {
    #[error("this hospital has no single named patient with this ID; register the patient, or choose an examination")]
    UnknownPatient,
    #[error("this patient has no single such study or open order here; choose again")]
    UnknownStudy,
    #[error("a photographed film has a study of its own; choose only the patient")]
    Film,
    #[error("this file would close an order that it does not fulfil; choose only the patient, or wait for the images")]
    OpenOrder,
    #[error("only a doctor or the reporting system may file a report; choose another kind")]
    Report,
    #[error("the date must be today or earlier")]
    Date,
    #[error("this study has no such filed picture, video or document; search for the patient again")]
    UnknownFile,
    #[error("only a doctor or the reporting system may withdraw a report")]
    ReportWithdrawal,
}

impl Reports {
    /// The files that were added to a study, oldest first. The caller checks and audits the access. It may block.
    pub fn captures(&self, study: &str) -> Result<Vec<ObjectRecord>> {
        let (view, mut all) = (self.catalogue.view(), Vec::new());
        for it in catalogue::series_of(view, study)?.iter().filter(|it| it.description.device_model == MODEL) {
            all.extend(catalogue::objects_of(view, study, Some(&it.description.series))?);
        }
        all.sort_by_key(|it| it.receipt.received_ms);
        Ok(all)
    }

    /// Durably takes a file out of an own study and bars it. Its bytes are kept. A repeat changes nothing.
    pub async fn withdraw_capture(
        &self,
        caller: &Caller,
        study: &str,
        sop: &str,
        reason: &str,
    ) -> Result<Result<(), CaptureRefusal>> {
        let why = Justification::new(&caller.user, reason)?;
        let Some(object) = self.own_capture(caller, study, sop)? else { return Ok(Err(CaptureRefusal::UnknownFile)) };
        if object.description.series_description == CaptureKind::Report.title() {
            if !matches!(caller.role, Role::Physician | Role::Radiologist | Role::Service) {
                return Ok(Err(CaptureRefusal::ReportWithdrawal));
            }
            return self.withdraw(caller, study, sop, reason).await.map(|_| Ok(()));
        }
        let mut batch = Batch::new();
        if catalogue::object(self.catalogue.view(), sop)?.is_some() {
            let (about, detail) =
                (Concerning::Study(study.to_owned()), Message::verbatim(format!("{sop}: {}", why.reason)));
            self.audit.stage(&mut batch, caller, Action::CaptureWithdrawn, &about, &detail)?;
        }
        self.retire_durably(batch, study, vec![sop.to_owned()]).await.map(Ok)
    }

    fn own_capture(&self, caller: &Caller, study: &str, sop: &str) -> Result<Option<ObjectRecord>> {
        let view = self.catalogue.view();
        let is_own = catalogue::study(view, study)?.is_some_and(|it| caller.may_see(&it.site));
        let object = catalogue::object(view, sop)?.or(retired::get(view, study, sop)?.map(|it| it.object));
        Ok(object.filter(|it| is_own && it.description.study == study && it.description.device_model == MODEL))
    }
}
