//! A county hospital's node with its townships' sites: how it is created and aged, started and stopped.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use data_encoding::BASE64;
use futures::{TryStreamExt, stream};
use serde::de::DeserializeOwned;
use tessera_api::consultation::{HostingEntry, RosterImport};
use tessera_api::policy::ProposalState;
use tessera_api::status::StatusDone;
use tessera_api::users::NewUser;
use tessera_api::{self as api, Call, client};
use tessera_base::config::{Config, SiteConfig};
use tessera_base::home::Home;
use tessera_base::password::random_password;
use tessera_base::time::now_ms;
use tessera_member::databases::open_archive;

use super::catalogue::study_uid;
use super::plan::{COUNTY, Plan, TOWNSHIPS, patient_of, site_of};
use super::{Stage, cases, images, timed};
use crate::bench::alone::{Alone, peak_megabytes, tessera};
use crate::demo::account::{Account, Session};
use crate::demo::agreements::ROSTER_HEAD;
use crate::demo::federation::until;

/// The physician of each site.
pub const PHYSICIANS: [&str; 1 + TOWNSHIPS] =
    ["county.physician", "east.physician", "west.physician", "north.physician"];
const READER: &str = "reader";
const CONCURRENT_CASES: usize = 16;
/// A slow start is a figure, so only a far slower one is a failure.
const START_MAX: Duration = Duration::from_secs(900);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The status counts a large backlog slowly, so the pause after it is at least this many times as long as it took.
const PAUSE_FACTOR: u32 = 10;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);
/// Assessments show only as ledger entries, so the node is quiet once the ledger has not grown for this long.
const QUIET_TIME: Duration = Duration::from_secs(3);
/// The node sorts its whole backlog before it writes the first entry.
const STALL_MAX: Duration = Duration::from_secs(900);

pub struct County {
    pub root: PathBuf,
    /// The node's directory below `root`. A promotion and a restore change it.
    pub folder: &'static str,
    pub plan: Plan,
    pub dicom: SocketAddr,
    pub http: SocketAddr,
    /// What the archive database grew by when the images arrived, before any was registered.
    pub image_record_bytes: u64,
    /// Of every account.
    password: String,
    days_worked: u32,
    node: Option<Alone>,
}

impl County {
    /// Creates a node below `root`, and has it register the past years' studies. [`Self::close_cases`] and
    /// [`Self::begin_today`] complete it.
    pub async fn age(root: &Path, plan: Plan) -> anyhow::Result<Self> {
        let node = Alone::start_prepared(root, async |directory| configure(directory)).await?;
        let mut county = Self {
            root: root.to_owned(),
            folder: "node",
            plan,
            dicom: node.dicom,
            http: node.http,
            image_record_bytes: 0,
            password: random_password(),
            days_worked: 0,
            node: Some(node),
        };
        county.set_up().await?;
        county.stop().await?;

        let directory = county.directory();
        Stage::Records.run_in_child(&directory, plan).await?;
        let before = county.database_bytes()?;
        Stage::Images.run_in_child(&directory, plan).await?;
        county.image_record_bytes = county.database_bytes()?.saturating_sub(before);

        county.start().await?;
        timed(plan.studies.into(), "registrations", county.settle()).await?;
        Ok(county)
    }

    /// Leaves the node stopped, before it has seen [`Stage::Today`].
    pub async fn begin_today(&mut self) -> anyhow::Result<()> {
        self.host_townships().await?;
        self.settle().await?;
        self.stop().await?;
        Stage::Today.run_in_child(&self.directory(), self.plan).await
    }

    async fn set_up(&self) -> anyhow::Result<()> {
        until("the node has activated its protocol", async || {
            let members = self.call(api::membership::members()).await?;
            Ok((members.protocol == members.known_protocol).then_some(()))
        })
        .await?;
        // Ten years of entries are written on one day.
        tessera(&self.root, &format!("quota --dir {} {} 10", self.folder, self.status().await?.name)).await?;
        let config = self.config()?;
        for (site, physician) in config.site.iter().zip(PHYSICIANS) {
            self.add_user(site, physician, "physician").await?;
        }
        self.add_user(&config.site[COUNTY], READER, "radiologist").await?;
        let roster = format!("{ROSTER_HEAD}{READER},Reader,chief,county,2A,permanent,permanent,,chest,,200\n");
        let file = BASE64.encode(roster.as_bytes());
        let import = RosterImport { file, sheet: None, site: None, note: String::new(), dry_run: false };
        let outcome = self.call(api::consultation::import_roster(import).by("bench")).await?;
        ensure!(outcome.state == ProposalState::InForce, "the roster is not in force");
        // Otherwise the one-time scans of a first start would visit the generated studies.
        self.settle().await
    }

    async fn add_user(&self, site: &SiteConfig, name: &str, role: &str) -> anyhow::Result<()> {
        let user = NewUser {
            name: name.into(),
            display_name: name.into(),
            site: Some(site.id.to_string()),
            roles: vec![role.into()],
            title: Some("chief".into()),
            password: self.password.clone(),
        };
        self.call(api::users::add_user(user)).await?;
        Ok(())
    }

    pub async fn close_cases(&self) -> anyhow::Result<()> {
        let mut physicians = Vec::new();
        for site in 0..PHYSICIANS.len() {
            physicians.push(self.physician(site).await?);
        }
        let reader = self.reader().await?;
        let name = format!("{READER}@{}", self.config()?.default_site().id);
        let read = |study: u32| cases::read(&physicians[site_of(patient_of(study))], &reader, &name, study_uid(study));
        let all = stream::iter(self.plan.cases().map(anyhow::Ok)).try_for_each_concurrent(CONCURRENT_CASES, read);
        timed(self.plan.cases().count() as u64, "cases", all).await
    }

    /// From now on, the townships' new studies go to the county's reading pool.
    async fn host_townships(&self) -> anyhow::Result<()> {
        let config = self.config()?;
        for (site, physician) in config.site.iter().zip(PHYSICIANS).skip(1) {
            let entry = HostingEntry {
                provider: config.default_site().id.to_string(),
                mode: "whole".into(),
                modalities: Vec::new(),
                responsible: physician.into(),
            };
            self.call(api::consultation::set_hosting(Some(site.id.to_string()), vec![entry]).by("bench")).await?;
        }
        Ok(())
    }

    /// Imports one more day's studies into the running node, and waits until they are registered and assessed.
    pub async fn work_a_day(&mut self) -> anyhow::Result<()> {
        let studies = self.plan.days_work(self.days_worked, now_ms());
        self.days_worked += 1;
        let files = tempfile::tempdir_in(&self.root)?;
        images::write_files(files.path(), &self.config()?, &studies)?;
        let before = self.status().await?.studies;
        self.call(api::archive::import(api::archive::ImportCall { paths: vec![fs::canonicalize(files.path())?] }))
            .await?;
        self.settle().await?;
        let added = self.status().await?.studies - before;
        ensure!(added == studies.len() as u64, "a day's work added {added} of {} studies", studies.len());
        Ok(())
    }

    /// Waits until the node has no backlog. It fails if one remains while the ledger stands still.
    pub async fn settle(&self) -> anyhow::Result<()> {
        let mut ledger_size = 0;
        let mut grown_at = Instant::now();
        let mut shown_at = Instant::now();
        loop {
            let asked_at = Instant::now();
            let status = self.status().await?;
            let pause = POLL_INTERVAL.max(asked_at.elapsed() * PAUSE_FACTOR);
            if shown_at.elapsed() >= PROGRESS_INTERVAL {
                println!("  {} studies to register, {} ledger entries", status.receiving, status.ledger_size);
                shown_at = Instant::now();
            }
            if status.ledger_size != ledger_size {
                ledger_size = status.ledger_size;
                grown_at = Instant::now();
            }
            let is_certified = status.freshness_ms.is_some() && status.certified_size == ledger_size;
            let is_done = is_certified && status.receiving == 0 && status.outbox_pending == 0;
            if is_done
                && grown_at.elapsed() >= QUIET_TIME
                && !self.call(api::recognition::mapping_review()).await?.scanning
            {
                return Ok(());
            }
            ensure!(
                grown_at.elapsed() < STALL_MAX,
                "the node has stalled with {} open studies and {} queued commands; its warnings: {:?}",
                status.receiving,
                status.outbox_pending,
                status.warnings
            );
            tokio::time::sleep(pause).await;
        }
    }

    pub fn directory(&self) -> PathBuf {
        self.root.join(self.folder)
    }

    pub fn config(&self) -> anyhow::Result<Config> {
        Ok(Config::read(&Home::new(self.directory()).config())?)
    }

    /// The size of a stopped node's archive database, without its log.
    pub fn database_bytes(&self) -> anyhow::Result<u64> {
        let home = Home::new(self.directory());
        // Opening it moves the log's records into table files.
        drop(open_archive(&home, &home.load_secrets()?.site)?);
        let mut bytes = 0;
        for entry in fs::read_dir(home.database())? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == "sst") {
                bytes += path.metadata()?.len();
            }
        }
        Ok(bytes)
    }

    /// Starts the node, after killing it if it runs, and waits for its first answer.
    pub async fn start(&mut self) -> anyhow::Result<()> {
        self.stop().await?;
        let node = Alone::launch(self.directory(), [self.dicom, self.http])?;
        self.adopt(self.folder, node).await
    }

    /// Takes a process in place of the stopped node, and waits for its first answer.
    pub async fn adopt(&mut self, folder: &'static str, mut node: Alone) -> anyhow::Result<()> {
        self.folder = folder;
        node.wait(START_MAX).await?;
        self.node = Some(node);
        Ok(())
    }

    /// Kills the node if it runs.
    pub async fn stop(&mut self) -> anyhow::Result<()> {
        match self.node.take() {
            Some(node) => node.stop().await,
            None => Ok(()),
        }
    }

    pub fn node(&self) -> anyhow::Result<&Alone> {
        self.node.as_ref().context("the node is not running")
    }

    /// Since the last start.
    pub fn peak_megabytes(&self) -> anyhow::Result<f64> {
        self.node()?.process_id().and_then(peak_megabytes).context("cannot read the node's memory in /proc")
    }

    pub async fn call<R: DeserializeOwned>(&self, call: Call<R>) -> anyhow::Result<R> {
        client::call(&Home::new(self.directory()).socket(), call, |_| {}).await
    }

    pub async fn status(&self) -> anyhow::Result<StatusDone> {
        self.call(api::status::status()).await
    }

    /// Signs a site's physician in.
    pub async fn physician(&self, site: usize) -> anyhow::Result<Session> {
        let account = Account { node: 0, name: PHYSICIANS[site], role: "physician", password: self.password.clone() };
        account.sign_in_at(self.http).await
    }

    /// Signs the county's radiologist in.
    pub async fn reader(&self) -> anyhow::Result<Session> {
        let account = Account { node: 0, name: READER, role: "radiologist", password: self.password.clone() };
        account.sign_in_at(self.http).await
    }
}

/// Adds the townships, and shortens the time after which a study counts as complete.
fn configure(directory: &Path) -> anyhow::Result<()> {
    let file = Home::new(directory).config();
    let mut config = Config::read(&file)?;
    config.archive.quiet_period_ms = 1_500;
    for number in 1..=TOWNSHIPS {
        config.site.push(SiteConfig {
            id: format!("town{number}").parse()?,
            legal_name: format!("测试第{number}卫生院"),
            issuer: format!("TOWN{number}"),
            ae_title: format!("TOWN{number}"),
        });
    }
    Ok(fs::write(file, config.to_toml())?)
}
