//! Connects the web gateway to the site's operations.

use std::sync::Arc;

use anyhow::Context;
use axum::middleware::from_fn_with_state;
use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::UNREGISTERED;
use tessera_policy::{Purpose, Role};
use tessera_site::Caller;
use tessera_site::catalogue::copies::{Closed, CopyRecord};
use tessera_site::catalogue::{Catalogue, StudyGuard, StudyRecord};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::disclosure::EXPORT_PURPOSES;

use super::{Member, locked};
use crate::archive::access::{Access, Federated, RequestContext};
use crate::control::server::Reporter;
use crate::control::wire::{FetchCall, FetchDone, HistoryCall, HistoryDone, StatusDone};
use crate::http::auth::{Authenticator, Gate};
use crate::http::{Limits, router, serve, tls};
use crate::monitoring::{Endpoints, count_request};
use crate::oidc::Oidc;
use crate::operations::Operations;
use crate::{accounts_marker, api, cds};

struct Web {
    member: Arc<Member>,
    operations: Arc<Operations>,
    is_device: bool,
}

impl Web {
    /// A device may have a copy that every user of its site may open for the patient's care. That excludes one that is
    /// limited to named users, and one of a hidden study, which only its short lifetime protects.
    fn closed_to_device(&self, copy: &CopyRecord) -> anyhow::Result<Option<Closed>> {
        let anybody = Caller { user: String::new(), role: Role::Physician, ..self.operations.caller("") };
        let mut reason = Closed::OtherPurpose;
        for purpose in EXPORT_PURPOSES.into_iter().filter(|_| copy.id.revision != UNREGISTERED) {
            match self.member.site.disclosure.copies.why_closed_to(&anybody, copy, Some(purpose))? {
                None => return Ok(None),
                Some(Closed::OtherPurpose) => {}
                Some(closed) => reason = closed,
            }
        }
        Ok(Some(reason))
    }
}

impl Federated for Web {
    fn history(&self, call: HistoryCall) -> BoxFuture<'_, anyhow::Result<HistoryDone>> {
        self.operations.history(call).boxed()
    }

    fn fetch(&self, call: FetchCall, guard: StudyGuard) -> BoxFuture<'_, anyhow::Result<FetchDone>> {
        if self.is_device {
            return async { anyhow::bail!("a device cannot fetch from another site") }.boxed();
        }
        self.operations.fetch(call, Reporter::silent(), Some(guard)).boxed()
    }

    fn lock_for_reader<'a>(
        &'a self,
        catalogue: &'a Catalogue,
        study: &'a str,
        context: &'a RequestContext,
    ) -> BoxFuture<'a, StudyGuard> {
        let Ok(purpose) = context.purpose.parse() else { return catalogue.lock_study(study).boxed() };
        let (retrieval, caller) = (&self.member.site.disclosure.retrieval, self.operations.caller(&context.user));
        async move { retrieval.lock_for_reader(&caller, study, purpose).await }.boxed()
    }

    fn viewable<'a>(&'a self, study: &'a str, purpose: Option<Purpose>) -> BoxFuture<'a, ()> {
        let (retrieval, caller) = (&self.member.site.disclosure.retrieval, self.operations.caller(""));
        async move { retrieval.viewable(&caller, study, purpose).await }.boxed()
    }

    fn is_running(&self, study: &str) -> bool {
        self.member.site.disclosure.retrieval.is_running(study)
    }

    fn preview_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        if self.is_device {
            return self.closed_to_device(copy);
        }
        Ok(self.member.site.disclosure.copies.why_preview_closed_to(&self.operations.caller(""), copy, purpose)?)
    }

    fn copy_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        if self.is_device {
            return self.closed_to_device(copy);
        }
        Ok(self.member.site.disclosure.copies.why_closed_to(&self.operations.caller(""), copy, purpose)?)
    }

    fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> bool {
        self.member.site.disclosure.copies.are_one_patients(one, other).unwrap_or(false)
    }

    fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> bool {
        self.member.site.disclosure.copies.may_be_own_patients(copy, own).unwrap_or(false)
    }

    fn is_known_as(&self, own: &StudyRecord, patient: &str) -> bool {
        self.member.site.identity.input.is_patient_of(&self.operations.patient(patient), own)
    }

    fn for_caller(self: Arc<Self>, caller: &Caller) -> Arc<dyn Federated> {
        Arc::new(Self { member: self.member.clone(), operations: self.operations.for_caller(caller), is_device: false })
    }

    fn for_device(self: Arc<Self>, device: &Caller) -> Arc<dyn Federated> {
        Arc::new(Self { member: self.member.clone(), operations: self.operations.for_caller(device), is_device: true })
    }

    fn record(&self, action: Action, about: Concerning, detail: String) -> BoxFuture<'_, anyhow::Result<()>> {
        let (audit, caller) = (&self.member.site.users.audit, self.operations.caller(""));
        async move { Ok(audit.record_access(&caller, action, about, detail).await?) }.boxed()
    }

    fn site_name(&self, site: &SiteId) -> String {
        self.member.ledger().site_name(site)
    }

    fn status(&self) -> BoxFuture<'_, anyhow::Result<StatusDone>> {
        let member = self.member.clone();
        async move { tokio::task::spawn_blocking(move || member.status()).await? }.boxed()
    }
}

/// The access checks for a caller who has not signed in. All gateways get the same instance.
pub fn access(member: &Arc<Member>) -> Arc<Access> {
    let mut shared = locked(&member.access);
    shared.upgrade().unwrap_or_else(|| {
        let web = Web { member: member.clone(), operations: member.operations.clone(), is_device: false };
        let access = Access::new(member.archive.clone(), Arc::new(web));
        *shared = Arc::downgrade(&access);
        access
    })
}

/// Serves the console, the API, CDS Hooks, DICOMweb and the viewer, if the configuration says so.
pub async fn start(member: &Arc<Member>, monitoring: &Endpoints) -> anyhow::Result<()> {
    let config = &member.config.http;
    let Some(listen) = config.listen else { return Ok(()) };
    let tls = tls::acceptor(config, member.home.root())?;
    let oidc = member.config.oidc.as_ref().map(|oidc| Oidc::open(oidc, &member.config.site, member.home.root()));
    let oidc = oidc.transpose()?.map(Arc::new);
    let listener = tokio::net::TcpListener::bind(listen).await.with_context(|| format!("[http] listen {listen}"))?;
    let authenticator = Arc::new(Authenticator::new(member.site.clone(), &member.config, &member.home));
    match (authenticator.has_accounts() || oidc.is_some(), config.is_exposed()) {
        _ if authenticator.has_lost_accounts() => tracing::warn!("{}", accounts_marker::ACCOUNTS_LOST),
        (true, _) => {}
        (false, true) => {
            tracing::warn!("HTTP refuses all requests for data until `tessera user add` creates an account")
        }
        (false, false) => tracing::info!("HTTP asks for no credentials until `tessera user add` creates an account"),
    }
    let gate = Gate::new(access(member), Some(authenticator.clone()));
    let metrics = monitoring.metrics_route(Some(authenticator.clone()));
    let api = api::router(api::Backend { member: member.clone(), authenticator, oidc }, &gate)?;
    let api = api.merge(cds::router(member, &gate)?).merge(crate::fhir::router(member, &gate)).merge(metrics);
    let counting = from_fn_with_state(member.monitoring.traffic.clone(), count_request);
    let viewer = config.viewer.clone().or_else(crate::web_files::viewer);
    let routes = router(&gate, api, viewer).layer(counting).merge(monitoring.health_routes());
    tokio::spawn(serve(listener, routes, Limits::default(), tls));
    Ok(())
}
