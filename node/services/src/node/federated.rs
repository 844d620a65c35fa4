//! Connects the archive's access checks to the site's operations.

use std::sync::{Arc, Weak};

use anyhow::Context;
use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_api::Error;
use tessera_api::history::{HistoryApi, HistoryCall, HistoryDone};
use tessera_api::status::StatusDone;
use tessera_api::transfers::{FetchCall, FetchDone};
use tessera_archive::access::{Federated, RequestContext, Unsynced};
use tessera_base::internal::spawn_blocking;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Purpose;
use tessera_site::catalogue::copies::{Authorisation, Closed, CopyRecord};
use tessera_site::catalogue::{Catalogue, LocalPatient, StudyGuard, StudyRecord};
use tessera_site::features::audit::{Action, Concerning, PendingChange};
use tessera_site::features::deidentified::DeidentifiedCopy;
use tessera_site::features::identity::Particulars;
use tessera_site::features::validity::{Ground, OnScreen, Viewer};
use tessera_site::internal::{LookKind, Opened, Opening, leases};
use tessera_site::text::Message;
use tessera_site::{Caller, Site};

use super::Node;
use crate::operations::Operations;

#[derive(Clone)]
pub struct Federation {
    /// Weak, because the node holds the access checks.
    node: Weak<Node>,
    site: Arc<Site>,
    operations: Arc<Operations>,
    is_device: bool,
}

impl Federation {
    pub fn new(node: Weak<Node>, site: Arc<Site>, operations: Arc<Operations>) -> Self {
        Self { node, site, operations, is_device: false }
    }
}

impl Federated for Federation {
    fn history(&self, call: HistoryCall) -> BoxFuture<'_, anyhow::Result<HistoryDone>> {
        async { Ok(self.operations.history(call).await?) }.boxed()
    }

    fn clinician_for<'a>(&'a self, patient: &'a str, name: &'a str) -> BoxFuture<'a, anyhow::Result<Option<Caller>>> {
        async move { Ok(self.operations.searching_clinician(patient, name).await?) }.boxed()
    }

    fn fetch(&self, call: FetchCall, guard: StudyGuard) -> BoxFuture<'_, tessera_api::Result<FetchDone>> {
        if self.is_device {
            return async { Err(Error::refused("a device cannot fetch from another site")) }.boxed();
        }
        self.operations.fetch_locked(call, Some(guard)).boxed()
    }

    fn lock_for_reader<'a>(
        &'a self,
        catalogue: &'a Catalogue,
        study: &'a str,
        context: &'a RequestContext,
    ) -> BoxFuture<'a, StudyGuard> {
        let Ok(purpose) = context.purpose.parse() else { return catalogue.lock_study(study).boxed() };
        let (retrieval, caller) = (&self.site.disclosure.retrieval, self.operations.caller_named(&context.user));
        async move { retrieval.lock_for_reader(&caller, study, purpose).await }.boxed()
    }

    fn viewable<'a>(&'a self, study: &'a str, purpose: Option<Purpose>) -> BoxFuture<'a, ()> {
        let (retrieval, caller) = (&self.site.disclosure.retrieval, self.operations.caller());
        async move { retrieval.viewable(&caller, study, purpose).await }.boxed()
    }

    fn is_running(&self, study: &str) -> bool {
        self.site.disclosure.retrieval.is_running(study)
    }

    fn preview_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        if self.is_device {
            return Ok(self.site.disclosure.copies.why_closed_to_device(&self.operations.caller(), copy)?);
        }
        Ok(self.site.disclosure.copies.why_preview_closed_to(&self.operations.caller(), copy, purpose)?)
    }

    fn copy_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        if self.is_device {
            return Ok(self.site.disclosure.copies.why_closed_to_device(&self.operations.caller(), copy)?);
        }
        Ok(self.site.disclosure.copies.why_closed_to(&self.operations.caller(), copy, purpose)?)
    }

    fn open_leased<'a>(
        &'a self,
        copy: &'a CopyRecord,
        purpose: Option<Purpose>,
        user: &'a str,
        kind: LookKind,
    ) -> BoxFuture<'a, anyhow::Result<Opened>> {
        let caller = if user.is_empty() { self.operations.caller() } else { self.operations.caller_named(user) };
        Box::pin(async move {
            let viewer = if self.is_device { Viewer::Device(&caller) } else { Viewer::User(&caller) };
            Ok(leases(&self.site).open(&Opening { viewer, copy, purpose, kind }).await?)
        })
    }

    fn unconfirmed_since(&self, copy: &CopyRecord) -> Option<UnixMillis> {
        leases(&self.site).unconfirmed_since(&self.operations.caller(), &copy.id)
    }

    fn deidentified(&self, study: &str) -> anyhow::Result<Option<Result<DeidentifiedCopy, Closed>>> {
        Ok(if self.is_device { None } else { self.site.exchange.copies.open(&self.operations.caller(), study)? })
    }

    fn research_studies(&self) -> anyhow::Result<Vec<StudyRecord>> {
        let copies = self.site.exchange.copies.searchable(&self.operations.caller())?;
        Ok(copies.into_iter().filter_map(|it| it.study).collect())
    }

    fn particulars(&self, own: &StudyRecord) -> Particulars {
        self.site.identity.identities.particulars(own).unwrap_or_else(|_| Particulars::in_images(&own.description))
    }

    fn own_closed(&self, study: &str, patient: &LocalPatient) -> anyhow::Result<Option<Closed>> {
        let (caller, ground) =
            (self.operations.caller(), Ground::Patient { study: study.into(), patient: patient.clone() });
        let viewer = if self.is_device { Viewer::Device(&caller) } else { Viewer::User(&caller) };
        Ok(self.site.disclosure.validity.check(viewer, &[ground])?)
    }

    fn stamp(&self, study: &str, given: OnScreen<'_>) -> anyhow::Result<Option<String>> {
        Ok(Some(self.site.disclosure.copies.stamp(&self.operations.caller(), study, given)?))
    }

    fn is_siblings(&self, copy: &CopyRecord, authorisation: &Authorisation) -> bool {
        self.site.disclosure.origins.is_siblings(&self.operations.caller().site, &copy.id, authorisation)
    }

    fn lacks_images(&self, study: &str, copy: &CopyRecord) -> bool {
        self.site.disclosure.copies.lacks_images(study, &copy.id)
    }

    fn why_outdated(&self, study: &str, stamp: &str) -> anyhow::Result<Option<Closed>> {
        Ok(self.site.disclosure.copies.why_outdated(&self.operations.caller(), study, stamp)?)
    }

    fn is_outgrown(&self, study: &str, stamp: &str) -> anyhow::Result<bool> {
        Ok(self.site.disclosure.copies.is_outgrown(&self.operations.caller(), study, stamp)?)
    }

    fn note_image_sent(&self, study: &str, holder: Option<&SiteId>) -> anyhow::Result<()> {
        Ok(self.site.exchange.consultations.note_image_sent(&self.operations.caller(), study, holder)?)
    }

    fn related_copies(&self, copy: &CopyRecord) -> Option<Vec<CopyRecord>> {
        self.site.disclosure.copies.related_to(copy).ok()
    }

    fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> bool {
        self.site.disclosure.copies.are_one_patients(one, other).unwrap_or(false)
    }

    fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> bool {
        self.site.disclosure.copies.may_be_own_patients(copy, own).unwrap_or(false)
    }

    fn is_known_as(&self, own: &StudyRecord, patient: &str) -> bool {
        self.site.identity.input.is_patient_of(&self.operations.patient(patient), own)
    }

    fn for_caller(self: Arc<Self>, caller: &Caller) -> Arc<dyn Federated> {
        Arc::new(Self { operations: self.operations.for_caller(caller), is_device: false, ..(*self).clone() })
    }

    fn for_device(self: Arc<Self>, device: &Caller) -> Arc<dyn Federated> {
        Arc::new(Self { operations: self.operations.for_caller(device), is_device: true, ..(*self).clone() })
    }

    fn record(&self, action: Action, about: Concerning, detail: String) -> BoxFuture<'_, anyhow::Result<()>> {
        self.log(action, about, detail.into())
    }

    fn log(&self, action: Action, about: Concerning, detail: Message) -> BoxFuture<'_, anyhow::Result<()>> {
        let (audit, caller) = (&self.site.users.audit, self.operations.caller());
        async move { Ok(audit.log_access(&caller, action, about, detail).await?) }.boxed()
    }

    fn log_ahead(&self, action: Action, about: Concerning, detail: Message) -> BoxFuture<'_, anyhow::Result<Unsynced>> {
        let written = self.site.users.audit.log_ahead(&self.operations.caller(), action, &about, &detail);
        async { Ok(written?.map(|synced| synced.map_err(anyhow::Error::from)).boxed()) }.boxed()
    }

    fn begin_import(
        &self,
        about: Concerning,
        what: Message,
    ) -> BoxFuture<'_, tessera_site::Result<Option<PendingChange>>> {
        let (audit, caller) = (&self.site.users.audit, self.operations.caller());
        async move { audit.begin(&caller, Action::Import, about, what).await.map(Some) }.boxed()
    }

    fn admit_export<'a>(&'a self, study: &'a str) -> BoxFuture<'a, tessera_api::Result<()>> {
        let (accounts, caller) = (&self.site.users.accounts, self.operations.caller());
        async move { accounts.admit_study_export(&caller, study).await.map_err(Error::from) }.boxed()
    }

    fn moving_sites(&self, caller: Option<&Caller>) -> Vec<Message> {
        self.site.handover().search_warnings(caller)
    }

    fn listed_name(&self, site: &SiteId) -> Option<String> {
        self.site.base.ledger.listed_name(site)
    }

    fn site_name(&self, site: &SiteId) -> String {
        self.site.base.ledger.site_name(site)
    }

    fn status(&self) -> BoxFuture<'_, anyhow::Result<StatusDone>> {
        let (node, caller) = (self.node.upgrade(), self.operations.caller());
        let status = move || node.context("the node is shutting down")?.status_for(&caller);
        async move { spawn_blocking(status).await? }.boxed()
    }
}
