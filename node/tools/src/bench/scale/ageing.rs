//! `tessera bench scale --aged`: what routine operations cost on an aged node, beside their cost at a tenth of its size.
//!
//! Each step starts the node itself, so that one that fails does not keep the others from being measured.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use rustix::fs::{Advice, fadvise, syncfs};
use serde_json::{Value, json};
use tessera_api as api;
use tessera_api::retention::NewDeletionPlan;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_member::{databases, founding, open_ledger};
use tessera_storage::engine::Engine;

use super::figures::{Figures, print_table};
use super::{console, recovery};
use crate::bench::aged::county::County;
use crate::bench::aged::plan::{COUNTY, Plan, RETENTION_YEARS};
use crate::bench::{machine, scratch};
use crate::demo::federation::until_within;

/// A tenth of it still has every kind of record.
const STUDIES_MIN: u32 = 400;
/// Later patients would be born after their studies.
const STUDIES_MAX: u32 = 50_000;
const KEYS_WAIT_MAX: Duration = Duration::from_secs(900);

pub async fn run(whole: Plan) -> anyhow::Result<()> {
    ensure!(
        (STUDIES_MIN..=STUDIES_MAX).contains(&whole.studies) && whole.studies.is_multiple_of(20),
        "--aged must be a multiple of 20 between {STUDIES_MIN} and {STUDIES_MAX}"
    );
    let small = measure(Plan { studies: whole.studies / 10, ..whole }).await?;
    let large = measure(whole).await?;
    print_table(&small, &large);
    println!("load        {} (after the measurement)", machine::load());
    let failed = [small.failed_steps, large.failed_steps].concat();
    ensure!(failed.is_empty(), "these steps failed: {}", failed.join(", "));
    Ok(())
}

async fn measure(plan: Plan) -> anyhow::Result<Figures> {
    println!("\na county's node with {} studies over ten years", plan.studies);
    let root = scratch()?;
    let mut figures = Figures::default();
    let begun = Instant::now();
    let mut county = match County::age(root.path(), plan).await {
        Ok(county) => county,
        Err(error) => {
            figures.note("filling", Err(error));
            return Ok(figures);
        }
    };
    // Most steps need no case, so they are measured even without all of them.
    figures.note("cases", county.close_cases().await);
    figures.note("today's studies", county.begin_today().await);
    figures.add("filling", begun.elapsed().as_secs_f64(), "s");

    let outcome = new_year(&mut county, &mut figures).await;
    figures.note("New Year", outcome);
    let outcome = sizes(&mut county, &mut figures).await;
    figures.note("sizes", outcome);
    let outcome = cold_start(&mut county, &mut figures).await;
    figures.note("cold start", outcome);
    let outcome = console::measure(&mut county, &mut figures).await;
    figures.note("console", outcome);
    let outcome = deletion_plan(&mut county, &mut figures).await;
    figures.note("deletion plan", outcome);
    let outcome = purge_after_a_day(&mut county, &mut figures).await;
    figures.note("purge", outcome);
    let outcome = recovery::daily_copy(&mut county, &mut figures).await;
    figures.note("daily copy", outcome);
    let outcome = recovery::promotion(&mut county, &mut figures).await;
    figures.note("promotion", outcome);
    let outcome = recovery::restore(&mut county, &mut figures).await;
    figures.note("restore", outcome);
    let outcome = county.stop().await;
    figures.note("stop", outcome);
    Ok(figures)
}

/// A release build's clock cannot be moved. Instead the node starts as it would on 1 January: it has no key of this year
/// for any patient with an open follow-up or with a study of today. The times count from its first answer.
async fn new_year(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.start().await?;
    let county = &*county;
    let begun = Instant::now();
    let todays_studies = until_within(KEYS_WAIT_MAX, "today's studies are registered", async || {
        let status = county.status().await?;
        Ok((status.receiving == 0 && status.outbox_pending == 0).then(|| begun.elapsed()))
    });
    let (follow_ups, todays_studies) = tokio::try_join!(await_follow_ups(county, begun), todays_studies)?;
    figures.add("New Year: today's studies are registered", todays_studies.as_secs_f64(), "s");
    figures.add("New Year: the first page of follow-ups is searched", follow_ups.first_page.as_secs_f64(), "s");
    figures.add("New Year: all due follow-ups are searched", follow_ups.all.as_secs_f64(), "s");
    county.settle().await
}

struct Searched {
    first_page: Duration,
    all: Duration,
}

/// Reads the list of open follow-ups, and stays on each page until it shows none as unchecked.
async fn await_follow_ups(county: &County, begun: Instant) -> anyhow::Result<Searched> {
    let physician = county.physician(COUNTY).await?;
    let search = json!({"list": "open", "all": false});
    let is_unchecked = |row: &Value| row["missing"].as_array().into_iter().flatten().any(|lack| lack == "unchecked");
    let mut path = "/follow-ups/search".to_owned();
    let mut first_page = None;
    let mut listed = 0;
    loop {
        let page = until_within(KEYS_WAIT_MAX, "the due follow-ups are searched", async || {
            let page: Value = physician.post(&path, &search).await?;
            let is_waiting = page["items"].as_array().into_iter().flatten().any(is_unchecked);
            Ok((!is_waiting).then_some(page))
        })
        .await?;
        let elapsed = begun.elapsed();
        let first_page = *first_page.get_or_insert(elapsed);
        listed += console::length(&page["items"])?;
        let Some(cursor) = page["next"].as_str() else {
            let expected = county.plan.follow_ups().count();
            ensure!(listed == expected, "the list has {listed} of {expected} follow-ups");
            return Ok(Searched { first_page, all: elapsed });
        };
        path = format!("/follow-ups/search?cursor={cursor}");
    }
}

/// The first purge follows the filling, which no real node does. It also makes the two databases comparable.
async fn sizes(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.start().await?;
    county.settle().await?;
    let status = county.status().await?;
    let plan = county.plan;
    let expected = u64::from(plan.studies + plan.today()) + plan.follow_ups().count() as u64;
    ensure!(status.studies == expected, "the node has {} of {expected} studies", status.studies);
    ensure!(status.quarantined == 0, "{} objects are quarantined", status.quarantined);
    for warning in &status.warnings {
        println!("  the node warns: {warning}");
    }
    purge(county, "first purge", figures).await?;

    let mut bytes = 0;
    let mut packs = 0_u32;
    for file in files_below(&county.directory())? {
        bytes += file.metadata()?.len();
        packs += u32::from(file.extension().is_some_and(|extension| extension == "pack"));
    }
    let database = county.database_bytes()? as f64;
    let objects = status.objects as f64;
    figures.add("studies", status.studies as f64, "");
    figures.add("images and reports", objects, "");
    figures.add("ledger entries", status.ledger_size as f64, "");
    figures.add("pack files", packs.into(), "");
    figures.add("the node's files", bytes as f64 / 1e6, "MB");
    figures.add("archive database", database / 1e6, "MB");
    figures.add("archive database, for each study", database / status.studies as f64, "bytes");
    figures.add("archive database, for each image", database / objects, "bytes");
    figures.add("of which the image's own records", county.image_record_bytes as f64 / objects, "bytes");
    Ok(())
}

fn files_below(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            files.extend(files_below(&entry.path())?);
        } else if kind.is_file() {
            files.push(entry.path());
        }
    }
    Ok(files)
}

/// The kernel drops only the pages that are on the disk, hence the sync. It keeps the directories and inodes.
async fn cold_start(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.stop().await?;
    syncfs(File::open(county.directory())?)?;
    for file in files_below(&county.directory())? {
        fadvise(File::open(file)?, 0, None, Advice::DontNeed)?;
    }
    let begun = Instant::now();
    county.start().await?;
    figures.add("cold start", begun.elapsed().as_secs_f64(), "s");
    Ok(())
}

async fn deletion_plan(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.start().await?;
    county.settle().await?;
    let new = NewDeletionPlan { years: Some(RETENTION_YEARS), reason: "benchmark".into() };
    let begun = Instant::now();
    let deletion = county.call(api::retention::preview_deletion(new).by("bench")).await?;
    let seconds = begun.elapsed().as_secs_f64();
    let expected = county.plan.expired_at_county();
    ensure!(deletion.items as usize == expected, "the plan lists {} of {expected} studies", deletion.items);
    figures.add("deletion plan", seconds, "s");
    figures.add("deletion plan: peak memory", county.peak_megabytes()?, "MB");
    Ok(())
}

async fn purge_after_a_day(county: &mut County, figures: &mut Figures) -> anyhow::Result<()> {
    county.start().await?;
    county.work_a_day().await?;
    purge(county, "purge after a day's work", figures).await
}

struct Purged {
    seconds: f64,
    bytes: u64,
}

/// Stops the node and purges its databases here, because the node chooses its own time for that.
async fn purge(county: &mut County, name: &str, figures: &mut Figures) -> anyhow::Result<()> {
    county.stop().await?;
    let home = Home::new(county.directory());
    let purged = spawn_blocking(move || purge_databases(&home)).await??;
    figures.add(name, purged.seconds, "s");
    figures.add(&format!("{name}: rewritten"), purged.bytes as f64 / 1e6, "MB");
    Ok(())
}

fn purge_databases(home: &Home) -> anyhow::Result<Purged> {
    let archive = databases::open_archive(home, &home.load_secrets()?.site)?;
    let ledger = open_ledger(home, founding::installed(home)?.1)?;
    let before = written_bytes()?;
    let begun = Instant::now();
    ledger.engine().purge()?;
    archive.purge()?;
    Ok(Purged { seconds: begun.elapsed().as_secs_f64(), bytes: written_bytes()? - before })
}

/// What this process has written so far (proc_pid_io(5)).
fn written_bytes() -> anyhow::Result<u64> {
    let counters = fs::read_to_string("/proc/self/io")?;
    let written = counters.lines().find_map(|line| line.strip_prefix("wchar: "));
    Ok(written.context("/proc/self/io has no count of written bytes")?.parse()?)
}
