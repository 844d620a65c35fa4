//! `tessera bench oversight`: the regulator's overview and monthly report, with a province's sites and years.

use std::time::{Duration, Instant};

use anyhow::ensure;
use data_encoding::BASE64;
use tessera_api as api;
use tessera_api::monthly_reports::{MonthlyReport, MonthlyReportFile, NewMonthlyReport};
use tessera_api::oversight::Oversight;
use tessera_site::features::overview::month_text;
use tessera_site::features::register::add_months;

use super::spread::Spread;
use super::{machine, scratch};
use crate::demo::account::{Account, Session};
use crate::demo::federation::{Federation, until_within};
use crate::demo::past::{Hospital, Past};
use crate::demo::story::REGULATOR;
use crate::demo::{agreements, oversight};

/// Their directory fits in a governed document.
const SITES_MAX: usize = 3_000;
const MONTHS_MAX: u16 = 180;
const COUNTY_SITES: usize = 10;
const CITY_SITES: usize = 80;
const ROUNDS: usize = 5;
const CATCH_UP_MAX: Duration = Duration::from_secs(3_600);

pub async fn run(sites: usize, months: u16) -> anyhow::Result<()> {
    ensure!((2..=SITES_MAX).contains(&sites), "--sites must be between 2 and {SITES_MAX}");
    ensure!((1..=MONTHS_MAX).contains(&months), "--months must be between 1 and {MONTHS_MAX}");
    let (root, past, begun) = (scratch()?, province(sites, months), Instant::now());
    let progress = |what: &str| println!("{:>5.0} s     {what}", begun.elapsed().as_secs_f64());
    let mut federation = Federation::plan(root.path(), None)?;
    federation.initialise().await?;
    let month = past.found(&federation, root.path()).await?;
    progress(&format!("wrote {months} months of {sites} sites, each with its own node"));
    (0..federation.members.len()).try_for_each(|node| federation.start(node))?;
    catch_up(&mut federation, month).await?;
    agreements::directory(&federation, &directory(&past)).await?;
    progress(&format!("the regulator has counted {} entries", federation.status(REGULATOR).await?.certified_size));
    // A report compares every month that was issued before.
    for age in (1..months).rev() {
        let earlier = NewMonthlyReport::new(None, month_text(add_months(month, -i32::from(age))));
        federation.call(REGULATOR, api::monthly_reports::issue_monthly_report(earlier).by("bench")).await?;
    }
    progress(&format!("issued {} earlier reports", months - 1));
    let account = Account::add(&federation, (REGULATOR, "bench", "regulator"), String::new(), None).await?;
    print_peak(&federation, "while catching up and issuing those")?;

    federation.stop().await;
    (0..federation.members.len()).try_for_each(|node| federation.start(node))?;
    catch_up(&mut federation, month).await?;
    println!("load        {} (after building, and restarting the nodes)", machine::load());
    let session = account.sign_in(&federation).await?;
    overviews(&session, month, sites).await?;
    print_peak(&federation, "since the restart")?;
    reports(&session, month).await?;
    print_peak(&federation, "since the restart")?;
    federation.stop().await;
    Ok(())
}

/// Repeats the demo's hospitals, with their flaws.
fn province(sites: usize, months: u16) -> Past {
    let models = oversight::past().hospitals;
    let hospitals = (0..sites).zip(models.iter().cycle());
    let hospitals = hospitals.map(|(at, it)| Hospital {
        site: format!("site-{at:04}"),
        name: format!("模拟第{at}人民医院"),
        ..*it
    });
    Past { hospitals: hospitals.collect(), months, months_with_entries: 1, suspends: false }
}

fn directory(past: &Past) -> String {
    String::from_iter(past.hospitals.iter().enumerate().map(|(at, Hospital { site, name, .. })| {
        let (city, county) = (at / CITY_SITES, at / COUNTY_SITES);
        format!("{site},{name},TEST{at:04},二级甲等,0000-{at:07},模拟{city}市,模拟{county}县,模拟{county}县医共体\n")
    }))
}

async fn catch_up(federation: &mut Federation, month: u32) -> anyhow::Result<()> {
    for node in 0..federation.members.len() {
        until_within(CATCH_UP_MAX, "every node has the certified ledger", async || {
            federation.check_running()?;
            Ok(federation.status(node).await.ok().filter(|it| it.certified_size > 0))
        })
        .await?;
    }
    oversight::overview(federation, month, CATCH_UP_MAX).await.map(drop)
}

fn print_peak(federation: &Federation, when: &str) -> anyhow::Result<()> {
    println!("memory      {:.0} MB at the regulator's peak {when}", federation.memory_peak(REGULATOR)? as f64 / 1e6);
    Ok(())
}

/// Prints the seconds that `work` takes, and returns its last result.
async fn timed<T>(what: &str, work: impl AsyncFn() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let mut seconds = Vec::new();
    loop {
        let begun = Instant::now();
        let result = work().await?;
        seconds.push(begun.elapsed().as_secs_f64());
        if seconds.len() == ROUNDS {
            println!("\n{what:<32} {:.3} s", Spread::of(&seconds));
            return Ok(result);
        }
    }
}

async fn overviews(session: &Session, month: u32, sites: usize) -> anyhow::Result<()> {
    for (what, area, least) in [("overview of all sites", "all", sites), ("overview of one site", "site:site-0000", 1)]
    {
        let path = format!("/oversight?area={area}&month={}", month_text(month));
        let it: Oversight = timed(what, async || session.get(&path).await).await?;
        let listed = it.sites.iter().filter(|it| it.county.is_some() && it.stated.is_some()).count();
        ensure!(listed >= least, "only {listed} of {least} sites have a county and a statement");
        println!("  {} findings, {} kB of JSON", it.findings.len(), serde_json::to_vec(&it)?.len() / 1_000);
    }
    Ok(())
}

async fn reports(session: &Session, month: u32) -> anyhow::Result<()> {
    let new = NewMonthlyReport::new(None, month_text(month));
    let issue = async || session.post::<MonthlyReport>("/oversight/reports", &new).await;
    let download = async |number: u64, format: &str| {
        let it: MonthlyReportFile = session.get(&format!("/oversight/reports/{number}/file?format={format}")).await?;
        anyhow::Ok(BASE64.decode(it.file.as_bytes())?.len() / 1_000)
    };
    let (pdf, workbook) = timed("report with PDF and workbook", async || {
        let number = issue().await?.number;
        Ok((download(number, "pdf").await?, download(number, "xlsx").await?))
    })
    .await?;
    println!("  {pdf} kB of PDF, {workbook} kB of workbook");
    timed("issuing alone", issue).await.map(drop)
}
