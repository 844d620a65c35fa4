//! Spreads the search for missing and shortened packs over time. No event announces such a loss.

use std::time::{Duration, Instant};

use tessera_storage::pixels::internal::Census;
use tessera_storage::pixels::{PixelStore, Space};

/// The time between the beginnings of two passes, for each pack.
const PAUSE_MS: u64 = 50;
const PAUSE_MAX: Duration = Duration::from_secs(3600);
/// How long the search goes on before the caller gets to rest.
const SLICE: Duration = Duration::from_secs(1);

pub(super) struct PacedCensus {
    pass: Option<Census>,
    /// When the last pass began.
    began: Option<Instant>,
}

impl PacedCensus {
    pub(super) fn new() -> Self {
        Self { pass: None, began: None }
    }

    /// Continues the pass, or begins one if it is due. Blocks for the disk.
    pub(super) fn advance(&mut self, pixels: &PixelStore) -> anyhow::Result<()> {
        let space = pixels.space();
        let pause = Duration::from_millis((space.local_packs + space.evicted_packs) * PAUSE_MS).min(PAUSE_MAX);
        let mut pass = match self.pass.take() {
            Some(pass) => pass,
            None if self.began.is_some_and(|began| began.elapsed() < pause) => return Ok(()),
            None => {
                self.began = Some(Instant::now());
                Census::begin(pixels)?
            }
        };
        // After an upgrade or a restore, `status` has no figures until a pass has ended.
        let has_figures = space != Space::default();
        let resumed = Instant::now();
        while pass.step(pixels)?.is_none() {
            if has_figures && resumed.elapsed() >= SLICE {
                self.pass = Some(pass);
                break;
            }
        }
        Ok(())
    }
}
