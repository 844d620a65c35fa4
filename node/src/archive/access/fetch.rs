//! Opens a study, fetching it first if necessary.
//!
//! A viewer sends dozens of requests for a study at once. One of them fetches under the study's lock; the others wait
//! for the lock and then find the copy.

use std::sync::Arc;

use tessera_site::features::audit::Action;

use super::patient_match::lists_copy;
use super::presence::Presence;
use super::{Access, AccessError, HolderRefused, RequestContext, StudyAccess};
use crate::control::wire::{FetchCall, FetchDone};

impl Access {
    /// Returns the proof that a study is complete here and may be shown. If it is not, and the request states patient,
    /// purpose and user, fetches it. That includes a closed or expired copy, on which the holder then decides again.
    /// An own study whose images are in the PACS is retrieved from there.
    pub async fn open(self: &Arc<Self>, study: &str, context: &RequestContext) -> Result<StudyAccess, AccessError> {
        let mut proof = self.find_or_fetch(study, context).await?;
        if self.pin(&proof).await? {
            proof = self.find_or_fetch(study, context).await?;
        }
        self.record(Action::View, proof.concerning(), String::new()).await.map(|()| proof)
    }

    /// Opens a study to list its series, for which its images can stay in the PACS.
    pub async fn open_listing(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<StudyAccess, AccessError> {
        let proof = self.find_or_fetch(study, context).await?;
        self.record(Action::View, proof.concerning(), String::new()).await.map(|()| proof)
    }

    /// Opens a study to read its reports, and never fetches. `None` if the study cannot be shown, or if the request names a patient
    /// whose history has a newer revision than the copy here.
    pub async fn open_current(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<Option<StudyAccess>, AccessError> {
        let proof = match self.presence(study, context).await {
            Ok(Presence::Open(proof)) => proof,
            Ok(_) | Err(AccessError::OtherPatient) => return Ok(None),
            Err(error) => return Err(error),
        };
        if let Some(copy) = proof.copy().filter(|_| !context.patient.is_empty())
            && let Ok(history) = self.history_with_timeout(context.patient.clone(), context.user.clone()).await
            && lists_copy(history.studies.iter().filter(|it| it.revision > copy.id.revision), &copy.id)
        {
            return Ok(None);
        }
        self.record(Action::ReportRead, proof.concerning(), String::new()).await.map(|()| Some(proof))
    }

    /// A gateway calls this before it sends a study's objects as files.
    pub async fn record_export(&self, proof: &StudyAccess) -> Result<(), AccessError> {
        self.record(Action::Export, proof.concerning(), "DICOM objects".into()).await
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
        let _guard = self.archive.catalogue().lock_study(study).await;
        match self.presence(study, context).await? {
            Presence::Open(proof) => Ok(proof),
            Presence::Closed(reason) => Err(AccessError::CopyClosed(reason)),
            Presence::Absent => Err(AccessError::NotHeld),
        }
    }

    /// Fetches a study, or returns `None` if it can already be shown. With `refresh` it fetches in any case, to get
    /// what the holder has added since.
    pub async fn fetch(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
        refresh: bool,
    ) -> Result<Option<FetchDone>, AccessError> {
        let guard = self.archive.catalogue().lock_study(study).await;
        let has_outdated_copy = refresh
            || match self.presence(study, context).await {
                Ok(Presence::Open(_)) => return Ok(None),
                Ok(Presence::Absent) => false,
                // No record lists the old copy of a study that its holder has since concealed, so the holder decides.
                Ok(Presence::Closed(_)) | Err(AccessError::OtherPatient) => true,
                Err(error) => return Err(error),
            };
        let _slot = self.fetch_slots.acquire().await.map_err(|closed| AccessError::Internal(closed.to_string()))?;
        let call = FetchCall {
            study: study.to_owned(),
            id: context.patient.clone(),
            purpose: context.purpose.clone(),
            user: context.user.clone(),
            holder: context.holder.clone(),
            to: None,
        };
        let done = self.federated.fetch(call, &guard).await.map_err(fetch_error)?;
        if has_outdated_copy {
            // The new copy may be of a record that cached lookups do not have.
            self.lookups.forget(study);
        }
        Ok(Some(done))
    }
}

fn fetch_error(error: anyhow::Error) -> AccessError {
    error.downcast::<HolderRefused>().map_or_else(AccessError::FetchFailed, AccessError::HolderRefused)
}
