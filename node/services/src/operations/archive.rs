//! `tessera import` and `tessera quarantine`: the archive does the work, and these add the audit records.

use std::collections::BTreeSet;

use tessera_api::Result;
use tessera_api::archive::{
    ArchiveApi, ImportCall, ImportDone, QuarantineDecideCall, QuarantineDecideDone, QuarantineDecisionsCall,
    QuarantineDecisionsDone, QuarantineListCall, QuarantineListDone, QuarantineShowCall, QuarantineShowDone,
    QuarantineShown,
};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::message;

use super::{Operations, joined, settle};

/// The patient whom the object itself names, who may not be its study's.
fn patient_of(item: &QuarantineShown) -> Concerning {
    Concerning::Patient(format!("hospital:{}", item.patient))
}

impl Operations {
    /// The caller's site, if the node has others that the caller must not see.
    fn only_site(&self) -> Option<String> {
        let caller = self.caller();
        self.site.base.config.hides_sites_from(&caller).then(|| caller.site.to_string())
    }

    /// Removes the items that are not in the quarantine of the caller's site, and returns their refusals.
    async fn refuse_other_sites(&self, items: &mut Vec<String>) -> Result<Vec<(String, String)>> {
        let Some(site) = self.only_site() else { return Ok(Vec::new()) };
        let call = QuarantineListCall { items: items.clone(), all_from: None, limit: u32::MAX };
        let listed = self.archive.quarantined_at(Some(site), call).await?.items;
        let own = BTreeSet::from_iter(listed.into_iter().map(|it| it.item));
        let (kept, others): (Vec<_>, Vec<_>) = items.drain(..).partition(|it| own.contains(&it.trim().to_lowercase()));
        *items = kept;
        Ok(others.into_iter().map(|item| (item, "the item is not quarantined".to_owned())).collect())
    }

    /// Audits a list, and the patients that it is about to show.
    pub(super) async fn record_search(&self, list: &str, shown: Vec<Concerning>) -> Result<()> {
        let (audit, caller) = (&self.site.users.audit, self.caller());
        self.answer(audit.record_access(&caller, Action::Search, Concerning::Nobody, list.to_owned()).await)?;
        self.answer(audit.record_listed(&caller, list, shown).await)
    }
}

impl ArchiveApi for Operations {
    async fn import(&self, call: ImportCall) -> Result<ImportDone> {
        let pending = self.begin(Action::Import, Concerning::Nobody, "import of files".into()).await?;
        let result = self.archive.import(call, self.reporter.clone()).await;
        match &result {
            Ok(ImportDone { stored, variants, quarantined, .. }) if stored + variants + quarantined > 0 => {
                pending.finish(vec![message!("{stored} stored, {variants} variants, {quarantined} quarantined")]).await;
            }
            // An import fails only before its first file.
            _ => pending.cancel(),
        }
        Ok(result?)
    }

    async fn list_quarantined(&self, call: QuarantineListCall) -> Result<QuarantineListDone> {
        let done = self.archive.quarantined_at(self.only_site(), call).await?;
        self.record_search("quarantine", done.items.iter().map(patient_of).collect()).await?;
        Ok(done)
    }

    async fn show_quarantined(&self, call: QuarantineShowCall) -> Result<QuarantineShowDone> {
        let action = if call.to.is_some() { Action::Export } else { Action::View };
        let done = self.archive.look(call).await?;
        let detail = message!("quarantined object {} of study {}", done.item.item, done.item.study_uid);
        self.log(action, patient_of(&done.item), detail).await;
        Ok(done)
    }

    async fn decide_quarantined(&self, mut call: QuarantineDecideCall) -> Result<QuarantineDecideDone> {
        let refused = self.refuse_other_sites(&mut call.items).await?;
        let (by, verb) = (self.caller_named(&call.by).user, if call.release { "release" } else { "discard" });
        let detail =
            message!("{}: {}; objects {}", tessera_site::text::wording(verb), call.reason, joined(&call.items, ", "));
        let _unheld = if call.release { None } else { Some(self.site.retention.admit_discard(&call.items).await?) };
        let (audit, caller) = (&self.site.users.audit, self.caller_named(&by));
        let pending =
            self.answer(audit.begin(&caller, Action::QuarantineDecided, Concerning::Nobody, detail.clone()).await)?;
        let decided = self.archive.decide_on(QuarantineDecideCall { by, ..call }, self.reporter.clone()).await;
        let mut done = settle(pending, decided, |_| vec![detail]).await?;
        done.refused.extend(refused);
        Ok(done)
    }

    async fn quarantine_decisions(&self, call: QuarantineDecisionsCall) -> Result<QuarantineDecisionsDone> {
        let done = self.archive.decided(call).await?;
        self.record_search("quarantine", done.decisions.iter().map(|it| patient_of(&it.item)).collect()).await?;
        Ok(done)
    }
}
