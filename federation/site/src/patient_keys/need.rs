//! The order in which background work gets keys from the backfill pool.
//!
//! At New Year every watched patient needs the new year's key, which can take weeks of the pool. Follow-ups go first,
//! because a patient may be chased for an examination that was performed elsewhere. The pool is counted for each year,
//! so waiting follow-ups hold up only work that needs this year's key too.

use tessera_consensus::UnixMillis;

use super::{PoolUsage, Priority};
use crate::DAY_MS;

/// The pool is divided into so many equal parts.
const PARTS: u64 = 8;
/// Follow-ups that wait take their keys within minutes. After this long without one part, they are at a standstill.
const STANDSTILL_MS: u64 = 2 * 3_600_000;

/// What a key is needed for, most pressing first. It refines [`Priority::Backfill`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    Urgent,
    Live,
    /// Publishing an opt-out that was carried over from a former federation. It yields to nothing.
    Denial,
    /// A search for an advised examination. It leaves one part of the pool to [`Self::Backfill`].
    FollowUp,
    /// Registering old studies, and counting new examinations. It has only that part while follow-ups wait.
    Backfill,
    /// Watching last year's examinations for corrections.
    Correction,
    /// A pass over the whole archive.
    Survey,
}

impl Need {
    pub(super) const fn priority(self) -> Priority {
        match self {
            Self::Urgent => Priority::Urgent,
            Self::Live => Priority::Live,
            Self::Denial | Self::FollowUp | Self::Backfill | Self::Correction | Self::Survey => Priority::Backfill,
        }
    }
}

impl From<Priority> for Need {
    fn from(priority: Priority) -> Self {
        match priority {
            Priority::Urgent => Self::Urgent,
            Priority::Live => Self::Live,
            Priority::Backfill => Self::Backfill,
        }
    }
}

/// Who competes for this year's keys. A restart forgets the count, which moves one part at most and adds no key.
#[derive(Default)]
pub(super) struct Demand {
    /// Since when follow-ups have been waiting for keys, if any do.
    waiting_since: Option<UnixMillis>,
    /// The end of the day that the counts are for.
    resets_at: UnixMillis,
    /// This year's keys that [`Need::Backfill`] has taken.
    backfilled: u64,
    /// This year's keys that [`Need::FollowUp`] has taken.
    renewed: u64,
    /// The backfill keys that were taken before this process started, for needs that are not known.
    inherited: u64,
}

impl Demand {
    /// Continues a day on which `used` backfill keys are gone.
    pub fn resumed(resets_at: UnixMillis, used: u64) -> Self {
        Self { resets_at, inherited: used, ..Self::default() }
    }

    pub fn set_waiting(&mut self, is_any_waiting: bool, now: UnixMillis) {
        self.waiting_since = is_any_waiting.then_some(self.waiting_since.unwrap_or(now));
    }

    /// Starts a new count on another day.
    pub fn roll(&mut self, resets_at: UnixMillis) {
        if self.resets_at != resets_at {
            *self = Self { waiting_since: self.waiting_since, resets_at, ..Self::default() };
        }
    }

    /// Up to which count of a backfill pool of `allowed` keys a need gets this year's key.
    pub fn limit(&self, need: Need, allowed: u64) -> u64 {
        let part = allowed / PARTS;
        match need {
            Need::FollowUp => allowed - part.saturating_sub(self.backfilled),
            Need::Backfill if self.waiting_since.is_some() && self.backfilled >= part => 0,
            Need::Correction | Need::Survey if self.waiting_since.is_some() => 0,
            Need::Correction => allowed - part,
            Need::Survey => allowed - 2 * part,
            Need::Urgent | Need::Live | Need::Denial | Need::Backfill => allowed,
        }
    }

    /// Whether follow-ups have taken at least one part of today's pool, or are about to.
    pub fn is_renewing(&self, pool: PoolUsage, now: UnixMillis) -> bool {
        let part = (pool.allowed / PARTS).max(1);
        let Some(waiting_since) = self.waiting_since else { return self.renewed >= part };
        let day_began = UnixMillis(self.resets_at.0.saturating_sub(DAY_MS));
        // A wait that began under a false, later time is not new.
        let waited_ms = now.0.abs_diff(waiting_since.max(day_began).0);
        let is_starting = pool.remaining() > 0 && waited_ms < STANDSTILL_MS;
        is_starting || self.renewed + self.inherited >= part
    }

    pub fn charge(&mut self, need: Need) {
        if let Some(count) = self.count_of(need) {
            *count += 1;
        }
    }

    pub fn refund(&mut self, need: Need, keys: u64) {
        if let Some(count) = self.count_of(need) {
            *count = count.saturating_sub(keys);
        }
    }

    fn count_of(&mut self, need: Need) -> Option<&mut u64> {
        match need {
            Need::Backfill => Some(&mut self.backfilled),
            Need::FollowUp => Some(&mut self.renewed),
            Need::Urgent | Need::Live | Need::Denial | Need::Correction | Need::Survey => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_follow_ups_go_first_and_leave_a_part_to_the_backlog() {
        let needs = [Need::FollowUp, Need::Backfill, Need::Correction, Need::Survey];
        for (do_follow_ups_wait, backfilled, expected) in [
            (false, 0, [7_000, 8_000, 7_000, 6_000]),
            (false, 5_000, [8_000, 8_000, 7_000, 6_000]),
            (true, 0, [7_000, 8_000, 0, 0]),
            (true, 999, [7_999, 8_000, 0, 0]),
            (true, 1_000, [8_000, 0, 0, 0]),
        ] {
            let mut demand = Demand { backfilled, ..Demand::default() };
            demand.set_waiting(do_follow_ups_wait, UnixMillis(0));
            assert_eq!(needs.map(|need| demand.limit(need, 8_000)), expected, "{do_follow_ups_wait}, {backfilled}");
            assert_eq!(demand.limit(Need::Denial, 8_000), 8_000);
        }
    }

    #[test]
    fn only_follow_ups_that_take_keys_count_as_a_renewal() {
        let noon = UnixMillis(DAY_MS + DAY_MS / 2);
        let yesterday = Some(UnixMillis(0));
        for (case, waiting_since, renewed, used, expected) in [
            ("the renewal goes on tomorrow", yesterday, 7_000, 8_000, true),
            ("it has ended today", None, 3_000, 8_000, true),
            ("it has just begun", Some(noon), 0, 1_000, true),
            ("it stands still", yesterday, 5, 1_005, false),
            ("it stands still since a false time", Some(UnixMillis(400 * DAY_MS)), 5, 1_005, false),
            ("the backlog has taken the pool", None, 5, 8_000, false),
            ("a follow-up waits behind that backlog", Some(noon), 5, 8_000, false),
        ] {
            let demand = Demand { waiting_since, renewed, resets_at: UnixMillis(2 * DAY_MS), ..Demand::default() };
            assert_eq!(demand.is_renewing(PoolUsage { used, allowed: 8_000 }, noon), expected, "{case}");
        }
    }
}
