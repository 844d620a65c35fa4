//! Measures the nodes' processor time, memory and disk from outside.

use std::fs;
use std::path::Path;

use super::driver::{Driver, Host};
use super::journal::Sample;
use super::options::seconds;
use super::truth::Truth;
use super::{Attempt, End, backlog, count, list, text};

/// The unit of processor time in /proc.
const TICKS_A_SECOND: f64 = 100.0;

fn cpu_seconds(process: u32) -> Option<f64> {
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
    let (mut sample, mut previous) = (Sample::default(), [(0, 0.0); 4]);
    while !end.comes_within(seconds((driver.options.round_seconds / 30).max(1))) {
        sample.second = driver.journal.second();
        for ((host, usage), previous) in Host::ALL.into_iter().zip(&mut sample.nodes).zip(&mut previous) {
            let endpoint = driver.endpoint(host);
            if let Some((process, cpu)) = endpoint.process().and_then(|id| Some((id, cpu_seconds(id)?))) {
                usage.cpu_seconds += if previous.0 == process { cpu - previous.1 } else { cpu };
                *previous = (process, cpu);
            }
            usage.memory_mb = endpoint.process().and_then(memory_mb).unwrap_or_default();
            usage.disk_mb = bytes_below(&endpoint.directory) as f64 / 1e6;
        }
        driver.journal.report().samples.push(sample);
        // It fails while the regulator is down, and the chart then has no point.
        backlog::registered(driver).ok();
    }
}

/// Runs `work`, and returns the seconds that it took and each node's processor time meanwhile.
pub fn cost_of(driver: &Driver, work: impl FnOnce()) -> (f64, [f64; 4]) {
    let latest = || driver.journal.report().samples.last().copied().unwrap_or_default();
    let before = latest();
    work();
    let after = latest();
    (after.second - before.second, std::array::from_fn(|it| after.nodes[it].cpu_seconds - before.nodes[it].cpu_seconds))
}

pub fn by_node(value: impl Fn(usize) -> f64) -> String {
    Host::ALL.map(|host| format!("{host} {:.1}", value(host as usize))).join(", ")
}

pub fn report_totals(driver: &Driver, truth: &Truth) -> Attempt {
    let (journal, studies) = (&driver.journal, truth.studies().count() as f64);
    let samples = journal.report().samples.clone();
    journal.figure(
        "Peak memory, MB",
        by_node(|node| samples.iter().map(|it| it.nodes[node].memory_mb).fold(0.0, f64::max)),
    );
    let status = driver.retry(|| driver.status(Host::Core))?;
    let kinds = Vec::from_iter(list(&status["entries"]).iter().map(|kind| format!("{} {}", text(&kind[0]), kind[1])));
    journal.figure("Ledger entries", kinds.join(", "));
    journal.figure(
        "Ledger entries a study",
        format!("{:.1}, for {studies} studies", count(&status["ledger_size"]) as f64 / studies),
    );
    Ok(())
}

/// The nodes must have ended.
pub fn report_ledger_bytes(driver: &Driver, studies: usize) {
    let folder = driver.endpoint(Host::County).directory.join("federation");
    let rows: u64 = crate::stored_below(&folder).iter().map(|stored| stored.bytes.len() as u64).sum();
    let [rows, files] = [rows, bytes_below(&folder)].map(|bytes| bytes as f64 / 1e3 / studies as f64);
    let value = format!("{rows:.1} kB of keys and values, {files:.1} kB of files with their logs");
    driver.journal.figure("The county's ledger replica, a study", value);
}
