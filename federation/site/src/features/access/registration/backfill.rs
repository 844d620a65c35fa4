//! Keeps the registration of old studies from taking the turn, the outbox or the write quota that new studies need.

use tessera_clinical::Day;
use tessera_consensus::UnixMillis;

use super::Registrar;
use crate::Result;
use crate::catalogue::{self, Phase, RECEIVING_MAX, StudyRecord};

/// Backfill waits while the outbox holds this many commands, which the core takes within seconds.
const OUTBOX_COMMANDS_MAX: u64 = 4_096;

/// The most reopened studies that go ahead of a backlog at a time.
const REOPENED_MAX: usize = 1_024;

/// Why old studies wait until the next day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackfillPause {
    /// The backfill pool of the lookup budget is used up.
    LookupBudget { allowed: u64, resets_at: UnixMillis },
    /// The rest of the write quota is kept for live work.
    WriteQuota,
}

impl Registrar {
    pub(super) fn has_room_for_backfill(&self) -> Result<bool> {
        Ok(self.commands.outbox().waiting() < OUTBOX_COMMANDS_MAX && !self.ledger.is_short_of_quota()?)
    }

    /// The quiet studies that go ahead of a backlog: registered ones that were reopened, for example to conceal or
    /// correct them, and those dated yesterday or today in any time zone.
    pub(super) fn quiet_urgent_studies(&self) -> Result<Vec<StudyRecord>> {
        let (view, now) = (self.catalogue.view(), self.clock.wall());
        let [from, to] = [-2, 1].map(|days| Day::at(now.0, 0).plus(days).compact());
        let is_quiet = |study: &StudyRecord| {
            matches!(study.phase, Phase::Receiving { .. })
                && study.last_received_ms.saturating_add(self.config.quiet_period_ms) <= now.0
        };
        let mut studies = Vec::new();
        let mut reopened = std::collections::BTreeSet::new();
        for uid in catalogue::reopened(view, RECEIVING_MAX)? {
            if reopened.len() < REOPENED_MAX && self.registrations.get(&uid)?.is_some() {
                reopened.insert(uid);
            }
        }
        let new = catalogue::studies_by_date(view, &from, &to, RECEIVING_MAX)?;
        for uid in reopened.iter().chain(new.iter().map(|(_, uid)| uid).filter(|uid| !reopened.contains(*uid))) {
            studies.extend(catalogue::study(view, uid)?.filter(is_quiet));
        }
        Ok(studies)
    }
}
