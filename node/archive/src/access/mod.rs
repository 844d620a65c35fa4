//! Decides what a gateway may show of a study, and fetches the study from its holder when necessary.
//!
//! A gateway calls [`Access::open`] for a [`StudyAccess`], lists the objects with it, and calls [`Access::recheck`]
//! before each chunk that it sends. Only this module can construct that proof.
//!
//! Invariants:
//! - A working copy is shown only while it is unexpired and not closed by the ledger. This also holds during
//!   a transfer (DESIGN P5).
//! - A working copy is opened only under its user's lease, which also tells its holder of the look.
//! - An incomplete copy is opened only as a preview, whose lists are those of the complete study.
//! - A request that names a patient is shown nothing of another patient.
//! - A caller who has signed in sees only its own site's studies and copies.
//! - Each access is audited first, and so is each refusal.
//! - Concurrent requests for a study cause one fetch.

mod algorithms;
mod deidentified;
mod error;
mod federated;
mod fetch;
mod patient_match;
mod pinning;
mod presence;
mod preview;
mod priors;
mod proof;
mod sharing;
pub mod testing;
mod watch;

use std::sync::Arc;

use futures::FutureExt;
use tessera_api::history::{HistoryCall, HistoryDone};
use tessera_api::status::StatusDone;
use tessera_base::internal::spawn_blocking;
use tessera_policy::{Purpose, Role};
use tessera_site::Caller;
use tessera_site::catalogue::{self, CatalogueError, StudyRecord};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::identity::Particulars;
use tessera_site::text::Message;
use tessera_storage::engine::View;

use crate::Archive;
use crate::headers::HeaderCache;

pub use error::{AccessError, CopyUnavailable};
pub use federated::{Federated, Unsynced};
pub use preview::{Available, Listed};
pub use priors::{PRIORS_MAX, PriorsGap};
pub use proof::StudyAccess;
pub use tessera_api::HolderRefused;
pub use watch::ArrivalStatus;

/// The access checks of one node. All gateways share one instance, and with it the lookup cache.
#[derive(Clone)]
pub struct Access {
    archive: Arc<Archive>,
    federated: Arc<dyn Federated>,
    lookups: Arc<patient_match::LookupCache>,
    headers: Arc<HeaderCache>,
    /// `None` where nobody signs in.
    caller: Option<Caller>,
    /// There, the user whom the request names.
    claimed_user: String,
    is_only_deidentified: bool,
    /// Whether the request's token is still valid, if it has one.
    credential: Option<Arc<dyn Fn() -> bool + Send + Sync>>,
    /// See [`Self::with_results`].
    algorithm_job: Option<(u32, Vec<catalogue::algorithms::Task>)>,
}

/// What a requester states about a request. The holder decides a fetch on these values. Empty text means not stated.
#[derive(Clone, Default)]
pub struct RequestContext {
    pub patient: String,
    pub purpose: String,
    pub user: String,
    /// Selects a site, if several hold the study.
    pub holder: Option<String>,
}

impl RequestContext {
    fn parsed_purpose(&self) -> Result<Option<Purpose>, AccessError> {
        if self.purpose.is_empty() {
            return Ok(None);
        }
        self.purpose.parse().map(Some).map_err(|_| AccessError::UnknownPurpose(self.purpose.clone()))
    }

    fn can_fetch(&self) -> bool {
        !(self.patient.is_empty() || self.purpose.is_empty() || self.user.is_empty())
    }
}

impl Access {
    pub fn new(archive: Arc<Archive>, federated: Arc<dyn Federated>) -> Arc<Self> {
        Arc::new(Self {
            archive,
            federated,
            lookups: Arc::default(),
            headers: Arc::default(),
            caller: None,
            is_only_deidentified: false,
            credential: None,
            algorithm_job: None,
            claimed_user: String::new(),
        })
    }

    /// The checks for a caller who has signed in.
    pub fn for_caller(&self, caller: &Caller) -> Arc<Self> {
        self.confined(caller, self.federated.clone().for_caller(caller))
    }

    /// The same checks, audited under the name that a request states where nobody signs in.
    pub fn for_claimed_user(&self, user: &str) -> Arc<Self> {
        Arc::new(Self { claimed_user: user.to_owned(), ..self.clone() })
    }

    /// The same checks, whose proofs end once `is_valid` is false.
    pub fn while_valid(&self, is_valid: impl Fn() -> bool + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self { credential: Some(Arc::new(is_valid)), ..self.clone() })
    }

    /// The checks for a DICOM device.
    pub fn for_device(&self, device: &Caller) -> Arc<Self> {
        self.confined(device, self.federated.clone().for_device(device))
    }

    /// The name of one of this node's sites: the directory's, or else the configured one.
    pub fn own_name(&self, site: &tessera_base::config::SiteConfig) -> String {
        self.federated.listed_name(&site.id).unwrap_or_else(|| site.legal_name.clone())
    }

    /// The name of a study's holder, which is empty for a de-identified copy, and the record of an own study. Blocks for
    /// the disk.
    pub fn holder_of(&self, proof: &StudyAccess) -> Result<(String, Option<StudyRecord>), AccessError> {
        if let Some(copy) = proof.copy() {
            return Ok((self.federated.site_name(&copy.id.holder), None));
        }
        let own = self.own_study(proof.study_uid())?.filter(|_| proof.deidentified().is_none());
        let site = own.as_ref().and_then(|own| self.archive.config().site.iter().find(|it| it.id.as_str() == own.site));
        Ok((site.map(|it| self.own_name(it)).unwrap_or_default(), own))
    }

    /// The sex and age of the patient of a study that [`Self::holder_of`] has returned. Blocks for the disk.
    pub fn particulars(&self, own: &StudyRecord) -> Particulars {
        self.federated.particulars(own)
    }

    fn confined(&self, caller: &Caller, federated: Arc<dyn Federated>) -> Arc<Self> {
        let (archive, lookups, headers) = (self.archive.clone(), self.lookups.clone(), self.headers.clone());
        Arc::new(Self {
            archive,
            federated,
            lookups,
            headers,
            caller: Some(caller.clone()),
            is_only_deidentified: self.is_only_deidentified,
            credential: None,
            algorithm_job: None,
            claimed_user: String::new(),
        })
    }

    /// The signed-in caller's name, or else the one that the request asserts.
    pub fn user(&self, asserted: String) -> String {
        self.caller.as_ref().map_or(asserted, |caller| caller.user.clone())
    }

    pub(super) fn moving_sites(&self) -> impl Iterator<Item = String> + use<> {
        self.federated.moving_sites(self.caller.as_ref()).into_iter().map(|it| it.to_string())
    }

    pub(super) fn may_see(&self, own: &StudyRecord) -> bool {
        self.archive.catalogue().moved_to(&own.site).is_none()
            && self.caller.as_ref().is_none_or(|caller| caller.may_see(&own.site))
    }

    /// The own study with this UID, unless it belongs to another site than the caller's.
    pub(super) fn own_study(&self, uid: &str) -> Result<Option<StudyRecord>, CatalogueError> {
        Ok(catalogue::study(self.view(), uid)?.filter(|own| self.may_see(own)))
    }

    /// Whether some of this archive's studies may be hidden from the caller.
    pub(super) fn is_restricted(&self) -> bool {
        (self.caller.is_some() && self.archive.config().site.len() > 1) || self.archive.catalogue().has_moved_sites()
    }

    pub(super) async fn record(&self, action: Action, about: Concerning, detail: Message) -> Result<(), AccessError> {
        self.record_as("", action, about, detail).await
    }

    /// `user` counts only where nobody signs in.
    async fn record_as(
        &self,
        user: &str,
        action: Action,
        about: Concerning,
        detail: Message,
    ) -> Result<(), AccessError> {
        let federated = self.recorder(user);
        federated.log(action, about, detail).await.map_err(|error| AccessError::Internal(format!("{error:#}")))
    }

    /// The handle that writes audit records in the user's name.
    pub(super) fn recorder(&self, user: &str) -> Arc<dyn Federated> {
        let (user, mut federated) = (if user.is_empty() { &self.claimed_user } else { user }, self.federated.clone());
        if self.caller.is_none() && !user.is_empty() {
            let site = self.archive.config().default_site().id.clone();
            federated = federated.for_caller(&Caller::operator(site, user, Role::Service));
        }
        federated
    }

    /// Adds a refusal to the audit trail, which never waits.
    pub fn record_refusal(&self, about: Concerning, reason: impl ToString) {
        self.log_refusal(about, reason.to_string().into());
    }

    pub fn log_refusal(&self, about: Concerning, reason: Message) {
        if let Some(Err(error)) = self.record(Action::AccessRefused, about, reason).now_or_never() {
            tracing::error!(%error, "failed to write a refusal to the audit log");
        }
    }

    /// [`Self::recheck`], with a refusal added to the audit trail.
    pub fn recheck_audited(&self, proof: &StudyAccess) -> Result<(), CopyUnavailable> {
        self.recheck(proof)
            .inspect_err(|why| self.log_refusal(proof.concerning(), Message::of(&AccessError::CopyClosed(why.clone()))))
    }

    pub fn archive(&self) -> &Arc<Archive> {
        &self.archive
    }

    /// Looks up a patient's studies at all sites.
    pub async fn history(&self, call: HistoryCall) -> anyhow::Result<HistoryDone> {
        self.federated.history(call).await
    }

    /// The checks of the clinician for whom a program looks up a patient. An error is a text for the user.
    pub(super) async fn of_clinician(&self, patient: &str, name: &str) -> Result<Option<Arc<Self>>, String> {
        let clinician = self.federated.clinician_for(patient, name).await.map_err(|error| format!("{error:#}"))?;
        Ok(clinician.map(|it| self.for_caller(&it)))
    }

    pub async fn status(&self) -> anyhow::Result<StatusDone> {
        self.federated.status().await
    }

    pub(super) fn view(&self) -> &dyn View {
        self.archive.catalogue().view()
    }

    /// Runs work that reads the disk on a blocking thread.
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, AccessError> + Send + 'static,
    ) -> Result<T, AccessError> {
        let access = self.clone();
        let done = spawn_blocking(move || work(&access)).await;
        done.map_err(|error| AccessError::Internal(error.to_string()))?
    }
}
