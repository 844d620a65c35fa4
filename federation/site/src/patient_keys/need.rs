//! The order in which background work gets keys from the backfill pool.
//!
//! At New Year every watched patient needs the new year's key, which can take weeks of the pool. Follow-ups go first,
//! because a patient may be chased for an examination that was performed elsewhere. The pool is counted for each year,
//! so waiting follow-ups hold up only work that needs this year's key too.

use tessera_consensus::UnixMillis;

use super::Priority;

/// The pool is divided into so many equal parts.
const PARTS: u64 = 8;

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
    pub do_follow_ups_wait: bool,
    /// The end of the day that `backfilled` counts.
    resets_at: UnixMillis,
    /// This year's keys that [`Need::Backfill`] has taken.
    backfilled: u64,
}

impl Demand {
    /// Starts a new count on another day.
    pub fn roll(&mut self, resets_at: UnixMillis) {
        if self.resets_at != resets_at {
            self.resets_at = resets_at;
            self.backfilled = 0;
        }
    }

    /// Up to which count of a backfill pool of `allowed` keys a need gets this year's key.
    pub fn limit(&self, need: Need, allowed: u64) -> u64 {
        let part = allowed / PARTS;
        match need {
            Need::FollowUp => allowed - part.saturating_sub(self.backfilled),
            Need::Backfill if self.do_follow_ups_wait && self.backfilled >= part => 0,
            Need::Correction | Need::Survey if self.do_follow_ups_wait => 0,
            Need::Correction => allowed - part,
            Need::Survey => allowed - 2 * part,
            Need::Urgent | Need::Live | Need::Denial | Need::Backfill => allowed,
        }
    }

    pub fn charge(&mut self, need: Need) {
        if need == Need::Backfill {
            self.backfilled += 1;
        }
    }

    pub fn refund(&mut self, need: Need, keys: u64) {
        if need == Need::Backfill {
            self.backfilled = self.backfilled.saturating_sub(keys);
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
            let demand = Demand { do_follow_ups_wait, backfilled, ..Demand::default() };
            assert_eq!(needs.map(|need| demand.limit(need, 8_000)), expected, "{do_follow_ups_wait}, {backfilled}");
            assert_eq!(demand.limit(Need::Denial, 8_000), 8_000);
        }
    }
}
