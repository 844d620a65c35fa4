//! Initial passwords, which an administrator hands out. One expires, and serves only to choose a password.
//!
//! It is stored in place of the password hash, as `initial:EXPIRY:HASH`, which no password check accepts. It has 80
//! random bits, so it needs neither a slow hash nor a limit on guesses.

use super::directory::{Stored, key_of};
use super::{AccountError, Accounts, Credentials, Password, SignIn, SignedIn, Work};
use crate::features::audit::Action;
use crate::{DAY_MS, Result, lock};

pub const INITIAL_PASSWORD_DAYS: u64 = 14;
pub(super) const MARK: &str = "initial:";
/// Without the characters that look alike on paper.
const ALPHABET: &[u8; 32] = b"23456789ABCDEFGHJKLMNPQRSTUVWXYZ";

/// Case, hyphens and blanks do not matter.
fn digest(password: &str) -> blake3::Hash {
    blake3::hash(password.replace(['-', ' '], "").to_ascii_uppercase().as_bytes())
}

/// When the account's initial password expires, if this is it.
fn expiry(stored: &Stored, password: &Password) -> Option<u64> {
    let (expires, hash) = stored.password_hash.strip_prefix(MARK)?.split_once(':')?;
    let is_right = blake3::Hash::from_hex(hash).ok()? == digest(password.as_str());
    expires.parse::<u64>().ok().filter(|_| is_right)
}

impl Accounts {
    /// A new initial password, and its stored form.
    pub(super) fn initial_password(&self) -> (String, String) {
        let characters = self.runtime.random::<16>().map(|byte| char::from(ALPHABET[usize::from(byte % 32)]));
        let groups: Vec<String> = characters.chunks(4).map(|group| group.iter().collect()).collect();
        let password = groups.join("-");
        let expires = self.audit.log.clock.now().0.saturating_add(INITIAL_PASSWORD_DAYS * DAY_MS);
        let stored = format!("{MARK}{expires}:{}", digest(&password).to_hex());
        (password, stored)
    }
}

impl SignIn {
    /// Signs in. An initial password is first replaced with `new`, which is otherwise ignored.
    pub async fn sign_in_replacing(&self, mut credentials: Credentials, new: Option<Password>) -> Result<SignedIn> {
        let (accounts, key) = (&self.accounts, key_of(&credentials.name));
        let stored = accounts.get(&key)?.filter(|it| accounts.is_usable(it));
        if let Some(stored) = stored
            && let Some(expires) = expiry(&stored, &credentials.password)
        {
            accounts.admit(None, Work::Other)?;
            // A longer remainder was computed by a clock that was ahead.
            let remaining_ms = expires.saturating_sub(accounts.runtime.clocks().wall.0);
            if !(1..=(INITIAL_PASSWORD_DAYS + 1) * DAY_MS).contains(&remaining_ms) {
                return Err(AccountError::InitialPasswordExpired.into());
            }
            let new = new.filter(|new| digest(new.as_str()) != digest(credentials.password.as_str()));
            let new = new.ok_or(AccountError::NewPasswordRequired)?;
            let password_hash = accounts.hasher.hash_new(&key, new.clone()).await?;
            let initial = std::mem::replace(&mut credentials.password, new);
            let replace = |stored: Stored| -> Result<Stored> {
                // It may have been used or reissued while the hash was computed.
                expiry(&stored, &initial).ok_or(AccountError::WrongCredentials)?;
                Ok(Stored { password_hash, ..stored })
            };
            let caller = accounts.account(stored).principal.caller();
            let batch = accounts.audit.batch(&caller, Action::AccountChanged, "own password")?;
            accounts.note_chosen_password(&accounts.update(batch, &key, replace).await?)?;
            lock(&accounts.lockout).clear(&key);
        }
        self.sign_in(credentials).await
    }
}
