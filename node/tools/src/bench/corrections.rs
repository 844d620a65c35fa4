//! `tessera bench corrections`: how soon a correction closes another hospital's copy, and what checking a copy costs.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_api as api;
use tessera_api::identity::CrosswalkCall;
use tessera_archive::Archive;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_member::{Member, databases, founding};
use tessera_policy::Role;
use tessera_site::Caller;
use tessera_site::catalogue::copies;
use tessera_storage::pixels::SiteKey;

use super::fetch::{HOLDER, REQUESTER, consent, fetch, register};
use super::spread::Spread;
use super::{machine, scratch, study};
use crate::demo::federation::{Federation, path, until};

const CORRECTIONS: usize = 10;
const SLICES: u32 = 4;
const CHECKS: u32 = 20_000;
const ROUNDS: usize = 5;
/// Not the user who fetches, so the rules are evaluated.
const COLLEAGUE: &str = "colleague";

pub async fn run() -> anyhow::Result<()> {
    let root = scratch()?;
    let mut federation = Federation::plan(root.path(), None)?;
    federation.found(root.path(), &[]).await?;
    let result = measure_closing(&mut federation, root.path()).await;
    federation.stop().await;
    result.and_then(|()| measure_check(&federation.members[REQUESTER].dir))
}

/// Leaves one copy open, and an account to open it with.
async fn measure_closing(federation: &mut Federation, root: &Path) -> anyhow::Result<()> {
    let mut milliseconds = Vec::new();
    for round in 0..=CORRECTIONS {
        let files = root.join(format!("files-{round}"));
        let study = study::write(&files, 1 + round as u64, SLICES, 1)?;
        register(federation, &study, &files).await?;
        consent(federation, &study.patient).await?;
        fetch(federation, &study).await?;
        if round < CORRECTIONS {
            let (removal, begun) =
                (CrosswalkCall { csv: study.crosswalk, remove: true, ..Default::default() }, Instant::now());
            federation.call(HOLDER, api::identity::load_crosswalk(removal)).await?;
            // The notice is stored in the write that closes the copy.
            let notices = || federation.call(REQUESTER, api::recognition::recall_notices());
            until("the copy is closed", async || Ok((notices().await?.len() > round).then_some(()))).await?;
            milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
        }
    }
    println!("removed crosswalk row to closed copy  {:.0} ms", Spread::of(&milliseconds));
    let directory = path(&federation.members[REQUESTER].dir);
    federation
        .run(&["user", "add", COLLEAGUE, "--role", "physician", "--dir", &directory].map(String::from))
        .await
        .map(drop)
}

/// Opens the stopped requester's databases in this process.
fn measure_check(directory: &Path) -> anyhow::Result<()> {
    let home = Home::new(directory);
    let (config, secrets, (own, genesis)) =
        (Config::read(&home.config())?, home.load_secrets()?, founding::installed(&home)?);
    let engine = Arc::new(databases::open_archive(&home, &secrets.site)?);
    let archive = Archive::open(engine, &home.pixels(), SiteKey::new(*secrets.site), config.clone())?;
    let user =
        Caller { is_confined: true, ..Caller::operator(config.default_site().id.clone(), COLLEAGUE, Role::Physician) };
    let site = &Member::open(home, config, secrets, &own, genesis, archive)?.site;
    let copy =
        copies::newest_first(copies::all(site.base.catalogue.view())?).into_iter().next().context("no copy is left")?;
    let microseconds = |checks: u32| {
        let begun = Instant::now();
        for _ in 0..checks {
            ensure!(site.disclosure.copies.why_closed_to(&user, &copy, None)?.is_none(), "the copy is closed");
        }
        Ok(begun.elapsed().as_secs_f64() * 1e6 / f64::from(checks))
    };
    println!("first check of a copy                 {:.0} µs", microseconds(1)?);
    let rounds = (0..ROUNDS).map(|_| microseconds(CHECKS)).collect::<anyhow::Result<Vec<_>>>()?;
    println!("each further check                    {:.1} µs (load {})", Spread::of(&rounds), machine::load());
    Ok(())
}
