//! A harvest's stored settings. They are postcard, so their fields are frozen.
//!
//! Catalogue keys: `H\0<device>` has the settings, and `H\x07<device>` the hours for which a confirmation counts.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, View};

use crate::catalogue::{self, CatalogueError};

pub const HARVESTS_MAX: usize = 128;
pub const HOUR_MS: u64 = 3_600_000;
/// Covers a weekend.
const DEFAULT_CONFIRM_HOURS: u32 = 72;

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

pub(crate) fn harvest_key(kind: u8, device: &str) -> Vec<u8> {
    [&[b'H', kind], device.as_bytes()].concat()
}

/// The site whose PACS a device is, if it is harvested.
pub(crate) fn site_of_pacs(view: &dyn View, device: &str) -> Result<Option<String>, CatalogueError> {
    Ok(Settings::read(view, device)?.map(|it| it.site))
}

/// For how long a study's last confirmation counts while the PACS does not answer.
pub fn confirm_hours(view: &dyn View, device: &str) -> Result<u32, CatalogueError> {
    Ok(catalogue::read(view, &harvest_key(7, device))?.unwrap_or(DEFAULT_CONFIRM_HOURS))
}

impl Settings {
    pub(crate) fn all(view: &dyn View) -> Result<Vec<Self>, CatalogueError> {
        catalogue::read_all(view, &harvest_key(0, ""), HARVESTS_MAX)
    }

    pub(crate) fn read(view: &dyn View, device: &str) -> Result<Option<Self>, CatalogueError> {
        catalogue::read(view, &harvest_key(0, device))
    }

    pub(crate) fn batch(&self, confirm_hours: Option<u32>) -> Batch {
        let mut batch = Batch::new();
        confirm_hours.iter().for_each(|hours| catalogue::store(&mut batch, harvest_key(7, &self.device), hours));
        catalogue::store(&mut batch, harvest_key(0, &self.device), self);
        batch
    }

    pub(crate) fn allows(&self, now_ms: u64, utc_offset_hours: i8) -> bool {
        let hour = (now_ms / HOUR_MS).cast_signed() + i64::from(utc_offset_hours);
        let since = |first: u8, hour: i64| (hour - i64::from(first)).rem_euclid(24);
        self.hours.is_none_or(|(first, end)| since(first, hour) < since(first, end.into()))
    }
}
