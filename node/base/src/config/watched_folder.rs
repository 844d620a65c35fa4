//! The `[[watched_folder]]` sections. The doc comments of their fields are user documentation.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{ConfigError, SiteConfig};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatchedFolderConfig {
    /// The folder's absolute path. A file is deleted from it once it is stored.
    pub path: PathBuf,
    /// The ID of the site whose patients the files belong to.
    pub site: String,
}

impl WatchedFolderConfig {
    pub(super) fn validate(&self, sites: &[SiteConfig]) -> Result<(), ConfigError> {
        let (key, why) = if !self.path.is_absolute() {
            ("watched_folder.path", "must be an absolute path")
        } else if sites.iter().all(|it| it.id.as_str() != self.site) {
            ("watched_folder.site", "must be the ID of a [[site]] section")
        } else {
            return Ok(());
        };
        Err(ConfigError::Invalid { key, why: why.into() })
    }
}
