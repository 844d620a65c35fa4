//! `tessera protect-keys`: keeps the key to a node's data outside its directory.

use anyhow::ensure;
use tessera_base::home::Home;
use tessera_base::say::tell;
use tessera_member::backup::source::lock_stopped;
use tessera_member::internal::{open_key_file, request_key_file};

use crate::cli;

pub fn run(options: &cli::ProtectKeys) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let secrets = home.load_secrets()?;
    home.check_owner()?;
    home.check_in_service()?;
    let _stopped = lock_stopped(&home)?;
    ensure!(home.next_secrets()?.is_none(), "a key rotation is in progress: start the node and let it finish first");
    let key_file = options.key_file.as_deref().map(|path| open_key_file(&home, path)).transpose()?;
    home.change_key_file(secrets, key_file.clone())?;
    request_key_file(&home, key_file.as_ref())?;
    let Some(key_file) = key_file else {
        tell!("The node's keys are in secrets.json again. Keep the key file for as long as you keep older backups.");
        return Ok(());
    };
    tell!("The node's keys are now encrypted with {}.", key_file.path().display());
    tell!("Backups do not contain that file. Keep a copy in a safe place: without it, nothing can be restored.");
    Ok(())
}
