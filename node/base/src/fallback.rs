//! Replaces the configuration on trial: if the next start fails, the node returns to the last one that worked.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::home::{Home, HomeError, remove_if_there, replace, sync_entry_of};
use crate::reverted::REJECTED;

/// Exists from a change until the node has started.
pub const WORKING: &str = "tessera.toml.working";
/// Why the last change was taken back.
pub const FAILURE: &str = "tessera.toml.failure";

pub fn install(home: &Home, working: &str, new: &str) -> anyhow::Result<()> {
    let mode = home.config().metadata()?.permissions().mode() & 0o777;
    remove_if_there(&home.root().join(FAILURE))?;
    replace(&home.root().join(WORKING), working.as_bytes(), mode)?;
    Ok(replace(&home.config(), new.as_bytes(), mode)?)
}

/// The node has started.
pub fn confirm(home: &Home) -> Result<(), HomeError> {
    remove_if_there(&home.root().join(WORKING))
}

/// Returns whether there was a configuration to return to.
pub fn revert(home: &Home, cause: &str) -> anyhow::Result<bool> {
    let working = home.root().join(WORKING);
    if !working.exists() {
        return Ok(false);
    }
    replace(&home.root().join(FAILURE), cause.as_bytes(), 0o600)?;
    replace(&home.root().join(REJECTED), &fs::read(home.config()).unwrap_or_default(), 0o600)?;
    fs::rename(working, home.config())?;
    sync_entry_of(&home.config())?;
    Ok(true)
}

/// Why the last change was taken back, until somebody has dealt with the rejected text.
pub fn failure(home: &Home) -> Option<String> {
    crate::reverted::rejected_configuration(home)?;
    fs::read_to_string(home.root().join(FAILURE)).ok()
}
