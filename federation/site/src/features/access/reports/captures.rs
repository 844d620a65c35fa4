//! Withdraws a picture, video or PDF file from the study in which it was filed by mistake.

use tessera_clinical::capture::{CaptureKind, MODEL};
use tessera_policy::Role;

use super::Reports;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, ObjectRecord, Retirement, retired};
use crate::features::audit::{Action, Concerning};
use crate::features::orders::CaptureRefusal;
use crate::{Caller, Result};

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
        let is_present = catalogue::object(self.catalogue.view(), sop)?.is_some();
        let (catalogue, it, now_ms) = (self.catalogue.clone(), object.description, self.runtime.clocks().wall.0);
        let retire = move || catalogue.retire_objects(&it.study, &[it.sop_instance], Retirement::Withdrawn, now_ms);
        self.runtime.offload(retire).await?;
        self.changes.local_change();
        if is_present {
            let (about, detail) = (Concerning::Study(study.to_owned()), format!("{sop}: {}", why.reason));
            self.audit.record_change(caller, Action::CaptureWithdrawn, about, detail).await;
        }
        self.store.sync().await.map(Ok)
    }

    fn own_capture(&self, caller: &Caller, study: &str, sop: &str) -> Result<Option<ObjectRecord>> {
        let view = self.catalogue.view();
        let is_own = catalogue::study(view, study)?.is_some_and(|it| caller.may_see(&it.site));
        let object = catalogue::object(view, sop)?.or(retired::get(view, study, sop)?.map(|it| it.object));
        Ok(object.filter(|it| is_own && it.description.study == study && it.description.device_model == MODEL))
    }
}
