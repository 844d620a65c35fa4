//! `tessera import` and `tessera quarantine`: the archive does the work, and these add the audit records.

use tessera_api::archive::{
    ImportCall, ImportDone, QuarantineDecideCall, QuarantineDecideDone, QuarantineShowCall, QuarantineShowDone,
};
use tessera_api::progress::Reporter;
use tessera_site::features::audit::{Action, Concerning};

use super::{Operations, joined};

impl Operations {
    pub async fn import(&self, call: ImportCall, reporter: Reporter) -> anyhow::Result<ImportDone> {
        let done = self.archive.import(call, reporter).await?;
        if done.stored + done.variants + done.quarantined > 0 {
            let detail =
                format!("{} stored, {} variants, {} quarantined", done.stored, done.variants, done.quarantined);
            self.record("", Action::Import, Concerning::Nobody, detail).await;
        }
        Ok(done)
    }

    pub async fn show_quarantined(&self, call: QuarantineShowCall) -> anyhow::Result<QuarantineShowDone> {
        let action = if call.to.is_some() { Action::Export } else { Action::View };
        let done = self.archive.look(call).await?;
        let detail = format!("quarantined object {} of study {}", done.item.item, done.item.study_uid);
        self.record("", action, Concerning::Nobody, detail).await;
        Ok(done)
    }

    pub async fn decide_quarantined(
        &self,
        call: QuarantineDecideCall,
        reporter: Reporter,
    ) -> anyhow::Result<QuarantineDecideDone> {
        let (by, verb) = (self.caller(&call.by).user, if call.release { "release" } else { "discard" });
        let detail = format!("{verb}: {}; objects {}", call.reason, joined(&call.items, ", "));
        let done = self.archive.decide_on(QuarantineDecideCall { by: by.clone(), ..call }, reporter).await?;
        self.record(&by, Action::QuarantineDecided, Concerning::Nobody, detail).await;
        Ok(done)
    }
}
