//! `tessera standby`.

use std::path::absolute;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use tessera_api::standby::{self as api, StandbyDrill, StandbyStatus, Standbys};
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_base::say::{say, tell};
use tessera_base::time::beijing_text;
use tessera_member::internal::{open_key_file, survey_for_promotion};
use tessera_member::off_site::sheet::Location;
use tessera_member::standby::{Folder, Settings, drill, promotion};
use tessera_services::standby;
use tessera_site::finding::Severity;
use tessera_site::message;
use tessera_site::text::Message;

use super::{call, json};
use crate::cli::{Dir, FromSheet, Listing, NewStandby, Standby};
use crate::doctor::GATEWAY_CHECKS;
use crate::locale::localised;
use crate::standby::{drill_checkpoint, wait_until};

const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The process is absent for a moment whenever it restarts.
const ABSENCE_MAX: Duration = Duration::from_secs(15);
const START_TIME_MAX: Duration = Duration::from_secs(300);
const NOT_RUNNING: &str = "the standby is not running: start it with `sudo systemctl start tessera`, and repeat this";

pub async fn run(command: Standby) -> anyhow::Result<()> {
    match command {
        Standby::Init(options) => spawn_blocking(move || init(options)).await?,
        Standby::Status(listing) => status(&listing.dir, listing.json).await,
        Standby::Promote { dir, force } => promote(&dir, force).await,
        Standby::Drill { dir, child_of: Some(parent) } => {
            tessera_base::ending::end_with(parent)?;
            json(&spawn_blocking(move || drill_checkpoint(&Home::new(dir.dir))).await?)
        }
        Standby::Drill { dir, child_of: None } => {
            let drills = if folder(&dir).is_standby() { drill_here(&dir).await? } else { drill_all(&dir).await? };
            drills.iter().for_each(|(name, it)| print_drill(name, it));
            ensure!(drills.iter().all(|it| it.1.has_passed), "correct what the drill found, and repeat it");
            Ok(())
        }
        Standby::Forget { dir, name } => {
            ensure!(!folder(&dir).is_standby(), "this machine is a standby: run the command on the primary");
            call(&dir, api::forget_standby(name.clone())).await?;
            tell!("Forgot {name}. It still holds the node's keys and images, so erase its disk.");
            Ok(())
        }
        Standby::Import { listing, from } => import(&listing, absolute(from)?).await,
    }
}

pub fn folder(dir: &Dir) -> Folder {
    Folder::of(&Home::new(&dir.dir))
}

fn print(line: &Message) {
    say!("  {}", localised(line));
}

fn init(options: NewStandby) -> anyhow::Result<()> {
    let NewStandby { dir, sheet, name, from, ca_file, access_key_id, secret_key_file, key_file } = options;
    let (folder, is_relocated) = (folder(&dir), from.is_some() || secret_key_file.is_some());
    let credentials = FromSheet { sheet: None, ca_file: None, approval: None, access_key_id, secret_key_file };
    let name = name.or_else(|| Some(folder.settings().ok()?.name));
    let name = name.unwrap_or_else(|| format!("standby-{}", rand::random_range(1000..10_000)));
    let mut settings = Settings::new(name, super::off_site::read_sheet(&sheet, &credentials)?);
    if let Some(directory) = from {
        ensure!(matches!(settings.sheet.location, Location::Directory(_)), "--from is only for a copy in a directory");
        settings.sheet.location = Location::Directory(absolute(directory)?);
    }
    (settings.is_relocated, settings.ca_file) = (is_relocated, ca_file.map(absolute).transpose()?);
    let key_file = key_file.map(|it| open_key_file(&Home::new(&dir.dir), &it)).transpose()?;
    settings.key_file = key_file.map(|it| it.path().to_owned());
    folder.init(&settings)?;
    tell!("This machine is the standby {}. Delete the sheet's file, and start or restart the service.", settings.name);
    tell!(
        "Then run `tessera doctor`. Settings that differ from the primary's go into {}.",
        folder.overrides().display()
    );
    Ok(())
}

pub fn summary(standby: &StandbyStatus) -> Message {
    let lag = |seconds: Option<u64>| seconds.map_or_else(|| message!("not caught up"), |it| message!("{it} s behind"));
    let (records, images) = (lag(standby.records_behind_seconds), lag(standby.images_behind_seconds));
    message!("{} follows the copy {}; records {records}, images {images}", standby.name, standby.copy)
}

fn print_drill(name: &str, drill: &StandbyDrill) {
    match drill.has_passed {
        true => tell!("The drill of {name} passed at {}.", beijing_text(&drill.ended)),
        false => tell!("The drill of {name} failed at {}.", beijing_text(&drill.ended)),
    }
    drill.lines.iter().for_each(print);
}

fn own_status(folder: &Folder) -> anyhow::Result<StandbyStatus> {
    folder.status().filter(|_| folder.is_running()).context(NOT_RUNNING)
}

pub async fn status(dir: &Dir, as_json: bool) -> anyhow::Result<()> {
    let folder = folder(dir);
    let all = if folder.is_standby() {
        Standbys::from(vec![own_status(&folder)?])
    } else {
        call(dir, api::standbys()).await?
    };
    if as_json {
        return json(&all);
    }
    if all.standbys.is_empty() {
        tell!("no standby has reported: set one up with `tessera standby init`");
    }
    for standby in &all.standbys {
        say!("{} {}", localised(&"standby".into()), localised(&summary(standby)));
        standby
            .records_until
            .iter()
            .for_each(|until| print(&message!("it has every record from before {}", beijing_text(until))));
        standby.findings.iter().for_each(|it| print(&it.text));
        standby.drill.iter().for_each(|it| print_drill(&standby.name, it));
    }
    Ok(())
}

async fn drill_here(dir: &Dir) -> anyhow::Result<Vec<(String, StandbyDrill)>> {
    let folder = folder(dir);
    let name = own_status(&folder)?.name;
    Home::new(&dir.dir).check_owner()?;
    folder.request_drill()?;
    wait_until(|| !folder.is_drilling() || !folder.is_running()).await;
    Ok(vec![(name, drill::last(&folder).filter(|_| !folder.is_drilling()).context(NOT_RUNNING)?)])
}

async fn drill_all(dir: &Dir) -> anyhow::Result<Vec<(String, StandbyDrill)>> {
    for standby in call(dir, api::standbys()).await?.standbys {
        call(dir, api::drill_standby(standby.name)).await?;
    }
    loop {
        let all = call(dir, api::standbys()).await?.standbys;
        ensure!(!all.is_empty(), "no standby has reported: set one up with `tessera standby init`");
        if let Some(silence) = all.iter().flat_map(|it| &it.findings).find(|it| it.code == "standby.silent") {
            bail!(silence.text.clone());
        }
        if !all.iter().any(|it| it.is_drilling) {
            return Ok(all.into_iter().filter_map(|it| Some((it.name, it.drill?))).collect());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Blocks.
fn check_promotable(home: &Home, is_forced: bool) -> anyhow::Result<()> {
    let held_until = own_status(&Folder::of(home))?.records_until;
    let held_until = held_until.context("the standby cannot be promoted until it has downloaded the databases")?;
    let (config, _) = standby::configuration(home)?;
    let (survey, sign) = std::thread::scope(|scope| {
        let looking = (!is_forced).then(|| scope.spawn(|| promotion::sign_of_life(home)));
        (survey_for_promotion(home, &config), looking.and_then(|thread| thread.join().ok().flatten()))
    });
    if let Some(sign) = sign {
        bail!(message!("the primary is still running ({sign}): switch it off first, or add --force"));
    }
    let survey = survey?;
    tell!("Found:");
    print(&message!("this standby: up to {}", beijing_text(&held_until)));
    survey.reaches().iter().for_each(print);
    if let Some(loss) = survey.loss_without_passphrase(&held_until).filter(|_| !is_forced) {
        survey.failures().iter().for_each(print);
        bail!(message!("{loss}: put their passphrase file in place, or give those records up with --force"));
    }
    let findings = standby::start_findings(home, GATEWAY_CHECKS);
    findings.iter().for_each(|it| print(&it.text()));
    ensure!(
        is_forced || findings.iter().all(|it| it.severity == Severity::Warning),
        "the node would not start on this machine: correct the above, and repeat this"
    );
    Ok(())
}

async fn promote(dir: &Dir, is_forced: bool) -> anyhow::Result<()> {
    let (home, folder) = (Home::new(&dir.dir), folder(dir));
    home.check_owner()?;
    if folder.is_standby() {
        if !folder.is_promoting() {
            let home = home.clone();
            spawn_blocking(move || check_promotable(&home, is_forced)).await??;
        }
        folder.request_promotion()?;
        tell!("Promoting. It goes on even if this command is interrupted.");
    } else {
        ensure!(
            folder.outcome().is_some(),
            "this directory is no standby's: run the command on the standby, with its --dir"
        );
    }
    let served = await_node(dir).await;
    folder.outcome().into_iter().flatten().flatten().for_each(|it| print(&it));
    served?;
    tell!("This machine now serves as the node. What is left to do:");
    print(&message!(
        "give this machine the old one's IP address, or enter the new address in every device, the PACS and the HIS"
    ));
    print(&message!("if the old disk can be read, run `tessera standby import --from OLD_DIR`"));
    print(&message!(
        "see `tessera restrictions status` for what to send again, then run `tessera restrictions confirm`; sharing waits for it"
    ));
    print(&message!("set up a new standby"));
    let config = Config::read(&home.config())?;
    spawn_blocking(move || standby::addresses_to_move(&config)).await?.iter().for_each(print);
    Ok(())
}

async fn await_node(dir: &Dir) -> anyhow::Result<()> {
    let (folder, mut ran_at, mut promoted_at) = (folder(dir), Instant::now(), None);
    while call(dir, tessera_api::status::status()).await.is_err() {
        if folder.is_running() {
            ran_at = Instant::now();
        }
        let is_running = ran_at.elapsed() < ABSENCE_MAX;
        if !folder.is_standby() {
            let is_starting = is_running && promoted_at.get_or_insert_with(Instant::now).elapsed() < START_TIME_MAX;
            ensure!(is_starting, "this machine is promoted, but the node has not started: run `tessera doctor`");
        } else if let Some(Err(why)) = folder.outcome() {
            bail!(message!("the promotion failed ({why}): correct that, restart the service, and repeat this"));
        }
        ensure!(is_running, NOT_RUNNING);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn import(listing: &Listing, from: std::path::PathBuf) -> anyhow::Result<()> {
    ensure!(!folder(&listing.dir).is_standby(), "this machine is a standby: run the command on the primary");
    let done = call(&listing.dir, api::import_old_machine(from)).await?;
    if listing.json {
        json(&done)?;
    } else {
        tell!("{} objects imported, {} quarantined", done.stored, done.quarantined);
        tell!("{} objects stay out, because they were deleted or withdrawn, or their site has moved.", done.withheld);
        tell!("The old machine's restrictions are in force. `tessera restrictions status` shows what is left to do.");
    }
    ensure!(
        done.unreadable == 0,
        message!(
            "{} places on the old disk are damaged: send that period again from the devices or the PACS",
            done.unreadable
        )
    );
    Ok(())
}
