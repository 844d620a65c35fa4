//! Pinned evidence: under a contract that says so, a case's requester keeps the images that were read, and the reader
//! keeps only their manifest, the reports and the key images.
//!
//! Invariants:
//! 1. A holder signs a pin only after it has read every object back, and the pin is durable.
//! 2. A reader drops images only after two verified pins a week apart, so that the holder's backups have them too.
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
    fn now(&self) -> UnixMillis {
        self.cases.writer.clock.now()
    }

    fn pixels(&self) -> Result<Box<dyn CopyImages>> {
        Ok(self.images.copies().ok_or_else(|| ImageError("this store has no bytes".into()))?)
    }
}
