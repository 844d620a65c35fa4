//! The regulator's year: twelve generated hospitals beside the running ones, their directory, and a monthly report.

use std::time::Duration;

use anyhow::ensure;
use tessera_api as api;
use tessera_api::monthly_reports::NewMonthlyReport;
use tessera_api::oversight::Oversight;
use tessera_site::features::overview::{OverviewError, month_text};

use super::agreements;
use super::county::TOWNSHIPS;
use super::federation::{Federation, STEP_SECONDS_MAX, until_within};
use super::past::{Flaw, Hospital, Past};
use super::story::{A, B, C, REGULATOR, Steps, say};

const PREFIX: &str = "sample-";
/// City, county and alliances.
const HOME_COUNTY: &str = "测试市,测试县,测试县医共体";

/// Name; grade; city, county and alliances; studies a month; flaw. Each study is two entries, so there are few.
const HOSPITALS: [(&str, &str, &str, u64, Option<Flaw>); 12] = [
    ("模拟甲市中心医院", "三级甲等", "模拟甲市,/,示例影像专科联盟", 48, None),
    ("模拟青山县人民医院", "二级甲等", "模拟甲市,青山县,青山县医共体;示例影像专科联盟", 32, Some(Flaw::Late)),
    ("模拟青山县中医院", "二级乙等", "模拟甲市,青山县,青山县医共体", 28, Some(Flaw::NeverChecks)),
    ("模拟石桥镇卫生院", "一级", "模拟甲市,青山县,青山县医共体", 13, Some(Flaw::Outage)),
    ("模拟绿水县人民医院", "二级甲等", "模拟甲市,绿水县,绿水县医共体", 26, Some(Flaw::PoorImages)),
    ("模拟柳林镇卫生院", "一级", "模拟甲市,绿水县,绿水县医共体", 13, None),
    ("模拟乙市人民医院", "三级乙等", "模拟乙市,/,示例影像专科联盟", 42, Some(Flaw::Behind)),
    ("模拟白云县人民医院", "二级甲等", "模拟乙市,白云县,白云县医共体;示例影像专科联盟", 24, Some(Flaw::SkipsReviews)),
    ("模拟白云县中医院", "二级乙等", "模拟乙市,白云县,白云县医共体", 22, Some(Flaw::UnderReports)),
    ("模拟红叶县人民医院", "二级甲等", "模拟乙市,红叶县,红叶县医共体", 24, None),
    ("模拟红叶县康复医院", "一级", "模拟乙市,红叶县,红叶县医共体", 14, Some(Flaw::Enumerates)),
    ("模拟松岭镇卫生院", "一级", "模拟乙市,红叶县,红叶县医共体", 13, None),
];

fn site(index: usize) -> String {
    format!("{PREFIX}{:02}", index + 1)
}

/// The story counts only what its running hospitals do.
pub fn is_generated(site: &str) -> bool {
    site.starts_with(PREFIX)
}

pub fn past() -> Past {
    let hospitals = HOSPITALS.into_iter().enumerate();
    let hospitals =
        hospitals.map(|(at, (name, .., studies, flaw))| Hospital { site: site(at), name: name.into(), studies, flaw });
    Past { hospitals: hospitals.collect(), months: 12, months_with_entries: 12, suspends: true }
}

fn directory(federation: &Federation) -> String {
    let running =
        [(A, "二级甲等", HOME_COUNTY), (B, "三级甲等", "测试市,/,示例影像专科联盟"), (C, "一级", HOME_COUNTY)];
    let running = running.map(|(node, grade, area)| {
        let member = &federation.members[node];
        (member.name.to_owned(), member.legal_name, grade, area)
    });
    // The townships come first, to keep the telephone numbers that their receptions give.
    let townships = TOWNSHIPS.map(|it| (it.site.to_owned(), it.name, "一级", HOME_COUNTY));
    let generated =
        HOSPITALS.into_iter().enumerate().map(|(at, (name, grade, area, ..))| (site(at), name, grade, area));
    let rows = (1..).zip(townships.into_iter().chain(running).chain(generated));
    String::from_iter(rows.map(|(number, (site, name, grade, area))| {
        format!("{site},{name},TEST{number:04},{grade},0000-{number:07},{area}\n")
    }))
}

/// Waits until the regulator has counted the ledger.
pub async fn overview(federation: &Federation, month: u32, limit: Duration) -> anyhow::Result<Oversight> {
    until_within(limit, "the regulator has counted the ledger", async || {
        match federation.call(REGULATOR, api::oversight::oversight(None, Some(month_text(month))).by("demo")).await {
            Err(error) if format!("{error:#}").contains(&OverviewError::CatchingUp.to_string()) => Ok(None),
            answer => answer.map(Some),
        }
    })
    .await
}

/// `month` is the last whole one of the generated year.
pub async fn tell(federation: &Federation, month: u32, steps: &mut Steps) -> anyhow::Result<()> {
    steps.title("The regulator looks back on a generated year of twelve more hospitals, whose nodes are now suspended");
    agreements::directory(federation, &directory(federation)).await?;
    let it = overview(federation, month, Duration::from_secs(STEP_SECONDS_MAX)).await?;
    let months = it.trend.iter().filter(|past| past.values.iter().all(|it| it.value.is_some())).count();
    say(format!(
        "{} sites in {} cities, with {months} months of figures; in {}:",
        it.total.sites,
        it.children.len(),
        it.month
    ));
    for finding in &it.findings {
        say(format!("  {} {} ({}): {}", finding.site_name, finding.site, finding.kind, finding.text.en));
    }

    steps.title("The regulator issues that month's report, and recomputes it from the ledger");
    let issue = api::monthly_reports::issue_monthly_report(NewMonthlyReport::new(None, it.month));
    let report = federation.call(REGULATOR, issue.by("demo")).await?;
    let check =
        federation.call(REGULATOR, api::monthly_reports::verify_monthly_report(report.number).by("demo")).await?;
    ensure!(check.differences.is_empty(), "the report differs from the ledger in {} places", check.differences.len());
    say(format!("report {} agrees with the ledger's first {} entries", report.number, report.ledger_size));
    Ok(())
}
