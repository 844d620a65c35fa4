//! A harvest's stored progress, and which pass is due. It is postcard, so its fields are frozen.
//!
//! The worker writes it under the catalogue key `H\x01<device>`, after the studies that it covers.
//! `H\x27<device>` marks a progress that a release after 0.4 has written.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::older_gaps;
use super::plan::{Gap, Plan};
use crate::catalogue::backlog::Coverage;
use crate::catalogue::{self, CATALOGUE, CatalogueError};
use crate::features::pacs::{HOUR_MS, Settings, harvest_key};

const PROGRESS: u8 = 1;
const UPGRADED: u8 = 39;

/// How far before the previous recent pass the next one begins.
pub const RECENT_DAYS: i32 = 7;
/// One poll in so many covers those days, at least every five minutes. The others begin yesterday.
const WIDE_EVERY_POLLS: u64 = 15;
const WIDE_EVERY_MS_MAX: u64 = 300_000;
/// One poll in five minutes also lists a few earlier days, in rotation back to the 91st, for late arrivals.
const LATE_DAYS: i32 = 3;
const LATE_TURNS: u64 = 28;
/// Listing the studies without a date takes most queries, so it is repeated rarely.
const EVERYTHING_EVERY_MS: u64 = 30 * 24 * HOUR_MS;

/// What a pass lists. Each scope includes the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    Recent,
    Dated,
    Everything,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Pass {
    pub scope: Scope,
    pub started_ms: u64,
    pub plan: Plan,
}

/// The last finished pass that included a scope.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Finished {
    pub started_ms: u64,
    pub ended_ms: u64,
    pub gaps: Vec<Gap>,
    pub gap_count: u64,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Progress {
    /// A recent pass interrupts a longer one, and is then last.
    pub passes: Vec<Pass>,
    /// By [`Scope`].
    pub finished: [Option<Finished>; 3],
    /// The operator's requests that a pass was started for.
    pub requested: u32,
    /// The most matches in one answer of the last long pass.
    pub largest: usize,
    pub queries: u64,
    /// Matches since the last complete pass began that could not be read.
    pub unreadable: u64,
}

impl Progress {
    pub(super) fn read(view: &dyn View, device: &str) -> Result<Self, CatalogueError> {
        let is_upgraded = view.get(CATALOGUE, &harvest_key(UPGRADED, device))?.is_some();
        let mut progress: Self = catalogue::read(view, &harvest_key(PROGRESS, device))?.unwrap_or_default();
        if !is_upgraded {
            older_gaps::reopen(&mut progress);
        }
        Ok(progress)
    }

    pub(super) fn batch(&self, device: &str) -> Batch {
        let mut batch = Batch::new();
        catalogue::store(&mut batch, harvest_key(PROGRESS, device), self);
        batch.put(CATALOGUE, harvest_key(UPGRADED, device), []);
        batch
    }

    /// Whether a pass over the whole archive is running, or about to.
    pub(super) fn is_listing(&self, settings: &Settings) -> bool {
        self.requested != settings.requested || self.passes.iter().any(|pass| pass.scope != Scope::Recent)
    }

    /// Whether a poll that starts at this time covers all recent days.
    pub(super) fn is_wide(&self, settings: &Settings, started_ms: u64) -> bool {
        let every_ms = (u64::from(settings.poll_seconds) * 1_000 * WIDE_EVERY_POLLS).clamp(1, WIDE_EVERY_MS_MAX);
        self.finished[Scope::Recent as usize]
            .as_ref()
            .is_none_or(|it| it.started_ms / every_ms != started_ms / every_ms)
    }

    /// What has been listed at least once.
    pub(super) fn coverage(&self, today: Day) -> Coverage {
        if self.finished[Scope::Everything as usize].is_some() {
            return Coverage::All;
        }
        let long = self.passes.first().filter(|pass| pass.scope != Scope::Recent);
        let Some(pending) = long.map_or(Some(today), |pass| pass.plan.newest_pending(today)) else {
            return Coverage::Dated;
        };
        let polled =
            self.finished[Scope::Recent as usize].as_ref().map(|it| Day::at(it.started_ms, 0).plus(-RECENT_DAYS));
        Coverage::From(polled.into_iter().fold(pending.plus(1), Day::min))
    }

    /// The earlier days that a poll lists again. Those that were never listed are left to the first pass.
    fn late_days(&self, now_ms: u64) -> Option<(Day, Day)> {
        let (today, turn) = (Day::at(now_ms, 0), now_ms / WIDE_EVERY_MS_MAX);
        let first = today.plus(-RECENT_DAYS - LATE_DAYS * (1 + (turn % LATE_TURNS) as i32));
        let is_due = self.finished[Scope::Recent as usize].as_ref()?.started_ms / WIDE_EVERY_MS_MAX != turn;
        (is_due && self.coverage(today) <= Coverage::From(first)).then_some((first, first.plus(LATE_DAYS - 1)))
    }

    /// Starts the pass that is due, if any. One that ended in the future, by a wrong clock, is due as well.
    pub(super) fn start_due(&mut self, settings: &Settings, now_ms: u64) {
        let (today, running) = (Day::at(now_ms, 0), self.passes.last());
        let last = |scope: Scope| self.finished[scope as usize].as_ref();
        let is_due = |scope, every_ms| last(scope).is_none_or(|it| now_ms.abs_diff(it.ended_ms) >= every_ms);
        let poll_ms = u64::from(settings.poll_seconds) * 1_000;
        let scope = match running {
            _ if self.requested != settings.requested => Scope::Everything,
            None if is_due(Scope::Everything, EVERYTHING_EVERY_MS) => Scope::Everything,
            None if is_due(Scope::Dated, u64::from(settings.rescan_hours) * HOUR_MS) => Scope::Dated,
            Some(pass) if pass.scope == Scope::Recent || now_ms.abs_diff(pass.started_ms) < poll_ms => return,
            _ if is_due(Scope::Recent, poll_ms) => Scope::Recent,
            _ => return,
        };
        let plan = if scope == Scope::Recent {
            let previous = last(Scope::Recent).map_or(today, |it| Day::at(it.started_ms, 0).min(today));
            let largest = running.map_or(self.largest, |pass| pass.plan.largest);
            let days = if self.is_wide(settings, now_ms) { RECENT_DAYS } else { 1 };
            let mut plan = Plan::days(previous.plus(-days), today.plus(1), largest);
            if let Some((first, last)) = self.late_days(now_ms) {
                plan.add_days(first, last);
            }
            plan
        } else {
            self.passes.clear();
            Plan::archive(today, scope == Scope::Everything)
        };
        if scope == Scope::Everything {
            (self.requested, self.unreadable) = (settings.requested, 0);
        }
        self.passes.push(Pass { scope, started_ms: now_ms, plan });
    }

    /// Ends the last pass.
    pub(super) fn finish(&mut self, ended_ms: u64) {
        let Some(Pass { scope, started_ms, plan }) = self.passes.pop() else { return };
        self.finished[..scope as usize].fill(Some(Finished { started_ms, ended_ms, ..Finished::default() }));
        self.finished[scope as usize] =
            Some(Finished { started_ms, ended_ms, gaps: plan.gaps, gap_count: plan.gap_count });
        if scope != Scope::Recent {
            self.largest = plan.largest;
        }
        // This pass has tried every day again, so its own gaps replace the dated ones.
        if scope == Scope::Dated
            && let Some(everything) = &mut self.finished[Scope::Everything as usize]
        {
            everything.gaps.retain(|gap| gap.dates.is_empty());
            everything.gap_count = everything.gaps.len() as u64;
        }
    }

    /// The gaps of the finished passes that no later pass has covered, and how many there are at least.
    pub(super) fn gaps(&self) -> (Vec<Gap>, u64) {
        let mut gaps: Vec<Gap> = Vec::new();
        for gap in self.finished.iter().flatten().flat_map(|it| &it.gaps) {
            gaps.extend((!gaps.contains(gap)).then(|| gap.clone()));
        }
        let count = self.finished.iter().flatten().map(|it| it.gap_count).fold(gaps.len() as u64, u64::max);
        (gaps, count)
    }
}
