//! Resumes the queue at the start, expires its entries, and reports on it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tessera_base::exposition::Exposition;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_site::catalogue::copies::{self, Closed};

use super::{AGE_HOURS_MAX, Counts, Driver, Phase, Queue, Record, TransferError, audit_failure};

const ROUND_PAUSE: Duration = Duration::from_secs(2);
const HOUR_MS: u64 = 3_600_000;
/// Ended transfers are listed this long, and only the newest.
const ENDED_KEPT_MS: u64 = 24 * HOUR_MS;
const ENDED_MAX: usize = 200;
/// A transfer is stuck if it has failed, and brought nothing for this long.
const STUCK_MINUTES: u64 = 15;

/// Since the node started.
#[derive(Clone, Copy, Default)]
pub(super) struct Totals {
    completed: u64,
    retried: u64,
    failed: u64,
    bytes: u64,
    wire_bytes: u64,
}

impl Totals {
    pub fn add(&mut self, counts: &Counts, is_complete: bool, is_retried: bool) {
        self.completed += u64::from(is_complete);
        self.retried += u64::from(is_retried);
        self.failed += u64::from(!is_complete && !is_retried);
        self.bytes += counts.fresh_bytes();
        self.wire_bytes += counts.wire_bytes;
    }
}

impl Record {
    pub fn is_stuck(&self, now_ms: u64) -> bool {
        self.end.is_none() && self.error.is_some() && now_ms.saturating_sub(self.advanced_ms) >= STUCK_MINUTES * 60_000
    }

    fn is_too_old(&self, now_ms: u64) -> bool {
        self.end.is_none() && now_ms.saturating_sub(self.requested_ms) >= AGE_HOURS_MAX * HOUR_MS
    }
}

/// The IDs of the ended transfers that are no longer listed.
fn expired<'a>(records: impl Iterator<Item = &'a Record>, now_ms: u64) -> Vec<String> {
    let ended = BTreeSet::from_iter(records.filter_map(|it| Some((now_ms.saturating_sub(it.end?.1), &it.id))));
    let is_expired = |(rank, (age_ms, _)): &(usize, (u64, &String))| *rank >= ENDED_MAX || *age_ms >= ENDED_KEPT_MS;
    ended.into_iter().enumerate().filter(is_expired).map(|(_, (_, id))| id.clone()).collect()
}

impl Queue {
    pub async fn run(self: Arc<Self>) -> anyhow::Result<()> {
        for entry in locked(&self.table).values_mut().filter(|it| matches!(it.now.phase, Phase::Waiting(_))) {
            Driver::replace(&self, entry).resume();
        }
        let mut checked = None;
        loop {
            self.give_up_old().await;
            let (queue, changes) = (self.clone(), Some(self.site.base.changes.current().access));
            match tokio::task::spawn_blocking(move || queue.forget_ended(changes != checked)).await? {
                Ok(()) => checked = changes,
                Err(error) => tracing::debug!(code = error.code(), "failed to delete ended transfers; will retry"),
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
    }

    /// An attempt that is running may finish.
    async fn give_up_old(&self) {
        let is_old = |it: &super::Snapshot| it.phase != Phase::Running && it.record.is_too_old(now_ms());
        for old in self.select(is_old) {
            let record = old.record;
            if self.change(&record.id, |entry| is_old(&entry.now).then(|| entry.stop(TransferError::TooOld))).is_ok() {
                audit_failure(&self.site, &record.caller(), record.fetch_request(), TransferError::TooOld.code()).await;
            }
        }
    }

    /// Deletes the ended transfers that have expired, and if asked those whose study the holder has erased or withdrawn.
    fn forget_ended(&self, checks_erasures: bool) -> tessera_site::Result<()> {
        let mut ids = expired(locked(&self.table).values().map(|it| &it.now.record), now_ms());
        for ended in self.select(|it| checks_erasures && it.record.end.is_some()) {
            let copies = copies::of_study(self.archive.catalogue().view(), &ended.record.study)?;
            let mut of_holder =
                copies.iter().filter(|it| ended.record.holder.as_ref() == Some(&it.id.holder)).peekable();
            let is_withdrawn =
                |it| matches!(self.site.disclosure.copies.why_closed(it, None), Ok(Some(Closed::Withdrawn)));
            if of_holder.peek().is_some() && of_holder.all(is_withdrawn) {
                ids.push(ended.record.id);
            }
        }
        let mut table = locked(&self.table);
        // One may have been requested again meanwhile.
        ids.retain(|id| table.get(id).is_some_and(|it| it.now.record.end.is_some()));
        ids.iter().try_for_each(|id| self.remove(&mut table, id))
    }

    pub fn warning(&self) -> Option<String> {
        let stuck = self.select(|it| it.record.is_stuck(now_ms()));
        let holders = stuck.iter().filter_map(|it| Some(self.site.base.ledger.site_name(it.record.holder.as_ref()?)));
        let holders = Vec::from_iter(BTreeSet::from_iter(holders)).join(", ");
        (!stuck.is_empty()).then(|| {
            format!(
                "{} transfers{}{holders} have brought nothing for {STUCK_MINUTES} minutes and are being retried; \
                 `tessera transfer list` shows why",
                stuck.len(),
                if holders.is_empty() { "" } else { " from " }
            )
        })
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let (unfinished, totals) = (self.select(|it| it.record.end.is_none()), *locked(&self.totals));
        let count = |is_counted: fn(&Phase) -> bool| unfinished.iter().filter(|it| is_counted(&it.phase)).count();
        let states = [
            ("queued", count(|it| *it == Phase::Queued)),
            ("running", count(|it| *it == Phase::Running)),
            ("waiting", count(|it| matches!(it, Phase::Waiting(_)))),
        ];
        out.by("state", "transfers", "Unfinished transfers from other hospitals.", states);
        let stuck = unfinished.iter().filter(|it| it.record.is_stuck(now_ms())).count();
        out.gauge("transfers_stuck", "Transfers that are retried without progress.", stuck);
        let outcomes = [("completed", totals.completed), ("retried", totals.retried), ("failed", totals.failed)];
        out.by("outcome", "transfer_attempts_total", "Ended attempts of transfers.", outcomes);
        out.counter("transfer_bytes_total", "Bytes of images that ended attempts brought.", totals.bytes);
        out.counter("transfer_wire_bytes_total", "The same bytes as they crossed the link.", totals.wire_bytes);
    }
}

#[cfg(test)]
mod tests {
    use tessera_policy::Role;
    use tessera_site::Caller;

    use super::*;
    use crate::transfers::{End, Source};

    fn record(id: usize, end_ms: Option<u64>) -> Record {
        let caller = Caller::operator("county-a".parse().expect("a site"), "li", Role::Physician);
        let mut record = Record::new(caller, "1.2.3".into(), Source::Review { assignment: String::new() }, true);
        (record.id, record.requested_ms, record.advanced_ms) = (id.to_string(), 0, 0);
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
