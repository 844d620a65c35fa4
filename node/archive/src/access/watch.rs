//! The state of a study for a page that shows it. Asking neither fetches nor audits.

use std::sync::Arc;

use serde::Serialize;
use tessera_base::time::rfc3339;
use tessera_site::catalogue::copies::{self, Closed};
use tessera_site::features::recalls::Cause;

use super::presence::{Extent, Presence};
use super::{Access, AccessError, CopyUnavailable, RequestContext, StudyAccess};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ArrivalState {
    Complete,
    Arriving,
    Interrupted,
    Closed,
    Absent,
}

/// How much of a study is here. The counts are 0 unless it is arriving or interrupted.
#[derive(Serialize)]
pub struct ArrivalStatus {
    state: ArrivalState,
    objects_here: u32,
    objects_total: u32,
    /// Its holder's PACS did not send every image.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    lacks_images: bool,
    /// Its PACS has deleted it, perhaps as another patient's.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    deleted_in_pacs: bool,
    /// Images were added since the request's stamp.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    outgrown: bool,
    /// The copy was opened without its holder's decision. This is the time of the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    unconfirmed_since: Option<String>,
    /// Why it is closed.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'static str>,
    /// Identifies what is shown now.
    #[serde(skip_serializing_if = "Option::is_none")]
    stamp: Option<String>,
}

impl ArrivalStatus {
    fn of(state: ArrivalState) -> Self {
        Self {
            state,
            objects_here: 0,
            objects_total: 0,
            lacks_images: false,
            deleted_in_pacs: false,
            outgrown: false,
            unconfirmed_since: None,
            reason: None,
            stamp: None,
        }
    }

    fn closed(why: Closed) -> Self {
        let reason = match why {
            Closed::Revoked(_) | Closed::Denied(_) => "revoked",
            Closed::Expired | Closed::ClockSetBack | Closed::NewYear => "expired",
            why => Cause::from(why).into(),
        };
        Self { reason: Some(reason), ..Self::of(ArrivalState::Closed) }
    }

    /// Whether the study is incomplete, and some of it can be viewed.
    pub fn is_partly_here(&self) -> bool {
        self.objects_here > 0
    }
}

impl Access {
    pub async fn arrival_status(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
    ) -> Result<ArrivalStatus, AccessError> {
        let proof = match self.presence_of(study, context, Extent::Preview).await? {
            Presence::Open(proof) => proof,
            Presence::Closed(CopyUnavailable::Closed(why)) => return Ok(ArrivalStatus::closed(why)),
            Presence::Closed(_) => return Ok(ArrivalStatus::of(ArrivalState::Closed)),
            Presence::Absent => return Ok(ArrivalStatus::of(ArrivalState::Absent)),
        };
        self.arrival_of(proof).await
    }

    /// The same for a study that is open. Call it before reading the study.
    pub async fn arrival_of(self: &Arc<Self>, proof: StudyAccess) -> Result<ArrivalStatus, AccessError> {
        let is_running = self.federated.is_running(proof.study_uid());
        let state = if is_running { ArrivalState::Arriving } else { ArrivalState::Interrupted };
        let describe = move |access: &Self| {
            let (stamp, lacks_images) = (access.stamp(&proof)?, access.lacks_images(&proof)?);
            let deleted_in_pacs = access.is_deleted_in_pacs(&proof)?;
            let unconfirmed_since = proof.copy().and_then(|copy| access.federated.unconfirmed_since(copy));
            let unconfirmed_since = unconfirmed_since.map(|time| rfc3339(time.0));
            let complete = ArrivalStatus {
                stamp,
                lacks_images,
                deleted_in_pacs,
                unconfirmed_since,
                ..ArrivalStatus::of(ArrivalState::Complete)
            };
            let Some(copy) = proof.incomplete() else { return Ok(complete) };
            let objects_here = copies::received(access.view(), &copy.id)?;
            Ok(ArrivalStatus { state, objects_here, objects_total: copy.study.objects, ..complete })
        };
        self.blocking(describe).await
    }

    /// Like [`Self::arrival_status`], but the study is closed exactly if what had this stamp is. A corrected study may
    /// be open under the same UID, and reports may be open without their images.
    pub async fn watch(
        self: &Arc<Self>,
        study: &str,
        context: &RequestContext,
        stamp: &str,
    ) -> Result<ArrivalStatus, AccessError> {
        let (status, study, stamp) = (self.arrival_status(study, context).await, study.to_owned(), stamp.to_owned());
        let check = move |access: &Self| {
            let failed = |error: anyhow::Error| AccessError::Internal(format!("{error:#}"));
            let why = access.federated.why_outdated(&study, &stamp).map_err(failed)?;
            Ok((why, why.is_none() && access.federated.is_outgrown(&study, &stamp).map_err(failed)?))
        };
        let (why, outgrown) = self.blocking(check).await?;
        match (why, status) {
            (Some(why), _) => Ok(ArrivalStatus::closed(why)),
            (None, Ok(ArrivalStatus { state: ArrivalState::Closed, .. }) | Err(AccessError::AmbiguousStudy)) => {
                Ok(ArrivalStatus::of(ArrivalState::Absent))
            }
            (None, status) => status.map(|it| ArrivalStatus { outgrown, ..it }),
        }
    }
}
