//! The interface through which the access checks reach the rest of the federation.

use std::sync::Arc;

use futures::future::BoxFuture;
use tessera_api::history::{HistoryCall, HistoryDone};
use tessera_api::status::StatusDone;
use tessera_api::transfers::{FetchCall, FetchDone};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Purpose;
use tessera_site::Caller;
use tessera_site::catalogue::copies::{Authorisation, Closed, CopyRecord};
use tessera_site::catalogue::{Catalogue, LocalPatient, StudyGuard, StudyRecord};
use tessera_site::features::audit::{Action, Concerning, PendingChange};
use tessera_site::features::deidentified::DeidentifiedCopy;
use tessera_site::features::identity::Particulars;
use tessera_site::features::validity::OnScreen;
use tessera_site::internal::{LookKind, Opened};
use tessera_site::text::Message;

use super::RequestContext;

/// Waits until an audit record is durable.
pub type Unsynced = BoxFuture<'static, anyhow::Result<()>>;

/// What the gateways need from this node as a member of the federation. The synchronous methods block for the disk.
pub trait Federated: Send + Sync + 'static {
    /// Looks up a patient's studies at all sites in the local replica.
    fn history(&self, call: HistoryCall) -> BoxFuture<'_, anyhow::Result<HistoryDone>>;
    /// The clinician for whom the caller searches, if it is a program and the patient has an open encounter.
    fn clinician_for<'a>(&'a self, _patient: &'a str, _name: &'a str) -> BoxFuture<'a, anyhow::Result<Option<Caller>>> {
        Box::pin(std::future::ready(Ok(None)))
    }
    /// Fetches another site's study into this archive. `guard` is the lock on that study. A refusal by the holder is
    /// a [`HolderRefused`](super::HolderRefused); any other error is a failure of this node, the holder's node or the network.
    /// Once polled, the transfer goes on even if the future is dropped.
    fn fetch(&self, call: FetchCall, guard: StudyGuard) -> BoxFuture<'_, tessera_api::Result<FetchDone>>;
    /// Takes a study's lock for [`Self::fetch`], or a guard with which that joins a running transfer.
    fn lock_for_reader<'a>(
        &'a self,
        catalogue: &'a Catalogue,
        study: &'a str,
        _context: &'a RequestContext,
    ) -> BoxFuture<'a, StudyGuard> {
        Box::pin(catalogue.lock_study(study))
    }
    /// Hurries the study's transfer, and resolves once its copy can be previewed.
    fn viewable<'a>(&'a self, _study: &'a str, _purpose: Option<Purpose>) -> BoxFuture<'a, ()> {
        Box::pin(std::future::pending())
    }
    /// Whether a transfer of the study is running.
    fn is_running(&self, _study: &str) -> bool {
        false
    }
    /// Like [`Self::copy_closed`], but an incomplete copy may be open.
    fn preview_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        self.copy_closed(copy, purpose)
    }
    /// Returns why a copy must not be shown now, or `None` if it may. Without a `purpose`, any purpose counts. Reads
    /// only the local replica.
    fn copy_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>>;
    /// Lets a copy's holder decide again if the user's lease has ended, and tells it of the look. `user` counts only
    /// where nobody signs in.
    #[doc(hidden)]
    fn open_leased<'a>(
        &'a self,
        _copy: &'a CopyRecord,
        _purpose: Option<Purpose>,
        _user: &'a str,
        _kind: LookKind,
    ) -> BoxFuture<'a, anyhow::Result<Opened>> {
        Box::pin(std::future::ready(Ok(Opened::Yes)))
    }
    /// Since when the holder has not confirmed the caller's access to a copy that they have open.
    #[doc(hidden)]
    fn unconfirmed_since(&self, _copy: &CopyRecord) -> Option<UnixMillis> {
        None
    }
    /// The de-identified copy with this UID at the caller's site, if there is one, or why it must not be shown.
    fn deidentified(&self, _study: &str) -> anyhow::Result<Option<Result<DeidentifiedCopy, Closed>>> {
        Ok(None)
    }

    /// The de-identified studies that were delivered to the caller's projects.
    fn research_studies(&self) -> anyhow::Result<Vec<StudyRecord>> {
        Ok(Vec::new())
    }

    /// The sex and age of an own study's patient.
    fn particulars(&self, own: &StudyRecord) -> Particulars {
        Particulars::in_images(&own.description)
    }

    /// Why an own study that was opened as this patient's must no longer be sent.
    fn own_closed(&self, _study: &str, _patient: &LocalPatient) -> anyhow::Result<Option<Closed>> {
        Ok(None)
    }

    /// Identifies what a page is given of a study, for [`Self::why_outdated`].
    fn stamp(&self, _study: &str, _given: OnScreen<'_>) -> anyhow::Result<Option<String>> {
        Ok(None)
    }

    /// Whether a copy's authorisation is that of another site of this node than the caller's.
    fn is_siblings(&self, _copy: &CopyRecord, _authorisation: &Authorisation) -> bool {
        false
    }

    /// Whether the holder's PACS did not send all of a copy's study.
    fn lacks_images(&self, _study: &str, _copy: &CopyRecord) -> bool {
        false
    }

    /// Why the page with this stamp must stop showing the study.
    fn why_outdated(&self, _study: &str, _stamp: &str) -> anyhow::Result<Option<Closed>> {
        Ok(None)
    }

    /// Whether images were added that the page with this stamp lacks.
    fn is_outgrown(&self, _study: &str, _stamp: &str) -> anyhow::Result<bool> {
        Ok(false)
    }

    /// Notes that the caller was sent an image of an own study, or of a holder's.
    fn note_image_sent(&self, _study: &str, _holder: Option<&SiteId>) -> anyhow::Result<()> {
        Ok(())
    }

    /// The copies for which [`Self::are_one_patients`] can hold with this one. `None` if that may be any.
    fn related_copies(&self, _copy: &CopyRecord) -> Option<Vec<CopyRecord>> {
        None
    }

    /// Whether two copies were fetched for the same patient, judging by the keys stored with them.
    fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> bool;
    /// Whether a copy may have been fetched for the patient of one of this site's studies.
    fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> bool;
    /// Whether one of this site's studies is the patient's, judging only by locally known identifiers. It contacts no
    /// other node and looks up no records.
    fn is_known_as(&self, own: &StudyRecord, patient: &str) -> bool;
    /// The same for a caller who has signed in: the user names in calls are then ignored.
    fn for_caller(self: Arc<Self>, caller: &Caller) -> Arc<dyn Federated>;
    /// The same for a DICOM device, which may see fewer working copies than any user and cannot fetch.
    fn for_device(self: Arc<Self>, device: &Caller) -> Arc<dyn Federated> {
        self.for_caller(device)
    }
    /// Adds an access to the audit trail. After an error the access must be refused.
    fn record(&self, action: Action, about: Concerning, detail: String) -> BoxFuture<'_, anyhow::Result<()>>;
    /// The same with a code.
    fn log(&self, action: Action, about: Concerning, detail: Message) -> BoxFuture<'_, anyhow::Result<()>> {
        self.record(action, about, detail.into())
    }
    /// The same in two steps: the result is the wait for the disk, before whose success nothing may be disclosed.
    fn log_ahead(&self, action: Action, about: Concerning, detail: Message) -> BoxFuture<'_, anyhow::Result<Unsynced>> {
        let logged = self.log(action, about, detail);
        Box::pin(async { logged.await.map(|()| Box::pin(std::future::ready(Ok(()))) as Unsynced) })
    }
    /// Writes the pending audit record of an upload, if there is a trail. After an error nothing may be stored.
    fn begin_import(
        &self,
        _about: Concerning,
        _what: Message,
    ) -> BoxFuture<'_, tessera_site::Result<Option<PendingChange>>> {
        Box::pin(std::future::ready(Ok(None)))
    }
    /// Refuses a study's export if it is part of a bulk export that lacks approval.
    fn admit_export<'a>(&'a self, _study: &'a str) -> BoxFuture<'a, tessera_api::Result<()>> {
        Box::pin(std::future::ready(Ok(())))
    }
    /// Says which of the caller's sites are moving, so that their studies are not all here.
    fn moving_sites(&self, _caller: Option<&Caller>) -> Vec<Message> {
        Vec::new()
    }
    /// A site's name in the directory.
    fn listed_name(&self, _site: &SiteId) -> Option<String> {
        None
    }
    /// A site's legal name.
    fn site_name(&self, site: &SiteId) -> String {
        site.to_string()
    }
    /// Reports this node's status.
    fn status(&self) -> BoxFuture<'_, anyhow::Result<StatusDone>>;
}
