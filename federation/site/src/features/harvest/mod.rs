//! Indexes a hospital's PACS by C-FIND, and retrieves a study from it when somebody first asks for it.

mod job;
mod pacs;
mod pin;
mod plan;
mod status;
#[cfg(test)]
mod tests;
mod window;
mod worker;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::ensure;
use tessera_api::harvest::{Harvest, HarvestChange, StartHarvest};
use tessera_archive::Archive;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_site::catalogue::CatalogueError;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::{Caller, Site, SiteError};
use tessera_storage::engine::{EngineError, Ticket};
use tokio::sync::Notify;

use self::job::{HARVESTS_MAX, Settings};
use self::pacs::Pacs;
use crate::devices::DeviceError;
use crate::dimse::scu::ScuError;
use crate::operations::InvalidField;

const DEFAULT_RATE: u32 = 10;
const DEFAULT_POLL_SECONDS: u32 = 300;
const DEFAULT_RESCAN_HOURS: u32 = 24;

#[derive(Debug, thiserror::Error)]
pub enum HarvestError {
    #[error(transparent)]
    Pacs(#[from] ScuError),
    #[error(transparent)]
    Device(#[from] DeviceError),
    #[error("{0} refused the query for it; see its log")]
    QueryRefused(String),
    #[error("the PACS no longer has it; restore it there, or withdraw it with `tessera erase`")]
    NotInPacs,
    #[error(
        "{device} did not send it (status 0x{status:04X}); check that it knows the address of {destination}, and see its log"
    )]
    RetrievalFailed { device: String, destination: String, status: u16 },
    #[error("only {held} of its {expected} objects are in the archive; retry, and see `tessera quarantine`")]
    Incomplete { held: usize, expected: usize },
    #[error("its images name another patient and are quarantined; decide whose study it is with `tessera identity`")]
    OtherPatient,
    #[error(transparent)]
    Catalogue(#[from] CatalogueError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Site(#[from] SiteError),
    #[error("{0}")]
    Internal(String),
}

impl HarvestError {
    fn internal(error: impl ToString) -> Self {
        Self::Internal(error.to_string())
    }

    fn is_retryable(&self) -> bool {
        match self {
            Self::Pacs(error) => error.is_retryable(),
            Self::QueryRefused(_) | Self::RetrievalFailed { .. } | Self::Incomplete { .. } | Self::Engine(_) => true,
            _ => false,
        }
    }
}

/// The node's harvests.
pub struct Harvests {
    archive: Arc<Archive>,
    site: Arc<Site>,
    changed: Notify,
    /// Held from reading settings until they are written.
    changing: tokio::sync::Mutex<()>,
    /// Why a harvest is interrupted, by device.
    errors: Mutex<BTreeMap<String, String>>,
    /// The study that last failed to be pinned, why and when.
    failed_pin: Mutex<Option<(String, String, u64)>>,
}

/// Parses `20-6`. An empty text and `all` mean the whole day.
fn parse_hours(text: &str) -> Result<Option<(u8, u8)>, InvalidField> {
    if matches!(text.trim(), "" | "all") {
        return Ok(None);
    }
    let hour = |text: &str| text.trim().trim_end_matches(":00").parse::<u8>().ok().filter(|hour| *hour <= 24);
    let hours = text.split_once('-').and_then(|(first, end)| hour(first).zip(hour(end)));
    let invalid =
        || InvalidField::new("hours", "the hours must be two different hours of the day, such as 20-6, or `all`");
    hours.filter(|(first, end)| first % 24 != end % 24).map(Some).ok_or_else(invalid)
}

fn within(field: &'static str, value: u32, max: u32) -> Result<u32, InvalidField> {
    let invalid = || InvalidField::new(field, format!("{} must be from 1 to {max}", field.replace('_', " ")));
    Some(value).filter(|value| (1..=max).contains(value)).ok_or_else(invalid)
}

impl Harvests {
    pub fn new(archive: Arc<Archive>, site: Arc<Site>) -> Arc<Self> {
        let (changed, changing, errors, failed_pin) = Default::default();
        Arc::new(Self { archive, site, changed, changing, errors, failed_pin })
    }

    /// Starts a harvest once the PACS has answered a query. One that exists keeps its progress and its other settings.
    pub async fn start(&self, caller: &Caller, request: StartHarvest) -> anyhow::Result<Harvest> {
        ensure!(!self.site.base.ledger.is_observer(), "an observer holds no studies, so it cannot harvest a PACS");
        let (view, devices) = (self.archive.catalogue().view(), self.archive.devices());
        let peer =
            crate::devices::peer(devices, request.device.trim()).map_err(|error| InvalidField::new("device", error))?;
        let device = peer.called.to_string();
        let site = devices.named(&device).map_or_else(|| caller.site.clone(), |it| devices.site_of(&it, ""));
        let hours = request.hours.as_deref().map(parse_hours).transpose()?;
        let mut pacs = Pacs::new(&self.archive, &device, site.as_str(), Duration::ZERO)?;
        pacs.check().await?;
        pacs.release().await;
        let _changing = self.changing.lock().await;
        let old = Settings::read(view, &device)?;
        ensure!(
            old.is_some() || Settings::all(view)?.len() < HARVESTS_MAX,
            "a node has at most {HARVESTS_MAX} harvests"
        );
        let value = |new: Option<u32>, old_value: fn(&Settings) -> u32, default| {
            new.or(old.as_ref().map(old_value)).unwrap_or(default)
        };
        let settings = Settings {
            device,
            site: site.to_string(),
            queries_per_second: within("rate", value(request.rate, |it| it.queries_per_second, DEFAULT_RATE), 10_000)?,
            hours: hours.unwrap_or(old.as_ref().and_then(|it| it.hours)),
            poll_seconds: within(
                "poll_seconds",
                value(request.poll_seconds, |it| it.poll_seconds, DEFAULT_POLL_SECONDS),
                86_400,
            )?,
            rescan_hours: within(
                "rescan_hours",
                value(request.rescan_hours, |it| it.rescan_hours, DEFAULT_RESCAN_HOURS),
                8_760,
            )?,
            is_paused: false,
            requested: old.as_ref().map_or(1, |it| it.requested),
        };
        self.store(caller, &settings, "start").await
    }

    pub async fn change(&self, caller: &Caller, device: &str, change: HarvestChange) -> anyhow::Result<Harvest> {
        let _changing = self.changing.lock().await;
        let unknown = || InvalidField::new("device", format!("{device} is not harvested; use `tessera harvest start`"));
        let mut settings = Settings::read(self.archive.catalogue().view(), device.trim())?.ok_or_else(unknown)?;
        settings.is_paused = change == HarvestChange::Pause;
        settings.requested = settings.requested.wrapping_add(u32::from(change == HarvestChange::Rescan));
        self.store(caller, &settings, &format!("{change:?}").to_lowercase()).await
    }

    async fn store(&self, caller: &Caller, settings: &Settings, verb: &str) -> anyhow::Result<Harvest> {
        let ticket = self.archive.catalogue().submit(settings.batch())?;
        locked(&self.errors).remove(&settings.device);
        self.changed.notify_one();
        self.durable(ticket).await?;
        let detail = format!("harvest {verb} {}", settings.device);
        self.site.users.audit.record_change(caller, Action::DeviceChanged, Concerning::Nobody, detail).await;
        Ok(self.shown(settings)?)
    }

    async fn durable(&self, ticket: Ticket) -> Result<(), HarvestError> {
        Ok(self.site.base.store.durable(ticket).await?)
    }

    /// Hours are in the federation's time zone.
    fn is_within_hours(&self, settings: &Settings) -> bool {
        let offset = || self.site.quality.standards.settings().map_or(0, |it| it.value.utc_offset_hours);
        settings.hours.is_none() || settings.allows(now_ms(), offset())
    }
}
