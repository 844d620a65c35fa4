//! Takes open cases from the experts of a hospital that has left, and closes the cases that it requested.

use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;

use super::Monitor;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Ending, Event};
use crate::features::consultation::{Alert, Case, Notice, NoticeKind};
use crate::{Result, message};

/// A reason is stored and shown as a user's text, so it has both languages.
pub(crate) fn party_left() -> String {
    let reason = message!("the other hospital has left the federation");
    format!("{} ({reason})", reason.chinese())
}

impl Monitor {
    fn has_left(&self, site: &SiteId) -> Result<bool> {
        Ok(!self.config.is_own(site) && self.writer.ledger.is_departure_certified(site)?)
    }

    /// The escalation notifies the requester, and routing then fills the empty seat.
    pub(super) fn follow_departures(&self, case: &Case) -> Result<()> {
        if !case.is_own() {
            return if self.has_left(case.state.owner())? { self.close_without_owner(&case.id()) } else { Ok(()) };
        }
        let mut events = Vec::new();
        for it in case.state.assignments.iter().filter(|it| it.has_access) {
            if self.has_left(&it.offer.expert.site)? {
                events.extend(it.is_open().then_some(Event::Escalated(it.id, Ending::Unreachable)));
                events.push(Event::Ended(it.id, if it.is_open() { Ending::Unreachable } else { Ending::AccessEnded }));
            }
        }
        if events.is_empty() { Ok(()) } else { self.cases.append_if_unchanged(case, events).map(drop) }
    }

    /// Only the owner appends to the log, so the cancellation stays pending here. It is the only pending entry without
    /// an author, and is dropped if the owner returns with a new node.
    fn close_without_owner(&self, id: &ConsultationId) -> Result<()> {
        let _updating = self.book.lock();
        let Some(case) = self.book.get(id)?.filter(|it| it.state.is_open) else { return Ok(()) };
        let mut change = Change::of(&case);
        let cancellation = self.writer.entry(None, Event::Cancelled { reason: party_left() });
        let awaited = case.state.assignments.iter().filter(|it| it.is_awaited() && !it.is_pool());
        for it in awaited.filter(|it| self.config.is_own(&it.offer.expert.site)) {
            let (site, user, at) = (it.offer.expert.site.clone(), it.offer.expert.user.clone(), cancellation.at);
            let notice = Notice { kind: NoticeKind::Cancelled, at, case: *id, entry: it.id, site, user };
            self.writer.notify(&mut change.batch, &notice);
            change.record.news.insert(Alert::Cancelled, at);
        }
        change.record.pending.push(cancellation);
        self.writer.commit(change).map(drop)
    }
}
