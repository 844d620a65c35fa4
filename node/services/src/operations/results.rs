//! Undelivered results, as a list and as a status warning.

use tessera_api::results::{ResultApi, UndeliveredResult};
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::consultation::CaseBook;
use tessera_site::features::results::{Cause, Failure, Queued, ResultKind};
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::Operations;

fn shown((it, failure): (Queued, Failure), cases: &CaseBook) -> UndeliveredResult {
    UndeliveredResult {
        about: it.about(),
        doctor: it.doctor(cases),
        id: it.id,
        destination: it.destination,
        kind: it.kind.into(),
        accession: it.accession,
        since: rfc3339(it.at.0),
        cause: failure.cause.into(),
        detail: failure.detail,
    }
}

impl ResultApi for Operations {
    async fn list_results(&self) -> Result<Vec<UndeliveredResult>> {
        let (caller, queue) = (self.caller(), self.site.base.results.clone());
        let detail = "undelivered results".to_owned();
        self.site.users.audit.record_access(&caller, Action::TransferList, Concerning::Nobody, detail).await?;
        let all = spawn_blocking(move || queue.undelivered()).await??;
        let listed = all.into_iter().filter(move |it| caller.may_see(it.0.site.as_str()));
        let cases = self.site.exchange.consultations.book.clone();
        Ok(spawn_blocking(move || Vec::from_iter(listed.map(|it| shown(it, &cases)))).await?)
    }

    async fn retry_result(&self, id: String) -> Result<()> {
        self.site.base.results.retry(&self.queued_result(&id)?.id);
        Ok(())
    }

    async fn discard_result(&self, id: String) -> Result<()> {
        let it = self.queued_result(&id)?;
        Ok(self.site.base.results.discard_as(&self.caller(), &self.site.users.audit, &it).await?)
    }
}

impl Operations {
    fn queued_result(&self, id: &str) -> Result<Queued> {
        let found = self.site.base.results.get(id.trim())?.filter(|it| self.caller().may_see(it.site.as_str()));
        let message = "no such result is queued; it may have been delivered or discarded";
        found.ok_or_else(|| Error::new(Kind::NotFound, "result.not_found", message))
    }

    pub fn coded_result_warning(&self) -> anyhow::Result<Option<Message>> {
        let all = self.site.base.results.undelivered()?;
        let has_critical = all.iter().any(|it| it.0.kind == ResultKind::CriticalFinding);
        let urgent = if has_critical { ", among them a critical finding: telephone the doctor" } else { "" };
        let has_failed = all.iter().any(|it| it.1.cause != Cause::Queued);
        Ok(has_failed.then(|| {
            message!("{} results have not reached the HIS{urgent}; `tessera results list` says why", all.len())
        }))
    }

    in_english!(result_warning(&self) -> anyhow::Result<Option<String>> = coded_result_warning);
}
