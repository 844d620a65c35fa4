//! What access checks ask of the features that assign a study to a reader.

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::{AssignmentId, ConsultationId};

use super::Validity;
use crate::catalogue::copies::CopyId;
use crate::{Caller, Result};

/// Peer reviews.
pub(crate) trait ReviewAssignments: Send + Sync {
    /// At the holder: when the assignment ends, if it backs the request.
    fn backs_until(
        &self,
        validity: &Validity,
        id: &AssignmentId,
        request: &RetrievalRequest,
    ) -> Result<Option<UnixMillis>>;
    fn lasts(&self, id: &AssignmentId) -> Result<bool>;
}

/// Consultations and referrals.
pub(crate) trait CaseAssignments: Send + Sync {
    /// At the holder: what the case says, if it backs the request.
    fn claim(&self, validity: &Validity, id: &ConsultationId, request: &RetrievalRequest) -> Result<Option<CaseClaim>>;
    /// The cases that are assigned to a user, or that they may still read.
    fn cases_of(&self, site: &SiteId, user: &str) -> Vec<ConsultationId>;
    /// Whether the caller may still see a copy. `with_earlier` admits earlier versions of a study that has grown.
    fn opens_copy(
        &self,
        id: &ConsultationId,
        caller: &Caller,
        copy: &CopyId,
        now: UnixMillis,
        with_earlier: bool,
    ) -> Result<bool>;
    /// The same for a third hospital's prior. `study` is the hash of its UID.
    fn opens_prior(&self, id: &ConsultationId, caller: &Caller, holder: &SiteId, study: &[u8; 32]) -> bool;
    /// Whether the case is an emergency or has a critical finding.
    fn is_emergency(&self, id: &ConsultationId, now: UnixMillis) -> Result<bool>;
    /// Whether the case lists more images than the copy has.
    fn has_outgrown(&self, id: &ConsultationId, copy: &CopyId) -> Result<bool>;
    /// Whether an open case says that the holder's PACS did not send all of a study.
    fn lists_as_incomplete(&self, study: &str, holder: &SiteId) -> bool;
}

/// What the holder's own record of a consultation says.
#[derive(Clone, Copy, Debug)]
pub struct CaseClaim {
    /// The patient agreed to it on a signed form.
    pub has_signed_form: bool,
    pub is_emergency: bool,
    /// A clinician has confirmed the patient of a study whose identity is under review.
    pub is_patient_confirmed: bool,
}
