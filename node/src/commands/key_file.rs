//! `tessera protect-keys`: keeps the key to a node's data outside its directory.

use std::path::Path;

use anyhow::{Context, ensure};
use tessera_base::home::{Home, KeyFile};
use tessera_base::say::tell;
use tessera_member::backup::source::{lock_stopped, resolve};
use tessera_site::message;

use crate::cli;

pub fn run(options: &cli::ProtectKeys) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let secrets = home.load_secrets()?;
    home.check_owner()?;
    home.check_in_service()?;
    let _stopped = lock_stopped(&home)?;
    ensure!(home.next_secrets()?.is_none(), "a key rotation is in progress: start the node and let it finish first");
    let key_file = options.key_file.as_deref().map(|path| open(&home, path)).transpose()?;
    home.change_key_file(secrets, key_file.clone())?;
    let Some(key_file) = key_file else {
        tell!("The node's keys are in secrets.json again. Keep the key file for as long as you keep older backups.");
        return Ok(());
    };
    tell!("The node's keys are now encrypted with {}.", key_file.path().display());
    tell!("Backups do not contain that file. Keep a copy in a safe place: without it, nothing can be restored.");
    Ok(())
}

pub(super) fn open(home: &Home, path: &Path) -> anyhow::Result<KeyFile> {
    let path = std::path::absolute(path)?;
    ensure!(path.to_str().is_some(), "the path of the key file must be valid UTF-8");
    ensure!(
        !resolve(&path)?.starts_with(resolve(home.root())?),
        message!(
            "{} is inside the node's directory, where it would protect nothing: choose another disk or directory",
            path.display()
        )
    );
    KeyFile::read_or_create(&path).context("cannot use the key file")
}
