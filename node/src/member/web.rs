//! This member behind the web side of the node: history, fetch and status for pages and DICOMweb.
//! Not here: pages and formats, which are `http`'s, and decisions, which are the holder's.
//! Refusals pass through in the holder's own words.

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
        async move { self.0.history(&call).await }.boxed()
    }

    fn fetch<'a>(&'a self, call: FetchCall, _guard: &'a StudyGuard) -> BoxFuture<'a, anyhow::Result<FetchDone>> {
        async move { self.0.fetch(call, Reporter::silent()).await }.boxed()
    }

    fn copy_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        self.0.copy_closed(copy, purpose)
    }

    fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> bool {
        // What can't be told is not taken for granted.
        self.0.are_one_patients(one, other).unwrap_or(false)
    }

    fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> bool {
        self.0.may_be_own_patients(copy, own).unwrap_or(false)
    }

    fn is_known_as(&self, own: &StudyRecord, patient: &str) -> bool {
        // What is no number is nobody's.
        let meant = self.0.parse_patient(patient).and_then(|typed| self.0.meanings(&typed));
        meant.is_ok_and(|meant| self.0.is_of(&meant, own))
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
