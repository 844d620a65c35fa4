//! Brings assignments back to a restored holder or reviewer.
//!
//! A holder recognises its own by their IDs, which only it can derive. It cannot know whether it has cancelled one, so
//! an assignment that it had lost allows no new fetch until the draw is repeated.

use std::collections::BTreeSet;

use tessera_consensus::wire::DecodeError;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::ReviewMessage;
use tessera_storage::engine::Batch;

use super::assignments::UNCONFIRMED_REVIEWS;
use super::{Assignment, AssignmentState, PeerReview};
use crate::features::messages::Parties;
use crate::{Result, catalogue, lock};

impl Assignment {
    /// Applies the limits of the messages that would have made it.
    pub(crate) fn validate(&self) -> Result<(), DecodeError> {
        let found = self.finding.clone().map(|it| ReviewMessage::Found(self.terms.id, it));
        let rectified = self.rectified.clone().map(|it| ReviewMessage::Rectified(self.terms.id, it));
        let assigned = Some(ReviewMessage::Assigned(self.terms.clone().into()));
        [assigned, found, rectified].iter().flatten().try_for_each(Format::validate)
    }

    /// Adds what the other party knows. It replaces no result, and reopens nothing at the holder.
    fn merge(&mut self, other: Self) {
        let is_offered_again = self.state == AssignmentState::Declined && other.terms.assigned > self.terms.assigned;
        if is_offered_again && self.is_incoming {
            (self.terms, self.state) = (other.terms.clone(), AssignmentState::Open);
        }
        self.finding = self.finding.take().or(other.finding);
        if self.awaits_rectification() {
            self.rectified = other.rectified;
        }
        self.state = match (self.state, other.state) {
            _ if self.finding.is_some() => AssignmentState::Reviewed,
            (AssignmentState::Open, AssignmentState::Cancelled) => other.state,
            (AssignmentState::Open, AssignmentState::Declined) if other.terms.assigned >= self.terms.assigned => {
                other.state
            }
            _ => self.state,
        };
    }
}

impl PeerReview {
    pub(crate) fn take_returned(&self, mut batch: Batch, (own, other): &Parties, returned: Assignment) -> Result<bool> {
        let (_updating, terms) = (self.assignments.lock(), &returned.terms);
        let (new, known) = (Assignment::new(terms.clone(), !returned.is_incoming), self.assignments.get(&terms.id)?);
        let is_shared = |it: &Assignment| it.parties() == (own, other) && it.is_incoming == new.is_incoming;
        let uid = terms.study.study_uid.as_str();
        let is_drawn_here = terms.id == self.assignment_id(&terms.seed, uid, &terms.reviewer, &terms.reviewer_site);
        if !(known.iter().chain([&new]).all(is_shared) && (new.is_incoming || is_drawn_here)) {
            return Ok(false);
        }
        let is_replaced = |it: &Assignment| {
            !it.is_incoming && it.state == AssignmentState::Declined && terms.assigned > it.terms.assigned
        };
        let known = known.filter(|it| !is_replaced(it));
        if known.is_none() && !new.is_incoming {
            UNCONFIRMED_REVIEWS.put(&self.assignments.store, &mut batch, &terms.id, &terms.id);
            if catalogue::study(self.catalogue.view(), uid)?.is_some() {
                self.put_grounds(&mut batch, terms)?;
            }
        }
        let mut merged = known.unwrap_or(new);
        merged.merge(returned);
        self.assignments.put(&mut batch, &merged);
        self.messages.submit(batch)?;
        *lock(&self.watched) = None;
        self.changes.local_change();
        Ok(true)
    }

    /// The seeds of the draws that must be repeated before their reviewers can fetch.
    pub fn unconfirmed_draws(&self) -> Result<BTreeSet<String>> {
        let ids = UNCONFIRMED_REVIEWS.all(&self.assignments.store)?;
        ids.iter().filter_map(|id| self.assignments.open(id).transpose()).map(|it| Ok(it?.terms.seed)).collect()
    }
}
