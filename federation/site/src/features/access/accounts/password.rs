//! Password rules, and hashing with Argon2id at the library's default cost (19 MiB, two passes).

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use argon2::password_hash::phc::Output;
use argon2::{Algorithm, Argon2, Block, Params, PasswordHash, PasswordHasher, Version};
use zeroize::Zeroizing;

use super::AccountError;
use super::hash_queue::{Client, HashQueue, Memory};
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

    fn derive(&self, argon2: &Argon2<'_>, salt: &[u8], memory: &mut Memory) -> Option<Output> {
        let mut output = vec![0; argon2.params().output_len().unwrap_or(Params::DEFAULT_OUTPUT_LEN)];
        memory.resize(argon2.params().block_count(), Block::default());
        argon2.hash_password_into_with_memory(self.0.as_bytes(), salt, &mut output, memory).ok()?;
        Output::new(&output).ok()
    }

    /// The library's verification, in reused memory. `None` unless the hash is an Argon2 hash in PHC format.
    fn matches(&self, hash: &str, memory: &mut Memory) -> Option<bool> {
        let hash = PasswordHash::new(hash).ok()?;
        let algorithm = Algorithm::try_from(hash.algorithm.as_str()).ok()?;
        let argon2 = Argon2::new(algorithm, Version::try_from(hash.version?).ok()?, Params::try_from(&hash).ok()?);
        // Outputs are compared in constant time.
        Some(self.derive(&argon2, &hash.salt?, memory)? == hash.hash?)
    }
}

pub(super) struct Hasher {
    runtime: Arc<dyn Runtime>,
    queue: HashQueue,
}

impl Hasher {
    pub fn new(runtime: Arc<dyn Runtime>) -> Self {
        Self { runtime, queue: HashQueue::default() }
    }

    /// Checks a user's new password against the rules, and returns its hash in PHC format.
    pub async fn hash_new(&self, user: &str, password: Password) -> Result<String> {
        password.check(user)?;
        let salt = self.runtime.random();
        let work = move |memory: &mut Memory| {
            // The library allocates its own.
            *memory = Memory::new();
            password.hash(salt)
        };
        self.queue.run(&*self.runtime, Client::NewPassword, work).await
    }

    /// Without a hash it takes just as long, so the time does not tell which accounts exist or are external.
    pub async fn verify(&self, client: Client, password: Password, hash: Option<String>) -> bool {
        let work = move |memory: &mut Memory| {
            hash.and_then(|hash| password.matches(&hash, memory)).unwrap_or_else(|| {
                std::hint::black_box(password.derive(&Argon2::default(), &[0; 16], memory));
                false
            })
        };
        self.queue.run(&*self.runtime, client, work).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reused_memory_verifies_the_librarys_hashes() {
        let [right, wrong] = ["长城 correct horse", "a wrong guess"].map(|it| Password::from(it.to_owned()));
        let (hash, mut memory) = (right.hash([7; 16]).unwrap(), Memory::new());
        assert!(hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"));
        assert_eq!([&wrong, &right, &wrong].map(|it| it.matches(&hash, &mut memory)), [false, true, false].map(Some));
        for other in ["", "initial:1:00", hash.rsplit_once('$').unwrap().0] {
            assert_eq!(right.matches(other, &mut memory), None, "{other}");
        }
    }
}
