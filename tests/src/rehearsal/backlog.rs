//! The city joins with ten years of studies in its PACS.

use serde_json::{Value, json};

use super::driver::{Driver, Host, office};
use super::truth::{Site, Truth};
use super::{Attempt, calendar, count, list, text};

pub fn start_harvest(driver: &Driver) -> Attempt {
    let options = &driver.options;
    let harvest = json!({"device": "PACS", "rate": options.harvest_rate, "poll_seconds": options.poll_seconds});
    driver.journal.note("the harvest starts");
    driver.retry(|| driver.user(office(Site::City)).post("/harvests", &harvest)).map(drop)
}

/// The city's studies from before this month, which tells them from the day's own.
pub fn size(truth: &Truth) -> u64 {
    let this_month = calendar::month(0);
    truth.studies().filter(|it| it.exam.site == Site::City && calendar::month(it.exam.age_days) < this_month).count()
        as u64
}

/// How many of them the regulator counts.
pub fn registered(driver: &Driver) -> Attempt<u64> {
    let (statistics, this_month) = (driver.user(office(Host::Regulator)).get("/statistics")?, calendar::month(0));
    let is_backlog = |row: &&Value| row["site"] == "city" && text(&row["month"]) < this_month;
    let studies = list(&statistics["volumes"]).iter().filter(is_backlog).map(|row| count(&row["examinations"])).sum();
    driver.journal.report().backfill.push((driver.journal.second(), studies as f64));
    Ok(studies)
}

/// How many studies the city has retrieved from its PACS.
pub fn retrieved(driver: &Driver) -> Attempt<u64> {
    let status = driver.status(Host::City)?;
    Ok(list(&status["harvests"]).iter().map(|harvest| count(&harvest["pinned"])).sum())
}

/// Waits for as long as the backfill makes progress.
pub fn await_end(driver: &Driver, truth: &Truth) -> Attempt {
    let (size, mut done) = (size(truth), 0);
    while done < size {
        crate::let_pass(std::time::Duration::from_millis(done.min(3000)));
        driver.journal.progress(|| format!("{} to go", size - done));
        let stalled = format!("the backfill has stopped at {done} of {size} studies");
        done = driver.retry(|| Some(registered(driver)?).filter(|now| *now > done).ok_or(stalled.clone()))?;
    }
    Ok(())
}

pub fn report_rate(driver: &Driver, truth: &Truth, began: f64) {
    let size = size(truth) as f64;
    let ended = driver.journal.report().backfill.iter().find(|(_, done)| *done >= size).map(|(second, _)| *second);
    if let Some(seconds) = ended.map(|ended| ended - began) {
        driver.journal.figure("Backfill", format!("{:.1} studies a second: {size} in {seconds:.0} s", size / seconds));
    }
}
