//! `tessera backup` and `tessera restore`. The command copies the files, so the node needs no access to the backup.

use anyhow::{Context, bail, ensure};
use indicatif::{HumanBytes, ProgressBar, ProgressFinish, ProgressStyle};
use tessera_api::{self as api, client};
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_base::time::{now_ms, rfc3339};
use tessera_member::backup::create::{self, Created, Target};
use tessera_member::backup::repository::{Passphrase, Repository};
use tessera_member::backup::restore::{Backup, Restored};
use tessera_member::backup::source::{Checkpointing, lock_stopped};
use tessera_member::backup::{drill, report, schedule};
use tessera_site::message;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use crate::cli;

pub(super) fn progress() -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:32} {bytes}/{total_bytes}  {bytes_per_sec}  {eta}");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(0).with_style(style).with_finish(ProgressFinish::AndClear)
}

/// The configuration supplies the defaults only for its own directory.
fn target(options: &cli::Backup, config: &Config) -> anyhow::Result<Target> {
    let asked = options.to.as_ref().map(std::path::absolute).transpose()?;
    let configured = config.backup.as_ref().filter(|it| asked.as_ref().is_none_or(|to| *to == it.to));
    let target = configured.map(Target::from);
    let target = target.or(asked.map(|directory| Target { directory, passphrase_file: None, keep: None }));
    let target = target.context("no backup directory: add --to DIR, or a [backup] section to the configuration")?;
    Ok(Target {
        passphrase_file: options.passphrase_file.clone().or(target.passphrase_file),
        keep: options.keep.map(usize::from).or(target.keep),
        directory: target.directory,
    })
}

pub async fn backup(options: cli::Backup) -> anyhow::Result<()> {
    spawn_blocking(move || back_up(&options)).await?
}

fn back_up(options: &cli::Backup) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let (config, secrets, began_ms) = (Config::read(&home.config())?, home.load_secrets()?, now_ms());
    home.check_in_service()?;
    let target = target(options, &config)?;
    if let Some(configured) = config.backup.as_ref().filter(|it| it.to == target.directory && !options.start_again) {
        schedule::check_earlier_backups(&home, configured)?;
    }
    let is_running = std::os::unix::net::UnixStream::connect(home.socket()).is_ok();
    let _stopped = if is_running { None } else { lock_stopped(&home)? };
    let checkpoints =
        || Handle::current().block_on(client::call(&home.socket(), api::ledger::write_checkpoints(), |_| {}));
    let running = is_running.then_some::<Checkpointing>(&checkpoints);
    let outcome = create::run(&home, &config, &secrets.site, &target, running, &progress());
    schedule::record(&home, &config, &target.directory, began_ms, &outcome);
    let created = outcome?;
    let verdict = match created.problems.is_empty() {
        true => Ok(()),
        false => Err(anyhow::anyhow!(message!(
            "{}. On the running node, `tessera status` names the studies and `tessera repair` heals them",
            created.problems.join("; ")
        ))),
    };
    if options.json {
        return super::json(&created).and(verdict);
    }
    let Created { name, files, bytes, written_bytes, pruned, encrypted, prune_failure, evicted_bytes, .. } = created;
    let (bytes, written) = (HumanBytes(bytes), HumanBytes(written_bytes));
    tell!("Backup {name} in {}: {files} files, {bytes}, of which {written} are new.", target.directory.display());
    prune_failure.iter().for_each(|why| say::error(why));
    if evicted_bytes > 0 {
        tell!("It does not contain {} of evicted images, which are in the off-site copies.", HumanBytes(evicted_bytes));
    }
    if pruned > 0 {
        tell!("Deleted {pruned} older backups.");
    }
    match &secrets.key_file {
        Some(key_file) => {
            tell!("Restoring it needs the key file {}, which it does not contain.", key_file.path().display())
        }
        None if !encrypted => tell!("It is not encrypted and contains the node's keys: restrict access to it."),
        None => {}
    }
    verdict
}

pub async fn restore(options: cli::Restore) -> anyhow::Result<()> {
    spawn_blocking(move || {
        if let Some(sheet) = &options.off_site.sheet {
            return super::off_site::restore(sheet, &options);
        }
        let passphrase = options.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
        let repository =
            Repository::open(options.from.as_ref().context("add --from or --sheet")?, passphrase.as_ref())?;
        if options.list {
            return list(&repository);
        }
        let backup = choose(&repository, options.backup.as_deref())?;
        match (options.verify, options.drill) {
            (true, _) => verify(backup),
            (_, true) => practise(backup, &options),
            _ => restore_into(backup, &options),
        }
    })
    .await?
}

fn list(repository: &Repository) -> anyhow::Result<()> {
    for name in repository.snapshots()? {
        match repository.read_snapshot(&name) {
            Ok(it) => tell!("{name}  {}  {} files, {}", it.node_name, it.files.len(), HumanBytes(it.bytes())),
            Err(error) => say!("{name}  {}", say::whole(&error)),
        }
    }
    Ok(())
}

/// The name of the wanted backup, or of the newest.
pub(super) fn find(repository: &Repository, wanted: Option<&str>) -> anyhow::Result<String> {
    let has_number =
        |name: &str, it: &str| name.trim_start_matches('0').starts_with(&format!("{}-", it.trim_start_matches('0')));
    let is_wanted = |name: &String| wanted.is_none_or(|it| name == it || has_number(name, it));
    let Some(name) = repository.snapshots()?.into_iter().rfind(is_wanted) else {
        bail!(message!("{} has no such backup: --list shows the complete ones", repository.root().display()));
    };
    Ok(name)
}

fn choose<'r>(repository: &'r Repository, wanted: Option<&str>) -> anyhow::Result<Backup<'r>> {
    let name = find(repository, wanted)?;
    let snapshot = repository.read_snapshot(&name).context("the backup is damaged; choose another with --backup")?;
    let (node, time) = (&snapshot.node_name, rfc3339(snapshot.created_ms));
    tell!("Backup {name} of {node}, taken at {time}: {}", HumanBytes(snapshot.bytes()));
    Ok(Backup { repository, snapshot, progress: progress() })
}

fn verify(backup: Backup) -> anyhow::Result<()> {
    let damaged = backup.verify()?;
    let lacking = report::incompleteness(backup.repository, &backup.snapshot);
    drop(backup);
    damaged.iter().for_each(|damage| say::error(damage));
    ensure!(
        damaged.is_empty(),
        message!(
            "{} files of the backup are damaged. If the node still works, delete them and back up again",
            damaged.len()
        )
    );
    let lacking = lacking?;
    ensure!(lacking.is_empty(), message!("{}. --drill names the studies", lacking.join("; ")));
    tell!("Every file matches its checksum.");
    Ok(())
}

pub(super) fn practise(backup: Backup, options: &cli::Restore) -> anyhow::Result<()> {
    if options.upgrade {
        return super::upgrade::drill(backup, options).map_err(crate::locale::localised_error);
    }
    let began = std::time::Instant::now();
    let drilled = drill::run(&backup, &options.scratch.clone().unwrap_or_else(std::env::temp_dir))?;
    drop(backup);
    ensure!(
        drilled.damaged_studies.is_empty(),
        message!(
            "these studies were already damaged when they were backed up; send them to the node again: {}",
            drilled.damaged_studies.join(", ")
        )
    );
    tell!(
        "Drill passed in {:.0} s: restored and read {} studies, {} objects and {} ledger entries.",
        began.elapsed().as_secs_f64(),
        drilled.studies,
        drilled.objects,
        drilled.ledger_entries
    );
    if drilled.evicted_objects > 0 {
        tell!("{} evicted objects are in the off-site copies, and were not read.", drilled.evicted_objects);
    }
    Ok(())
}

pub(super) fn restore_into(backup: Backup, options: &cli::Restore) -> anyhow::Result<()> {
    let (home, shown) = (Home::new(&options.dir.dir), options.dir.dir.display());
    let restored = backup.restore(&home, options.skip_damaged_images).context("nothing was restored");
    let (lacking, began_ms) = (report::incompleteness(backup.repository, &backup.snapshot), backup.snapshot.created_ms);
    lacking.iter().flatten().for_each(|what| say::error(what));
    drop(backup);
    let Restored { has_lost_seat, skipped } = restored?;
    if let Some(directory) = options.from.as_ref().filter(|_| options.off_site.sheet.is_none()) {
        let is_complete = skipped.is_empty() && lacking.is_ok_and(|it| it.is_empty());
        schedule::record_restored(&home, directory, began_ms, is_complete);
    }
    // The node reports a configuration that it cannot read on this machine.
    let copies = tessera_base::config::Config::read(&home.config()).map(|it| it.off_site).unwrap_or_default();
    for copy in copies.iter().filter(|it| it.directory.is_some()) {
        tessera_member::off_site::expect_copy(&home, copy)?;
    }
    skipped.iter().for_each(|damage| say::error(&format!("skipped: {damage}")));
    if !skipped.is_empty() {
        tell!("Reading all images to find the affected studies. Send these to the node again:");
        drill::read_back(&home)?.damaged_studies.iter().for_each(|study| say!("  {study}"));
    }
    if let Ok(config) = tessera_base::config::Config::read(&home.config()) {
        let sites = Vec::from_iter(config.site.iter().map(|it| it.id.as_str())).join(", ");
        tell!("The backup has these sites: {sites}. Add any later one again, and check its hosting.");
    }
    tell!("Restored and verified {shown}. Make sure that no other copy of this node runs, then start it:");
    say!("  tessera node --dir {shown}");
    tell!("{}", tessera_member::restrictions::AFTER_RESTORE);
    if has_lost_seat {
        tell!("This core node starts as a member. If the core still certifies, run `tessera promote` for it.");
        tell!("Otherwise recover the core, beginning with `tessera recovery survey` on each restored core node.");
    }
    Ok(())
}
