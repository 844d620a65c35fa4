//! Measures the nodes' processor time, memory and disk from outside.

use std::fs;
use std::path::Path;
use std::time::Instant;

use super::driver::{Driver, Host};
use super::journal::Sample;
use super::options::seconds;
use super::{End, backlog};

/// The unit of processor time in /proc.
const TICKS_A_SECOND: f64 = 100.0;

pub fn cpu_seconds(process: u32) -> Option<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    let user_and_system = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    user_and_system.map(|ticks| Some(ticks.parse::<f64>().ok()? / TICKS_A_SECOND)).sum()
}

fn memory_mb(process: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    Some(status.split_once("VmRSS:")?.1.split_whitespace().next()?.parse::<f64>().ok()? * 1024.0 / 1e6)
}

/// A running node may delete a file at any time, and it then counts as empty.
fn bytes_below(folder: &Path) -> u64 {
    let size = |entry: fs::DirEntry| {
        entry.metadata().map_or(0, |it| if it.is_dir() { bytes_below(&entry.path()) } else { it.len() })
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(size).sum()
}

pub fn watch(driver: &Driver, end: &End) {
    let mut sample = Sample::default();
    while !end.comes_within(seconds((driver.options.round_seconds / 30).max(1))) {
        sample.second = driver.journal.second();
        for (host, usage) in Host::ALL.into_iter().zip(&mut sample.nodes) {
            let endpoint = driver.endpoint(host);
            usage.cpu_seconds = endpoint.cpu_seconds();
            usage.memory_mb = endpoint.process().and_then(memory_mb).unwrap_or_default();
            usage.disk_mb = bytes_below(&endpoint.directory()) as f64 / 1e6;
        }
        driver.journal.report().samples.push(sample);
        // It fails while the regulator is down, and the chart then has no point.
        backlog::registered(driver).ok();
    }
}

/// Runs `work`, and returns the seconds that it took and each node's processor time meanwhile.
pub fn cost_of(driver: &Driver, work: impl FnOnce()) -> (f64, [f64; Host::ALL.len()]) {
    let spent = || Host::ALL.map(|host| driver.endpoint(host).cpu_seconds());
    let (began, before) = (Instant::now(), spent());
    work();
    let after = spent();
    (began.elapsed().as_secs_f64(), std::array::from_fn(|node| after[node] - before[node]))
}

pub fn by_node(value: impl Fn(usize) -> f64) -> String {
    Host::ALL.map(|host| format!("{host} {:.1}", value(host as usize))).join(", ")
}

pub fn report_memory(driver: &Driver) {
    let samples = driver.journal.report().samples.clone();
    let peak = |node: usize| samples.iter().map(|it| it.nodes[node].memory_mb).fold(0.0, f64::max);
    driver.journal.figure("Peak memory, MB", by_node(peak));
}

/// The county's files without its images and reports, and without the ledger, which grows with the city's backlog too.
pub fn record_bytes(driver: &Driver) -> f64 {
    let bytes = |folder| bytes_below(&driver.endpoint(Host::County).directory().join(folder)) as f64;
    bytes("") - bytes("archive/pixels") - bytes("federation")
}

/// Unlike the files, it has no logs or overwritten rows. The node must have ended.
pub fn database_bytes(driver: &Driver) -> f64 {
    let stored = crate::stored_below(&driver.endpoint(Host::County).directory().join("archive/db"));
    stored.iter().map(|it| it.bytes.len() as f64).sum()
}
