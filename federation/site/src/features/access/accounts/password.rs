//! Password rules, and hashing with Argon2id at the library's default cost (19 MiB, two passes).

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use argon2::{Argon2, PasswordHasher, PasswordVerifier};
use futures::lock::Mutex;
use zeroize::Zeroizing;

use super::AccountError;
use crate::ports::Runtime;
use crate::{Result, SiteError};

pub(super) const CHARS_MIN: usize = 10;
pub(super) const CHARS_MAX: usize = 256;
const DIFFERENT_CHARS_MIN: usize = 5;
/// Shorter names occur in good passwords by chance.
const NAME_CHARS_CHECKED_MIN: usize = 4;
/// Neighbours in one of these form a run, in either direction.
const SEQUENCES: [&str; 5] = ["01234567890", "abcdefghijklmnopqrstuvwxyz", "qwertyuiop", "asdfghjkl", "zxcvbnm"];
const RUNS_MIN: usize = 4;

/// Whether a password consists of a few runs, such as `abc1234567`, or repeats a text that is too short.
fn is_pattern(password: &str) -> bool {
    let chars = Vec::from_iter(password.to_lowercase().chars());
    let follows = |one: char, other: char| {
        SEQUENCES.iter().any(|it| it.chars().zip(it.chars().skip(1)).any(|pair| pair == (one, other)))
    };
    let breaks = chars.windows(2).filter(|it| it[0] != it[1] && !follows(it[0], it[1]) && !follows(it[1], it[0]));
    let repeats = |period: usize| 2 * period <= chars.len() && chars.starts_with(&chars[period..]);
    breaks.count() + 1 < RUNS_MIN || (1..CHARS_MIN).any(repeats)
}

#[derive(Clone)]
pub struct Password(Zeroizing<String>);

impl From<String> for Password {
    fn from(text: String) -> Self {
        Self(Zeroizing::new(text))
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Password(…)")
    }
}

impl Password {
    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    fn check(&self, user: &str) -> Result<(), AccountError> {
        if !(CHARS_MIN..=CHARS_MAX).contains(&self.0.chars().count()) || self.0.chars().any(char::is_control) {
            return Err(AccountError::PasswordLength);
        }
        let has_name =
            user.chars().count() >= NAME_CHARS_CHECKED_MIN && self.0.to_lowercase().contains(&user.to_lowercase());
        if has_name || is_pattern(&self.0) || BTreeSet::from_iter(self.0.chars()).len() < DIFFERENT_CHARS_MIN {
            return Err(AccountError::PasswordGuessable);
        }
        Ok(())
    }

    fn hash(&self, salt: [u8; 16]) -> Result<String> {
        let hash = Argon2::default().hash_password_with_salt(self.0.as_bytes(), &salt);
        hash.map(|hash| hash.to_string()).map_err(|_| SiteError::inconsistent("cannot hash a password"))
    }
}

/// Computes one hash at a time, so that a flood of sign-ins takes one processor and 19 MiB at most.
pub(super) struct Hasher {
    runtime: Arc<dyn Runtime>,
    turn: Arc<Mutex<()>>,
}

impl Hasher {
    pub fn new(runtime: Arc<dyn Runtime>) -> Self {
        Self { runtime, turn: Arc::default() }
    }

    /// Checks a user's new password against the rules, and returns its hash in PHC format.
    pub async fn hash_new(&self, user: &str, password: Password) -> Result<String> {
        password.check(user)?;
        let salt = self.runtime.random();
        self.in_turn(move || password.hash(salt)).await
    }

    /// Without a hash it takes just as long, so the time does not tell which accounts exist or are external.
    pub async fn verify(&self, password: Password, hash: Option<String>) -> bool {
        self.in_turn(move || match hash.filter(|hash| hash.starts_with('$')) {
            Some(hash) => Argon2::default().verify_password(password.0.as_bytes(), hash.as_str()).is_ok(),
            None => {
                drop(std::hint::black_box(password.hash([0; 16])));
                false
            }
        })
        .await
    }

    async fn in_turn<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        // The work holds the turn, because it goes on when its client has left.
        let turn = self.turn.clone().lock_owned().await;
        self.runtime.offload(move || (work(), turn).0).await
    }
}
