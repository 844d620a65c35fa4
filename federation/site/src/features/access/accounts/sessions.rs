//! The open sessions. They are in memory, so a restart signs everybody out. Times are monotonic.

use std::collections::BTreeMap;

use tessera_consensus::UnixMillis;

use super::steps::Passed;
use super::totp::SecondFactor;

/// A session ends after this long however much it is used.
const LIFETIME_MS: u64 = 12 * 3_600_000;
/// Beyond this, a user's least recently used session ends.
const PER_USER_MAX: usize = 16;

/// The secret in a browser's cookie.
#[derive(Clone)]
pub struct SessionKey(pub String);

impl SessionKey {
    /// The table holds only hashes, so its comparisons leak nothing through their timing.
    fn id(&self) -> [u8; 32] {
        blake3::derive_key("tessera 2026-12 session ID", self.0.as_bytes())
    }

    /// The value that the session's own pages send with each change, and that no other origin can read.
    pub fn csrf_token(&self) -> String {
        hex::encode(blake3::derive_key("tessera 2026-12 CSRF token", self.0.as_bytes()))
    }

    pub fn is_csrf_token(&self, given: &str) -> bool {
        // Hashes are compared in constant time.
        blake3::hash(given.as_bytes()) == blake3::hash(self.csrf_token().as_bytes())
    }
}

/// Whether a request restarts the idle timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    User,
    Background,
}

pub(super) struct Session {
    /// The account's key.
    pub account: String,
    started: UnixMillis,
    last_used: UnixMillis,
    /// An authenticator that the user has yet to confirm with a code.
    pub totp_setup: Option<SecondFactor>,
    /// Until then, an external user's authentication at the provider counts as recent.
    pub recent_until: UnixMillis,
    pub passed: Passed,
}

pub(super) struct Sessions {
    open: BTreeMap<[u8; 32], Session>,
    idle_ms: u64,
    /// By account: how often all its sessions were ended. That ends its launches too.
    pub sign_outs: BTreeMap<String, u64>,
}

impl Session {
    fn remaining_ms(&self, idle_ms: u64, now: UnixMillis) -> u64 {
        self.last_used.plus_ms(idle_ms).min(self.started.plus_ms(LIFETIME_MS)).since(now)
    }
}

impl Sessions {
    pub fn new(idle_ms: u64) -> Self {
        Self { open: BTreeMap::new(), idle_ms, sign_outs: BTreeMap::new() }
    }

    pub fn start(&mut self, key: &SessionKey, account: &str, now: UnixMillis) -> &mut Session {
        self.open.retain(|_, session| session.remaining_ms(self.idle_ms, now) > 0);
        let of_user = || self.open.iter().filter(|(_, session)| session.account == account);
        let oldest = of_user().min_by_key(|(_, session)| session.last_used).map(|(id, _)| *id);
        if let Some(oldest) = oldest.filter(|_| of_user().count() >= PER_USER_MAX) {
            self.open.remove(&oldest);
        }
        let account = account.to_owned();
        let session = Session {
            account,
            started: now,
            last_used: now,
            totp_setup: None,
            recent_until: now,
            passed: Passed::default(),
        };
        self.open.entry(key.id()).or_insert(session)
    }

    /// The session, and how long it lasts without further use.
    pub fn resume(&mut self, key: &SessionKey, activity: Activity, now: UnixMillis) -> Option<(&mut Session, u64)> {
        let session = self.open.get_mut(&key.id()).filter(|session| session.remaining_ms(self.idle_ms, now) > 0)?;
        if activity == Activity::User {
            session.last_used = now;
        }
        let remaining_ms = session.remaining_ms(self.idle_ms, now);
        Some((session, remaining_ms))
    }

    pub fn end(&mut self, key: &SessionKey) {
        self.open.remove(&key.id());
    }

    pub fn end_all_of(&mut self, account: &str, except: Option<&SessionKey>) {
        *self.sign_outs.entry(account.to_owned()).or_default() += 1;
        let kept = except.map(SessionKey::id);
        self.open.retain(|id, session| session.account != account || Some(*id) == kept);
    }
}
