//! An aged node's continuous copy in a directory, and how soon a standby or a restore replaces the node.

use std::fs;
use std::io::Write;
use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_api::status::StatusDone;
use tessera_base::home::Home;

use super::figures::Figures;
use crate::bench::aged::county::County;
use crate::bench::alone::{Alone, tessera};
use crate::bench::off_site::{await_copy, await_standby, confirm, copy_of, print_sheet, wait_for};

const COPY: &str = "bench";

/// The node copies its databases once a day. The request that follows damage to the change log has it do so now.
pub async fn daily_copy(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.stop().await?;
    let place = std::path::absolute(county.root.join("copy"))?;
    let mut config = fs::File::options().append(true).open(Home::new(county.directory()).config())?;
    // With the short interval, the request does not wait long for a round.
    writeln!(config, "\n[[off_site]]\nname = '{COPY}'\ndirectory = {place:?}\ninterval_ms = 1000")?;
    county.start().await?;
    let begun = Instant::now();
    let node = county.node()?;
    wait_for("the first copy", async || Ok(copy_of(node).await?.copied_at.is_some())).await?;
    await_copy(node).await?;
    figures.add("first copy", begun.elapsed().as_secs_f64(), "s");
    let first = copy_of(node).await?.written_bytes;
    figures.add("first copy: uploaded", first as f64 / 1e6, "MB");

    county.work_a_day().await?;
    let node = county.node()?;
    await_copy(node).await?;
    let before = copy_of(node).await?.written_bytes;
    figures.add("a day's images and change log: uploaded", (before - first) as f64 / 1e6, "MB");
    let request = county.directory().join("off-site").join(COPY).join("base");
    let begun = Instant::now();
    fs::write(&request, b"")?;
    wait_for("the new base", async || copy_of(node).await.map(|_| !request.exists())).await?;
    figures.add("daily copy", begun.elapsed().as_secs_f64(), "s");
    figures.add("daily copy: uploaded", (copy_of(node).await?.written_bytes - before) as f64 / 1e6, "MB");
    Ok(())
}

pub async fn promotion(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    let before = copied_state(county).await?;
    let sheet = print_sheet(&county.root).await?;
    tessera(&county.root, &format!("standby init --dir standby {sheet}")).await?;
    let standby = Alone::launch(county.root.join("standby"), [county.dicom, county.http])?;
    await_standby(&county.root).await?;
    county.stop().await?;

    let begun = Instant::now();
    tessera(&county.root, "standby promote --dir standby").await?;
    county.adopt("standby", standby).await?;
    let seconds = begun.elapsed().as_secs_f64();
    check_complete(county, &before).await?;
    figures.add("promotion", seconds, "s");
    fs::remove_dir_all(county.root.join("node"))?;
    confirm(county.node()?, &county.root, county.folder).await
}

/// The node answers before its images have come back from the copy.
pub async fn restore(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    let before = copied_state(county).await?;
    county.stop().await?;
    fs::remove_dir_all(county.directory())?;
    county.folder = "restored";

    let begun = Instant::now();
    tessera(&county.root, "restore --dir restored --sheet sheet.txt").await?;
    county.start().await?;
    let seconds = begun.elapsed().as_secs_f64();
    check_complete(county, &before).await?;
    figures.add("restore", seconds, "s");
    confirm(county.node()?, &county.root, county.folder).await?;
    figures.add("restore: all images are back, and copied again", begun.elapsed().as_secs_f64(), "s");
    Ok(())
}

/// The node's status, once its copy has everything.
async fn copied_state(county: &mut County) -> anyhow::Result<StatusDone> {
    if county.node().is_err() {
        county.start().await?;
    }
    await_copy(county.node()?).await.context("the node has no complete copy")?;
    county.status().await
}

async fn check_complete(county: &County, before: &StatusDone) -> anyhow::Result<()> {
    let after = county.status().await?;
    ensure!(after.studies == before.studies, "it has {} of {} studies", after.studies, before.studies);
    ensure!(after.objects == before.objects, "it has {} of {} objects", after.objects, before.objects);
    Ok(())
}
