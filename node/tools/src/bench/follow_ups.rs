//! `tessera bench follow-ups`: pages of the due list, read from a stopped node's databases in this process.

use std::time::Instant;

use anyhow::ensure;
use tessera_policy::Role;
use tessera_site::Caller;
use tessera_site::features::follow_ups::List;
use tessera_site::store::Paging;

use super::aged::catalogue::add_follow_up;
use super::spread::Spread;
use super::{aged, machine, scratch};
use crate::demo::federation::{Federation, Planned};

const PLAN: [Planned; 2] = [("county", "County", "COUNTY", "core"), ("township", "Township", "TOWNSHIP", "member")];
const PAGE: usize = 50;

pub async fn run(open: u32) -> anyhow::Result<()> {
    ensure!(open > 0, "--open must be at least 1");
    let root = scratch()?;
    let mut federation = Federation::plan_of(root.path(), None, &PLAN)?;
    federation.found(root.path(), &[]).await?;
    federation.stop().await;
    let member = aged::open(&federation.members[0].dir)?;
    let local = member.config.default_site();
    let doctor = Caller { is_confined: true, ..Caller::operator(local.id.clone(), "doctor", Role::Physician) };
    // A patient's studies have consecutive numbers, so these are all of different patients.
    (0..open).try_for_each(|index| add_follow_up(&member.site, local, 2 * index))?;
    member.site.base.store.sync().await?;

    let (mut after, mut listed, mut milliseconds) = (None, 0, Vec::new());
    while after.is_some() || milliseconds.is_empty() {
        let begun = Instant::now();
        let page = member.site.exchange.follow_ups.list(&doctor, List::Open, true, Paging::new(after, PAGE)).await?;
        milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
        (after, listed) = (page.next, listed + page.items.len());
    }
    ensure!(listed == open as usize, "the list has {listed} of {open} follow-ups");
    println!("due list of {open} open follow-ups, {PAGE} a page   (target: 100 ms; load {})", machine::load());
    println!("  with the audit records, and without HTTP. No patient has been searched in the ledger.");
    println!("  first page  {:.1} ms", milliseconds[0]);
    println!("  every page  {:.1} ms", Spread::of(&milliseconds));
    Ok(())
}
