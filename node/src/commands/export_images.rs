//! `tessera export-images`.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use tessera_base::ending::Ending;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::say::tell;
use tessera_base::time::beijing;
use tessera_member::backup::repository::{Passphrase, Repository};
use tessera_member::export::{Export, Exported, Origin, category_folder, label};
use tessera_site::message;

use crate::cli;
use crate::locale::Size;

/// Between two lines of progress, where no terminal shows the bar.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);

pub async fn run(options: cli::ExportImages) -> anyhow::Result<()> {
    let user = std::env::var("SUDO_USER").or_else(|_| super::own_name());
    let user = user.unwrap_or_else(|_| rustix::process::getuid().as_raw().to_string());
    let mut export = Export::new(
        Home::new(&options.dir.dir),
        user,
        &options.to,
        &options.scratch.clone().unwrap_or_else(std::env::temp_dir),
    )?;
    (export.site, export.journals) = (options.site.clone(), options.restrictions_from.clone());
    let (progress, scratch, mut ending) = (super::backup::progress(), export.scratch.clone(), Ending::listen()?);
    let (bar, to) = (progress.clone(), options.to.display().to_string());
    let mut running = spawn_blocking(move || export.run(origin(&options)?, &bar));
    let exported = loop {
        tokio::select! {
            ended = &mut running => break ended?,
            () = tokio::time::sleep(PROGRESS_INTERVAL), if progress.is_hidden() => {
                tell!("Export progress: {} of {}", Size(progress.position()), Size(progress.length().unwrap_or(0)));
            }
            _ = ending.asked() => {
                // It holds the node's keys. The files are safe to abandon at any moment.
                drop(std::fs::remove_dir_all(&scratch));
                tell!("The export was interrupted. Run it again to continue.");
                std::process::exit(1);
            }
        }
    };
    progress.finish_and_clear();
    report(&exported?, &to)
}

fn origin(options: &cli::ExportImages) -> anyhow::Result<Origin> {
    let Some(from) = &options.from else { return Ok(Origin::Node(Home::new(&options.dir.dir))) };
    let passphrase = options.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
    let repository = Repository::open(from, passphrase.as_ref())?;
    let name = super::restore::find(&repository, options.backup.as_deref())?;
    let snapshot = repository.read_snapshot(&name).context("the backup is damaged; choose another with --backup")?;
    let (node, time) = (&snapshot.node_name, beijing(snapshot.created_ms));
    tell!("Backup {name} of {node}, taken at {time}: {}", Size(snapshot.bytes()));
    Ok(Origin::Backup(repository.holding_only(&name)?.into(), snapshot))
}

fn report(it: &Exported, to: &str) -> anyhow::Result<()> {
    let files: u64 = it.files.values().sum();
    tell!("Exported {} studies in {files} files ({}) to {to}. They are not encrypted.", it.studies, Size(it.bytes));
    for (category, count) in &it.files {
        tell!("{count} files in {}: {}", category_folder(*category).display(), label(*category));
    }
    tell!(
        "Consents and opt-outs are not exported. The manifest marks the patients who opted out: record those in the new \
         archive before it shares images."
    );
    let lines = [
        (it.kept, message!("{} files were already there.", it.kept)),
        (
            it.outdated,
            message!("{} files of an earlier run are no longer in the source: see set-apart/outdated.", it.outdated),
        ),
        (it.deleted_studies, message!("Omitted {} deleted studies.", it.deleted_studies)),
        (
            it.moved_studies,
            message!("Omitted {} studies of sites that have moved: export them at their new node.", it.moved_studies),
        ),
        (
            it.studies_in_pacs,
            message!("{} studies have images that only the PACS has; the manifest marks them.", it.studies_in_pacs),
        ),
    ];
    lines.iter().filter(|(count, _)| *count > 0).for_each(|(_, line)| say::lines(&say::localised(line)));
    it.notes.iter().chain(&it.faults).chain(&it.named).for_each(|line| say::error(&say::localised(line)));
    if it.unreadable > 0 {
        bail!(message!(
            "{} objects were not exported; unreadable-*.xlsx lists them. Repair them or connect their copy, and run \
             the export again. The export reads no copy at a partner: if only that is left, first let the \
             running node refill its directory or S3 copy, as docs/operate/leaving.md describes",
            it.unreadable
        ));
    }
    ensure!(it.is_complete(), "the export may lack images or restrictions, for the reasons above");
    Ok(())
}
