//! The restore itself, whichever source the command has named.

use anyhow::{Context, bail};
use indicatif::ProgressBar;
use tessera_base::config::Config;
use tessera_base::home::{Home, HomeError};
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_member::backup::restore::LARGE_BYTES;
use tessera_member::backup::{drill, report, schedule};
use tessera_member::internal::{self, Choice, SourceTimeout, Survey, sign_of_life};
use tessera_member::restoration::{Restoration, Source};
use tessera_site::message;
use tessera_site::text::Message;

use super::{flaws, tell_reach, warn};
use crate::cli;
use crate::commands::backup::progress;
use crate::locale::term;

/// `snapshot` is the one that `--backup` has chosen.
pub(super) fn run(entrance: &Source, snapshot: Option<&str>, options: &cli::Restore) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    restore(entrance, snapshot, &home, options).map_err(|error| match home.restoring().exists() {
        true => error.context("the restore is not finished; remove the cause and run it again to continue"),
        false if home.config().exists() => error,
        false => error.context("nothing was restored"),
    })
}

fn is_backup(source: &Source) -> bool {
    source.repository.directory().is_some()
}

fn print(line: &Message) {
    say!("{}", say::localised(line));
}

fn restore(entrance: &Source, snapshot: Option<&str>, home: &Home, options: &cli::Restore) -> anyhow::Result<()> {
    let progress = progress();
    let mut restoration = Restoration::claim(home)?.patient(progress.clone());
    let choice = if options.only || snapshot.is_some() { Choice::Entrance(snapshot) } else { Choice::Newest };
    let downloaded = survey(entrance, &restoration, choice, options)
        .and_then(|survey| internal::recover(&mut restoration, survey, choice))
        .and_then(|()| download_images(&restoration, &progress, options));
    match downloaded {
        Ok(images) => finish(restoration, entrance, images, &progress, options),
        Err(error) => internal::abandon(restoration, &error).and(Err(error)),
    }
}

/// Shows the sources, and refuses to go on beside a living node or without the newest backups' passphrase.
fn survey(
    entrance: &Source,
    restoration: &Restoration,
    choice: Choice,
    options: &cli::Restore,
) -> anyhow::Result<Survey> {
    let places = options.from.iter().map(std::path::absolute).collect::<Result<_, _>>()?;
    let mut survey = Survey::new(SourceTimeout::RESTORE, options.passphrase_file.clone(), places);
    let chosen = if let Choice::Entrance(snapshot) = choice { snapshot } else { None };
    let entered = survey.enter(entrance, chosen, restoration);
    if let Some(sign) = (!options.force).then(|| sign_of_life(survey.config.as_ref(), survey.copies())).flatten() {
        bail!(message!(
            "the node is still running ({sign}). To practise, add --drill. Otherwise switch the old server off, or add \
             --force"
        ));
    }
    entered.map_err(|error| match error.downcast_ref() {
        Some(HomeError::KeyFile { .. }) => anyhow::Error::msg(message!(
            "{}. A continuous copy needs no key file: restore that with --sheet",
            say::coded(&error)
        )),
        _ => error,
    })?;
    if matches!(choice, Choice::Entrance(_)) {
        survey.failures().iter().for_each(warn);
        return Ok(survey);
    }
    tell!("Found:");
    survey.reaches().iter().for_each(|line| say!("  {}", say::localised(line)));
    survey.failures().iter().for_each(warn);
    if let Some(loss) = survey.loss_without_passphrase("") {
        bail!(message!("{loss}: add --passphrase-file, or give those records up with --only"));
    }
    Ok(survey)
}

/// What became of the images before the node starts.
struct Images {
    are_copied: bool,
    skipped: Vec<String>,
}

fn download_images(
    restoration: &Restoration,
    progress: &ProgressBar,
    options: &cli::Restore,
) -> anyhow::Result<Images> {
    let held = restoration.source().zip(restoration.manifest());
    let (source, (name, manifest)) = held.context("the databases have not been downloaded yet")?;
    // A disk that the node does not know may be unplugged after the command.
    let may_leave = is_backup(source) || source.moved_to.is_some();
    let is_asked = options.copy_first || options.skip_damaged_images;
    if !is_asked && (options.serve_first || !may_leave) {
        return Ok(Images { are_copied: false, skipped: Vec::new() });
    }
    let bytes = if is_backup(source) { source.repository.read_snapshot(name)?.bytes() } else { manifest.bytes() };
    if !is_asked && bytes >= LARGE_BYTES {
        progress.suspend(|| {
            tell!("Copying all images takes long. To serve sooner, press Ctrl-C and repeat the command with --serve-first.");
        });
    }
    Ok(Images { are_copied: true, skipped: restoration.copy_images(options.skip_damaged_images)? })
}

fn finish(
    mut restoration: Restoration,
    entrance: &Source,
    images: Images,
    progress: &ProgressBar,
    options: &cli::Restore,
) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let held = restoration.source().cloned().zip(restoration.position()).zip(restoration.manifest());
    let ((source, position), (name, manifest)) = held.context("the databases have not been downloaded yet")?;
    let mut faults = flaws(manifest);
    if is_backup(&source) {
        let lacking = report::incompleteness(&source.repository, &source.repository.read_snapshot(name)?);
        faults.extend(lacking.unwrap_or_else(|error| vec![say::whole(&error)]).iter().map(|what| term(what)));
    }
    faults.extend(position.gap.map(|gap| gap.message()));
    if options.keep_keys {
        restoration.keep_keys();
    }
    internal::set_takeover(&mut restoration, !is_backup(entrance) || !is_backup(&source));
    let has_old_keys = home.load_secrets().is_ok();
    let finished = restoration.finish(Some(&source))?;
    progress.finish_and_clear();

    let skipped = [images.skipped, finished.skipped].concat();
    // With a new key file, a backup is due at once.
    if is_backup(&source) && has_old_keys {
        schedule::record_restored(
            &home,
            source.repository.root(),
            position.time_ms,
            faults.is_empty() && skipped.is_empty(),
        );
    }
    faults.iter().for_each(warn);
    tell_reach(position.time_ms);
    if position.is_closed {
        tell!("The node was shut down then. If it ran again later, enter and send again what it received.");
    } else {
        tell!("Enter and send again what the node received after that.");
    }
    report_images(&home, &source, images.are_copied, &skipped)?;
    finished.notes.iter().for_each(print);
    report_next_steps(&home, &source);
    Ok(())
}

fn report_images(home: &Home, source: &Source, are_copied: bool, skipped: &[String]) -> anyhow::Result<()> {
    skipped.iter().for_each(|damage| warn(&message!("skipped: {damage}")));
    if !are_copied || !internal::has_all_images(home) {
        tell!(
            "The images are still in {}. The node reads them there and copies them back: keep it connected until \
             `tessera missing-images` shows that none remain.",
            source.repository.root().display()
        );
    } else if !skipped.is_empty() {
        tell!("Reading all images to find the affected studies. Send these to the node again:");
        drill::read_back(home)?.damaged_studies.iter().for_each(|study| say!("  {study}"));
    }
    Ok(())
}

fn report_next_steps(home: &Home, source: &Source) {
    if let Some(directory) = &source.moved_to {
        tell!(
            "If the copy has moved, set directory = {:?} for {} in {}.",
            directory,
            source.name,
            home.config().display()
        );
    }
    if let Ok(config) = Config::read(&home.config()) {
        let sites = Vec::from_iter(config.site.iter().map(|site| site.id.as_str())).join(", ");
        tell!("The backup has these sites: {sites}. Add any later one again, and check its hosting.");
    }
    tell!(
        "Restored and verified {}. Make sure that no other copy of this node runs, then start it:",
        home.root().display()
    );
    say!("  {}", home.start_command());
    tell!("{}", tessera_member::restrictions::AFTER_RESTORE);
}
