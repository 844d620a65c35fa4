//! Limits the guesses at one user's password and codes. Names without an account are locked alike, so the lock does
//! not tell which accounts exist. The counts are in memory: only the node's operator can restart it.

use std::collections::BTreeMap;

use tessera_consensus::UnixMillis;

use super::AccountError;

const ATTEMPTS_MAX: u32 = 5;
/// How long a lock lasts, and after how long failed attempts are forgotten.
const LOCK_MS: u64 = 15 * 60_000;
const UNKNOWN_NAMES_MAX: usize = 10_000;

#[derive(Clone, Copy)]
struct Attempts {
    count: u32,
    last: UnixMillis,
    has_account: bool,
}

#[derive(Default)]
pub(super) struct Lockout(BTreeMap<String, Attempts>);

impl Lockout {
    /// Counts an attempt before it is checked, so that parallel attempts cannot exceed the limit.
    pub fn begin(&mut self, name: &str, has_account: bool, now: UnixMillis) -> Result<(), AccountError> {
        self.0.retain(|_, attempts| now.since(attempts.last) < LOCK_MS);
        if let Some(retry_in_s) = self.locked_for_s(name, now) {
            return Err(AccountError::Locked { retry_in_s });
        }
        if self.0.values().filter(|attempts| !attempts.has_account).count() >= UNKNOWN_NAMES_MAX {
            self.0.retain(|_, attempts| attempts.has_account);
        }
        let count = self.0.get(name).map_or(0, |attempts| attempts.count) + 1;
        self.0.insert(name.to_owned(), Attempts { count, last: now, has_account });
        Ok(())
    }

    /// Takes back an attempt that was no wrong guess.
    pub fn cancel(&mut self, name: &str) {
        self.0.entry(name.to_owned()).and_modify(|attempts| attempts.count = attempts.count.saturating_sub(1));
    }

    pub fn clear(&mut self, name: &str) {
        self.0.remove(name);
    }

    pub fn locked_for_s(&self, name: &str, now: UnixMillis) -> Option<u64> {
        let attempts = self.0.get(name).filter(|attempts| attempts.count >= ATTEMPTS_MAX)?;
        Some(attempts.last.plus_ms(LOCK_MS).since(now).div_ceil(1_000)).filter(|seconds| *seconds > 0)
    }
}
