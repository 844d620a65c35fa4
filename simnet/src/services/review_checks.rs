//! What must hold of site-to-site messages at the end of a run: each acknowledged one has taken effect, and only once.

use tessera_consensus::SiteId;
use tessera_federation::AssignmentId;
use tessera_site::Result;
use tessera_site::features::peer_review::{Assignment, AssignmentState};

use super::Services;
use super::casebook::{MessageKind, Review};
use super::restores::{CANCELLED, EXISTS};
use crate::journal::Promise;

impl Services {
    /// How many messages to a hospital that is still a member, and answers from one, are outstanding.
    pub(super) fn undelivered(&self) -> Result<usize> {
        let is_expelled = |site: &SiteId| {
            self.world.founding.identities.iter().any(|it| it.site == *site && self.world.truth.is_expelled(it.host))
        };
        let messages = &self.site.exchange.messages;
        let waiting = [messages.queued()?, messages.rejected()?].concat();
        Ok(waiting.iter().filter(|it| !is_expelled(it.recipient())).count() + messages.unanswered()?.len())
    }

    /// Both hospitals of a pair compare their assignments with what either has acknowledged.
    pub(super) fn check_reviews(&self) -> Result<()> {
        let (truth, Some((holder, reviewer))) = (&self.world.truth, self.review_pair()) else { return Ok(()) };
        if [holder, reviewer].into_iter().any(|host| truth.is_expelled(host)) {
            return Ok(());
        }
        let acknowledged = self.witness.casebook().reviews(holder).clone();
        let restores: u32 = [holder, reviewer].map(|host| self.witness.casebook().restores.count(host)).iter().sum();
        for (id, review) in &acknowledged {
            let survives = |text: &str| self.survives([holder, reviewer], id.as_bytes(), text);
            if !survives(EXISTS) {
                continue;
            }
            let [problem, action] =
                [&review.problem, &review.action].map(|it| it.clone().filter(|text| survives(text)));
            let review = &Review { is_cancelled: review.is_cancelled && survives(CANCELLED), problem, action };
            let stored = self.site.base.assignments.get(id)?;
            if !stored.is_some_and(|stored| self.has_effects(&stored, review)) {
                self.breach(Promise::NothingLost, format!("lacks assignment {id} as it was acknowledged: {review:?}"));
            }
            self.check_sent_once(*id, restores as usize);
        }
        Ok(())
    }

    fn has_effects(&self, stored: &Assignment, review: &Review) -> bool {
        let state = self.site.base.assignments.state(stored);
        let is_declined = self.witness.casebook().arrivals(stored.terms.id, MessageKind::Declined) > 0;
        let (problem, action) =
            (stored.finding.as_ref().map(|it| &it.problem), stored.rectified.as_ref().map(|it| &it.action));
        match state {
            AssignmentState::Reviewed if action.is_some() => self.note("finding rectified"),
            AssignmentState::Declined => self.note("assignment declined"),
            AssignmentState::Cancelled => self.note("assignment cancelled"),
            _ => {}
        }
        (state != AssignmentState::Open || !(review.is_cancelled || is_declined))
            && review.problem.as_ref().is_none_or(|acknowledged| problem == Some(acknowledged))
            && review.action.as_ref().is_none_or(|acknowledged| action == Some(acknowledged))
    }

    /// An assignment that took effect twice would be declined twice, or reopened and closed again. A restored site
    /// may repeat a step.
    fn check_sent_once(&self, id: AssignmentId, restores: usize) {
        use MessageKind::{Assigned, Cancelled, Declined, Found, Rectified};
        for kind in [Assigned, Cancelled, Declined, Found, Rectified] {
            let count = self.witness.casebook().arrivals(id, kind);
            if count > 1 + restores {
                self.breach(Promise::OneHistory, format!("assignment {id} has {count} different {kind:?} messages"));
            }
        }
    }
}
