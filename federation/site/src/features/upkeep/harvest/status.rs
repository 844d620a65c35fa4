//! Reports the harvests' progress, and what needs an operator's attention.

use tessera_clinical::Day;

use super::job::{Progress, Scope};
use super::{Gap, Harvests};
use crate::catalogue::{CatalogueError, declared};
use crate::features::pacs::{Settings, confirm_hours};
use crate::lock;

const MISSING_SHOWN: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// A pass over the whole archive is running.
    Listing,
    /// The archive is listed, and new studies are added.
    Following,
    /// It is outside the harvest's hours, so only new studies are added.
    Waiting,
    /// It has failed, and is retried.
    Interrupted,
    Paused,
}

/// What a pass over the whole archive has reached, going back in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Position {
    Day(Day),
    Undated,
}

pub struct Status {
    pub settings: Settings,
    pub state: State,
    pub position: Option<Position>,
    pub error: Option<String>,
    pub counts: declared::Counts,
    pub absences: declared::Absences,
    /// The UIDs of the first missing studies.
    pub missing: Vec<String>,
    /// The UIDs of the studies that the PACS has not sent completely.
    pub incomplete: Vec<String>,
    pub confirm_hours: u32,
    /// Matches that could not be read.
    pub unreadable: u64,
    pub queries: u64,
    /// The first of `gap_count`.
    pub gaps: Vec<Gap>,
    pub gap_count: u64,
    /// When all dates, and when recent studies, were last listed.
    pub listed_ms: Option<u64>,
    pub polled_ms: Option<u64>,
}

#[derive(Clone)]
pub struct FailedPin {
    pub study: String,
    pub why: String,
    pub at_ms: u64,
}

impl Harvests {
    pub fn list(&self) -> Result<Vec<Status>, CatalogueError> {
        Settings::all(self.catalogue.view())?.iter().map(|settings| self.status(settings)).collect()
    }

    /// The last study that failed to be pinned or confirmed, unless that has succeeded since.
    pub fn failed_pin(&self) -> Option<FailedPin> {
        lock(&self.failed_pin).clone()
    }

    pub(super) fn status(&self, settings: &Settings) -> Result<Status, CatalogueError> {
        let (view, device) = (self.catalogue.view(), &settings.device);
        let (progress, counts) = (Progress::read(view, device)?, declared::counts(view, device)?);
        let (error, (gaps, gap_count)) = (lock(&self.errors).get(device).cloned(), progress.gaps());
        let is_retired = self.is_removed(device) && !self.is_needed(device)?;
        let error = error.filter(|_| !is_retired);
        let state = match () {
            () if is_retired || settings.is_paused => State::Paused,
            () if !self.is_within_hours(settings) => State::Waiting,
            () if error.is_some() => State::Interrupted,
            () if progress.is_listing(settings) => State::Listing,
            () => State::Following,
        };
        let ended = |scope: Scope| progress.finished[scope as usize].as_ref().map(|it| it.ended_ms);
        let long = progress.passes.first().filter(|pass| pass.scope != Scope::Recent && progress.queries > 0);
        let mut incomplete = Vec::new();
        for uid in declared::incomplete(view, usize::MAX)? {
            if declared::entry(view, &uid)?.is_some_and(|it| it.device == *device) && !declared::is_deleted(view, &uid)?
            {
                incomplete.push(uid);
            }
        }
        Ok(Status {
            settings: settings.clone(),
            state,
            position: long.map(|pass| pass.plan.position().map_or(Position::Undated, |(_, last)| Position::Day(last))),
            error,
            counts,
            absences: declared::absences(view, device)?,
            missing: declared::missing(view, device, MISSING_SHOWN)?,
            incomplete,
            confirm_hours: confirm_hours(view, device)?,
            unreadable: progress.unreadable,
            queries: progress.queries,
            gaps,
            gap_count,
            listed_ms: ended(Scope::Dated),
            polled_ms: ended(Scope::Recent),
        })
    }
}
