//! A party that declined or lost a case without contributing to it no longer sees the patient, and later forgets the case.

use std::sync::Arc;

use tessera_consensus::UnixMillis;

use super::Cases;
use crate::features::consultation::log::book::Record;
use crate::features::consultation::wire::{Entry, Event, Person};
use crate::features::consultation::{AssignmentState, Case, CaseState};
use crate::{Caller, DAY_MS};

/// An expert who has lost a case may be about to send a late reply or a critical finding.
const LATE_REPLY_MS: u64 = DAY_MS;

impl Case {
    /// From when a party has no more need of the case. `None` while it takes part, and for good once it has reported,
    /// audited, raised a critical finding or been a meeting's guest. The index of the cases' uses stores this
    /// result, so rename that index if the rule changes.
    pub(crate) fn needless_from(&self, is_party: impl Fn(&Person) -> bool) -> Option<UnixMillis> {
        let state = &self.state;
        if state.reports.iter().any(|it| is_party(&it.author)) || state.critical.iter().any(|it| is_party(&it.by)) {
            return None;
        }
        let mut from = None;
        for it in state.assignments.iter().filter(|it| is_party(&it.offer.expert)) {
            let ended = self.entries().nth(it.ended?)?.logged;
            from = from.max(Some(match it.state {
                AssignmentState::Done | AssignmentState::Returned => return None,
                _ if it.has_access || (it.offer.is_invitation() && it.obstacle.is_none()) => return None,
                AssignmentState::Declined => ended,
                _ => ended.plus_ms(LATE_REPLY_MS),
            }));
        }
        from
    }
}

impl Cases {
    /// Only the caller's own assignments in a case, if they may no longer see its patient and texts.
    pub fn concealed(&self, caller: &Caller, case: &Case) -> Option<Arc<Case>> {
        let is_party = |it: &Person| match caller.is_confined {
            true => it.is(&caller.site, &caller.user),
            false => self.config.is_own(&it.site),
        };
        let may_take = case.state.claimable_pool().is_some_and(|it| it.offer.expert.site == caller.site);
        if case.is_requested_by(caller) || may_take || self.writer.clock.now() < case.needless_from(is_party)? {
            return None;
        }
        let reduced = |it: &Entry| match &it.event {
            Event::Requested(request) => {
                Entry { by: it.by.clone(), event: Event::Requested(Box::new(request.without_patient())), ..*it }
            }
            Event::Cancelled { .. } => Entry { by: None, event: Event::Cancelled { reason: String::new() }, ..*it },
            Event::Declined { .. } if it.by.as_ref().is_some_and(is_party) => it.clone(),
            _ => Entry { by: None, event: Event::Withheld, ..*it },
        };
        let log = Vec::from_iter(case.entries().map(reduced));
        let mut state = CaseState::of(log.iter(), |_, _, _| {})?;
        state.assignments = case.state.assignments.iter().filter(|it| is_party(&it.offer.expert)).cloned().collect();
        Some(Arc::new(Case { state, record: Record { log, pending: Vec::new(), ..case.record.clone() } }))
    }
}
