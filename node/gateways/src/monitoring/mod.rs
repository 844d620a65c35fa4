//! What a node tells monitoring systems: health and metrics.

mod endpoints;
mod health;
mod metrics;
mod traffic;

use std::path::Path;

pub use endpoints::Endpoints;
use tessera_base::config::Config;
use tessera_services::audit_export::Exporter;
pub use traffic::{CountingSink, Traffic, count_request};

/// Reads the token and the certificates that the configuration names, as a starting node does.
pub fn check_files(config: &Config, directory: &Path) -> anyhow::Result<()> {
    endpoints::read_token(config, directory)?;
    Exporter::new(config, directory).map(drop)
}
