//! `tessera bench crosswalk`: the time and peak memory of loading a large export into a new node.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_api::identity::CrosswalkDone;

use super::alone::{Alone, measured, peak_megabytes};
use super::{machine, scratch};

const ROWS_MAX: u32 = 10_000_000;
/// A prime above [`ROWS_MAX`] and a multiplier, which together put the patient IDs out of order.
const ID_MODULUS: u64 = 10_000_019;
const ID_STEP: u64 = 6_180_341;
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
        let (done, command_peak): (CrosswalkDone, _) = measured(root.path(), "crosswalk --dir node export.csv").await?;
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

fn write_export(path: &Path, rows: u32) -> anyhow::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    write!(file, "病人ID,姓名,性别,出生日期,身份证号\r\n")?;
    for row in 0..rows {
        let id = 10_000_000 + u64::from(row) * ID_STEP % ID_MODULUS;
        let (number, (year, month, day), order) = resident(row);
        let name: String = [1, 10, 100].map(|step| NAME_CHARACTERS[(row / step % 10) as usize]).iter().collect();
        let sex = if order % 2 == 1 { '男' } else { '女' };
        write!(file, "{id:010},{name},{sex},{year}/{month}/{day},{number}\r\n")?;
    }
    Ok(file.flush()?)
}

/// A distinct resident ID for each row, with its birth date and order code.
pub(super) fn resident(row: u32) -> (String, (u32, u32, u32), u32) {
    let (day, month, year) = (1 + row % 28, 1 + row / 28 % 12, 1940 + row / 336 % 80);
    let (order, region) = (1 + row / 26_880 % 99, 110_101 + row / (26_880 * 99));
    let digits = format!("{region}{year}{month:02}{day:02}{order:03}");
    (format!("{digits}{}", check_character(&digits)), (year, month, day), order)
}

/// ISO 7064 MOD 11-2, as in GB 11643.
fn check_character(digits: &str) -> char {
    let sum = digits.bytes().fold(0, |sum, digit| (sum + usize::from(digit - b'0')) * 2 % 11);
    char::from(b"10X98765432"[sum])
}
