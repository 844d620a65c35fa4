//! Puts the level-3 profile back into a configuration that a restore has replaced with an older one.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use tessera_base::config::Config;
use tessera_base::home::replace;

use crate::Member;
use crate::rotation::BeginAnew;

const SETTING: &str = "security = \"level-3\"";

fn add_setting(path: &Path) -> anyhow::Result<()> {
    let text = std::fs::read_to_string(path)?;
    let text = text.trim_start_matches('\u{feff}');
    let mode = path.metadata()?.permissions().mode() & 0o777;
    Ok(replace(path, format!("{SETTING}\n{text}").as_bytes(), mode)?)
}

/// Fails if the profile was lost: with [`BeginAnew`] once the configuration has it again.
pub fn reinstate(member: &Member) -> anyhow::Result<()> {
    if !member.site.restrictions().is_profile_lost()? {
        return Ok(());
    }
    tracing::warn!("the level-3 profile was on before the restore; switching it on again");
    let path = member.home.config();
    if !Config::read(&path)?.is_level_3() {
        add_setting(&path).context("cannot put the level-3 profile back into tessera.toml")?;
    }
    Err(BeginAnew.into())
}

/// The journal's entry may arrive after the start, from the ledger or an operator.
pub async fn watch(member: Arc<Member>) -> anyhow::Result<()> {
    loop {
        let replayed = member.site.base.store.on_replay();
        reinstate(&member)?;
        replayed.await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_profile_is_added_before_any_section() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), "\u{feff}[http]\n").expect("written");
        add_setting(file.path()).expect("added");
        assert_eq!(std::fs::read_to_string(file.path()).expect("read"), format!("{SETTING}\n[http]\n"));
    }
}
