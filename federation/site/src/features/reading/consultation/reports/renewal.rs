//! Keeps a late reading with an expert who is still writing.
//!
//! A draft never leaves its author's node. Near or after a deadline, a change of it therefore repeats the expert's
//! acceptance, which every release can log, and the owner replaces nobody soon after an acceptance.

use tessera_consensus::UnixMillis;

use super::CaseReports;
use crate::features::consultation::cases::ENTRIES_MAX;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::routing::effective;
use crate::features::consultation::wire::Event;
use crate::features::consultation::{Assignment, AssignmentState, Case, MINUTE_MS};
use crate::{Caller, Result};

/// The least time between two renewals.
const INTERVAL_MS: u64 = MINUTE_MS;
/// Five minutes from the last change that a renewal stands for.
const KEPT_MS: u64 = 5 * MINUTE_MS + INTERVAL_MS;

impl Assignment {
    pub(crate) fn is_being_written(&self, now: UnixMillis) -> bool {
        self.accepted.is_some_and(|at| now.0.abs_diff(at.0) < KEPT_MS)
    }
}

impl CaseReports {
    /// Notes that the caller's draft has changed. Hold the book's lock.
    pub(super) fn renew(&self, caller: &Caller, case: &std::sync::Arc<Case>) -> Result<()> {
        let (Some(own), now) = (case.assignment_to(caller), self.clock.now()) else { return Ok(()) };
        let is_needed = match own.state {
            AssignmentState::Offered => own.is_reservation() || now.plus_ms(KEPT_MS) >= own.offer.answer_by,
            AssignmentState::Reading => {
                now.plus_ms(KEPT_MS) >= effective(own.at, own.offer.due, now)
                    && own.accepted.is_none_or(|at| now.0.abs_diff(at.0) >= INTERVAL_MS)
            }
            _ => false,
        };
        if !is_needed || case.entries().count() >= ENTRIES_MAX {
            return Ok(());
        }
        let mut change = Change::of(case);
        self.writer.append(&mut change, Some(own.offer.expert.clone()), Event::Accepted(own.id))?;
        self.writer.commit(change).map(drop)
    }
}
