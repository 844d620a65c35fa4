//! `tessera import` and `tessera quarantine`: the archive does the work, and these add the audit records.

use tessera_api::Result;
use tessera_api::archive::{
    ArchiveApi, ImportCall, ImportDone, QuarantineDecideCall, QuarantineDecideDone, QuarantineDecisionsCall,
    QuarantineDecisionsDone, QuarantineListCall, QuarantineListDone, QuarantineShowCall, QuarantineShowDone,
};
use tessera_site::features::audit::{Action, Concerning};

use super::{Operations, joined};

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
        self.archive.aside(call).await
    }

    async fn show_quarantined(&self, call: QuarantineShowCall) -> Result<QuarantineShowDone> {
        let action = if call.to.is_some() { Action::Export } else { Action::View };
        let done = self.archive.look(call).await?;
        let detail = format!("quarantined object {} of study {}", done.item.item, done.item.study_uid);
        self.record(action, Concerning::Nobody, detail).await;
        Ok(done)
    }

    async fn decide_quarantined(&self, call: QuarantineDecideCall) -> Result<QuarantineDecideDone> {
        let (by, verb) = (self.caller_named(&call.by).user, if call.release { "release" } else { "discard" });
        let detail = format!("{verb}: {}; objects {}", call.reason, joined(&call.items, ", "));
        let done =
            self.archive.decide_on(QuarantineDecideCall { by: by.clone(), ..call }, self.reporter.clone()).await?;
        self.record_for(&by, Action::QuarantineDecided, Concerning::Nobody, detail).await;
        Ok(done)
    }

    async fn quarantine_decisions(&self, call: QuarantineDecisionsCall) -> Result<QuarantineDecisionsDone> {
        Ok(self.archive.decided(call).await?)
    }
}
