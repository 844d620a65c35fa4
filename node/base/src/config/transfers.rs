//! The `[transfers]` section. The doc comments of its fields are user documentation.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use tessera_federation::net::{BandwidthLimit, Compression};

use super::ConfigError;

const BYTES_PER_MBIT: f64 = 125_000.0;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TransfersConfig {
    /// Maximum rate at which all transfers together receive images from other nodes, in Mbit/s (1 to 100000). Packet
    /// headers add about 5 %. If unset, there is no limit.
    pub download_limit_mbit: Option<f64>,
    /// The same for the images that this node sends.
    pub upload_limit_mbit: Option<f64>,
    /// Whether this node asks holders for lossless compression: `always`, `never`, or `auto`, which turns it off on
    /// links faster than about 1 Gbit/s.
    pub compression: CompressionMode,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CompressionMode {
    #[default]
    Auto,
    Always,
    Never,
}

impl TransfersConfig {
    pub fn validate(&self) -> Result<(), ConfigError> {
        for (key, limit) in [
            ("transfers.download_limit_mbit", self.download_limit_mbit),
            ("transfers.upload_limit_mbit", self.upload_limit_mbit),
        ] {
            if limit.is_some_and(|mbit| !(1.0..=100_000.0).contains(&mbit)) {
                return Err(ConfigError::Invalid {
                    key,
                    why: "must be between 1 and 100000; remove it for no limit".into(),
                });
            }
        }
        Ok(())
    }

    pub fn download_limit(&self) -> Option<BandwidthLimit> {
        self.download_limit_mbit.and_then(limit)
    }

    pub fn upload_limit(&self) -> Option<BandwidthLimit> {
        self.upload_limit_mbit.and_then(limit)
    }

    pub fn compression(&self) -> Compression {
        match self.compression {
            CompressionMode::Auto => Compression::Auto,
            CompressionMode::Always => Compression::Always,
            CompressionMode::Never => Compression::Never,
        }
    }
}

fn limit(mbit: f64) -> Option<BandwidthLimit> {
    NonZeroU64::new((mbit * BYTES_PER_MBIT) as u64).map(BandwidthLimit::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_outside_the_range_is_named() {
        for (keys, expected) in [
            ("", ""),
            ("download_limit_mbit = 10\nupload_limit_mbit = 2.5\ncompression = 'never'", ""),
            ("download_limit_mbit = 0", "transfers.download_limit_mbit: must be between"),
            ("upload_limit_mbit = -1", "transfers.upload_limit_mbit: must be between"),
            ("upload_limit_mbit = nan", "transfers.upload_limit_mbit: must be between"),
        ] {
            let config: TransfersConfig = toml::from_str(keys).expect("a section");
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{keys}: {message}");
        }
    }
}
