//! `tessera bench backup`: full backups of a running node beside `cp`, then increments of growing size.

use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_member::backup::create::Created;
use tokio::process::Command;

use super::alone::{Alone, measured, peak_megabytes, tessera};
use super::{machine, scratch, study};

const STUDY_SLICES: u32 = 500;
const INCREMENT_SLICES: [u32; 3] = [0, 100, 400];
const ROUNDS: usize = 3;

pub async fn run(megabytes: u64) -> anyhow::Result<()> {
    let scratch = scratch()?;
    let root = scratch.path();
    let node = Alone::start(root).await?;
    let studies = (megabytes * 1_000_000).div_ceil(u64::from(STUDY_SLICES) * study::SLICE_BYTES);
    for seed in 0..studies {
        import(root, seed, STUDY_SLICES).await?;
    }
    fs::write(root.join("passphrase"), "a benchmark's passphrase")?;
    println!(
        "archive     {:.0} MB in the page cache; copies go to the same disk\n",
        node.status().await?.bytes as f64 / 1e6
    );
    let node_peak = || node.process_id().and_then(peak_megabytes).context("cannot read the node's memory in /proc");
    let node_before = node_peak()?;
    for round in 1..=ROUNDS {
        let (cached, synced) = copy(root).await?;
        println!("round {round}     cp -a {cached:.2} s, with sync {synced:.2} s   (load {})", machine::load());
        for (kind, option) in [("plain", ""), ("encrypted", " --passphrase-file passphrase")] {
            let (created, seconds, peak) = back_up(root, option).await?;
            println!(
                "  {kind:<9} {seconds:.2} s, {:.0} MB/s: {:.2} of cp's speed, {:.2} with sync; peak memory {peak:.0} MB",
                created.bytes as f64 / 1e6 / seconds,
                cached / seconds,
                synced / seconds
            );
            fs::remove_dir_all(root.join("backup"))?;
        }
    }
    println!("node        its peak memory rose by {:.0} MB\n", node_peak()? - node_before);
    back_up(root, "").await?;
    for (seed, slices) in (studies..).zip(INCREMENT_SLICES) {
        let new_bytes = if slices > 0 { import(root, seed, slices).await? } else { 0 };
        let (created, seconds, _) = back_up(root, "").await?;
        let (new, written) = (new_bytes as f64 / 1e6, created.written_bytes as f64 / 1e6);
        println!("increment   {new:.0} MB of new images: {written:.1} MB written in {seconds:.2} s");
    }
    node.stop().await
}

async fn import(root: &Path, seed: u64, slices: u32) -> anyhow::Result<u64> {
    let bytes = study::write(&root.join("study"), seed, slices, 1)?.bytes;
    tessera(root, "import --dir node study").await?;
    fs::remove_dir_all(root.join("study"))?;
    Ok(bytes)
}

/// Seconds until `cp` returns, and until its copy is durable, as a backup is.
async fn copy(root: &Path) -> anyhow::Result<(f64, f64)> {
    let sync = || rustix::fs::syncfs(fs::File::open(root)?).map_err(anyhow::Error::from);
    sync()?;
    let began = Instant::now();
    let status =
        Command::new("cp").args(["-a", "--reflink=never", "node/archive/pixels", "copy"]).current_dir(root).status();
    ensure!(status.await?.success(), "cp failed");
    let cached = began.elapsed().as_secs_f64();
    sync()?;
    let synced = began.elapsed().as_secs_f64();
    fs::remove_dir_all(root.join("copy"))?;
    sync().map(|()| (cached, synced))
}

async fn back_up(root: &Path, option: &str) -> anyhow::Result<(Created, f64, f64)> {
    let began = Instant::now();
    let (created, peak) = measured(root, &format!("backup --dir node --to backup{option}")).await?;
    Ok((created, began.elapsed().as_secs_f64(), peak))
}
