//! `tessera bench crosswalk`: the time and peak memory of loading a large export into a new node.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use tokio::process::Command;

use super::alone::Alone;
use super::{machine, scratch};
use crate::control::wire::CrosswalkDone;

const ROWS_MAX: u32 = 10_000_000;
/// A prime above [`ROWS_MAX`] and a multiplier, which together put the patient IDs out of order.
const ID_MODULUS: u64 = 10_000_019;
const ID_STEP: u64 = 6_180_341;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);
const NAME_CHARACTERS: [char; 10] = ['赵', '钱', '孙', '李', '周', '吴', '郑', '王', '冯', '陈'];

pub async fn run(rows: u32) -> anyhow::Result<()> {
    ensure!((1..=ROWS_MAX).contains(&rows), "--rows must be between 1 and {ROWS_MAX}");
    let root = scratch()?;
    let file = root.path().join("export.csv");
    write_export(&file, rows)?;
    let megabytes = std::fs::metadata(&file)?.len() as f64 / 1e6;
    println!("file        {rows} rows with resident ID, name, sex and birth date; unsorted CSV, {megabytes:.1} MB");
    println!("node        a single hospital without studies; its peak memory counts from its start\n");
    let node = Alone::start(root.path()).await?;
    for (pass, new) in [("first load", rows), ("same file", 0)] {
        let begun = Instant::now();
        let (done, command_peak) = load(root.path(), &file).await?;
        let seconds = begun.elapsed().as_secs_f64();
        ensure!(done.new == u64::from(new), "{} rows were new instead of {new}: {:?}", done.new, done.refused.first());
        let node_peak = node.process_id().and_then(peak_megabytes).context("cannot read the node's memory in /proc")?;
        println!(
            "{pass:<11} {seconds:.1} s, {:.0} rows/s; peak memory {:.0} MB: command {command_peak:.0} MB, node \
             {node_peak:.0} MB   (load {})",
            f64::from(rows) / seconds,
            command_peak + node_peak,
            machine::load()
        );
    }
    node.stop().await
}

/// Runs `tessera crosswalk`, and returns its result and its peak memory.
async fn load(root: &Path, file: &Path) -> anyhow::Result<(CrosswalkDone, f64)> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["crosswalk", "--dir", "node", "--json"]).arg(file).current_dir(root).kill_on_drop(true);
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let id = child.id();
    let mut ended = std::pin::pin!(child.wait_with_output());
    let mut peak = 0.0;
    let output = loop {
        peak = id.and_then(peak_megabytes).unwrap_or(peak);
        if let Ok(output) = tokio::time::timeout(SAMPLE_INTERVAL, &mut ended).await {
            break output?;
        }
    };
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "tessera crosswalk failed: {}", errors.lines().last().unwrap_or_default());
    Ok((serde_json::from_slice(&output.stdout)?, peak))
}

/// The most resident memory that a running process has had.
fn peak_megabytes(process: u32) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let kibibytes = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?.trim().strip_suffix(" kB")?;
    Some(kibibytes.parse::<f64>().ok()? * 1024.0 / 1e6)
}

fn write_export(path: &Path, rows: u32) -> anyhow::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    write!(file, "病人ID,姓名,性别,出生日期,身份证号\r\n")?;
    for row in 0..rows {
        let id = 10_000_000 + u64::from(row) * ID_STEP % ID_MODULUS;
        let (day, month, year) = (1 + row % 28, 1 + row / 28 % 12, 1940 + row / 336 % 80);
        let (order, region) = (1 + row / 26_880 % 99, 110_101 + row / (26_880 * 99));
        let number = format!("{region}{year}{month:02}{day:02}{order:03}");
        let name: String = [1, 10, 100].map(|step| NAME_CHARACTERS[(row / step % 10) as usize]).iter().collect();
        let sex = if order % 2 == 1 { '男' } else { '女' };
        write!(file, "{id:010},{name},{sex},{year}/{month}/{day},{number}{}\r\n", check_character(&number))?;
    }
    Ok(file.flush()?)
}

/// ISO 7064 MOD 11-2, as in GB 11643.
fn check_character(digits: &str) -> char {
    let sum = digits.bytes().fold(0, |sum, digit| (sum + usize::from(digit - b'0')) * 2 % 11);
    char::from(b"10X98765432"[sum])
}
