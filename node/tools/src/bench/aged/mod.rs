//! The one filler of nodes with many years of records. [`county::County`] puts its parts together.
//!
//! Images go into real packs and into the catalogue, with arrival times over ten years that end today. The running node
//! then registers and assesses them, and takes the cases through its service, so every index is the product's own.
//!
//! What an aged node leaves out:
//! - Pixels. An image has 16 x 16, so the node has the records and the pack files of a far larger archive.
//! - Old dates on cases and ledger entries, which are all of today. The ledger has the keys of one year.
//! - Daily anchors of the audit trail. Its old views are chained today, and not in the order of their dates.
//! - Other nodes. No lookup budget applies, and there are no working copies, consents or recognition decisions.
//! - Past orders, encounters, referrals and films, and images in the studies that have a follow-up.
//! - Valid signatures on disclosures, their patients and their ledger entries.

pub mod cases;
pub mod catalogue;
pub mod county;
pub mod images;
pub mod plan;
pub mod records;

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::ensure;
use tessera_archive::Archive;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::time::now_ms;
use tessera_consensus::UnixMillis;
use tessera_member::{Member, databases, founding};
use tessera_policy::Role;
use tessera_site::Caller;
use tessera_storage::pixels::SiteKey;

use self::plan::Plan;

/// A part of the filling that needs the node stopped.
#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Stage {
    /// Studies without images, with their crosswalk rows, disclosures and audit records.
    Catalogue,
    /// The crosswalk rows, disclosures and audit records of the studies that `images` adds.
    Records,
    /// The images and reports of ten years.
    Images,
    /// Open follow-ups and today's studies, of patients for whom the node has no key yet.
    Today,
}

impl Stage {
    const fn name(self) -> &'static str {
        match self {
            Self::Catalogue => "catalogue",
            Self::Records => "records",
            Self::Images => "images",
            Self::Today => "today",
        }
    }

    /// Runs the stage in a process of its own, which releases the databases when it ends.
    pub async fn run_in_child(self, directory: &Path, plan: Plan) -> anyhow::Result<()> {
        let size = format!("--aged {} --records-per-study {}", plan.studies, plan.records_per_study);
        let words = format!("bench scale {size} --stage {} --fill", self.name());
        let mut command = tokio::process::Command::new(std::env::current_exe()?);
        let status = command.args(words.split(' ')).arg(directory).kill_on_drop(true).status().await?;
        ensure!(status.success(), "cannot fill the node: {status}");
        Ok(())
    }

    pub async fn run(self, directory: &Path, plan: Plan) -> anyhow::Result<()> {
        match self {
            Self::Catalogue => write_catalogue(directory, plan).await,
            Self::Records => write_records(directory, plan).await,
            Self::Images => timed(plan.studies.into(), "studies", async { images::write_past(directory, plan) }).await,
            Self::Today => write_today(directory, plan).await,
        }
    }
}

/// Opens a stopped node's databases and services, without their workers.
pub fn open(directory: &Path) -> anyhow::Result<Arc<Member>> {
    let home = Home::new(directory);
    let config = Config::read(&home.config())?;
    let secrets = home.load_secrets()?;
    let (own, genesis) = founding::installed(&home)?;
    let engine = Arc::new(databases::open_archive(&home, &secrets.site)?);
    let archive = Archive::open(engine, &home.pixels(), SiteKey::new(*secrets.site), config.clone())?;
    Member::open(home, config, secrets, &own, genesis, archive)
}

fn open_empty(directory: &Path) -> anyhow::Result<Arc<Member>> {
    let member = open(directory)?;
    let totals = tessera_site::catalogue::totals(member.archive.catalogue().view())?;
    ensure!(totals.studies == 0, "cannot fill the node: it has studies; use a new node");
    Ok(member)
}

async fn timed(count: u64, what: &str, work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let begun = Instant::now();
    work.await?;
    let seconds = begun.elapsed().as_secs_f64();
    println!("  wrote {count} {what} in {seconds:.0} s, {:.0} a second", count as f64 / seconds);
    Ok(())
}

async fn write_catalogue(directory: &Path, plan: Plan) -> anyhow::Result<()> {
    let member = open_empty(directory)?;
    let local = member.config.default_site();
    let patients = Vec::from_iter(0..plan.patients());
    timed(plan.patients().into(), "crosswalk rows", records::crosswalk(&member.site, local, &patients)).await?;
    let studies = async { catalogue::write_studies(&**member.archive.engine(), local, plan.studies) };
    timed(plan.studies.into(), "studies", studies).await?;
    // The dates of millions of studies reach into the future, so their records are of today.
    let now = UnixMillis(now_ms());
    records::trail(&member, plan, |_| now).await
}

async fn write_records(directory: &Path, plan: Plan) -> anyhow::Result<()> {
    let member = open_empty(directory)?;
    for (index, local) in member.config.site.iter().enumerate() {
        let patients = Vec::from_iter((0..plan.patients()).filter(|patient| plan::site_of(*patient) == index));
        records::crosswalk(&member.site, local, &patients).await?;
    }
    let studies = plan.past(now_ms());
    records::trail(&member, plan, |number| UnixMillis(studies[number as usize].received_ms)).await?;
    member.site.base.store.sync().await?;
    Ok(())
}

async fn write_today(directory: &Path, plan: Plan) -> anyhow::Result<()> {
    let member = open(directory)?;
    let site = &member.site;
    let county = member.config.default_site();
    let patients = Vec::from_iter(plan.follow_ups().map(plan::patient_of));
    records::crosswalk(site, county, &patients).await?;
    for number in plan.follow_ups() {
        catalogue::add_follow_up(site, county, number)?;
    }
    // Only now, because tracking skips the advice that ran out before it was switched on.
    let administrator = Caller::operator(county.id.clone(), "bench", Role::Administrator);
    site.exchange.follow_ups.configure(&administrator, true, false).await?;

    let studies = plan.waiting(now_ms());
    let patients = Vec::from_iter(studies.iter().map(|study| plan::patient_of(study.number)));
    records::crosswalk(site, &member.config.site[plan::BUSY_TOWNSHIP], &patients).await?;
    images::write_into(&member.archive, &studies)?;
    site.base.store.sync().await?;
    Ok(())
}
