//! `tessera bench off-site`: how far the copy falls behind during ingest, and the first image of an evicted study.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, ensure};
use http_body_util::BodyExt;
use hyper::Request;
use serde_json::Value;
use tessera_base::http_client::HttpClient;
use tessera_member::backup::manifest::pack_path;
use tokio::time::{sleep, timeout};

use super::alone::{Alone, tessera};
use super::{machine, scratch, study};

const STUDY_SLICES: u32 = 200;
const INGEST_BYTES_PER_SECOND: f64 = 100e6;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
const WAIT_MAX: Duration = Duration::from_secs(900);

pub async fn run(megabytes: u64, target: Option<PathBuf>) -> anyhow::Result<()> {
    let scratch = scratch()?;
    let root = scratch.path();
    let section = match target {
        Some(file) => fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?,
        None => format!("[[off_site]]\nname = 'bench'\ndirectory = {:?}", std::path::absolute(root.join("copy"))?),
    };
    let studies = megabytes.saturating_mul(1_000_000).div_ceil(u64::from(STUDY_SLICES) * study::SLICE_BYTES).max(1);
    let sizes = (0..studies).map(|seed| Ok(study::write(&root.join(seed.to_string()), seed, STUDY_SLICES, 1)?.bytes));
    let sizes = sizes.collect::<anyhow::Result<Vec<u64>>>()?;
    let node = Alone::start_prepared(root, async |dir| configure(dir, &section)).await?;
    let copy = node.status().await?.off_site.pop().context("--target has no [[off_site]] section")?;
    println!("copy        {} {}", copy.kind, copy.location);
    let mut lag_max = 0;
    let first_study = tokio::select! {
        ingested = ingest(&node, root, &sizes) => ingested?,
        Err(error) = watch(&node, &mut lag_max, |_| false) => return Err(error),
    };
    timeout(WAIT_MAX, watch(&node, &mut lag_max, |lag| lag == 0)).await.context("the copy does not catch up")??;
    println!("lag         at most {lag_max} s   (load {})", machine::load());
    cold_image(&node, &root.join("node"), &first_study).await?;
    node.stop().await
}

fn configure(dir: &Path, section: &str) -> anyhow::Result<()> {
    let path = dir.join("tessera.toml");
    let mut config = tessera_base::config::Config::read(&path)?;
    (config.tiers.evict_after_days, config.tiers.accept_one_copy) = (Some(1), true);
    config.archive.compaction_interval_ms = 5_000;
    Ok(writeln!(fs::File::create(path)?, "{}\n{}", config.to_toml(), section.trim_start_matches('\u{feff}'))?)
}

async fn watch(node: &Alone, lag_max: &mut u64, is_done: impl Fn(u64) -> bool) -> anyhow::Result<()> {
    loop {
        let copy = node.status().await?.off_site.pop().unwrap_or_default();
        ensure!(copy.failure.is_none(), "the copy failed: {}", copy.failure.unwrap_or_default());
        *lag_max = copy.unprotected_seconds.max(*lag_max);
        if is_done(copy.unprotected_seconds) {
            return Ok(());
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}

/// Returns the first study's UID.
async fn ingest(node: &Alone, root: &Path, sizes: &[u64]) -> anyhow::Result<String> {
    let (began, mut bytes, mut first_study) = (Instant::now(), 0.0, String::new());
    for (seed, size) in sizes.iter().enumerate() {
        tessera(root, &format!("import --dir node {seed}")).await?;
        fs::remove_dir_all(root.join(seed.to_string()))?;
        if seed == 0 {
            first_study = first_uid(&get(node, "studies").await?, "0020000D")?;
        }
        bytes += *size as f64;
        sleep(Duration::from_secs_f64(bytes / INGEST_BYTES_PER_SECOND).saturating_sub(began.elapsed())).await;
    }
    println!("ingest      {:.0} MB at {:.0} MB/s", bytes / 1e6, bytes / 1e6 / began.elapsed().as_secs_f64());
    Ok(first_study)
}

async fn cold_image(node: &Alone, dir: &Path, study: &str) -> anyhow::Result<()> {
    let pack = dir.join(pack_path(1));
    if !dir.join(pack_path(2)).exists() {
        println!("cold image  not measured: it takes --megabytes 1100 to fill a pack");
        return Ok(());
    }
    fs::File::open(&pack)?.set_modified(SystemTime::now() - Duration::from_secs(2 * 86_400))?;
    let aged = Instant::now();
    while pack.exists() {
        ensure!(aged.elapsed() < WAIT_MAX, "the pack was not evicted: {:?}", node.status().await?.warnings);
        sleep(SAMPLE_INTERVAL).await;
    }
    let began = Instant::now();
    let found = get(node, &format!("studies/{study}/instances?limit=1")).await?;
    let (series, instance) = (first_uid(&found, "0020000E")?, first_uid(&found, "00080018")?);
    let bytes = get(node, &format!("studies/{study}/series/{series}/instances/{instance}")).await?.len();
    println!("cold image  {} ms to find and retrieve {} kB", began.elapsed().as_millis(), bytes / 1000);
    Ok(())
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
