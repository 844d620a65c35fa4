//! Two hospitals with accounts, of which one harvests an Orthanc: the cost of listing, the time until a new study is
//! recognisable at the other, and the order check there.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::json;
use tessera_api as api;
use tessera_api::harvest::StartHarvest;
use tessera_api::identity::CrosswalkCall;
use tessera_base::config::ArchiveConfig;

use super::dimse::{self, SERVER_TITLE};
use super::objects::Listed;
use super::servers::{DOCTOR, Server, enable_accounts, set_quiet_period};
use super::web::Client;
use super::{Options, Storage};
use crate::bench::recognition::{patient_seeds, print_percentiles};
use crate::bench::spread::Spread;
use crate::demo::federation::{Federation, Planned, path, until_within};
use crate::demo::scans::{Patient, SLICES_MIN, Scan};

const PLAN: [Planned; 2] = [("holder", "Holder", "HOLDER", "core"), ("orderer", "Orderer", "ORDERER", "member")];
const HOLDER: usize = 0;
const ORDERER: usize = 1;
const PACS_TITLE: &str = "PACS";
const LISTED_MAX: u32 = 1_000;
/// Queries a second. It shortens the listing, whose time is not measured.
const RATE: u32 = 1_000;
/// As in the integration guide.
const POLL_SECONDS: u32 = 20;
const CHECKS_PER_ROUND: usize = 40;
const CHECK_PAUSE: Duration = Duration::from_millis(250);
const WAIT_MAX: Duration = Duration::from_secs(900);

pub async fn run(options: &Options, root: &Path) -> anyhow::Result<()> {
    std::fs::create_dir(root)?;
    let mut federation = Federation::plan_of(root, None, &PLAN)?;
    federation.prepare(root, &[]).await?;
    if options.poll_seconds.is_none() {
        let file = federation.members[HOLDER].dir.join("tessera.toml");
        set_quiet_period(&file, i64::try_from(ArchiveConfig::default().quiet_period_ms)?)?;
    }
    federation.start_all().await?;
    let measured = measure(options, root, &federation).await;
    federation.stop().await;
    measured
}

async fn measure(options: &Options, root: &Path, federation: &Federation) -> anyhow::Result<()> {
    let (holder, orderer) = (&federation.members[HOLDER], &federation.members[ORDERER]);
    let pacs = Server::orthanc(
        &root.join("pacs"),
        &options.orthanc,
        PACS_TITLE,
        (SERVER_TITLE, holder.dicom),
        Storage::Recent,
    )
    .await?;
    enable_accounts(&holder.dir).await?;
    let mut his = Client::new(orderer.http, Some(enable_accounts(&orderer.dir).await?), 0);
    list(options, federation, &pacs).await?;

    let scan = Scan { number: 1, days_ago: 0, thickness_mm: 5, slices: options.slices.max(SLICES_MIN) };
    let (mut seconds, mut milliseconds) = (Vec::new(), Vec::new());
    for seed in patient_seeds(options.rounds.into()) {
        let patient = Patient::new(seed, holder.issuer);
        let rows = CrosswalkCall { csv: patient.crosswalk_row(), ..CrosswalkCall::default() };
        federation.call(HOLDER, api::identity::load_crosswalk(rows)).await?;
        let (files, mut scanner) = (tempfile::tempdir_in(root)?, pacs.client(0));
        patient.write(scan, files.path())?;
        for file in std::fs::read_dir(files.path())? {
            scanner.post("/instances", "application/dicom", std::fs::read(file?.path())?).await?;
        }
        let (identifier, begun) = (patient.identifier(), Instant::now());
        while let Err(error) = time_check(&mut his, &identifier).await? {
            ensure!(begun.elapsed() < WAIT_MAX, "the new study did not become recognisable: {error}");
            tokio::time::sleep(CHECK_PAUSE).await;
        }
        seconds.push(begun.elapsed().as_secs_f64());
        for _ in 0..CHECKS_PER_ROUND {
            milliseconds.push(time_check(&mut his, &identifier).await?.map_err(anyhow::Error::msg)?);
        }
    }
    println!("  {:<36} {:.1} s   (target: 120 s)", "new study to recognisable elsewhere", Spread::of(&seconds));
    println!("\norder check by a program for a doctor, over HTTP   (target: 10 ms)");
    print_percentiles("with a prompt, checked again", milliseconds);
    Ok(())
}

async fn list(options: &Options, federation: &Federation, pacs: &Server) -> anyhow::Result<()> {
    let studies = options.studies.min(LISTED_MAX);
    let objects = Vec::from_iter((0..studies).map(|number| Listed(number).object()));
    dimse::store(pacs.dicom, objects.iter()).await?;
    let (address, dir) = (pacs.dicom.to_string(), path(&federation.members[HOLDER].dir));
    let device = ["ae", "add", PACS_TITLE, "--address", &address, "--allow", "store", "--dir", &dir];
    federation.run(&device.map(String::from)).await?;
    let start =
        json!({"device": PACS_TITLE, "rate": RATE, "poll_seconds": options.poll_seconds.unwrap_or(POLL_SECONDS)});
    federation.call(HOLDER, api::harvest::start_harvest(serde_json::from_value::<StartHarvest>(start)?)).await?;
    let harvest = until_within(WAIT_MAX, "the PACS is listed", async || {
        let harvest = federation.call(HOLDER, api::harvest::list_harvests()).await?.pop().context("no harvest")?;
        Ok(harvest.listed_at.is_some().then_some(harvest))
    })
    .await?;
    ensure!(harvest.declared + harvest.pinned == u64::from(studies), "invalid measurement: {harvest:?}");
    println!("\nharvest of an Orthanc with {studies} studies, polled every {} s", harvest.poll_seconds);
    println!("  {:<36} {:.2}   (target: 1.2)", "queries per study listed", harvest.queries as f64 / f64::from(studies));
    Ok(())
}

/// The check's milliseconds, or its answer if that has no prompt.
async fn time_check(his: &mut Client, patient: &str) -> anyhow::Result<Result<f64, String>> {
    let query = json!({"patient": patient, "item": "胸部CT平扫", "clinician": DOCTOR}).to_string();
    let begun = Instant::now();
    let answer = his.post("/api/v1/recognition/checks", "application/json", query.into_bytes()).await?;
    let (milliseconds, check) = (begun.elapsed().as_secs_f64() * 1e3, his.json(&answer)?);
    Ok(if check["prompt"].is_object() { Ok(milliseconds) } else { Err(check.to_string()) })
}
