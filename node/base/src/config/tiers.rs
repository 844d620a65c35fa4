//! The `[tiers]` section. The doc comments of its fields are user documentation.

use serde::{Deserialize, Serialize};

use super::{ConfigError, OffSiteConfig};

const CACHE_BYTES_MIN: u64 = 16 << 20;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TiersConfig {
    /// Days after its last write at which a pack of images leaves this disk. If unset, all images stay.
    pub evict_after_days: Option<u32>,
    /// Evict a pack that has one verified continuous copy instead of two. Losing that copy then loses the images.
    pub accept_one_copy: bool,
    /// Disk space for images that were read back from a continuous copy, in bytes (at least 16777216).
    pub cache_bytes: u64,
}

impl Default for TiersConfig {
    fn default() -> Self {
        Self { evict_after_days: None, accept_one_copy: false, cache_bytes: 20 << 30 }
    }
}

impl TiersConfig {
    /// How many verified copies an eviction needs.
    pub fn copies_min(&self) -> usize {
        if self.accept_one_copy { 1 } else { 2 }
    }

    pub(super) fn validate(&self, off_site: &[OffSiteConfig]) -> Result<(), ConfigError> {
        let (key, why) = if self.cache_bytes < CACHE_BYTES_MIN {
            ("tiers.cache_bytes", "must be at least 16777216")
        } else if self.evict_after_days.is_none() {
            return Ok(());
        } else if off_site.iter().all(|copy| copy.partner.is_some()) {
            ("tiers.evict_after_days", "needs an [[off_site]] section with a directory or an S3 store")
        } else if off_site.len() < self.copies_min() {
            ("tiers.evict_after_days", "needs two [[off_site]] sections, or accept_one_copy = true")
        } else {
            return Ok(());
        };
        Err(ConfigError::Invalid { key, why: why.into() })
    }
}
