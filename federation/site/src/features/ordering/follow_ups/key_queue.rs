//! Queues the searches that need keys from the core, and makes them in order of need as far as the budget goes.
//!
//! A queued follow-up is unchecked. Its search reads the whole history, so it finds what happened while it waited.
//! It sends no reminder either, so those whose reminders are about to lapse go ahead of the others.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tessera_consensus::UnixMillis;

use super::record::{FOLLOW_UPS, KEY_QUEUE, QUEUED_REMINDERS, number_of};
use super::worker::PAGE;
use super::{FollowUp, FollowUps, Lack};
use crate::retry::{Round, retry_on_error};
use crate::store::Cursor;
use crate::{Result, lock};

/// How long the queue rests after the budget or the core has refused a key.
const PAUSE_MS: u64 = 30_000;
/// A reminder is pressing for so many days before its window ends. The standard budget renews 105,000 in that time.
const PRESSING_DAYS: i32 = 30;

impl FollowUps {
    /// Whether the keys that the last search used are here for every year.
    pub(super) fn has_keys(&self, follow_up: &FollowUp) -> Result<bool> {
        if follow_up.patient.defect().is_some() {
            return Ok(true);
        }
        let others = follow_up.check.identifiers.iter().filter(|identifier| **identifier != follow_up.patient);
        for identifier in others.chain([&follow_up.patient]) {
            if !self.persons.keys.has_all_at_hand(identifier)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn enqueue(&self, seen: &FollowUp) -> Result<()> {
        self.update(seen, |follow_up, _| {
            // A doctor who has moved the window meanwhile has scheduled another search.
            if follow_up.window == seen.window {
                follow_up.check.next = None;
                follow_up.check.lacks.insert(Lack::Unchecked);
                if follow_up.check.watched.has_present_year(&self.ledger)? {
                    follow_up.check.failures = follow_up.check.failures.max(1);
                }
            }
            Ok(())
        })
    }

    pub(super) fn pause_queue(&self, now: UnixMillis) {
        self.queue_paused_ms.store(now.0, Ordering::SeqCst);
    }

    /// A time that was set back ends the pause too.
    pub(super) fn is_queue_due(&self, now: UnixMillis) -> bool {
        self.queue_start.load(Ordering::SeqCst) != u64::MAX
            && now.0.abs_diff(self.queue_paused_ms.load(Ordering::SeqCst)) >= PAUSE_MS
    }

    /// Searches for one page of the queue, pressing reminders first, until a key is refused.
    pub(super) async fn check_queued(self: &Arc<Self>, now: UnixMillis) -> Result<Round> {
        let mut round = Round::Done;
        if !self.is_queue_due(now) {
            return Ok(round);
        }
        let mut searches = 0;
        let mut after = None;
        while searches < PAGE && self.is_queue_due(now) {
            let pressing = self.offload(move |this| this.pressing_after(after)).await?;
            let Some((cursor, follow_up)) = pressing else { break };
            round = round.and(retry_on_error(self.check(follow_up, now).await, "a check")?);
            after = Some(cursor);
            searches += 1;
        }
        let mut next = self.offload(Self::find_queue_start).await?;
        while searches < PAGE && self.is_queue_due(now) {
            let Some((cursor, follow_up)) = next else { break };
            round = round.and(retry_on_error(self.check(follow_up, now).await, "a check")?);
            next = self.offload(move |this| this.queued_after(Some(cursor))).await?;
            searches += 1;
        }
        self.offload(Self::find_queue_start).await?;
        Ok(round)
    }

    /// The next queued follow-up whose reminder can still be sent, but not for long. The earliest deadline goes first,
    /// because that order misses none that another would meet.
    fn pressing_after(&self, after: Option<Cursor>) -> Result<Option<(Cursor, FollowUp)>> {
        let sites = self.reminding_sites()?;
        if sites.is_empty() {
            return Ok(None);
        }
        let today = self.assessor.standards.today()?;
        let after = after.unwrap_or_else(|| Cursor::new(number_of(today.plus(-1)), u64::MAX));
        let first = FOLLOW_UPS.ordered(&self.store, &QUEUED_REMINDERS, sites, Some(after))?.next().transpose()?;
        Ok(first.filter(|(cursor, _)| cursor.position() <= number_of(today.plus(PRESSING_DAYS))))
    }

    /// Returns the first in the queue, and tells the budget whether there is one. It starts at the lower bound, so that
    /// it does not pass the deletion marks of those that have left.
    fn find_queue_start(&self) -> Result<Option<(Cursor, FollowUp)>> {
        let _changing = lock(&self.changing);
        let before_start = self.queue_start.load(Ordering::SeqCst).checked_sub(1);
        let first = self.queued_after(before_start.map(|position| Cursor::new(position, u64::MAX)))?;
        let start = first.as_ref().map_or(u64::MAX, |(cursor, _)| cursor.position());
        self.queue_start.store(start, Ordering::SeqCst);
        self.persons.keys.budget.set_follow_ups_waiting(first.is_some());
        Ok(first)
    }

    pub(super) fn queued_after(&self, after: Option<Cursor>) -> Result<Option<(Cursor, FollowUp)>> {
        FOLLOW_UPS.ordered(&self.store, &KEY_QUEUE, vec![Vec::new()], after)?.next().transpose()
    }
}
