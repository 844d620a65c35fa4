//! Resumes the queue at the start, expires its entries, and counts its attempts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{AGE_HOURS_MAX, Counts, Driver, Phase, Queue, Record, TransferError};
use crate::catalogue::copies::{self, Closed};
use crate::{Result, lock};

const ROUND_PAUSE: Duration = Duration::from_secs(2);
const HOUR_MS: u64 = 3_600_000;
/// Ended transfers are listed this long, and only the newest.
const ENDED_KEPT_MS: u64 = 24 * HOUR_MS;
const ENDED_MAX: usize = 200;
/// A transfer is stuck if it has failed, and brought nothing for this long.
pub const STUCK_MINUTES: u64 = 15;

/// The attempts that have ended since the node started.
#[derive(Clone, Copy, Default)]
pub struct Totals {
    pub completed: u64,
    pub retried: u64,
    pub failed: u64,
    pub bytes: u64,
    pub wire_bytes: u64,
}

impl Totals {
    pub(super) fn add(&mut self, counts: &Counts, is_complete: bool, is_retried: bool) {
        self.completed += u64::from(is_complete);
        self.retried += u64::from(is_retried);
        self.failed += u64::from(!is_complete && !is_retried);
        self.bytes += counts.fresh_bytes();
        self.wire_bytes += counts.wire_bytes;
    }
}

impl Record {
    pub fn is_stuck(&self, now_ms: u64) -> bool {
        self.end.is_none() && self.error.is_some() && now_ms.abs_diff(self.advanced_ms) >= STUCK_MINUTES * 60_000
    }

    fn is_too_old(&self, now_ms: u64) -> bool {
        self.end.is_none() && now_ms.abs_diff(self.requested_ms) >= AGE_HOURS_MAX * HOUR_MS
    }
}

/// The IDs of the ended transfers that are no longer listed.
fn expired<'a>(records: impl Iterator<Item = &'a Record>, now_ms: u64) -> Vec<String> {
    let ended = BTreeSet::from_iter(records.filter_map(|it| Some((now_ms.abs_diff(it.end?.1), &it.id))));
    let is_expired = |(rank, (age_ms, _)): &(usize, (u64, &String))| *rank >= ENDED_MAX || *age_ms >= ENDED_KEPT_MS;
    ended.into_iter().enumerate().filter(is_expired).map(|(_, (_, id))| id.clone()).collect()
}

impl Queue {
    pub fn totals(&self) -> Totals {
        *lock(&self.totals)
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        for entry in lock(&self.table).values_mut().filter(|it| matches!(it.now.phase, Phase::Waiting(_))) {
            Driver::replace(&self, entry).resume();
        }
        let mut checked = None;
        loop {
            if lock(&self.table).is_empty() {
                self.submitted.fired().await;
            }
            self.give_up_old().await;
            let ids = expired(lock(&self.table).values().map(|it| &it.now.record), self.now_ms());
            let (queue, changes) = (self.clone(), Some(self.changes.current().access));
            if !ids.is_empty() || changes != checked {
                match self.runtime.offload(move || queue.forget_ended(ids, changes != checked)).await {
                    Ok(()) => checked = changes,
                    Err(error) => tracing::debug!(code = error.code(), "failed to delete ended transfers; will retry"),
                }
            }
            self.runtime.sleep(ROUND_PAUSE).await;
        }
    }

    /// An attempt that is running may finish.
    async fn give_up_old(&self) {
        let now_ms = self.now_ms();
        let is_old = |it: &super::Snapshot| it.phase != Phase::Running && it.record.is_too_old(now_ms);
        for old in self.select(is_old) {
            let stopped = self.stop(&old.record.caller(), &old.record.id, TransferError::TooOld, is_old);
            if let Err(error) = stopped.and(self.audit.sync().await) {
                tracing::debug!(code = error.code(), "failed to store the end of an old transfer");
            }
        }
    }

    /// Deletes these ended transfers, and if asked those whose study the holder has erased or withdrawn.
    fn forget_ended(&self, mut ids: Vec<String>, checks_erasures: bool) -> Result<()> {
        for ended in self.select(|it| checks_erasures && it.record.end.is_some()) {
            let copies = copies::of_study(self.catalogue.view(), &ended.record.study)?;
            let mut of_holder =
                copies.iter().filter(|it| ended.record.holder.as_ref() == Some(&it.id.holder)).peekable();
            let is_withdrawn = |it| matches!(self.retrieval.copies.why_closed(it, None), Ok(Some(Closed::Withdrawn)));
            if of_holder.peek().is_some() && of_holder.all(is_withdrawn) {
                ids.push(ended.record.id);
            }
        }
        let mut table = lock(&self.table);
        // One may have been requested again meanwhile.
        ids.retain(|id| table.get(id).is_some_and(|it| it.now.record.end.is_some()));
        ids.iter().try_for_each(|id| self.remove(&mut table, id))
    }
}

#[cfg(test)]
mod tests {
    use tessera_policy::Role;

    use super::*;
    use crate::Caller;
    use crate::features::transfers::{End, Source};

    fn record(id: usize, end_ms: Option<u64>) -> Record {
        let caller = Caller::operator("county-a".parse().expect("a site"), "li", Role::Physician);
        let source = Source::Review { assignment: String::new() };
        let mut record = Record::new(id.to_string(), caller, "1.2.3".into(), source, true, 0);
        record.end = end_ms.map(|ms| (End::Failed, ms));
        record
    }

    #[test]
    fn a_failing_transfer_gets_stuck_and_then_too_old() {
        for (has_failed, end_ms, now_ms, expected) in [
            (true, None, 899_999, (false, false)),
            (true, None, 900_000, (true, false)),
            (false, None, 900_000, (false, false)),
            (true, None, 24 * HOUR_MS, (true, true)),
            (true, Some(1), 24 * HOUR_MS, (false, false)),
        ] {
            let mut record = record(0, end_ms);
            record.error = has_failed.then(Default::default);
            assert_eq!((record.is_stuck(now_ms), record.is_too_old(now_ms)), expected, "{now_ms}");
        }
    }

    #[test]
    fn ended_transfers_expire_by_age_and_number() {
        let records = Vec::from_iter((0..=ENDED_MAX).map(|id| record(id, Some(id as u64))).chain([record(999, None)]));
        assert_eq!(expired(records.iter(), 1_000), ["0"]);
        assert_eq!(expired(records.iter(), ENDED_KEPT_MS + 1), ["1", "0"]);
    }
}
