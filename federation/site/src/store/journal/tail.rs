//! How much a restore may have lost. Its *tail* is the time from the end of the replayed change log to the next start.
//!
//! No log shows that the node did not work on while its copy was unreachable, so a tail is never known to be empty.

use serde::{Deserialize, Serialize};
use tessera_consensus::UnixMillis;
use tessera_storage::engine::Batch;

use super::{LATEST_RESTORE, Restore};
use crate::store::{Store, tables};
use crate::{DAY_MS, Result};

/// A journal entry may reach the ledger this much before a working log has it.
const LAG_MS_MAX: u64 = 10_000;

tables! {
    /// The latest restore's time and change log, and the time of the last rollback before it.
    REPLAYED_LOG: Table<(), (UnixMillis, ReplayedLog, Option<UnixMillis>)> {
        number: 601, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
#[non_exhaustive]
pub enum LogEnd {
    Open,
    /// With an orderly stop of the node.
    Closed,
    /// The copy has, or may have, later changes that were not replayed.
    Gap,
}

/// The order of fields is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplayedLog {
    /// Every record from before this time is back.
    pub until: UnixMillis,
    pub end: LogEnd,
}

impl ReplayedLog {
    pub const fn new(until: UnixMillis, end: LogEnd) -> Self {
        Self { until, end }
    }
}

impl Restore {
    /// Whether the journal shows that the node worked on after the end of its log.
    pub fn has_outlived_log(&self) -> bool {
        self.replayed > 0 && self.log.is_some_and(|it| self.known_until > Some(it.until.plus_ms(LAG_MS_MAX)))
    }

    /// Whether more is lost than the node's last moments, as far as anything shows.
    pub fn is_rollback(&self) -> bool {
        self.log.is_none_or(|it| it.end == LogEnd::Gap) || self.has_outlived_log()
    }

    /// Whether access whose end is not journalled may stay open. A longer tail could hide a long outage of the copy.
    pub fn has_short_tail(&self) -> bool {
        !self.is_rollback() && self.log.is_some_and(|it| self.at.since(it.until) <= DAY_MS)
    }

    /// What a later restore's log is worth. Until this one is confirmed, its tail is still to be checked.
    pub(super) fn limit(&self, later: ReplayedLog) -> Option<ReplayedLog> {
        if !self.is_waiting {
            return Some(later);
        }
        let first = std::cmp::min_by_key(self.log?, later, |it| it.until);
        let has_gap = self.is_rollback() || later.end == LogEnd::Gap;
        Some(if has_gap { ReplayedLog::new(first.until, LogEnd::Gap) } else { first })
    }

    pub(super) fn load(store: &Store) -> Result<Option<Self>> {
        let Some(restore) = LATEST_RESTORE.get(store, &())? else { return Ok(None) };
        let replayed = REPLAYED_LOG.get(store, &())?.filter(|it| it.0 == restore.at);
        Ok(Some(Self { log: replayed.map(|it| it.1), earlier_rollback: replayed.and_then(|it| it.2), ..restore }))
    }

    pub(super) fn put(&self, store: &Store, batch: &mut Batch) {
        LATEST_RESTORE.put(store, batch, &(), self);
        if let Some(log) = self.log {
            REPLAYED_LOG.put(store, batch, &(), &(self.at, log, self.earlier_rollback));
        }
    }
}

impl Store {
    /// The time of the latest restore or rebuild that was a [rollback](Restore::is_rollback).
    pub fn last_rollback(&self) -> Option<UnixMillis> {
        self.restored().and_then(|it| if it.is_rollback() { Some(it.at) } else { it.earlier_rollback })
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::wire::encode;

    use super::*;

    #[test]
    fn the_stored_forms_are_frozen() {
        let logs = [LogEnd::Open, LogEnd::Closed, LogEnd::Gap].map(|end| ReplayedLog::new(UnixMillis(5), end));
        assert_eq!(encode(&logs), [5, 0, 5, 1, 5, 2]);
        let (at, log, earlier_rollback) = (UnixMillis(9), Some(logs[0]), Some(UnixMillis(1)));
        let restore = Restore {
            at,
            known_until: None,
            replayed: 2,
            is_waiting: true,
            awaits_ledger: false,
            log,
            earlier_rollback,
        };
        assert_eq!(encode(&restore), [9, 0, 2, 1, 0]);
    }
}
