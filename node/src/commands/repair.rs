//! `tessera repair` and `tessera rebuild-archive`.

use anyhow::ensure;
use tessera_api::client;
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

pub fn rebuild_archive(options: &cli::Dir) -> anyhow::Result<()> {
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
