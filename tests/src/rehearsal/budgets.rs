//! The hospitals' daily lookup budgets and write quotas: the product's defaults, scaled to the rehearsal's pace.

use serde_json::json;

use super::driver::{Driver, Host, office};
use super::options::Options;
use super::{Attempt, count};

const WORKING_DAY_SECONDS: usize = 8 * 3600;
/// The default pools (docs/reference/access.md). The live keys that a node earns by registering studies are not scaled.
const LIVE_KEYS: usize = 10_000;
const BACKFILL_KEYS: usize = 8_000;

/// The nodes whose budgets and quotas are scaled.
pub const HOSPITALS: [Host; 3] = [Host::County, Host::City, Host::East];

/// How many times as fast as in a working day the visits come.
///
/// Budgets and quotas are rates, but they renew at midnight, and the nodes' clocks run at their real speed. Multiplied
/// by this factor, they allow a node as much for each visit's worth of time as they would in a hospital.
pub fn time_compression(options: &Options) -> usize {
    let rehearsed_seconds = options.rounds * options.round_seconds;
    (WORKING_DAY_SECONDS / rehearsed_seconds.max(1)).max(1)
}

/// An allowance adds to the default, so it is one day's budget short of the multiple.
pub fn scale_lookups(driver: &Driver) -> Attempt {
    let added_days = time_compression(&driver.options) - 1;
    let live = added_days * LIVE_KEYS;
    let backfill = added_days * BACKFILL_KEYS;
    let allowance = |node| format!("[[allowance]]\nnode = '{node}'\nlive = {live}\nbackfill = {backfill}\n");
    enact_allowances(driver, &HOSPITALS.map(allowance).concat())
}

/// For the days that the clocks jump to, which are not compressed.
pub fn restore_default_lookups(driver: &Driver) -> Attempt {
    enact_allowances(driver, "allowance = []\n")
}

fn enact_allowances(driver: &Driver, text: &str) -> Attempt {
    let draft = json!({"name": "lookup-allowances", "text": text});
    driver.user(office(Host::Core)).post("/policy-proposals", &draft).map(drop)
}

/// Shows how much of the unscaled pools the day would have needed, with its backlog and its comparisons.
pub fn report_keys(driver: &Driver) -> Attempt {
    let mut lines = Vec::new();
    for host in HOSPITALS {
        let status = driver.retry(|| driver.status(host))?;
        let live = count(&status["lookup_budget"]["live"]["used"]);
        let backfill = count(&status["lookup_budget"]["backfill"]["used"]);
        lines.push(format!("{host}: {live} live, {backfill} backfill"));
    }
    let name = format!("Keys used, of budgets scaled by {}", time_compression(&driver.options));
    driver.journal.figure(&name, lines.join("; "));
    Ok(())
}
