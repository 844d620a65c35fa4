//! Fetches a study that its holder has named to one user, in a break-glass case or an assignment. No patient
//! is looked up, and only that user sees the copy.

use tessera_federation::ConsultationId;
use tessera_federation::retrieve::Intent;
use tessera_federation::retrieve::wire::v1::{BreakGlass, Confirmation, REASON_BYTES_MAX, StudyRef};
use tessera_federation::wire::v2::AssignmentTerms;
use tessera_policy::{Purpose, UserAssertion};

use super::download::{Download, Entitlement, Fetching};
use super::grounds::{in_assignment, in_case, in_consultation};
use super::{Fetched, Retrieval};
use crate::catalogue::StudyGuard;
use crate::features::emergencies::{BreakGlassError, Case};
use crate::features::validity::Limit;
use crate::ports::{OnProgress, Priority};
use crate::{Caller, Result, SiteError};

/// As much of a break-glass reason as a retrieval request holds. The holder has all of it in the case.
fn wire_reason(reason: &str) -> String {
    reason.char_indices().take_while(|(at, c)| at + c.len_utf8() <= REASON_BYTES_MAX).map(|(_, c)| c).collect()
}

impl Retrieval {
    /// Fetches the locked study, which the holder has offered in an active case of the caller's.
    pub(crate) async fn fetch_in_emergency(
        &self,
        caller: &Caller,
        case: &Case,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        let offered = case.offered().iter().find(|offered| offered.study.study_uid.as_str() == lock.uid());
        let study = &offered.ok_or(BreakGlassError::StudyNotOffered)?.study;
        let confirmation = match &case.emergency.confirmation {
            tessera_policy::Confirmation::SecondFactor => Confirmation::SecondFactor,
            tessera_policy::Confirmation::SecondPerson(user) => {
                // The holder decides by its record of the case, which has only the second person's name.
                Confirmation::SecondPerson(UserAssertion::new(
                    case.user.site().clone(),
                    user.clone(),
                    case.user.role(),
                    None,
                ))
            }
        };
        let break_glass = Some(BreakGlass { reason: wire_reason(case.emergency.reason.reveal()), confirmation });
        let (user, basis) = (case.user.clone(), in_case(case.id()));
        let intent = Intent { user, basis, break_glass, ..self.intent(caller, study, Purpose::Emergency)? };
        self.download_offered(caller, &intent, Entitlement::Emergency(case), &Fetching::by_reader(progress, lock)).await
    }

    /// Fetches the locked study of an open assignment to the caller.
    pub(crate) async fn fetch_for_review(
        &self,
        caller: &Caller,
        terms: &AssignmentTerms,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        if lock.uid() != terms.study.study_uid.as_str() {
            return Err(SiteError::inconsistent("a fetch holds the lock of another study"));
        }
        let intent =
            Intent { basis: in_assignment(terms.id), ..self.intent(caller, &terms.study, Purpose::QualityReview)? };
        let entitlement = Entitlement::Assigned(Limit::Assignment(terms.id));
        self.download_offered(caller, &intent, entitlement, &Fetching::by_reader(progress, lock)).await
    }

    /// Fetches the locked study of a consultation that is assigned to the caller.
    pub(crate) async fn fetch_for_case(
        &self,
        caller: &Caller,
        case: ConsultationId,
        study: &StudyRef,
        priority: Priority,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        if lock.uid() != study.study_uid.as_str() {
            return Err(SiteError::inconsistent("a fetch holds the lock of another study"));
        }
        let intent = Intent { basis: in_consultation(case), ..self.intent(caller, study, Purpose::Consultation)? };
        let entitlement = Entitlement::Assigned(Limit::Consultation(case));
        self.download_offered(caller, &intent, entitlement, &Fetching { priority, progress, lock }).await
    }

    async fn download_offered(
        &self,
        caller: &Caller,
        intent: &Intent,
        entitlement: Entitlement<'_>,
        how: &Fetching<'_>,
    ) -> Result<Fetched> {
        Download { retrieval: self, caller, intent, denials: &[], entitlement, how }.study().await
    }
}
