//! Connects the site's harvests to the registered devices and the clouds, and words their answers.

mod pacs;
mod port;
mod web;

use std::sync::Arc;

use tessera_api::harvest::{Harvest, HarvestChange, HarvestGap, HarvestState, PacsReplaced, ReplacePacs, StartHarvest};
use tessera_api::{Error, Result};
use tessera_archive::Archive;
use tessera_base::say;
use tessera_base::time::{now_ms, rfc3339};
use tessera_base::warnings::FAULT_SHOWN_MS;
use tessera_site::catalogue::CatalogueError;
use tessera_site::catalogue::declared::State;
use tessera_site::features::harvest::{self, Change, HarvestError, OnDifference, Position, Status};
use tessera_site::text::Message;
use tessera_site::{Caller, Site, in_english, message};

pub struct Harvests {
    pub service: Arc<harvest::Harvests>,
}

/// What follows an error's own text.
fn remedy(error: &HarvestError) -> &'static str {
    match error {
        HarvestError::NotHarvested(_) => "; use `tessera harvest start`",
        HarvestError::NotInPacs => "; restore it there, and see `tessera harvest status`",
        HarvestError::Incomplete { .. } => "; see `tessera quarantine`, and check which address it has for this node",
        HarvestError::OtherPatient | HarvestError::Disputed => "; decide whose study it is with `tessera identity`",
        _ => "",
    }
}

pub(crate) fn failed(error: HarvestError) -> Error {
    match error {
        HarvestError::Invalid { field, why } => Error::invalid(field, why),
        HarvestError::NotHarvested(_) => Error::invalid("device", message!("{error}{}", remedy(&error))),
        HarvestError::Catalogue(error) => error.into(),
        HarvestError::Engine(error) => error.into(),
        HarvestError::Site(error) => error.into(),
        error => Error::refused(say::coded(&error.into())),
    }
}

fn shown(status: Status) -> Harvest {
    let Status { settings, counts, .. } = status;
    let gaps = status.gaps.into_iter().map(|it| HarvestGap { dates: it.dates, times: it.times, example: it.example });
    Harvest {
        device: settings.device,
        site: settings.site,
        state: match status.state {
            harvest::State::Listing => HarvestState::Listing,
            harvest::State::Following => HarvestState::Following,
            harvest::State::Waiting => HarvestState::Waiting,
            harvest::State::Interrupted => HarvestState::Interrupted,
            harvest::State::Paused => HarvestState::Paused,
        },
        position: status.position.map(|position| match position {
            Position::Day(day) => day.to_string(),
            Position::Undated => "undated".into(),
        }),
        error: status.error,
        declared: counts.of(State::Declared),
        pinned: counts.of(State::Retrieved) + counts.of(State::Received),
        already_held: counts.of(State::Held),
        outside: counts.of(State::Outside),
        unusable: counts.of(State::Unusable),
        unreadable: status.unreadable,
        queries: status.queries,
        gaps: gaps.collect(),
        gap_count: status.gap_count,
        listed_at: status.listed_ms.map(rfc3339),
        polled_at: status.polled_ms.map(rfc3339),
        rate: settings.queries_per_second,
        hours: settings.hours.map(|(first, end)| format!("{first}-{end}")),
        poll_seconds: settings.poll_seconds,
        rescan_hours: settings.rescan_hours,
        confirm_hours: status.confirm_hours,
        withdrawn: status.absences.deleted,
        missing: status.absences.missing,
        missing_examples: status.missing,
        incomplete: status.incomplete,
    }
}

impl Harvests {
    pub fn new(archive: Arc<Archive>, site: &Site) -> Arc<Self> {
        Arc::new(Self { service: harvest::Harvests::new(site, Arc::new(port::Archives::new(archive))) })
    }

    pub async fn start(&self, caller: &Caller, request: StartHarvest) -> Result<Harvest> {
        let StartHarvest { device, rate, hours, poll_seconds, rescan_hours, confirm_hours } = request;
        let request = harvest::StartHarvest { device, rate, hours, poll_seconds, rescan_hours, confirm_hours };
        self.service.start(caller, request).await.map(shown).map_err(failed)
    }

    pub async fn change(&self, caller: &Caller, device: &str, change: HarvestChange) -> Result<Harvest> {
        let change = match change {
            HarvestChange::Pause => Change::Pause,
            HarvestChange::Resume => Change::Resume,
            HarvestChange::Rescan => Change::Rescan,
            HarvestChange::WithdrawMissing => Change::WithdrawMissing,
            HarvestChange::KeepMissing => Change::KeepMissing,
        };
        self.service.change(caller, device, change).await.map(shown).map_err(failed)
    }

    pub(crate) async fn replace(&self, caller: &Caller, request: &ReplacePacs) -> Result<PacsReplaced> {
        let choice = match (request.retrieves, request.accepts_differences) {
            (true, _) => OnDifference::Retrieve,
            (_, true) => OnDifference::Accept,
            _ => OnDifference::List,
        };
        self.service
            .replace(caller, [request.old.as_str(), request.new.as_str()], choice, &request.after)
            .await
            .map_err(failed)
    }

    pub fn list(&self) -> Result<Vec<Harvest>, CatalogueError> {
        Ok(self.service.list()?.into_iter().map(shown).collect())
    }

    pub fn coded_warnings(&self) -> Result<Vec<Message>, CatalogueError> {
        let failed_pin = self.service.failed_pin().filter(|it| now_ms().abs_diff(it.at_ms) < FAULT_SHOWN_MS);
        let mut warnings = Vec::from_iter(failed_pin.map(|it| Message::from(it.why)));
        for Harvest { device, error, gap_count, unusable, unreadable, missing, incomplete, .. } in self.list()? {
            if self.service.is_removed(&device) {
                warnings.extend(self.service.is_needed(&device)?.then(|| {
                    message!(
                        "some studies cannot be opened, because their images are in the removed PACS {device}; add it \
             again, and follow `tessera guide replace-pacs`"
                    )
                }));
                continue;
            }
            warnings
                .extend(error.map(|why| message!("the harvest of {device} is interrupted and will be retried: {why}")));
            if !incomplete.is_empty() {
                let count = incomplete.len();
                warnings.push(message!(
                    "{device} did not send all images of {count} studies; see `tessera harvest status`"
                ));
            }
            if missing > 0 {
                warnings.push(message!(
                    "{missing} studies have disappeared from {device}, and are disclosed only in an emergency until an \
                     operator decides; see `tessera harvest status`"
                ));
            }
            warnings.extend(self.service.skipped_warning(&device)?);
            warnings.extend(self.service.cloud_warnings(&device)?);
            if gap_count + unusable + unreadable > 0 {
                warnings
                    .push(message!("some studies in {device} may not be indexed; `tessera harvest status` says which"));
            }
        }
        Ok(warnings)
    }

    in_english!(warnings(&self) -> Result<Vec<String>, CatalogueError> = coded_warnings);
}
