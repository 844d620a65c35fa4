//! The checks of the node's health. Their one report feeds the status, `doctor`, the console, the metrics and the
//! webhook. `node/findings.rs` lists the checks that run for every request.

pub(crate) mod alerts;
pub(crate) mod backups;
pub(crate) mod certificates;
pub(crate) mod folders;
pub(crate) mod hl7;
pub(crate) mod index_keys;
pub(crate) mod machine;
pub(crate) mod network;
mod outages;
pub(crate) mod portal;
mod probe;
mod report;
pub(crate) mod security;
pub(crate) mod setup;

use std::path::Path;
use std::time::Duration;

use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

pub(crate) use self::outages::Outages;
pub(crate) use self::probe::Probe;
pub(crate) use self::report::{Check, Report, Verdict, found};

/// How long a name server, or another node, may take to answer.
const ANSWER_TIME: Duration = Duration::from_secs(3);
/// Of more names than these, only the number is given.
const NAMED_MAX: usize = 10;

/// Reads the files that a part of the node needs at its start. The name is that of the check.
pub type StartupCheck = (&'static str, fn(&Config, &Path) -> anyhow::Result<()>);
type FileCheck = fn(&Config, &Home) -> Vec<Finding>;

pub(crate) const STARTUP_CHECKS: [StartupCheck; 3] = [
    ("results", |config, directory| crate::results::destinations(config, directory).map(drop)),
    ("hl7", |config, directory| crate::hl7::acceptor(config, directory).map(drop)),
    ("monitoring", |config, directory| alerts::webhook(config, directory).map(drop)),
];

/// Checks that may block and need no running node.
const FILE_CHECKS: &[(&str, FileCheck)] =
    &[("certificate", tessera_base::trust::check_files), ("backup", backups::findings)];

/// The slow checks that are the same whether or not the node runs.
pub(crate) fn file_probes(config: &Config, home: &Home, gateways: &'static [StartupCheck]) -> Vec<Probe> {
    let of_files = FILE_CHECKS.iter().map(|&(name, check)| {
        let (config, home) = (config.clone(), home.clone());
        Probe::new(name, move |all| all.check(name, || Ok(check(&config, &home))))
    });
    let of_start = {
        let home = home.clone();
        Probe::new("configuration", move |all| all.add(next_start(&home, gateways)))
    };
    let of_sources = {
        let config = config.clone();
        let home = home.clone();
        Probe::new("restorable", move |all| backups::check_restorable(all, &config, &home))
    };
    [of_start, of_sources].into_iter().chain(of_files).chain(folders::probes(config, home)).collect()
}

/// Merges the probes' last results, without those that another finding explains.
pub(crate) fn merge_probes<'p>(all: &mut Report, probes: impl Iterator<Item = &'p Probe>, outages: &Outages) {
    probes.filter(|probe| !outages.covers_probe(probe)).for_each(|probe| all.merge(probe.last()));
    // A folder on the system disk is the usual cause of that.
    if all.findings.iter().any(|(_, finding)| finding.code == backups::SAME_DISK) {
        all.findings.retain(|(_, finding)| finding.code != folders::LOCAL);
    }
}

/// It stays until somebody has moved or deleted the rejected text, or dismissed it on the Set-up page.
pub(crate) fn reverted_configuration(home: &Home) -> Option<Finding> {
    let why = Message::from_stored(&tessera_base::fallback::failure(home)?);
    let rejected = tessera_base::internal::rejected_configuration(home)?;
    let says = message!("the node could not start with its new settings, and runs with the earlier ones ({why})");
    let remedy = message!("correct {} and rename it to tessera.toml, or delete it", rejected.display());
    Some(Finding::warning("configuration.reverted", says).remedy(remedy))
}

/// Whether the node could start with the files as they are now.
fn next_start(home: &Home, gateways: &[StartupCheck]) -> Vec<Check> {
    let config = match Config::read(&home.config()) {
        Ok(config) => config,
        Err(error) => return vec![found("configuration", Verdict::Wrong, Message::of(&error))],
    };
    let unusable = gateways.iter().copied().chain(STARTUP_CHECKS).filter_map(|(name, check)| {
        check(&config, home.root()).err().map(|error| found(name, Verdict::Wrong, say::coded(&error)))
    });
    let read = found("configuration", Verdict::Good, home.config().display().to_string());
    [read, machine::keys(home)].into_iter().chain(backups::advice(&config)).chain(unusable).collect()
}
