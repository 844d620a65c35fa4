//! Decides whose consoles a case concerns.

use tessera_consensus::{SiteId, UnixMillis};

use super::Worklists;
use super::taking::EXCLUSIVE_MS;
use crate::features::consultation::{AssignmentState, Case, Identity};
use crate::store::wakeups::{Audience, Topic, Wakeups};

impl Case {
    /// Whether it can count towards somebody's alarm.
    pub(crate) fn may_ring(&self) -> bool {
        self.state.is_waiting_emergency() || self.state.critical.iter().any(|it| it.told.is_none())
    }

    /// Whether the site has requested it, or was asked to read it.
    pub(crate) fn involves(&self, site: &SiteId) -> bool {
        self.state.owner() == site || self.state.assignments.iter().any(|it| it.offer.expert.site == *site)
    }

    /// Whether [`Worklists::alerts`] can have any for somebody who only belongs to the requesting site.
    fn may_alert_requester(&self, now: UnixMillis) -> bool {
        let state = &self.state;
        self.may_ring()
            || state.meeting.is_open
            || !self.record.news.is_empty()
            || !self.record.unread.is_empty()
            || !state.vacancies.is_empty()
            || (state.is_open && (state.identity != Identity::Undoubted || now >= state.due))
            || state.assignments.iter().any(|it| it.state == AssignmentState::AwaitingMaterial)
    }

    /// Wakes those who see the case in this state. After a change, call it for the old state and for the new one.
    pub(crate) fn announce(&self, wakeups: &Wakeups, now: UnixMillis) {
        let mut topics = vec![Topic::Cases, Topic::CaseAlerts];
        topics.extend(self.may_ring().then_some(Topic::Alarm));
        if self.is_own() {
            let topics: &[Topic] = if self.may_alert_requester(now) { &topics } else { &[Topic::Cases] };
            wakeups.announce(Audience::Site(self.state.owner()), topics);
        }
        for it in &self.state.assignments {
            let expert = &it.offer.expert;
            wakeups.announce(Audience::User(&expert.site, &expert.user), &topics);
            if it.is_reservation() && it.is_open() {
                wakeups.announce(Audience::Readers(&expert.site), &topics);
            }
        }
        if let Some(pool) = self.state.claimable_pool().or_else(|| self.state.in_seat(0).filter(|it| it.is_pool())) {
            wakeups.announce(Audience::Readers(&pool.offer.expert.site), &topics);
        }
    }

    /// The times at which it looks different although nothing is written.
    fn turning_points(&self) -> impl Iterator<Item = UnixMillis> {
        let state = &self.state;
        let open = state.assignments.iter().filter(|it| it.is_open());
        let released = open.clone().filter(|it| it.is_reservation()).map(|it| it.at.plus_ms(EXCLUSIVE_MS));
        let escalated = state.critical.iter().filter(|it| it.told.is_none()).map(|it| it.due);
        open.map(|it| it.offer.due).chain(released).chain(escalated).chain(state.is_open.then_some(state.due))
    }
}

impl Worklists {
    /// Announces the cases with a deadline between two readings of the clock, which may have been set back.
    pub(crate) fn announce_deadlines(&self, before: UnixMillis, now: UnixMillis) {
        for case in self.book.in_progress() {
            if case.turning_points().any(|at| (at <= before) != (at <= now)) {
                case.announce(&self.store.wakeups, now.max(before));
            }
        }
    }
}
