//! Remembers that the node returned to its last working configuration, until somebody has dealt with the rejected one.

use std::path::PathBuf;

use crate::home::{Home, HomeError, remove_if_there};

pub(crate) const REJECTED: &str = "tessera.toml.rejected";

/// Where the rejected text is, unless it was moved or deleted.
pub fn rejected_configuration(home: &Home) -> Option<PathBuf> {
    Some(home.root().join(REJECTED)).filter(|path| path.exists())
}

/// Keeps the rejected text under a name that raises no finding.
pub fn dismiss_reverted(home: &Home) -> Result<(), HomeError> {
    let Some(path) = rejected_configuration(home) else { return Ok(()) };
    let seen = path.with_extension("seen");
    remove_if_there(&seen)?;
    std::fs::rename(&path, seen).map_err(|source| HomeError::Io { path, source })
}
