//! `tessera off-site setup`.

use anyhow::ensure;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say::{say, tell};
use tessera_site::message;

use crate::cli::BackupSetup;

pub fn run(options: &BackupSetup) -> anyhow::Result<()> {
    let BackupSetup { dir, backups, passphrase_file, copy, key_file, no_copy } = options;
    let home = Home::new(std::path::absolute(&dir.dir)?);
    let has_place = Config::read(&home.config())?.backup.is_some() || backups.is_some() || copy.is_some();
    home.check_owner()?;
    ensure!(has_place, message!("name a directory on another disk, such as --backups /var/backups/tessera"));
    let paths = [
        ("backup.to", backups),
        ("backup.passphrase_file", passphrase_file),
        ("off_site.directory", copy),
        ("backup.key_file", key_file),
    ];
    let paths = Vec::from_iter(paths.into_iter().filter_map(|(key, path)| Some((key, path.as_deref()?))));
    let config = tessera_services::set_up_backups(&home, &paths, !no_copy)?;
    if let Some(backup) = &config.backup {
        tell!("Backups go to {}.", backup.to.display());
    }
    for copy in &config.off_site {
        tell!("The continuous copy goes to {}, and needs as much space as the node's data.", copy.location());
        tell!("Only its recovery sheet restores it. Print that now:");
        say!("  tessera off-site sheet --dir {} --name {}", home.root().display(), copy.name);
    }
    if key_file.is_some() {
        tell!("Keep a copy of the key file outside the server room: the backups cannot be restored without it.");
    } else if home.load_secrets()?.key_file.is_none() {
        tell!(
            "The node's keys lie beside its data. To protect them before the first backup, repeat this with --key-file."
        );
    }
    tell!("Restart the node. Outside /var/backups/tessera, its systemd service needs ReadWritePaths.");
    Ok(())
}
