//! The `[jpeg_ls]` section. The doc comments of its fields are user documentation.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct JpegLsConfig {
    /// AE titles of the registered devices to which C-MOVE and sending to a PACS offer JPEG-LS Lossless first.
    pub devices: Vec<String>,
}
