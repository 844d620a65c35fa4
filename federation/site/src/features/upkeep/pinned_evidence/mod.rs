//! Pinned evidence: under a contract that says so, a case's requester keeps the images that were read, and the reader
//! keeps only their manifest, the reports and the key images.
//!
//! Invariants:
//! 1. A holder signs a pin only after it has read every object back, and the pin is durable.
//! 2. A reader drops images only after two verified pins a week apart. The second waits for the holder's backup.
//! 3. Nothing is dropped under a hold at either site, or of a case that is open or disputed.
//! 4. A pinned version returns only to the site that read it, whatever has become of the contract or the consent.
//! 5. A returned object is stored only if it has the manifest's hash.

mod departure;
mod holder;
mod locations;
mod reader;
mod returns;
pub(crate) mod wire;

use std::sync::Arc;

use tessera_consensus::UnixMillis;

pub use self::locations::{Location, Place};

use crate::copy_port::CopyImages;
use crate::features::consultation::Cases;
use crate::features::retention::Retention;
use crate::ports::{ImageError, Images, Runtime, Transfers};
use crate::{DAY_MS, Result};

const YEAR_MS: u64 = 366 * DAY_MS;

#[derive(Clone)]
pub struct PinnedEvidence {
    pub(crate) cases: Arc<Cases>,
    pub(crate) retention: Arc<Retention>,
    pub(crate) images: Arc<dyn Images>,
    pub(crate) transfers: Arc<dyn Transfers>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl PinnedEvidence {
    /// Call it before the site starts. `until` gives the time up to which a backup or a copy has all of the node's data.
    pub fn attach_backups(&self, until: impl Fn() -> UnixMillis + Send + Sync + 'static) {
        self.cases.book.pins.backed_up.get_or_init(|| Box::new(until));
    }

    fn awaits_backup(&self, pinned: UnixMillis) -> bool {
        self.cases.book.pins.backed_up.get().is_some_and(|until| until() <= pinned)
    }

    fn now(&self) -> UnixMillis {
        self.cases.writer.clock.now()
    }

    fn pixels(&self) -> Result<Box<dyn CopyImages>> {
        Ok(self.images.copies().ok_or_else(|| ImageError("this store has no bytes".into()))?)
    }
}
