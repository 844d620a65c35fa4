//! `tessera bench scale`: start, memory, searches and the audit trail of a hospital with many years of records.

mod fill;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, ensure};
use http_body_util::BodyExt;
use hyper::{Method, Request, header};
use serde_json::{Value, json};
use tessera_api::users::{NewApiToken, NewUser};
use tessera_api::{self as api, client};
use tessera_base::http_client::HttpClient;
use tessera_base::password::random_password;

use super::alone::{Alone, peak_megabytes};
use super::fill::patient_id;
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
    /// Only fill this stopped node
    #[arg(long, hide = true)]
    pub(super) fill: Option<PathBuf>,
}

pub async fn run(Options { studies, records_per_study, fill }: Options) -> anyhow::Result<()> {
    for studies in studies {
        match &fill {
            Some(directory) => fill::run(directory, studies, records_per_study).await?,
            None => measure(studies, records_per_study).await?,
        }
    }
    Ok(())
}

/// A process of its own releases the databases when it ends.
async fn fill_in_child(directory: &Path, studies: u32, records_per_study: u32) -> anyhow::Result<()> {
    let words = format!("bench scale --studies {studies} --records-per-study {records_per_study} --fill");
    let mut command = tokio::process::Command::new(std::env::current_exe()?);
    let status = command.args(words.split(' ')).arg(directory).kill_on_drop(true).status().await?;
    ensure!(status.success(), "cannot fill the node: {status}");
    Ok(())
}

async fn measure(studies: u32, records_per_study: u32) -> anyhow::Result<()> {
    println!("\n{studies} studies, without images, assessments or ledger entries");
    let root = scratch()?;
    let (node, directory) = (Alone::start(root.path()).await?, root.path().join("node"));
    let socket = directory.join("node.sock");
    // Otherwise the one-time scans of a first start would visit the generated studies.
    let is_settled = async || {
        let is_scanning = client::call(&socket, api::recognition::mapping_review(), |_| {}).await?.scanning;
        let status = node.status().await?;
        Ok((!is_scanning && status.freshness_ms.is_some() && status.outbox_pending == 0).then_some(()))
    };
    until("the new node is idle", is_settled).await?;
    let web = Web { address: node.http, token: create_token(&socket).await? };

    let (node, begun) = node.restart(fill_in_child(&directory, studies, records_per_study)).await?;
    ensure!(web.studies("AccessionNumber=FILL00000000").await? == 1, "the oldest study was not found");
    println!("  {:<32}{:>7.1} s", "start to first search", begun.elapsed().as_secs_f64());
    measure_requests(&web, studies, 2 * records_per_study as usize).await?;
    sample("status", studies, studies as usize, async |_| Ok(node.status().await?.studies as usize)).await?;
    let peak = node.process_id().and_then(peak_megabytes).context("cannot read the node's memory in /proc")?;
    println!("  {:<32}{peak:>7.0} MB (load {})", "peak memory", machine::load());
    node.stop().await
}

/// A node issues tokens only once it has an account.
async fn create_token(socket: &Path) -> anyhow::Result<String> {
    let (name, roles) = (String::from("bench"), vec!["physician".to_owned(), "privacy-officer".to_owned()]);
    let token = NewApiToken { name: name.clone(), site: None, roles: roles.clone(), days: 7, launch: false };
    let user =
        NewUser { display_name: name.clone(), name, site: None, roles, title: None, password: random_password() };
    client::call(socket, api::users::add_user(user), |_| {}).await?;
    client::call(socket, api::users::create_token(token), |_| {}).await?.secret.context("the token has no secret")
}

async fn measure_requests(web: &Web, studies: u32, records: usize) -> anyhow::Result<()> {
    let of = |patient| json!({"patient": patient_id(patient)});
    // Only the generated views are counted: a trail also lists these requests, and every bulk load of the crosswalk.
    let search = async |it: u32| {
        let page: Value = serde_json::from_str(&web.send("api/v1/audit/search", Some(of(it))).await?)?;
        let users = page["items"].as_array().into_iter().flatten().filter_map(|record| record["user"].as_str());
        let views = users.filter(|user| user.starts_with(fill::VIEWER)).count();
        anyhow::Ok(views)
    };
    sample("a patient's audit search", studies, records, search).await?;
    let export = async |it: u32| {
        let csv = web.send("api/v1/audit/export", Some(of(it + 1))).await?;
        anyhow::Ok(csv.lines().filter(|line| line.contains(fill::VIEWER)).count())
    };
    sample("a patient's audit export", studies, records, export).await?;
    sample("a patient's disclosures", studies, 1, async |it| web.items("disclosures", of(it)).await).await?;
    sample("the newest disclosures", studies, 50, async |_| web.items("disclosures", json!({})).await).await?;
    let by_id = async |it: u32| web.studies(&format!("PatientID={}", patient_id(it))).await;
    sample("studies by patient ID", studies, 2, by_id).await?;
    let by_name = async |it: u32| web.studies(&format!("PatientName=*ill{it}T*")).await;
    sample("studies by part of a name", studies, 2, by_name).await
}

/// Times a request for patients who have a disclosure, and checks how many results it has.
async fn sample(
    what: &str,
    studies: u32,
    expected: usize,
    request: impl AsyncFn(u32) -> anyhow::Result<usize>,
) -> anyhow::Result<()> {
    let (step, mut milliseconds) = (studies / fill::STUDIES_PER_DISCLOSURE / (SAMPLES + 1), Vec::new());
    for number in 1..=SAMPLES {
        let begun = Instant::now();
        let found = request(number * step * fill::STUDIES_PER_DISCLOSURE / 2).await?;
        milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
        ensure!(found == expected, "{what}: {found} results instead of {expected}");
    }
    println!("  {what:<32}{:>7.1} ms", Spread::of(&milliseconds));
    Ok(())
}

struct Web {
    address: SocketAddr,
    token: String,
}

impl Web {
    async fn studies(&self, query: &str) -> anyhow::Result<usize> {
        Ok(serde_json::from_str::<Vec<Value>>(&self.send(&format!("dicom-web/studies?{query}"), None).await?)?.len())
    }

    async fn items(&self, list: &str, query: Value) -> anyhow::Result<usize> {
        let page: Value = serde_json::from_str(&self.send(&format!("api/v1/{list}/search"), Some(query)).await?)?;
        Ok(page["items"].as_array().context("the answer is not a page")?.len())
    }

    async fn send(&self, path: &str, body: Option<Value>) -> anyhow::Result<String> {
        let request = Request::builder()
            .method(if body.is_some() { Method::POST } else { Method::GET })
            .uri(format!("http://{}/{path}", self.address))
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::AUTHORIZATION, format!("Bearer {}", self.token));
        let body = body.map(|it| it.to_string()).unwrap_or_default();
        let (head, body) = HttpClient::plain()?.send(request.body(body.into())?).await?.into_parts();
        let text = String::from_utf8_lossy(&body.collect().await?.to_bytes()).into_owned();
        ensure!(head.status.is_success(), "{path}: {}: {text}", head.status);
        Ok(text)
    }
}
