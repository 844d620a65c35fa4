//! Shows the harvests' progress, and what needs an operator's attention.

use tessera_api::harvest::{Harvest, HarvestGap, HarvestState};
use tessera_base::locked;
use tessera_base::time::{now_ms, rfc3339};
use tessera_base::warnings::FAULT_SHOWN_MS;
use tessera_site::catalogue::CatalogueError;
use tessera_site::catalogue::declared::{self, State};

use super::Harvests;
use super::job::{Progress, Scope, Settings};

impl Harvests {
    pub fn list(&self) -> Result<Vec<Harvest>, CatalogueError> {
        Settings::all(self.archive.catalogue().view())?.iter().map(|settings| self.shown(settings)).collect()
    }

    pub(super) fn shown(&self, settings: &Settings) -> Result<Harvest, CatalogueError> {
        let (view, device) = (self.archive.catalogue().view(), &settings.device);
        let (progress, counts) = (Progress::read(view, device)?, declared::counts(view, device)?);
        let (error, (gaps, gap_count)) = (locked(&self.errors).get(device).cloned(), progress.gaps());
        let state = match () {
            () if settings.is_paused => HarvestState::Paused,
            () if !self.is_within_hours(settings) => HarvestState::Waiting,
            () if error.is_some() => HarvestState::Interrupted,
            () if progress.is_listing(settings) => HarvestState::Listing,
            () => HarvestState::Following,
        };
        let ended = |scope: Scope| progress.finished[scope as usize].as_ref().map(|it| rfc3339(it.ended_ms));
        let long = progress.passes.first().filter(|pass| pass.scope != Scope::Recent);
        let position = long.map(|pass| pass.plan.position().map_or("undated".into(), |(_, last)| last.to_string()));
        let gaps = gaps.into_iter().map(|it| HarvestGap { dates: it.dates, times: it.times, example: it.example });
        Ok(Harvest {
            device: device.clone(),
            site: settings.site.clone(),
            state,
            position,
            error,
            declared: counts.of(State::Declared),
            pinned: counts.of(State::Retrieved) + counts.of(State::Received),
            already_held: counts.of(State::Held),
            outside: counts.of(State::Outside),
            unusable: counts.of(State::Unusable),
            unreadable: progress.unreadable,
            queries: progress.queries,
            gaps: gaps.collect(),
            gap_count,
            listed_at: ended(Scope::Dated),
            polled_at: ended(Scope::Recent),
            rate: settings.queries_per_second,
            hours: settings.hours.map(|(first, end)| format!("{first}-{end}")),
            poll_seconds: settings.poll_seconds,
            rescan_hours: settings.rescan_hours,
        })
    }

    pub fn warnings(&self) -> Result<Vec<String>, CatalogueError> {
        let failed_pin =
            locked(&self.failed_pin).clone().filter(|(.., at_ms)| now_ms().abs_diff(*at_ms) < FAULT_SHOWN_MS);
        let mut warnings = Vec::from_iter(failed_pin.map(|(_, why, _)| why));
        for Harvest { device, error, gap_count, unusable, unreadable, .. } in self.list()? {
            warnings
                .extend(error.map(|why| format!("the harvest of {device} is interrupted and will be retried: {why}")));
            if gap_count + unusable + unreadable > 0 {
                warnings
                    .push(format!("some studies in {device} may not be indexed; `tessera harvest status` says which"));
            }
        }
        Ok(warnings)
    }
}
