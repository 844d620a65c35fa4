//! `tessera import` and `tessera quarantine`: the archive does the work, and these add the audit records.

use tessera_api::Result;
use tessera_api::archive::{
    ArchiveApi, ImportCall, ImportDone, QuarantineDecideCall, QuarantineDecideDone, QuarantineDecisionsCall,
    QuarantineDecisionsDone, QuarantineListCall, QuarantineListDone, QuarantineShowCall, QuarantineShowDone,
    QuarantineShown,
};
use tessera_site::features::audit::{Action, Concerning};

use super::{Operations, joined};

/// The patient whom the object itself names, who may not be its study's.
fn patient_of(item: &QuarantineShown) -> Concerning {
    Concerning::Patient(format!("hospital:{}", item.patient))
}

impl Operations {
    /// Audits a list, and the patients that it is about to show.
    pub(super) async fn record_search(&self, list: &str, shown: Vec<Concerning>) -> Result<()> {
        let (audit, caller) = (&self.site.users.audit, self.caller());
        self.answer(audit.record_access(&caller, Action::Search, Concerning::Nobody, list.to_owned()).await)?;
        self.answer(audit.record_listed(&caller, list, shown).await)
    }
}

impl ArchiveApi for Operations {
    async fn import(&self, call: ImportCall) -> Result<ImportDone> {
        let done = self.archive.import(call, self.reporter.clone()).await?;
        if done.stored + done.variants + done.quarantined > 0 {
            let detail =
                format!("{} stored, {} variants, {} quarantined", done.stored, done.variants, done.quarantined);
            self.record(Action::Import, Concerning::Nobody, detail).await;
        }
        Ok(done)
    }

    async fn list_quarantined(&self, call: QuarantineListCall) -> Result<QuarantineListDone> {
        let done = self.archive.aside(call).await?;
        self.record_search("quarantine", done.items.iter().map(patient_of).collect()).await?;
        Ok(done)
    }

    async fn show_quarantined(&self, call: QuarantineShowCall) -> Result<QuarantineShowDone> {
        let action = if call.to.is_some() { Action::Export } else { Action::View };
        let done = self.archive.look(call).await?;
        let detail = format!("quarantined object {} of study {}", done.item.item, done.item.study_uid);
        self.record(action, patient_of(&done.item), detail).await;
        Ok(done)
    }

    async fn decide_quarantined(&self, call: QuarantineDecideCall) -> Result<QuarantineDecideDone> {
        let (by, verb) = (self.caller_named(&call.by).user, if call.release { "release" } else { "discard" });
        let detail = format!("{verb}: {}; objects {}", call.reason, joined(&call.items, ", "));
        let _unheld = if call.release { None } else { Some(self.site.retention.admit_discard(&call.items).await?) };
        let done =
            self.archive.decide_on(QuarantineDecideCall { by: by.clone(), ..call }, self.reporter.clone()).await?;
        self.record_for(&by, Action::QuarantineDecided, Concerning::Nobody, detail).await;
        Ok(done)
    }

    async fn quarantine_decisions(&self, call: QuarantineDecisionsCall) -> Result<QuarantineDecisionsDone> {
        let done = self.archive.decided(call).await?;
        self.record_search("quarantine", done.decisions.iter().map(|it| patient_of(&it.item)).collect()).await?;
        Ok(done)
    }
}
