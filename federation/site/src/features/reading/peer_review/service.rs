//! The operations on an assignment, and the messages about it from the other site.

use std::sync::{Arc, Mutex};

use tessera_clinical::Grade;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Finding, Message, REVIEW_TEXT_CHARS_MAX, Rectified, ReviewMessage, Topic};
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::{Assignment, AssignmentState, Assignments, PeerReviewError};
use crate::catalogue::copies::CopyId;
use crate::catalogue::{Catalogue, StudyGuard};
use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::disclosure::{Fetched, Holder, Retrieval};
use crate::features::messages::{MessageHandler, Messages};
use crate::features::registration::Registrations;
use crate::features::sensitivity::Classifier;
use crate::ledger::{AccessChanges, Ledger};
use crate::ports::{OnProgress, Runtime};
use crate::store::{Page, Paging};
use crate::{Caller, DAY_MS, InputError, Result, SiteConfig, message};

const RECTIFICATION_DAYS_MAX: u32 = 365;
/// Assignments that a site takes from one holder in a year.
const FROM_HOLDER_MAX: usize = 5_000;

pub struct PeerReview {
    pub assignments: Arc<Assignments>,
    pub(crate) watched: Mutex<super::watch::Watched>,
    pub(crate) holder: Arc<Holder>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) messages: Arc<Messages>,
    pub(crate) retrieval: Arc<Retrieval>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// A signed-in reviewer sees the site's own studies' assignments, and of the others only their own.
fn may_see(caller: &Caller, it: &Assignment) -> bool {
    caller.may_see(it.parties().0.as_str())
        && !(it.is_incoming && caller.is_confined && !it.is_for(&caller.site, &caller.user))
}

impl PeerReview {
    /// Open work first, and then the newest. It may block.
    pub fn list(&self, caller: &Caller) -> Result<Vec<Assignment>> {
        let mut all = self.page(caller, Paging::ALL)?.items;
        // The released order of one draw's assignments.
        all.sort_by_cached_key(|it| (!self.assignments.is_work(it), !it.terms.assigned.0, it.terms.id));
        Ok(all)
    }

    /// A page of [`Self::list`].
    pub fn page(&self, caller: &Caller, paging: Paging) -> Result<Page<Assignment>> {
        self.assignments.page(paging, |it| may_see(caller, it))
    }

    fn find(&self, caller: &Caller, id: &str, is_incoming: bool) -> Result<Assignment> {
        let found = id.trim().parse().ok().map(|id| self.assignments.side(&id, is_incoming)).transpose()?.flatten();
        let is_callers =
            |it: &Assignment| !is_incoming || (caller.is_confined && it.is_for(&caller.site, &caller.user));
        Ok(found.filter(|it| may_see(caller, it) && is_callers(it)).ok_or(PeerReviewError::NotFound)?)
    }

    fn require_open(&self, assignment: &Assignment) -> Result<()> {
        if self.assignments.state(assignment) == AssignmentState::Open {
            Ok(())
        } else {
            Err(PeerReviewError::Closed.into())
        }
    }

    /// One of the open assignments to the caller.
    pub fn to_review(&self, caller: &Caller, id: &str) -> Result<Assignment> {
        let assignment = self.find(caller, id, true)?;
        self.require_open(&assignment).map(|()| assignment)
    }

    /// Fetches the assignment's study, whose lock the caller holds.
    pub async fn fetch(&self, caller: &Caller, id: &str, progress: OnProgress, lock: &StudyGuard) -> Result<Fetched> {
        self.retrieval.fetch_for_review(caller, &self.to_review(caller, id)?.terms, progress, lock).await
    }

    pub async fn submit_finding(
        &self,
        caller: &Caller,
        id: &str,
        grade: Grade,
        problem: &str,
        days: u32,
    ) -> Result<Assignment> {
        let (problem, at) = (problem.trim().to_owned(), self.clock.now());
        let is_described =
            problem.chars().count() <= REVIEW_TEXT_CHARS_MAX && (grade < Grade::C || !problem.is_empty());
        if !is_described || !(1..=RECTIFICATION_DAYS_MAX).contains(&days) {
            return Err(PeerReviewError::InvalidFinding.into());
        }
        let due = (!problem.is_empty()).then(|| at.plus_ms(u64::from(days) * DAY_MS));
        let study = self.to_review(caller, id)?.terms.study;
        let is_reviewed = |copy: &CopyId| (copy.record, copy.revision) == (study.record, study.revision);
        self.retrieval.require_complete(caller, study.study_uid.as_str(), is_reviewed).await?;
        let finding = Finding { grade: grade as u8, problem, at, due };
        self.change(caller, (id, true), "reviewed", |it| {
            self.require_open(it)?;
            (it.state, it.finding) = (AssignmentState::Reviewed, Some(finding.clone()));
            Ok(ReviewMessage::Found(it.terms.id, finding))
        })
        .await
    }

    /// The reviewer's access ends at once.
    pub async fn cancel(&self, caller: &Caller, id: &str) -> Result<Assignment> {
        self.change(caller, (id, false), "cancelled", |it| {
            self.require_open(it)?;
            it.state = AssignmentState::Cancelled;
            Ok(ReviewMessage::Cancelled(it.terms.id))
        })
        .await
    }

    pub async fn rectify(&self, caller: &Caller, id: &str, action: &str) -> Result<Assignment> {
        let (action, by) = (action.trim().to_owned(), caller.user.trim().to_owned());
        if by.is_empty() {
            return Err(InputError::UserRequired.into());
        }
        if !(1..=REVIEW_TEXT_CHARS_MAX).contains(&action.chars().count()) {
            return Err(PeerReviewError::InvalidAction.into());
        }
        let rectified = Rectified { action, by: by.chars().take(64).collect(), at: self.clock.now() };
        self.change(caller, (id, false), "rectified", |it| {
            if !it.awaits_rectification() {
                return Err(PeerReviewError::NothingToRectify.into());
            }
            it.rectified = Some(rectified.clone());
            Ok(ReviewMessage::Rectified(it.terms.id, rectified))
        })
        .await
    }

    async fn change(
        &self,
        caller: &Caller,
        (id, is_incoming): (&str, bool),
        verb: &str,
        edit: impl FnOnce(&mut Assignment) -> Result<ReviewMessage>,
    ) -> Result<Assignment> {
        let (assignment, ticket) = {
            let (_updating, mut batch) = (self.assignments.lock(), Batch::new());
            let mut assignment = self.find(caller, id, is_incoming)?;
            let message = edit(&mut assignment)?;
            self.tell(&mut batch, &assignment, &message)?;
            let (terms, recorder) =
                (&assignment.terms, Caller { site: assignment.parties().0.clone(), ..caller.clone() });
            let detail =
                message!("{verb} assignment {} of {} at {}", terms.id, terms.study.study_uid, terms.study.site);
            self.audit.stage(&mut batch, &recorder, Action::PeerReview, &Concerning::Nobody, &detail)?;
            (assignment, self.messages.submit(batch)?)
        };
        self.changes.local_change();
        self.audit.durable(ticket).await.map(|()| assignment)
    }

    /// Adds an assignment and a message about it to the batch.
    pub(super) fn tell(&self, batch: &mut Batch, assignment: &Assignment, message: &ReviewMessage) -> Result<()> {
        let (own, other) = assignment.parties();
        self.assignments.put(batch, assignment);
        self.messages.put(
            batch,
            (own.clone(), other.clone(), Topic::PEER_REVIEW),
            *assignment.terms.id.as_bytes(),
            message,
        )
    }

    pub(super) fn has_reviewer(&self, Assignment { terms, .. }: &Assignment) -> Result<bool> {
        let account = self.accounts.enabled(terms.reviewer.as_str())?;
        Ok(account.is_some_and(|it| it.site == terms.reviewer_site && it.roles.contains(&Role::QualityReviewer)))
    }

    /// Returns whether the holder may assign this. Without such a reviewer here, the assignment is declined.
    fn take(&self, mut new: Assignment, batch: &mut Batch) -> Result<bool> {
        let since = self.clock.now().0.saturating_sub(365 * DAY_MS);
        if new.terms.assigned.0 < since || self.assignments.count_from(new.parties().1, since)? >= FROM_HOLDER_MAX {
            return Ok(false);
        }
        if self.has_reviewer(&new)? {
            *crate::lock(&self.watched) = None;
            self.assignments.put(batch, &new);
        } else {
            new.state = AssignmentState::Declined;
            self.tell(batch, &new, &ReviewMessage::Declined(new.terms.id))?;
        }
        Ok(true)
    }
}

impl MessageHandler for PeerReview {
    fn receive(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        let Ok(body) = ReviewMessage::from_bytes(&message.body) else { return Ok(false) };
        let (_updating, parties) = (self.assignments.lock(), (&message.to, &message.from));
        // A sender on this node has its own record of the assignment.
        let is_senders = |it: &Assignment| *it.parties().0 == message.from && self.config.is_own(&message.from);
        let known = self.assignments.sides(&body.assignment())?.into_iter().find(|it| !is_senders(it));
        if known.as_ref().is_some_and(|known| known.parties() != parties) {
            return Ok(false);
        }
        match (body, known) {
            (ReviewMessage::Assigned(terms), known) => {
                let new = Assignment::new(*terms, true);
                let is_new = known.is_none_or(|it| it.is_incoming && it.state == AssignmentState::Declined);
                if new.parties() != parties || (is_new && !self.take(new, &mut batch)?) {
                    return Ok(false);
                }
            }
            (_, None) => return Ok(false),
            (body, Some(mut it)) => {
                match (body, it.is_incoming, it.state) {
                    (ReviewMessage::Cancelled(_), true, AssignmentState::Open) => it.state = AssignmentState::Cancelled,
                    (ReviewMessage::Declined(_), false, AssignmentState::Open) => it.state = AssignmentState::Declined,
                    // A finding that crossed a cancellation counts, so that the holder cannot suppress it.
                    (ReviewMessage::Found(_, finding), false, _) if it.finding.is_none() => {
                        (it.state, it.finding) = (AssignmentState::Reviewed, Some(finding));
                    }
                    (ReviewMessage::Rectified(_, done), true, _) if it.awaits_rectification() => {
                        it.rectified = Some(done)
                    }
                    // After a restore, a result may come twice or too early. Its sender must learn that it was not taken.
                    (ReviewMessage::Found(_, finding), false, _) if it.finding.as_ref() != Some(&finding) => {
                        return Ok(false);
                    }
                    (ReviewMessage::Rectified(_, done), true, _) if it.rectified.as_ref() != Some(&done) => {
                        return Ok(false);
                    }
                    _ => {}
                }
                self.assignments.put(&mut batch, &it);
            }
        }
        self.messages.submit(batch)?;
        self.changes.local_change();
        Ok(true)
    }
}
