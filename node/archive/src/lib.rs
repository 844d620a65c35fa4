//! This hospital's own archive: what was received, what it is, and when a study is whole.
//!
//! The packs of the pixel store are the truth about what was received: each record carries its receipt, and the
//! catalogue is derived from them. A study is registered in the ledger by the site, from the catalogue.
//!
//! The catalogue itself is [`tessera_site::catalogue`]. This module holds what touches pixels, files and DICOM.
//!
//! - [`access`], [`query`]: what gateways may show, and searching it
//! - `files`: objects as DICOM files outside
//! - [`describe`]: from a data set to the catalogue's words
//! - [`charsets`]: the character set of ambiguous text
//! - [`flags`]: senders whose text belies their character set
//! - [`ingest`]: what happens to one received object
//! - [`missed`]: what a crash kept from the catalogue
//! - [`copying`]: what was fetched from other sites, kept apart from the own studies
//! - [`pixel_layout`]: where an object's pixels are, for compression
//! - [`arrivals`]: the copies that are being downloaded
//! - [`aside`]: how much may be kept of senders that nobody listed
//! - [`releasing`], [`review`]: the quarantine, and decisions on its objects
//! - [`correction`]: rewriting a study's objects with corrected patient attributes
//! - [`messages`]: texts for operators about catalogue states
//! - [`space`]: what nobody needs goes back to the file system
//! - [`cold`]: reading evicted packs from the off-site copies
//! - [`missing`]: the images that a restore did not bring
//! - [`scrubbing`]: looking after the disk, and naming what is damaged
//! - [`sink`], [`import`]: the doors

pub mod access;
pub mod arrivals;
pub mod aside;
mod awaited;
#[cfg(test)]
mod catalogue_tests;
pub mod charsets;
pub mod cold;
pub mod copying;
#[cfg(test)]
mod copying_tests;
pub mod correction;
pub mod deidentified;
pub mod describe;
pub mod devices;
pub mod download;
pub mod export;
mod files;
pub mod flags;
mod handover;
pub mod headers;
pub mod import;
pub mod ingest;
mod inspection;
#[doc(hidden)]
pub mod internal;
pub mod messages;
pub mod metadata;
pub mod missed;
#[cfg(test)]
mod missed_tests;
pub mod missing;
#[cfg(test)]
mod missing_tests;
mod outside;
pub mod pin;
pub mod pixel_layout;
#[cfg(test)]
mod quarantine_tests;
pub mod query;
pub mod releasing;
pub mod reports;
pub mod review;
mod salvage;
pub mod scrubbing;
pub mod sink;
pub mod space;
pub mod testing;
mod transcoding;
pub mod upload;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use tessera_base::config::{Config, StorageCompression};
use tessera_site::catalogue::{CATALOGUE, Catalogue, CatalogueError};
use tessera_storage::engine::{Batch, Engine, EngineError, Ticket, wait_durable};
use tessera_storage::pixels::internal::open_unfinished;
use tessera_storage::pixels::{PixelStore, Recovered, SiteKey, StoreError, StoreOptions};
use tokio::sync::{RwLock, Semaphore};

use crate::devices::Devices;

/// Why the archive could not do what was asked.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error(transparent)]
    Catalogue(#[from] CatalogueError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Engine(#[from] EngineError),
}

impl ArchiveError {
    /// The database's own error, where that is the cause.
    pub fn engine(&self) -> Option<&EngineError> {
        match self {
            Self::Engine(error)
            | Self::Catalogue(CatalogueError::Engine(error))
            | Self::Store(StoreError::Engine(error)) => Some(error),
            Self::Catalogue(_) | Self::Store(_) => None,
        }
    }

    /// The disk has reached its reserve, whoever noticed.
    pub fn is_full(&self) -> bool {
        match self {
            Self::Store(StoreError::WatermarkReached { .. } | StoreError::DiskFull { .. }) => true,
            error => matches!(error.engine(), Some(EngineError::DiskFull { .. })),
        }
    }

    /// The database or the store as a whole has failed: that says nothing of any one object.
    pub fn is_of_the_whole(&self) -> bool {
        matches!(self, Self::Store(StoreError::Dead { .. } | StoreError::SyncFailed { .. })) || self.engine().is_some()
    }
}

/// The archive of one node. Cheap to share; all methods may be called from any thread.
pub struct Archive {
    catalogue: Arc<Catalogue>,
    index: Arc<query::StudyIndex>,
    pixels: Arc<PixelStore>,
    pixels_directory: PathBuf,
    /// Shared from the writing of an object's bytes to the filing of it, alone while bytes are forgotten: what is being
    /// taken in is never forgotten in between. Taken before the catalogue's writer lock.
    keeping: RwLock<()>,
    /// Packs of which nothing is needed any more: they go first when space is given back.
    emptied: Mutex<BTreeSet<u64>>,
    /// How often objects were deleted since the start.
    deletions: AtomicU64,
    /// Bytes of objects of unlisted senders that are being received.
    coming_aside: AtomicU64,
    arrivals: arrivals::Arrivals,
    sealing: Semaphore,
    prepared: metadata::Prepared,
    devices: Arc<Devices>,
    config: Config,
    condition: scrubbing::Condition,
    cold: Arc<cold::Cold>,
    pending: Arc<cold::pending::Pending>,
    missing: missing::State,
}

impl Archive {
    /// Opens the unfinished packs, and takes into the catalogue what a crash had kept from it.
    pub fn open(
        engine: Arc<dyn Engine>,
        pixels: &Path,
        site_key: SiteKey,
        config: Config,
    ) -> anyhow::Result<Arc<Self>> {
        Self::open_with_remotes(engine, pixels, site_key, config, None)
    }

    /// As [`Self::open`], with the copies that evicted packs are read from.
    pub fn open_with_remotes(
        engine: Arc<dyn Engine>,
        pixels: &Path,
        site_key: SiteKey,
        config: Config,
        remotes: Option<Arc<dyn cold::Remotes>>,
    ) -> anyhow::Result<Arc<Self>> {
        let cold = cold::Cold::new(pixels, &config, remotes);
        let pending = cold::pending::Pending::new(pixels, &config, cold.clone());
        let options = StoreOptions { free_bytes_min: config.archive.free_bytes_min, ..Default::default() };
        let (index, engine) = query::StudyIndex::attach(engine)?;
        let catalogue = Catalogue::new(engine);
        let engine = catalogue.engine().clone();
        // Called before the store can read objects: what was missed is noted durably, and filed below.
        let noting = engine.clone();
        let mut on_recovered = |recovered: Recovered| {
            let mut batch = Batch::new();
            missed::note(&mut batch, &recovered);
            noting.submit(batch).map(drop).map_err(StoreError::from)
        };
        let (store, report) =
            open_unfinished(pixels, site_key, engine, options, Some(pending.clone()), &mut on_recovered)?;
        match config.compression_mode() {
            StorageCompression::Off => match store.defer_compression() {
                // A full disk must not prevent the start.
                Err(StoreError::Engine(EngineError::DiskFull { .. })) => {}
                deferred => deferred?,
            },
            mode => store.set_compression(pixel_layout::packing, mode == StorageCompression::OnArrival),
        }
        let archive = Arc::new(Self {
            catalogue,
            index,
            pixels: Arc::new(store),
            pixels_directory: pixels.to_owned(),
            keeping: RwLock::new(()),
            emptied: Mutex::default(),
            deletions: AtomicU64::default(),
            coming_aside: AtomicU64::new(0),
            arrivals: arrivals::Arrivals::default(),
            sealing: Semaphore::new(ingest::sealing_max()),
            prepared: metadata::Prepared::default(),
            devices: Devices::new(&config),
            config,
            condition: scrubbing::Condition::default(),
            cold,
            pending,
            missing: missing::State::default(),
        });
        let issuers: Vec<_> = archive.config.site.iter().map(|site| (site.id.clone(), site.issuer.clone())).collect();
        archive.catalogue.upgrade(&issuers)?;
        archive
            .catalogue
            .set_former_issuers(archive.config.former_issuer.iter().filter_map(|it| it.parsed()).collect())?;
        let filed = archive.file_missed()?;
        archive.catalogue.refresh_stale_studies()?;
        tracing::info!(filed, ?report, "archive opened");
        Ok(archive)
    }

    pub fn catalogue(&self) -> &Arc<Catalogue> {
        &self.catalogue
    }

    pub fn engine(&self) -> &Arc<dyn Engine> {
        self.catalogue.engine()
    }

    pub fn pixels(&self) -> &Arc<PixelStore> {
        &self.pixels
    }

    pub fn arrivals(&self) -> &arrivals::Arrivals {
        &self.arrivals
    }

    pub fn devices(&self) -> &Arc<Devices> {
        &self.devices
    }

    pub fn config(&self) -> &Config {
        &self.config
    }

    /// What is known of the disk's condition.
    pub fn condition(&self) -> &scrubbing::Condition {
        &self.condition
    }

    /// An error once a write has failed: nothing may go on from there.
    pub fn check_alive(&self) -> Result<(), ArchiveError> {
        self.catalogue.view().get(CATALOGUE, b"")?;
        Ok(self.pixels.check_alive()?)
    }

    /// Submits a change of the catalogue.
    pub fn submit(&self, batch: Batch) -> Result<(), ArchiveError> {
        self.catalogue.submit(batch)?;
        Ok(())
    }

    /// Blocks until a submitted change is durable.
    fn wait_durable(&self, ticket: Ticket) -> Result<(), EngineError> {
        wait_durable(&**self.engine(), ticket)
    }
}
