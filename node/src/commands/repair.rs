//! `tessera repair`, `tessera missing-images` and `tessera rebuild-archive`.

use anyhow::ensure;
use tessera_api::client;
use tessera_api::images::WriteOff;
use tessera_api::ledger::{self, RepairCall, RepairDone};
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::say::tell;
use tessera_site::message;

use crate::cli;

pub async fn repair(options: cli::Repair) -> anyhow::Result<()> {
    let call = RepairCall {
        from: options.from.map(std::path::absolute).transpose()?,
        passphrase_file: options.passphrase_file.map(std::path::absolute).transpose()?,
        check_all: options.check_all,
    };
    let is_named = call.from.is_some();
    let done: RepairDone = client::call(&Home::new(&options.dir.dir).socket(), ledger::repair(call), |_| {}).await?;
    done.failures.iter().for_each(|why| say::error(why));
    match options.json {
        true => super::json(&done)?,
        false => print(&done),
    }
    let is_healed = done.damaged_packs == 0;
    ensure!(done.sources > 0 || (is_healed && !is_named), "no backup could be opened: name one with --from");
    ensure!(
        is_healed,
        message!("{} packs are still damaged: try another backup, or send the studies again", done.damaged_packs)
    );
    Ok(())
}

pub async fn missing_images(options: cli::MissingImages) -> anyhow::Result<()> {
    if let Some((study, reason)) = options.write_off.zip(options.reason) {
        let call = ledger::write_off_images(WriteOff { study: Some(study).filter(|it| it != "all"), reason });
        super::call(&options.dir, call.by(&options.by.map_or_else(super::own_name, Ok)?)).await?;
    }
    if options.stop_copying {
        super::call(&options.dir, ledger::stop_copying_back()).await?;
    }
    let missing = super::call(&options.dir, ledger::missing_images()).await?;
    if options.json {
        return super::json(&missing);
    }
    missing.studies.iter().for_each(|it| tell!("{}", it.message()));
    let (studies, others) = (missing.study_count, missing.other_objects);
    let packs = missing.pending_packs;
    if let Some(warning) = &missing.lost_studies_warning {
        tell!("{}", warning.clone());
        // A study can be both listed and counted as lost.
        let at_least = studies.max(missing.lost_study_count);
        tell!(
            "Studies to send again: at least {at_least}. Other missing objects: {others}. Packs to copy back: {packs}."
        );
    } else {
        tell!("Studies to send again: {studies}. Other missing objects: {others}. Packs to copy back: {packs}.");
    }
    if missing.is_searching {
        tell!("the node is still looking for incomplete studies; retry later");
    }
    if studies + others > 0 {
        tell!(
            "`tessera repair` takes what another copy or a backup has. Give up what cannot be sent with --write-off \
             and --reason."
        );
    }
    tell!("Studies that came after the last restored record are unknown here: see `tessera restrictions status`.");
    Ok(())
}

pub fn rebuild_archive(options: &cli::Dir) -> anyhow::Result<()> {
    tessera_member::images::check_none_pending(&Home::new(&options.dir))?;
    tessera_member::databases::rebuild_archive(options)?;
    tessera_member::off_site::record_rebuild(&Home::new(&options.dir))
}

fn print(done: &RepairDone) {
    match done.healed_packs + done.damaged_packs {
        0 => tell!("No damage is known."),
        packs => {
            tell!("Healed {} objects; {} of {packs} damaged packs are whole.", done.healed_objects, done.healed_packs)
        }
    }
    done.damaged_studies.iter().for_each(|study| tell!("Still damaged: study {study}"));
    if done.needs_restart {
        tell!("Restart the node to catalogue the objects that were unreadable when it started.");
    }
}
