//! What a node tells monitoring systems: health, metrics, warnings, JSON logs and the exported audit trail.

mod audit_export;
mod endpoints;
mod exposition;
mod health;
pub mod logs;
mod metrics;
mod traffic;
mod voters;
pub mod warnings;

use std::path::Path;
use std::sync::Arc;

pub use endpoints::Endpoints;
pub use exposition::Exposition;
pub use traffic::{CountingSink, count_request};
pub use voters::own_report;

use self::audit_export::Exporter;
use crate::config::Config;
use crate::member::{Member, rfc3339};

/// What the node has observed since it started.
#[derive(Default)]
pub struct Monitoring {
    pub traffic: Arc<traffic::Traffic>,
    pub voters: voters::Voters,
    pub audit_export: audit_export::Progress,
}

/// Reads the token and the certificates that the configuration names, as a starting node does.
pub fn check_files(config: &Config, directory: &Path) -> anyhow::Result<()> {
    endpoints::read_token(config, directory)?;
    Exporter::new(config, directory).map(drop)
}

pub fn start_workers(member: &Arc<Member>) -> anyhow::Result<()> {
    let supervisor = &member.site.supervisor;
    if let Some(exporter) = Exporter::new(&member.config, member.home.root())? {
        supervisor.spawn("audit export", member, move |member| exporter.clone().run(member));
    }
    supervisor.spawn("core watch", member, voters::watch);
    Ok(())
}

fn rfc3339_ms(ms: u64) -> String {
    format!("{}.{:03}Z", rfc3339(ms).trim_end_matches('Z'), ms % 1000)
}
