//! Fetches for the viewer, which can be answered before the whole study has arrived.

use std::time::Duration;

use tessera_api::transfers::{
    CaseFetch, CaseStudy, FetchCall, FetchRequest, NewTransfer, Transfer, TransferApi, ViewerFetchApi, Wait,
};
use tessera_api::{Error, Result};
use tessera_archive::access::{AccessError, RequestContext};
use tessera_base::internal::spawn_blocking;
use tessera_policy::{Purpose, Uid};

use super::Context;

const VIEWABLE_POLL: Duration = Duration::from_millis(50);

impl ViewerFetchApi for Context {
    async fn fetch(&self, request: FetchRequest) -> Result<()> {
        let FetchRequest { study, patient, purpose, holder, refresh, wait, encounter } = request;
        Uid::parse(&study).map_err(|error| Error::invalid("study", error))?;
        purpose.parse::<Purpose>().map_err(|error| Error::invalid("purpose", error))?;
        if patient.trim().is_empty() {
            return Err(Error::invalid("patient", "the patient's identifier is required"));
        }
        let context = self.clone().acting_in(encounter.as_deref(), &patient).await?;
        let stated = RequestContext { patient, purpose, user: context.caller.user.clone(), holder };
        let (copies, caller, uid) = (self.node.site.disclosure.copies.clone(), context.caller.clone(), study.clone());
        let lacks_additions = spawn_blocking(move || copies.lacks_additions(&caller, &uid)).await??;
        let fetch = async {
            // If the holder cannot send them, the copy that is here still opens, and the viewer says what it lacks.
            if lacks_additions && !refresh && context.access.fetch(&study, &stated, true).await.is_ok() {
                return Ok(());
            }
            Ok(context.access.fetch(&study, &stated, refresh).await.map(drop)?)
        };
        context.await_fetch(wait, (&study, &stated), fetch).await?;
        match context.access.collides(&study, &stated).await? {
            true => Err(AccessError::UidCollision.into()),
            false => Ok(()),
        }
    }

    async fn start_transfer(&self, request: NewTransfer) -> Result<Transfer> {
        let NewTransfer { study, patient, purpose, holder, encounter } = request;
        let Self { operations, caller, .. } = self.clone().acting_in(encounter.as_deref(), &patient).await?;
        operations.queue_transfer(FetchCall { study, id: patient, purpose, user: caller.user, holder, to: None }).await
    }

    async fn fetch_in_emergency(&self, id: String, CaseStudy { study, wait }: CaseStudy) -> Result<()> {
        let stated = RequestContext { purpose: "emergency".into(), ..RequestContext::default() };
        self.await_fetch(wait, (&study, &stated), self.operations.fetch_in_emergency(&id, &study)).await
    }

    async fn fetch_for_case(&self, id: String, CaseFetch { study, wait }: CaseFetch) -> Result<()> {
        let stated = RequestContext { purpose: "consultation".into(), ..RequestContext::default() };
        self.await_fetch(wait, (&study, &stated), self.operations.fetch_for_case(&id, &study)).await
    }
}

impl Context {
    /// Waits for a fetch, which the queue continues if this returns first.
    async fn await_fetch(
        &self,
        wait: Wait,
        (study, stated): (&str, &RequestContext),
        fetch: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let viewable = async {
            let retrieval = &self.node.site.disclosure.retrieval;
            retrieval.viewable(&self.caller, study, stated.purpose.parse::<Purpose>().ok()).await;
            loop {
                tokio::time::sleep(VIEWABLE_POLL).await;
                // An interrupted or older copy is viewable too, but says nothing about this fetch.
                if self.operations.is_arriving(study) && self.access.is_viewable(study, stated).await.unwrap_or(false) {
                    return;
                }
            }
        };
        let fetched = tokio::select! {
            biased;
            fetched = fetch => fetched,
            () = viewable, if wait == Wait::Viewable => Ok(()),
        };
        // While the holder cannot be reached, the viewer shows what has arrived, under its banner.
        if fetched.is_err()
            && wait == Wait::Viewable
            && self.operations.is_retried(study)
            && self.access.arrival_status(study, stated).await.is_ok_and(|it| it.is_partly_here())
        {
            return Ok(());
        }
        fetched
    }
}
