//! The logins that wait for the provider's callback. They are in memory, and their times are monotonic.

use hashlink::LinkedHashMap;
use openidconnect::{Nonce, PkceCodeChallenge, PkceCodeVerifier};
use tessera_consensus::UnixMillis;

/// How long a user may take at the provider.
pub const LIFETIME_S: u64 = 600;
/// Beyond this, the oldest login is evicted.
const LOGINS_MAX: usize = 4_096;
const ROUTE_BYTES_MAX: usize = 2_048;

pub struct Login {
    /// The console's route to return to. It is printable ASCII, so it is safe in a header.
    pub route: String,
    /// The provider is asked to check credentials even if it has a session.
    pub(super) prompts: bool,
    pub(super) nonce: Nonce,
    pub(super) challenge: PkceCodeChallenge,
    pub(super) verifier: PkceCodeVerifier,
}

impl Login {
    pub(super) fn new(route: &str, prompts: bool) -> Self {
        let is_usable = route.len() <= ROUTE_BYTES_MAX && route.bytes().all(|byte| byte.is_ascii_graphic());
        let route = if is_usable { route.to_owned() } else { String::new() };
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        Self { route, prompts, nonce: Nonce::new_random(), challenge, verifier }
    }
}

#[derive(Default)]
pub(super) struct PendingLogins(LinkedHashMap<[u8; 32], (UnixMillis, Login)>);

/// Both secrets form the key, so another browser can neither complete a login nor cancel it.
fn key(browser: &str, state: &str) -> [u8; 32] {
    *blake3::keyed_hash(blake3::hash(browser.as_bytes()).as_bytes(), state.as_bytes()).as_bytes()
}

impl PendingLogins {
    pub fn insert(&mut self, browser: &str, state: &str, login: Login, now: UnixMillis) {
        if self.0.len() >= LOGINS_MAX {
            self.0.pop_front();
        }
        self.0.insert(key(browser, state), (now, login));
    }

    pub fn take(&mut self, browser: &str, state: &str, now: UnixMillis) -> Option<Login> {
        let (started, login) = self.0.remove(&key(browser, state))?;
        (now.since(started) < LIFETIME_S * 1_000).then_some(login)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_is_taken_once_by_its_browser_and_in_time() {
        let mut logins = PendingLogins::default();
        for state in ["a", "b"] {
            logins.insert("mine", state, Login::new("", true), UnixMillis(0));
        }
        for (browser, state, at_s, is_found) in [
            ("other", "a", 0, false),
            ("mine", "c", 0, false),
            ("mine", "a", LIFETIME_S - 1, true),
            ("mine", "a", LIFETIME_S - 1, false),
            ("mine", "b", LIFETIME_S, false),
        ] {
            let taken = logins.take(browser, state, UnixMillis::from_seconds(at_s));
            assert_eq!(taken.is_some(), is_found, "{browser} {state} {at_s}");
        }
    }

    #[test]
    fn the_oldest_login_makes_room() {
        let mut logins = PendingLogins::default();
        for number in 0..=LOGINS_MAX as u64 {
            logins.insert("mine", &number.to_string(), Login::new("", true), UnixMillis(number));
        }
        assert_eq!(logins.0.len(), LOGINS_MAX);
        assert_eq!(["0", "1"].map(|state| logins.take("mine", state, UnixMillis(5_000)).is_some()), [false, true]);
    }

    #[test]
    fn an_unusable_route_is_dropped() {
        assert_eq!(Login::new("viewer?a=1&b=%20", true).route, "viewer?a=1&b=%20");
        for route in ["a\r\nb: c", "患者", &"a".repeat(ROUTE_BYTES_MAX + 1)] {
            assert_eq!(Login::new(route, true).route, "");
        }
    }
}
