//! Limits the guesses at one user's password and codes. Names without an account are locked alike, so the lock does
//! not tell which accounts exist. The counts are in memory: only the node's operator can restart it.

use std::collections::BTreeMap;
use std::sync::Mutex;

use tessera_consensus::UnixMillis;

use super::AccountError;
use crate::lock;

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

/// Takes back the named user's attempt when it is dropped.
struct Unanswered<'a>(&'a Mutex<Lockout>, Option<&'a str>);

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        if let Some(name) = self.1 {
            lock(self.0).cancel(name);
        }
    }
}

/// Awaits the check of an attempt that has begun. A client that leaves meanwhile learns nothing, so its attempt does not
/// count: reloading a slow sign-in page must not lock the account.
pub(super) async fn await_check(lockout: &Mutex<Lockout>, name: &str, check: impl Future<Output = bool>) -> bool {
    let mut unanswered = Unanswered(lockout, Some(name));
    let is_right = check.await;
    unanswered.1.take();
    is_right
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, future};

    use super::*;

    #[test]
    fn only_answered_attempts_lock_a_name() {
        let (lockout, now) = (Mutex::<Lockout>::default(), UnixMillis(0));
        for _ in 0..ATTEMPTS_MAX {
            for check in [future::pending().boxed(), future::ready(false).boxed()] {
                lock(&lockout).begin("li", true, now).unwrap();
                await_check(&lockout, "li", check).now_or_never();
            }
        }
        assert!(lock(&lockout).locked_for_s("li", now).is_some());
    }
}
