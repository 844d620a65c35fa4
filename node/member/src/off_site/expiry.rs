//! Which snapshots stay. They expire by age, so deleted data leaves the copy however many or few the node writes.

use std::collections::BTreeSet;

use tessera_base::time::now_ms;

use crate::backup::manifest;
use crate::backup::repository::Repository;

pub(super) const DAY_MS: u64 = 86_400_000;
/// Every snapshot stays for so long after it was superseded.
const RECENT_MS: u64 = 600_000;
const HOLD_MS: u64 = 2 * DAY_MS;
/// Objects named `SNAPSHOT_TIME`, written by those who read that snapshot for longer.
const HOLDS: &str = "holds";
/// The lengths of the day and the hour in a time.
const DAY: usize = 8;
const HOUR: usize = 11;

#[derive(Clone, Copy)]
pub(super) struct Expiry {
    pub wall_ms: u64,
    /// A time that has certainly passed. A clock that jumps ahead thus expires no hourly or daily snapshot.
    pub certain_ms: u64,
    pub days: usize,
}

/// The time in a snapshot's name. Times sort as text.
fn time_of(name: &str) -> &str {
    name.split('-').nth(1).unwrap_or_default()
}

fn time_at(ms: u64) -> String {
    time_of(&manifest::name(0, ms, true)).to_owned()
}

/// Keeps a snapshot, with its base, packs and log, from being thinned for two days. Call it again to renew that.
pub fn hold(repository: &Repository, snapshot: &str) -> anyhow::Result<()> {
    let name = format!("{HOLDS}/{snapshot}_{}", time_at(now_ms()));
    if repository.store().get(&name)?.is_some() { Ok(()) } else { repository.store().put(&name, b"1") }
}

impl Expiry {
    fn ago(&self, ms: u64) -> String {
        time_at(self.certain_ms.min(self.wall_ms).saturating_sub(ms))
    }

    /// How many of the snapshots were written before `time`. One that is dated in the future goes with its neighbours.
    fn count_before(&self, names: &[&String], time: &str) -> usize {
        let horizon = time_at(self.wall_ms + RECENT_MS);
        let dated = names.iter().enumerate().filter(|(_, name)| time_of(name) <= horizon.as_str());
        dated.take_while(|(_, name)| time_of(name) < time).last().map_or(0, |(index, _)| index + 1)
    }

    /// The recent snapshots, the first of each hour for a day and of each day for `days` days, and the newest that is
    /// over a day old, which is the state before a long stop.
    pub fn retained<'n>(&self, names: &'n [String]) -> BTreeSet<&'n String> {
        let complete = Vec::from_iter(names.iter().filter(|name| manifest::is_complete(name)));
        let times =
            [time_at(self.wall_ms.saturating_sub(RECENT_MS)), self.ago(DAY_MS), self.ago(self.days as u64 * DAY_MS)];
        let [recent, hourly, daily] = times.map(|time| self.count_before(&complete, &time));
        let is_first = |at: usize, period: usize| {
            at == 0 || time_of(complete[at]).get(..period) != time_of(complete[at - 1]).get(..period)
        };
        let stays = |&at: &usize| {
            at + 1 >= recent
                || at + 1 == hourly
                || (at >= hourly && is_first(at, HOUR))
                || (at >= daily && is_first(at, DAY))
        };
        (0..complete.len()).filter(stays).map(|at| complete[at]).chain(names.last()).collect()
    }

    /// The snapshots that are held. Deletes the holds that have ended.
    pub fn held(&self, repository: &Repository) -> anyhow::Result<BTreeSet<String>> {
        let (valid, mut held) = (self.ago(HOLD_MS)..time_at(self.wall_ms + DAY_MS), BTreeSet::new());
        for name in repository.store().list(HOLDS)? {
            match name.split_once('_') {
                Some((snapshot, time)) if valid.contains(&time.to_owned()) => held.extend([snapshot.to_owned()]),
                _ => repository.store().delete(&format!("{HOLDS}/{name}"))?,
            }
        }
        Ok(held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_expire_by_age_but_not_by_a_wrong_clock() {
        const D: u64 = 1440;
        // Times are in minutes: those of the snapshots, the wall clock, and the certain one.
        for (case, times, wall, certain, expected) in [
            ("busy", &[0, 1, 60, 61, 62, 75, 76][..], 80, 80, &[0, 60, 62, 75, 76][..]),
            ("hours end", &[0, 60, 120, D + 180, D + 240], D + 240, D + 240, &[0, 120, D + 180, D + 240]),
            ("idle", &[0, D, 2 * D], 30 * D, 30 * D, &[2 * D]),
            ("long stop", &[0, D, 30 * D], 30 * D + 60, 30 * D + 60, &[D, 30 * D]),
            ("clock ahead", &[0, D, 2 * D, 900 * D], 900 * D, 2 * D, &[0, D, 2 * D, 900 * D]),
            ("was ahead", &[0, 900 * D, D, 2 * D], 30 * D, 30 * D, &[2 * D]),
            ("set back", &[480, 0, 1, 2, 30], 30, 30, &[480, 0, 2, 30]),
            ("was behind", &[28 * D, 29 * D, 0, 30 * D], 30 * D, 30 * D, &[28 * D, 29 * D, 0, 30 * D]),
        ] {
            let names = Vec::from_iter(times.iter().zip(1..).map(|(at, n)| manifest::name(n, at * 60_000, true)));
            let kept = Expiry { wall_ms: wall * 60_000, certain_ms: certain * 60_000, days: 3 }.retained(&names);
            let kept = times.iter().zip(&names).filter(|(_, name)| kept.contains(name));
            assert_eq!(Vec::from_iter(kept.map(|(at, _)| *at)), expected, "{case}");
        }
    }
}
