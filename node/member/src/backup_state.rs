//! How the last backup ended, and up to when the node could be restored.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tessera_base::home::Home;
use tessera_base::time::now_ms;
use tessera_consensus::UnixMillis;

use crate::copy_progress::Copies;

/// The file that makes a directory a backup directory.
pub(crate) const HEADER: &str = "tessera-backup.json";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupState {
    /// When the last successful backup began, in Unix seconds.
    pub last_success: Option<u64>,
    /// When the last backup began that was written, even if it found damage. Repeating it would not help.
    pub last_written: Option<u64>,
    /// Where it went.
    pub directory: Option<PathBuf>,
    /// Why the last attempt failed, if it did.
    pub failure: Option<String>,
}

pub fn state(home: &Home) -> BackupState {
    std::fs::read(home.backup_state()).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

/// How a backup directory's header names its node.
pub(crate) fn owner(site_key: &[u8; 32]) -> String {
    hex::encode(blake3::derive_key("tessera backup 1: owner", site_key))
}

/// It hangs if a share does.
pub(crate) fn holds_backups_of(directory: &Path, owner: &str) -> bool {
    let header = std::fs::read(directory.join(HEADER)).unwrap_or_default();
    serde_json::from_slice::<serde_json::Value>(&header).is_ok_and(|it| it["owner"] == owner)
}

/// The time up to which a backup or an off-site copy has every image and record; zero without one.
pub(crate) fn protected_until(home: &Home, copies: &Copies) -> UnixMillis {
    let (backup, now) = (state(home).last_success.map(|seconds| seconds.saturating_mul(1000)), now_ms());
    let copied = copies.complete_at().map(|at| now.saturating_sub(at.elapsed().as_millis() as u64));
    // A wrong clock may have dated an old backup in the future.
    UnixMillis(backup.filter(|at| *at <= now).max(copied).unwrap_or(0))
}
