//! The `[compression]` section. The doc comments of its fields are user documentation.

use serde::{Deserialize, Serialize};

use super::Config;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct CompressionConfig {
    /// When new images are compressed. `automatic`: on arrival if the node has a continuous copy, and otherwise after a
    /// day or before a backup. `on-arrival`: before they are acknowledged. `off`: never; compressed images stay readable.
    pub mode: StorageCompression,
    /// How much the compression of an existing archive may upload in all to each bucket or partner, in bytes. The node
    /// cannot read their quotas, so set it to the room that new images will not need.
    pub upload_bytes_max: u64,
}

impl Default for CompressionConfig {
    fn default() -> Self {
        Self { mode: StorageCompression::default(), upload_bytes_max: 1_000_000_000 }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StorageCompression {
    #[default]
    Automatic,
    OnArrival,
    Off,
}

impl Config {
    /// The mode in effect. A copy ships an image within seconds, and should not have to ship it twice.
    pub fn compression_mode(&self) -> StorageCompression {
        match self.compression.unwrap_or_default().mode {
            StorageCompression::Automatic if !self.off_site.is_empty() => StorageCompression::OnArrival,
            mode => mode,
        }
    }
}
