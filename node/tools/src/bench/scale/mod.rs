//! `tessera bench scale`: start, memory, searches and the audit trail of a hospital with many years of records.
//!
//! Studies without images reach millions, and are measured here. A complete aged node is measured in `ageing`.

mod ageing;
mod console;
mod figures;
mod recovery;
mod web;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, ensure};
use serde_json::json;
use tessera_api::{self as api, client};

use self::web::Web;
use super::aged::Stage;
use super::aged::catalogue::patient_id;
use super::aged::plan::Plan;
use super::aged::records::{STUDIES_PER_DISCLOSURE, VIEWER};
use super::alone::{Alone, peak_megabytes};
use super::spread::Spread;
use super::{machine, scratch};
use crate::demo::federation::until;

/// Each request concerns another patient, so that the node's caches do not answer it.
const SAMPLES: u32 = 20;

#[derive(clap::Args)]
pub struct Options {
    /// Studies of each run; a patient has two, and every tenth was disclosed
    #[arg(long, value_delimiter = ',', default_value = "450000,4500000", value_parser = clap::value_parser!(u32).range(1_000..=20_000_000))]
    studies: Vec<u32>,
    /// Audit records for each study
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=20))]
    records_per_study: u32,
    /// Measure a complete county's node with this many studies instead, and one with a tenth; 40000 take about 5 GB
    #[arg(long, value_name = "STUDIES", conflicts_with = "studies")]
    aged: Option<u32>,
    /// Only fill this stopped node
    #[arg(long, hide = true)]
    pub(super) fill: Option<PathBuf>,
    /// What to fill it with
    #[arg(long, hide = true, value_enum, default_value = "catalogue")]
    stage: Stage,
}

pub async fn run(Options { studies, records_per_study, aged, fill, stage }: Options) -> anyhow::Result<()> {
    let sizes = aged.map_or(studies, |studies| vec![studies]);
    for studies in sizes {
        let plan = Plan { studies, records_per_study };
        match &fill {
            Some(directory) => stage.run(directory, plan).await?,
            None if aged.is_some() => ageing::run(plan).await?,
            None => measure(studies, records_per_study).await?,
        }
    }
    Ok(())
}

async fn measure(studies: u32, records_per_study: u32) -> anyhow::Result<()> {
    println!("\n{studies} studies, without images, assessments or ledger entries");
    let root = scratch()?;
    let node = Alone::start(root.path()).await?;
    let directory = root.path().join("node");
    let socket = directory.join("node.sock");
    // Otherwise the one-time scans of a first start would visit the generated studies.
    let is_settled = async || {
        let is_scanning = client::call(&socket, api::recognition::mapping_review(), |_| {}).await?.scanning;
        let status = node.status().await?;
        Ok((!is_scanning && status.freshness_ms.is_some() && status.outbox_pending == 0).then_some(()))
    };
    until("the new node is idle", is_settled).await?;
    let web = Web::open(node.http, &socket).await?;

    let filled = Stage::Catalogue.run_in_child(&directory, Plan { studies, records_per_study });
    let (node, begun) = node.restart(filled).await?;
    ensure!(web.studies("AccessionNumber=FILL00000000").await? == 1, "the oldest study was not found");
    println!("  {:<32}{:>7.1} s", "start to first search", begun.elapsed().as_secs_f64());
    measure_requests(&web, studies, 2 * records_per_study as usize).await?;
    sample("status", studies, studies as usize, async |_| Ok(node.status().await?.studies as usize)).await?;
    let peak = node.process_id().and_then(peak_megabytes).context("cannot read the node's memory in /proc")?;
    println!("  {:<32}{peak:>7.0} MB (load {})", "peak memory", machine::load());
    node.stop().await
}

async fn measure_requests(web: &Web, studies: u32, records: usize) -> anyhow::Result<()> {
    let of = |patient| json!({"patient": patient_id(patient)});
    sample("a patient's audit search", studies, records, async |patient| web.views(patient).await).await?;
    let export = async |patient: u32| {
        let csv = web.send("api/v1/audit/export", Some(of(patient + 1))).await?;
        anyhow::Ok(csv.lines().filter(|line| line.contains(VIEWER)).count())
    };
    sample("a patient's audit export", studies, records, export).await?;
    let disclosures = async |patient: u32| web.items("disclosures", of(patient)).await;
    sample("a patient's disclosures", studies, 1, disclosures).await?;
    sample("the newest disclosures", studies, 50, async |_| web.items("disclosures", json!({})).await).await?;
    let by_id = async |patient: u32| web.studies(&format!("PatientID={}", patient_id(patient))).await;
    sample("studies by patient ID", studies, 2, by_id).await?;
    let by_name = async |patient: u32| web.studies(&format!("PatientName=*ill{patient}T*")).await;
    sample("studies by part of a name", studies, 2, by_name).await
}

/// Times a request for patients who have a disclosure, and checks how many results it has.
async fn sample(
    what: &str,
    studies: u32,
    expected: usize,
    request: impl AsyncFn(u32) -> anyhow::Result<usize>,
) -> anyhow::Result<()> {
    let step = studies / STUDIES_PER_DISCLOSURE / (SAMPLES + 1);
    let mut milliseconds = Vec::new();
    for number in 1..=SAMPLES {
        let begun = Instant::now();
        let found = request(number * step * STUDIES_PER_DISCLOSURE / 2).await?;
        milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
        ensure!(found == expected, "{what}: {found} results instead of {expected}");
    }
    println!("  {what:<32}{:>7.1} ms", Spread::of(&milliseconds));
    Ok(())
}
