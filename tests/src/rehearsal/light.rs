//! The second county's light replica, which must really lack the entries that its lookups need.

use super::driver::{Driver, Host};
use super::{Attempt, count, ledger};

/// A replica prunes this many entries at once.
const BUNDLE_ENTRIES: u64 = 256;

/// Waits until the replica has pruned something, unless the ledger is too short for that.
pub fn await_pruning(driver: &Driver) -> Attempt {
    let prunable_size = driver.options.newest_entries as u64 + BUNDLE_ENTRIES;
    driver.retry(|| {
        let status = driver.status(Host::East)?;
        let size = count(&status["certified_size"]);
        if size >= prunable_size && count(&status["kept_from"]) == 0 {
            return Err(format!("the light replica has pruned none of {size} entries"));
        }
        Ok(())
    })
}

/// The node must have ended. It holds the newest entries, its own, the kernel's and those that a lookup has needed.
pub fn report_size(driver: &Driver, archived: usize) {
    let held = ledger::entries(&driver.endpoint(Host::East).directory()).len();
    driver.journal.figure("Ledger entries on the light replica", format!("{held} of the archive's {archived}"));
}
