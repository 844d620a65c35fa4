//! A harvest's stored settings and progress, and which pass is due. Both are postcard, so their fields are frozen.
//!
//! Catalogue keys: `H\0<device>` the settings, which commands write, and `H\x01<device>` the progress, which the worker
//! writes after the studies that it covers. `H\x07<device>` has the hours for which a confirmation counts.

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_storage::engine::{Batch, View};

use super::plan::{Gap, Plan};
use crate::catalogue::{self, CatalogueError};

pub const HARVESTS_MAX: usize = 32;
pub const HOUR_MS: u64 = 3_600_000;
/// Covers a weekend.
const DEFAULT_CONFIRM_HOURS: u32 = 72;
/// How far before the previous recent pass the next one begins.
pub const RECENT_DAYS: i32 = 7;
/// One poll in so many covers those days, at least every five minutes. The others begin yesterday.
const WIDE_EVERY_POLLS: u64 = 15;
const WIDE_EVERY_MS_MAX: u64 = 300_000;
/// Listing the studies without a date takes most queries, so it is repeated rarely.
const EVERYTHING_EVERY_MS: u64 = 30 * 24 * HOUR_MS;

#[derive(Clone, Serialize, Deserialize)]
pub struct Settings {
    pub device: String,
    pub site: String,
    pub queries_per_second: u32,
    /// The first hour of the day for the backlog, and the first without.
    pub hours: Option<(u8, u8)>,
    pub poll_seconds: u32,
    pub rescan_hours: u32,
    pub is_paused: bool,
    /// How often an operator has asked for a complete pass.
    pub requested: u32,
}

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

fn key(kind: u8, device: &str) -> Vec<u8> {
    [&[b'H', kind], device.as_bytes()].concat()
}

/// The site whose PACS a device is, if it is harvested.
pub(crate) fn site_of_pacs(view: &dyn View, device: &str) -> Result<Option<String>, CatalogueError> {
    Ok(Settings::read(view, device)?.map(|it| it.site))
}

/// For how long a study's last confirmation counts while the PACS does not answer.
pub fn confirm_hours(view: &dyn View, device: &str) -> Result<u32, CatalogueError> {
    Ok(catalogue::read(view, &key(7, device))?.unwrap_or(DEFAULT_CONFIRM_HOURS))
}

impl Settings {
    pub(super) fn all(view: &dyn View) -> Result<Vec<Self>, CatalogueError> {
        catalogue::read_all(view, &key(0, ""), HARVESTS_MAX)
    }

    pub(super) fn read(view: &dyn View, device: &str) -> Result<Option<Self>, CatalogueError> {
        catalogue::read(view, &key(0, device))
    }

    pub(super) fn batch(&self, confirm_hours: Option<u32>) -> Batch {
        let mut batch = Batch::new();
        confirm_hours.iter().for_each(|hours| catalogue::store(&mut batch, key(7, &self.device), hours));
        catalogue::store(&mut batch, key(0, &self.device), self);
        batch
    }

    pub(super) fn allows(&self, now_ms: u64, utc_offset_hours: i8) -> bool {
        let hour = (now_ms / HOUR_MS).cast_signed() + i64::from(utc_offset_hours);
        let since = |first: u8, hour: i64| (hour - i64::from(first)).rem_euclid(24);
        self.hours.is_none_or(|(first, end)| since(first, hour) < since(first, end.into()))
    }
}

impl Progress {
    pub(super) fn read(view: &dyn View, device: &str) -> Result<Self, CatalogueError> {
        Ok(catalogue::read(view, &key(1, device))?.unwrap_or_default())
    }

    pub(super) fn batch(&self, device: &str) -> Batch {
        let mut batch = Batch::new();
        catalogue::store(&mut batch, key(1, device), self);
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
            Plan::days(previous.plus(-days), today.plus(1), largest)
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
