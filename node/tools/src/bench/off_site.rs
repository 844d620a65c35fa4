//! `tessera bench off-site`: the copy's lag during ingest, its cost when idle, and how soon a dead node is replaced.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, ensure};
use http_body_util::BodyExt;
use hyper::Request;
use serde_json::Value;
use tessera_api::off_site::OffSiteStatus;
use tessera_api::standby::Standbys;
use tessera_base::config::Config;
use tessera_base::http_client::HttpClient;
use tessera_base::time::now_ms;
use tessera_member::backup::manifest::pack_path;
use tokio::time::sleep;

use super::alone::{Alone, measured, tessera};
use super::{machine, scratch, study};

const STUDY_SLICES: u32 = 200;
const INGEST_BYTES_PER_SECOND: f64 = 100e6;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// Enough to copy an aged node's packs one by one.
const WAIT_MAX: Duration = Duration::from_secs(3600);
/// A look can read the list of all packs, so the pause after it is at least this many times as long as it took.
const PAUSE_FACTOR: u32 = 4;
/// An idle node writes a segment a minute.
const IDLE_TIME: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(86_400);

pub async fn run(megabytes: u64, target: Option<PathBuf>) -> anyhow::Result<()> {
    let scratch = scratch()?;
    let root = scratch.path();
    let section = match target {
        Some(file) => fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?,
        None => format!("[[off_site]]\nname = 'bench'\ndirectory = {:?}", std::path::absolute(root.join("copy"))?),
    };
    let studies = megabytes.saturating_mul(1_000_000).div_ceil(u64::from(STUDY_SLICES) * study::SLICE_BYTES).max(2);
    let sizes = (0..studies).map(|seed| Ok(study::write(&root.join(seed.to_string()), seed, STUDY_SLICES, 1)?.bytes));
    let sizes = sizes.collect::<anyhow::Result<Vec<u64>>>()?;
    let node = Alone::start_prepared(root, async |dir| configure(dir, &section)).await?;
    let copy = copy_of(&node).await?;
    println!("copy        {} {}", copy.kind, copy.location);
    let sheet = print_sheet(root).await?;

    tessera(root, "import --dir node 0").await?;
    let first = study_other_than(&node, "").await?;
    let node = restore(node, root, &format!("--dir node {sheet}"), &first, sizes[0]).await?;
    confirm(&node, root, "node").await?;
    lag(&node, root, &sizes).await?;
    let later = study_other_than(&node, &first).await?;
    let node = promote(node, root, sheet, &later).await?;
    confirm(&node, root, "standby").await?;
    idle(&node).await?;
    let node = cold_image(node, &first).await?;
    restore(node, root, &format!("--dir standby {sheet}"), &later, sizes.iter().sum()).await?.stop().await
}

/// With the short quiet period, every study is registered before the node counts as idle.
fn configure(dir: &Path, section: &str) -> anyhow::Result<()> {
    let path = dir.join("tessera.toml");
    let mut config = Config::read(&path)?;
    config.archive.quiet_period_ms = 2_000;
    Ok(writeln!(fs::File::create(path)?, "{}\n{}", config.to_toml(), section.trim_start_matches('\u{feff}'))?)
}

/// Returns the options with which another machine reads the copy.
pub(super) async fn print_sheet(root: &Path) -> anyhow::Result<&'static str> {
    tessera(root, "off-site sheet --dir node --out sheet.txt").await?;
    let copy = Config::read(&root.join("node/tessera.toml"))?.off_site.pop();
    let Some(authority) = copy.and_then(|it| it.ca_file) else { return Ok("--sheet sheet.txt") };
    fs::copy(authority, root.join("ca.pem"))?;
    Ok("--sheet sheet.txt --ca-file ca.pem")
}

pub(super) async fn copy_of(node: &Alone) -> anyhow::Result<OffSiteStatus> {
    let copy = node.status().await?.off_site.pop().context("--target has no [[off_site]] section")?;
    ensure!(copy.failure.is_none(), "the copy failed: {}", copy.failure.unwrap_or_default());
    Ok(copy)
}

pub(super) async fn wait_for(what: &str, mut is_done: impl AsyncFnMut() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        let asked_at = Instant::now();
        if is_done().await? {
            return Ok(());
        }
        ensure!(began.elapsed() < WAIT_MAX, "timed out waiting for {what}");
        sleep(SAMPLE_INTERVAL.max(asked_at.elapsed() * PAUSE_FACTOR)).await;
    }
}

pub(super) async fn await_copy(node: &Alone) -> anyhow::Result<()> {
    let now = Some(now_ms() / 1000);
    let is_current = |copy: OffSiteStatus| copy.unprotected_seconds == 0 && copy.records_copied_at > now;
    wait_for("the copy", async || copy_of(node).await.map(is_current)).await
}

/// Also waits for the packs and the new base, which would disturb the next figure.
pub(super) async fn confirm(node: &Alone, root: &Path, dir: &str) -> anyhow::Result<()> {
    tessera(root, &format!("restrictions confirm --dir {dir} --reason bench --without-ledger")).await?;
    let command = format!("missing-images --dir {dir}");
    wait_for("the packs", async || Ok(measured::<Value>(root, &command).await?.0["pending_packs"] == 0)).await?;
    await_copy(node).await
}

async fn lag(node: &Alone, root: &Path, sizes: &[u64]) -> anyhow::Result<()> {
    let mut greatest = [0; 2];
    tokio::select! {
        ingested = ingest(node, root, sizes) => ingested?,
        Err(error) = watch(node, &mut greatest) => return Err(error),
    }
    // The status rounds the records' lag down, and the images' up.
    let [records, images] = greatest;
    println!("lag         records under {} s, images at most {images} s   (load {})", records + 1, machine::load());
    Ok(())
}

async fn watch(node: &Alone, [records, images]: &mut [u64; 2]) -> anyhow::Result<()> {
    loop {
        let copy = copy_of(node).await?;
        (*records, *images) = (copy.records_behind_seconds.max(*records), copy.unprotected_seconds.max(*images));
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// Imports all studies but the first, and waits until the copy has them.
async fn ingest(node: &Alone, root: &Path, sizes: &[u64]) -> anyhow::Result<()> {
    let (began, mut bytes) = (Instant::now(), 0.0);
    for (seed, size) in sizes.iter().enumerate().skip(1) {
        tessera(root, &format!("import --dir node {seed}")).await?;
        fs::remove_dir_all(root.join(seed.to_string()))?;
        bytes += *size as f64;
        sleep(Duration::from_secs_f64(bytes / INGEST_BYTES_PER_SECOND).saturating_sub(began.elapsed())).await;
    }
    println!("ingest      {:.0} MB at {:.0} MB/s", bytes / 1e6, bytes / 1e6 / began.elapsed().as_secs_f64());
    await_copy(node).await
}

async fn restore(node: Alone, root: &Path, options: &str, study: &str, bytes: u64) -> anyhow::Result<Alone> {
    await_copy(&node).await?;
    let (dir, mut began) = (node.dir.clone(), Instant::now());
    let restored = async {
        fs::remove_dir_all(dir)?;
        began = Instant::now();
        tessera(root, &format!("restore {options}")).await
    };
    let (node, _) = node.restart(restored).await?;
    first_image(&node, study).await?;
    let seconds = began.elapsed().as_secs_f64();
    println!("restore     {seconds:.1} s until it serves an image, with {} MB of images", bytes / 1_000_000);
    Ok(node)
}

/// The standby starts after the ingest, from which it would otherwise take processors.
async fn promote(node: Alone, root: &Path, sheet: &str, study: &str) -> anyhow::Result<Alone> {
    tessera(root, &format!("standby init --dir standby {sheet}")).await?;
    let standby = Alone::launch(root.join("standby"), [node.dicom, node.http])?;
    await_standby(root).await?;
    node.stop().await?;
    fs::remove_dir_all(root.join("node"))?;
    let began = Instant::now();
    tessera(root, "standby promote --dir standby").await?;
    first_image(&standby, study).await?;
    println!("promotion   {:.1} s until it serves an image", began.elapsed().as_secs_f64());
    Ok(standby)
}

/// Waits until the standby of the node in `root/node` has caught up.
pub(super) async fn await_standby(root: &Path) -> anyhow::Result<()> {
    wait_for("the standby", async || {
        let (all, _) = measured::<Standbys>(root, "standby status --dir node").await?;
        Ok(all.standbys.iter().any(|it| it.records_behind_seconds.is_some() && it.images_behind_seconds.is_some()))
    })
    .await
}

async fn idle(node: &Alone) -> anyhow::Result<()> {
    let written = async || anyhow::Ok([Some(copy_of(node).await?.written_bytes), disk_bytes(node)]);
    // The work that follows a start ends first.
    sleep(IDLE_TIME / 4).await;
    let before = written().await?;
    sleep(IDLE_TIME).await;
    let after = written().await?;
    let daily = |(after, before): (u64, u64)| (after - before) as f64 / 1e6 * DAY.div_duration_f64(IDLE_TIME);
    let [copy, disk] = [0, 1].map(|at| after[at].zip(before[at]).map_or("?".into(), |it| format!("{:.1}", daily(it))));
    println!("idle        {copy} MB a day to the copy and {disk} MB to disks, from {} s", IDLE_TIME.as_secs());
    Ok(())
}

/// What the process has written to any disk, in whole pages (proc_pid_io(5)).
fn disk_bytes(node: &Alone) -> Option<u64> {
    let counters = fs::read_to_string(format!("/proc/{}/io", node.process_id()?)).ok()?;
    counters.lines().find_map(|line| line.strip_prefix("write_bytes: "))?.parse().ok()
}

/// The first pack has only the first study, because the restore began another.
async fn cold_image(node: Alone, study: &str) -> anyhow::Result<Alone> {
    let (pack, file) = (node.dir.join(pack_path(1)), node.dir.join("tessera.toml"));
    let aged = async {
        let mut config = Config::read(&file)?;
        (config.tiers.evict_after_days, config.tiers.accept_one_copy) = (Some(1), true);
        config.archive.compaction_interval_ms = 5_000;
        fs::write(&file, config.to_toml())?;
        Ok(fs::File::open(&pack)?.set_modified(SystemTime::now() - 2 * DAY)?)
    };
    let (node, _) = node.restart(aged).await?;
    wait_for("the eviction", async || copy_of(&node).await.map(|_| !pack.exists())).await?;
    let began = Instant::now();
    let bytes = first_image(&node, study).await?;
    println!("cold image  {} ms to find and retrieve {} kB", began.elapsed().as_millis(), bytes / 1000);
    Ok(node)
}

/// Returns its size.
async fn first_image(node: &Alone, study: &str) -> anyhow::Result<usize> {
    let found = get(node, &format!("studies/{study}/instances?limit=1")).await?;
    let (series, instance) = (first_uid(&found, "0020000E")?, first_uid(&found, "00080018")?);
    Ok(get(node, &format!("studies/{study}/series/{series}/instances/{instance}")).await?.len())
}

async fn study_other_than(node: &Alone, known: &str) -> anyhow::Result<String> {
    let studies: Vec<Value> = serde_json::from_slice(&get(node, "studies?limit=2").await?)?;
    let mut uids = studies.iter().filter_map(|it| it["0020000D"]["Value"][0].as_str());
    Ok(uids.find(|uid| *uid != known).context("the search found nothing")?.to_owned())
}

async fn get(node: &Alone, path: &str) -> anyhow::Result<Vec<u8>> {
    let request = Request::get(format!("http://{}/dicom-web/{path}", node.http)).header("accept", "*/*");
    let response = HttpClient::plain()?.send(request.body(Vec::new())?).await?;
    ensure!(response.status().is_success(), "{path}: {}", response.status());
    Ok(response.into_body().collect().await?.to_bytes().into())
}

fn first_uid(matches: &[u8], tag: &str) -> anyhow::Result<String> {
    let matches: Value = serde_json::from_slice(matches)?;
    Ok(matches[0][tag]["Value"][0].as_str().context("the search found nothing")?.to_owned())
}
