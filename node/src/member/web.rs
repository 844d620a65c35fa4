//! Connects the web gateway to the site's operations.

use std::sync::Arc;

use anyhow::Context;
use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_policy::Purpose;
use tessera_site::catalogue::copies::{Closed, CopyRecord};
use tessera_site::catalogue::{StudyGuard, StudyRecord};

use super::Member;
use crate::archive::access::{Access, Federated};
use crate::control::server::Reporter;
use crate::control::wire::{FetchCall, FetchDone, HistoryCall, HistoryDone, StatusDone};
use crate::http::{Limits, router, serve};

struct Web(Arc<Member>);

impl Federated for Web {
    fn history(&self, call: HistoryCall) -> BoxFuture<'_, anyhow::Result<HistoryDone>> {
        self.0.operations.history(call).boxed()
    }

    fn fetch<'a>(&'a self, call: FetchCall, guard: &'a StudyGuard) -> BoxFuture<'a, anyhow::Result<FetchDone>> {
        self.0.operations.fetch_locked(call, Reporter::silent(), guard).boxed()
    }

    fn copy_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        Ok(self.0.site.disclosure.copies.why_closed(copy, purpose)?)
    }

    fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> bool {
        self.0.site.disclosure.copies.are_one_patients(one, other).unwrap_or(false)
    }

    fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> bool {
        self.0.site.disclosure.copies.may_be_own_patients(copy, own).unwrap_or(false)
    }

    fn is_known_as(&self, own: &StudyRecord, patient: &str) -> bool {
        self.0.site.identity.input.is_patient_of(patient, own)
    }

    fn status(&self) -> BoxFuture<'_, anyhow::Result<StatusDone>> {
        let member = self.0.clone();
        async move { tokio::task::spawn_blocking(move || member.status()).await? }.boxed()
    }
}

/// Serves pages, DICOMweb and viewer, where the configuration says so.
pub async fn start(member: &Arc<Member>) -> anyhow::Result<()> {
    let Some(listen) = member.config.http.listen else { return Ok(()) };
    let listener = tokio::net::TcpListener::bind(listen).await.with_context(|| format!("[http] listen {listen}"))?;
    let viewer = member.config.http.viewer.clone();
    let routes = router(Access::new(member.archive.clone(), Arc::new(Web(member.clone()))), viewer);
    tokio::spawn(serve(listener, routes, Limits::default()));
    Ok(())
}
