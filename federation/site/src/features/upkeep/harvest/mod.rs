//! Indexes a hospital's PACS or a cloud, follows its corrections, and retrieves its studies into a bounded cache.

mod absence;
mod cloud;
mod confirm;
mod coverage;
mod eviction;
mod first_pass;
pub(crate) mod issuers;
mod job;
mod older_gaps;
mod pin;
mod plan;
mod port;
mod reader;
mod reconcile;
mod replacement;
mod salvage;
mod schedule;
mod session;
mod skipped;
mod status;
#[cfg(test)]
mod tests;
mod window;
mod worker;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_storage::engine::EngineError;

pub use self::cloud::{AssignmentRow, CloudStatus, TableEffect, WaitingStudy};
pub use self::plan::{End, Gap};
pub use self::port::{Answer, Match, Method, Pacs, PacsClient, PacsError, Query};
pub use self::replacement::{OnDifference, Replaced};
pub use self::status::{FailedPin, Position, State, Status};
pub use self::window::{ACCESSION, PATIENT_ID, Pattern, Window};
use crate::catalogue::declared::Presence;
pub use crate::catalogue::sources::Source;
use crate::catalogue::{Catalogue, CatalogueError};
use crate::features::assessment::Standards;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::pacs::HARVESTS_MAX;
pub use crate::features::pacs::{Settings, UNCONFIRMED_MARK};
use crate::features::patients::Identities;
use crate::features::registration::Registrations;
use crate::features::retention::Retention;
use crate::ledger::{AccessChanges, Ledger};
use crate::ports::{Images, Runtime};
use crate::retry::Trigger;
use crate::shares::{Limit, Shares};
use crate::store::Store;
use crate::supervisor::Supervisor;
use crate::{Caller, Site, SiteConfig, SiteError, lock, message};

const DEFAULT_RATE: u32 = 10;
const DEFAULT_POLL_SECONDS: u32 = 300;
const DEFAULT_RESCAN_HOURS: u32 = 24;

#[derive(Debug, thiserror::Error)]
pub enum HarvestError {
    #[error("an observer holds no studies, so it cannot harvest a PACS")]
    Observer,
    #[error("{}", message!("a node has at most {HARVESTS_MAX} harvests"))]
    TooMany,
    #[error("{why}")]
    Invalid { field: &'static str, why: String },
    #[error("{}", message!("{_0} is not harvested"))]
    NotHarvested(String),
    #[error(transparent)]
    Pacs(#[from] PacsError),
    #[error("{}", message!("{_0} refused the query for it; see its log"))]
    QueryRefused(String),
    #[error("the PACS no longer has it")]
    NotInPacs,
    #[error("{}", message!("the PACS reported no failure, but only {held} of {expected} objects have arrived"))]
    Incomplete { held: usize, expected: usize },
    #[error("its images name another patient and are quarantined")]
    OtherPatient,
    #[error("the PACS lists it under another patient")]
    Disputed,
    #[error(transparent)]
    Catalogue(#[from] CatalogueError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Site(#[from] SiteError),
}

impl HarvestError {
    fn invalid(field: &'static str, why: impl ToString) -> Self {
        Self::Invalid { field, why: why.to_string() }
    }

    fn is_retryable(&self) -> bool {
        matches!(
            self,
            Self::Pacs(PacsError::Interrupted(_) | PacsError::Unavailable(_) | PacsError::NotSent { .. })
                | Self::QueryRefused(_)
                | Self::Incomplete { .. }
                | Self::Engine(_)
        )
    }
}

/// An absent setting keeps its value, or gets its default.
#[derive(Clone, Debug, Default)]
pub struct StartHarvest {
    pub device: String,
    /// Queries a second.
    pub rate: Option<u32>,
    /// The hours for the backlog, such as `20-6`, or `all`.
    pub hours: Option<String>,
    pub poll_seconds: Option<u32>,
    pub rescan_hours: Option<u32>,
    /// For how long a study's last confirmation counts while the PACS does not answer.
    pub confirm_hours: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Change {
    Pause,
    Resume,
    /// Lists the whole archive again.
    Rescan,
    /// Withdraws the studies that are missing from the PACS.
    WithdrawMissing,
    /// Keeps them, and no longer asks the PACS before disclosing them.
    KeepMissing,
}

/// The node's harvests.
pub struct Harvests {
    changed: Trigger,
    retrieved: Trigger,
    issuer_decided: Trigger,
    is_cache_full: AtomicBool,
    /// Held from reading settings until they are written.
    changing: futures::lock::Mutex<()>,
    /// Why a harvest is interrupted, by device.
    errors: Mutex<BTreeMap<String, String>>,
    failed_pin: Mutex<Option<FailedPin>>,
    /// By removed device: the UID up to which no study needs it.
    searched: Mutex<BTreeMap<String, String>>,
    /// Each cloud's table, as it was last read.
    matchers: Mutex<BTreeMap<String, Arc<cloud::Matcher>>>,
    /// The last survey of stated issuers, and its monotonic time.
    surveyed: Mutex<Option<(tessera_consensus::UnixMillis, issuers::Survey)>>,
    pacs: Arc<dyn Pacs>,
    config: Arc<SiteConfig>,
    shares: Arc<Shares>,
    catalogue: Arc<Catalogue>,
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    identities: Arc<Identities>,
    registrations: Arc<Registrations>,
    standards: Arc<Standards>,
    retention: Arc<Retention>,
    audit: Arc<Audit>,
    changes: Arc<AccessChanges>,
    images: Arc<dyn Images>,
    runtime: Arc<dyn Runtime>,
}

/// Parses `20-6`. An empty text and `all` mean the whole day.
fn parse_hours(text: &str) -> Result<Option<(u8, u8)>, HarvestError> {
    if matches!(text.trim(), "" | "all") {
        return Ok(None);
    }
    let hour = |text: &str| text.trim().trim_end_matches(":00").parse::<u8>().ok().filter(|hour| *hour <= 24);
    let hours = text.split_once('-').and_then(|(first, end)| hour(first).zip(hour(end)));
    let invalid =
        || HarvestError::invalid("hours", "the hours must be two different hours of the day, such as 20-6, or `all`");
    hours.filter(|(first, end)| first % 24 != end % 24).map(Some).ok_or_else(invalid)
}

fn within(field: &'static str, value: u32, max: u32) -> Result<u32, HarvestError> {
    let invalid =
        || HarvestError::invalid(field, message!("{} must be from 1 to {max}", field.replace('_', " ")).carried());
    Some(value).filter(|value| (1..=max).contains(value)).ok_or_else(invalid)
}

impl Harvests {
    /// A process that can reach a PACS makes this once for its site.
    pub fn new(site: &Site, pacs: Arc<dyn Pacs>) -> Arc<Self> {
        Arc::new(Self {
            changed: Trigger::default(),
            retrieved: Trigger::default(),
            issuer_decided: Trigger::default(),
            is_cache_full: AtomicBool::new(false),
            changing: Default::default(),
            errors: Mutex::default(),
            failed_pin: Mutex::default(),
            searched: Mutex::default(),
            matchers: Mutex::default(),
            surveyed: Mutex::default(),
            pacs,
            config: site.base.config.clone(),
            shares: site.base.shares.clone(),
            catalogue: site.base.catalogue.clone(),
            store: site.base.store.clone(),
            ledger: site.base.ledger.clone(),
            identities: site.identity.identities.clone(),
            registrations: site.registration.registrations.clone(),
            standards: site.quality.standards.clone(),
            retention: site.retention.clone(),
            audit: site.users.audit.clone(),
            changes: site.identity.review.changes.clone(),
            images: site.base.ports.images.clone(),
            runtime: site.base.ports.runtime.clone(),
        })
    }

    pub fn start_workers(self: &Arc<Self>, supervisor: &Arc<Supervisor>) {
        supervisor.spawn("harvest", self, Self::run);
        supervisor.spawn("refiling", self, Self::run_refiling);
        supervisor.spawn("pinning", self, Self::run_pins);
        supervisor.spawn("PACS cache", self, Self::run_evictions);
        supervisor.spawn("PACS confirmations", self, Self::run_confirmations);
    }

    /// Starts a harvest once the PACS has answered a query. One that exists keeps its progress and its other settings.
    pub async fn start(&self, caller: &Caller, request: StartHarvest) -> Result<Status, HarvestError> {
        if self.ledger.is_observer() {
            return Err(HarvestError::Observer);
        }
        let (device, site) =
            self.pacs.resolve(request.device.trim()).map_err(|why| HarvestError::invalid("device", why))?;
        if !caller.may_see(site.as_str()) {
            return Err(HarvestError::Site(crate::InputError::ForeignCaller(site).into()));
        }
        let hours = request.hours.as_deref().map(parse_hours).transpose()?;
        if request.confirm_hours > Some(8_760) {
            return Err(HarvestError::invalid("confirm_hours", "confirm hours must be from 0 to 8760"));
        }
        let mut session = self.session(&device, site.as_str(), Duration::ZERO)?;
        session.check().await?;
        session.client.release().await;
        let _changing = self.changing.lock().await;
        let old = Settings::read(self.catalogue.view(), &device)?;
        if old.is_none() {
            let all = Settings::all(self.catalogue.view())?;
            if all.len() >= HARVESTS_MAX {
                return Err(HarvestError::TooMany);
            }
            let own = all.iter().filter(|it| it.site == site.as_str()).count();
            self.shares.require(Limit::Harvests, &site, own + 1, all.len() + 1, HARVESTS_MAX)?;
        }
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
        let status = self.save(caller, &settings, request.confirm_hours, "start").await?;
        self.report_start(&settings).map(|()| status)
    }

    pub async fn change(&self, caller: &Caller, device: &str, change: Change) -> Result<Status, HarvestError> {
        let _changing = self.changing.lock().await;
        let unknown = || HarvestError::NotHarvested(device.to_owned());
        let stored = Settings::read(self.catalogue.view(), device.trim())?;
        let mut settings = stored.filter(|it| caller.may_see(&it.site)).ok_or_else(unknown)?;
        match change {
            Change::WithdrawMissing => self.settle_all(caller, &settings.device, Presence::Deleted).await?,
            Change::KeepMissing => self.settle_all(caller, &settings.device, Presence::Kept).await?,
            _ => settings.is_paused = change == Change::Pause,
        }
        settings.requested = settings.requested.wrapping_add(u32::from(change == Change::Rescan));
        self.save(caller, &settings, None, change.into()).await
    }

    async fn save(
        &self,
        caller: &Caller,
        settings: &Settings,
        confirm_hours: Option<u32>,
        verb: &str,
    ) -> Result<Status, HarvestError> {
        let (mut batch, detail) = (settings.batch(confirm_hours), message!("harvest {verb} {}", settings.device));
        self.audit.stage(&mut batch, caller, Action::DeviceChanged, &Concerning::Nobody, &detail)?;
        let ticket = self.catalogue.submit(batch)?;
        lock(&self.errors).remove(&settings.device);
        self.changed.fire();
        self.audit.durable(ticket).await?;
        Ok(self.status(settings)?)
    }

    fn now_ms(&self) -> u64 {
        self.runtime.clocks().wall.0
    }

    /// An error as an operator reads it.
    fn worded(&self, error: &HarvestError) -> String {
        format!("{error}{}", self.pacs.remedy(error))
    }

    /// Hours are in the federation's time zone.
    fn is_within_hours(&self, settings: &Settings) -> bool {
        let offset = || self.standards.settings().map_or(0, |it| it.value.utc_offset_hours);
        settings.hours.is_none() || settings.allows(self.now_ms(), offset())
    }
}
