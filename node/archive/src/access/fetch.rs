//! Opens a study, fetching it first if necessary.
//!
//! A viewer sends dozens of requests for a study at once. One of them fetches under the study's lock; the others wait
//! until the copy can be previewed, or for the lock if they need all of it.

use std::sync::Arc;

use tessera_api::transfers::{FetchCall, FetchDone};
use tessera_site::catalogue;
use tessera_site::catalogue::copies::Closed;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::internal::{LookKind, Opened};
use tessera_site::text::Message;

use super::patient_match::lists_copy;
use super::presence::{Extent, Presence};
use super::{Access, AccessError, CopyUnavailable, RequestContext, StudyAccess};

/// Copies of one study that a request tries. There is rarely more than one.
const LEASE_ATTEMPTS: usize = 4;

impl Access {
    /// Returns the proof that a study is complete here and may be shown. If it is not, and the request states patient,
    /// purpose and user, fetches it. That includes a closed or expired copy, on which the holder then decides again.
    /// An own study whose images are in the PACS is retrieved from there.
    pub async fn open(self: &Arc<Self>, study: &str, context: &RequestContext) -> Result<StudyAccess, AccessError> {
        self.open_pinned(study, context, Extent::Complete, LookKind::View).await
    }

    /// Like [`Self::open`], but returns as soon as the holder has allowed the study. The proof may then be of an
    /// [incomplete](StudyAccess::incomplete) copy.
    pub async fn open_preview(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        self.open_pinned(study, context, Extent::Preview, LookKind::View).await
    }

    /// Like [`Self::open_listing`], for a copy that may be incomplete.
    pub async fn open_preview_listing(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        let proof = self.find_leased(study, context, Extent::Preview, LookKind::View).await?;
        self.viewed(proof, context).await
    }

    async fn open_pinned(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
        extent: Extent,
        kind: LookKind,
    ) -> Result<StudyAccess, AccessError> {
        let mut proof = self.find_leased(study, context, extent, kind).await?;
        if self.pin(&proof).await? {
            proof = self.find_leased(study, context, extent, kind).await?;
        }
        self.viewed(proof, context).await
    }

    async fn viewed(
        self: &Arc<Self>,
        proof: StudyAccess,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        self.record_as(&context.user, Action::View, proof.concerning(), "".into()).await?;
        Ok(proof)
    }

    /// Finds or fetches a study, and audits a refusal. A holder that refuses a lease closes that copy, so the search
    /// starts again.
    async fn find_leased(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
        extent: Extent,
        kind: LookKind,
    ) -> Result<StudyAccess, AccessError> {
        let find = async {
            for _ in 0..LEASE_ATTEMPTS {
                let proof = match extent {
                    Extent::Complete => self.find_or_fetch(study, context).await?,
                    Extent::Preview => self.find_or_fetch_preview(study, context).await?,
                };
                if self.lease(&proof, &context.user, kind).await? == Opened::Yes {
                    return Ok(proof);
                }
            }
            Err(AccessError::CopyClosed(CopyUnavailable::Closed(Closed::Restricted)))
        };
        Box::pin(find).await.inspect_err(|error| self.refused(study, context, error))
    }

    /// Only a working copy needs a lease.
    async fn lease(&self, proof: &StudyAccess, user: &str, kind: LookKind) -> Result<Opened, AccessError> {
        let Some(copy) = proof.copy() else { return Ok(Opened::Yes) };
        let user = if user.is_empty() { &self.claimed_user } else { user };
        let opened = self.federated.open_leased(copy, proof.purpose(), user, kind).await;
        opened.map_err(|error| AccessError::CopyClosed(CopyUnavailable::Unverifiable(format!("{error:#}"))))
    }

    /// Whether a viewer can open the study now, complete or not. It neither fetches nor audits.
    pub async fn is_viewable(self: &Arc<Self>, study: &str, context: &RequestContext) -> Result<bool, AccessError> {
        match self.presence_of(study, context, Extent::Preview).await {
            Err(AccessError::OtherPatient) => Ok(false),
            presence => Ok(matches!(presence?, Presence::Open(_))),
        }
    }

    /// Like [`Self::open`], for a device or a disc. Neither can show that the study was deleted in its PACS.
    pub async fn open_to_send(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        let proof = self.open_pinned(study, context, Extent::Complete, LookKind::Export).await?;
        if self.is_deleted_in_pacs(&proof)? {
            let why =
                "the study was deleted in the PACS and may be another patient's, so it can be viewed but not sent";
            return Err(AccessError::ExportRefused(tessera_api::Error::refused(why)));
        }
        Ok(proof)
    }

    /// Opens a study to list its series, for which its images can stay in the PACS.
    pub async fn open_listing(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        let proof = self.find_leased(study, context, Extent::Complete, LookKind::View).await?;
        self.viewed(proof, context).await
    }

    /// Opens a study to read its reports, and never fetches. `None` if the study cannot be shown, or if the request names a patient
    /// whose history has a newer revision than the copy here.
    pub async fn open_current(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<Option<StudyAccess>, AccessError> {
        let extent = if self.federated.is_running(study) { Extent::Preview } else { Extent::Complete };
        let proof = match self.presence_of(study, context, extent).await {
            Ok(Presence::Open(proof)) => self.outline(proof).await?,
            // With a patient, the holder is asked next.
            Ok(Presence::Closed(why)) if context.patient.is_empty() => {
                self.refused(study, context, &AccessError::CopyClosed(why));
                return Ok(None);
            }
            Ok(_) | Err(AccessError::OtherPatient) => return Ok(None),
            Err(error) => return Err(error).inspect_err(|it| self.refused(study, context, it)),
        };
        if let Some(copy) = proof.copy().filter(|_| !context.patient.is_empty())
            && let Ok(history) = self.history_with_timeout(context.patient.clone(), context.user.clone()).await
            && lists_copy(history.studies.iter().filter(|it| it.revision > copy.id.revision), &copy.id)
        {
            return Ok(None);
        }
        if self.lease(&proof, &context.user, LookKind::Report).await? == Opened::No {
            self.refused(study, context, &AccessError::CopyClosed(CopyUnavailable::Closed(Closed::Restricted)));
            return Ok(None);
        }
        self.record_as(&context.user, Action::ReportRead, proof.concerning(), "".into()).await.map(|()| Some(proof))
    }

    /// A gateway calls this before it sends a study's objects as files.
    pub async fn record_export(&self, proof: &StudyAccess) -> Result<(), AccessError> {
        self.federated.admit_export(proof.study_uid()).await.map_err(AccessError::ExportRefused)?;
        if self.lease(proof, "", LookKind::Export).await? == Opened::No {
            return Err(AccessError::CopyClosed(CopyUnavailable::Closed(Closed::Restricted)));
        }
        self.record(Action::Export, proof.concerning(), "DICOM objects".into()).await
    }

    /// Audits an error that withholds what is here. A fetch audits its own failure.
    fn refused(&self, study: &str, context: &RequestContext, error: &AccessError) {
        use AccessError as E;
        let is_refusal = match error {
            E::CopyClosed(_) | E::ClosedAfterFetch(_) | E::OtherPatient | E::UidCollision | E::PatientUnverified(_) => {
                true
            }
            // Another of the node's sites may hold it.
            E::NotHeld => matches!(catalogue::study(self.view(), study), Ok(Some(_))),
            _ => false,
        };
        if is_refusal {
            let about = Concerning::Requested { study: study.to_owned(), patient: context.patient.clone() };
            self.for_claimed_user(&context.user).log_refusal(about, Message::of(&error));
        }
    }

    async fn find_or_fetch_preview(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        if let Presence::Open(proof) = self.presence_of(study, context, Extent::Preview).await? {
            let arrival = proof.incomplete().and_then(|copy| self.archive.arrivals().of(&copy.id));
            arrival.inspect(|arrival| arrival.hurry());
            return Ok(proof);
        }
        let purpose = context.parsed_purpose()?;
        let preview = async {
            self.federated.viewable(study, purpose).await;
            match self.presence_of(study, context, Extent::Preview).await {
                Ok(Presence::Open(proof)) => Some(proof),
                _ => None,
            }
        };
        tokio::select! {
            complete = self.find_or_fetch(study, context) => complete,
            Some(proof) = preview => Ok(proof),
        }
    }

    /// Starts an interrupted transfer again, and returns once it runs or has failed. Only a refusal is an error.
    pub(super) async fn resume(self: &Arc<Self>, study: &str, context: &RequestContext) -> Result<(), AccessError> {
        let purpose = context.parsed_purpose()?;
        tokio::select! {
            fetched = self.fetch(study, context, false) => match fetched {
                Err(AccessError::FetchFailed(_)) => Ok(()),
                fetched => fetched.map(drop),
            },
            () = self.federated.viewable(study, purpose) => Ok(()),
        }
    }

    async fn find_or_fetch(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        if let Presence::Open(proof) = self.presence(study, context).await? {
            return Ok(proof);
        }
        if !context.can_fetch() {
            return self.open_after_running_fetch(study, context).await;
        }
        self.fetch(study, context, false).await?;
        match self.presence(study, context).await? {
            Presence::Open(proof) => Ok(proof),
            Presence::Closed(reason) => Err(AccessError::ClosedAfterFetch(reason)),
            Presence::Absent => Err(AccessError::MissingAfterFetch),
        }
    }

    /// A viewer states no context, and its requests can arrive while the console's fetch is still running.
    async fn open_after_running_fetch(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        let hurry = async {
            self.federated.viewable(study, None).await;
            std::future::pending().await
        };
        let _guard = tokio::select! {
            biased;
            guard = self.archive.catalogue().lock_study(study) => guard,
            never = hurry => never,
        };
        if let Presence::Open(proof) = self.presence(study, context).await? {
            return Ok(proof);
        }
        Err(match self.presence_of(study, context, Extent::Preview).await? {
            Presence::Open(_) | Presence::Closed(CopyUnavailable::Closed(Closed::Incomplete)) => {
                AccessError::Incomplete
            }
            Presence::Closed(reason) => AccessError::CopyClosed(reason),
            Presence::Absent => AccessError::NotHeld,
        })
    }

    /// Fetches a study, or returns `None` if it is complete and can be shown. With `refresh` it fetches in any case, to get
    /// what the holder has added since.
    pub async fn fetch(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
        refresh: bool,
    ) -> Result<Option<FetchDone>, AccessError> {
        let guard = self.federated.lock_for_reader(self.archive.catalogue(), study, context).await;
        let has_outdated_copy = refresh
            || match self.presence(study, context).await {
                Ok(Presence::Open(_)) => return Ok(None),
                Ok(Presence::Absent) => false,
                // No record lists the old copy of a study that its holder has since concealed, so the holder decides.
                Ok(Presence::Closed(_)) | Err(AccessError::OtherPatient) => true,
                Err(error) => return Err(error),
            };
        let call = FetchCall {
            study: study.to_owned(),
            id: context.patient.clone(),
            purpose: context.purpose.clone(),
            user: context.user.clone(),
            holder: context.holder.clone(),
            to: None,
        };
        // The new copy may be of a record that cached lookups do not have, and is previewed before the fetch ends.
        let forget_lookups = || has_outdated_copy.then(|| self.lookups.forget(study));
        forget_lookups();
        let done = self.federated.fetch(call, guard).await.map_err(fetch_error)?;
        forget_lookups();
        Ok(Some(done))
    }
}

fn fetch_error(error: tessera_api::Error) -> AccessError {
    match error.refusal {
        Some(refused) => AccessError::HolderRefused(*refused),
        None => AccessError::FetchFailed(error),
    }
}
