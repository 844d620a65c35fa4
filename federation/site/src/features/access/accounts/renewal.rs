//! Checks that work which outlasts its request may go on in its user's name.

use super::directory::key_of;
use super::tokens::USER_SUFFIX;
use super::{Account, Accounts, Tokens};
use crate::{Caller, Result, lock};

impl Accounts {
    /// The caller's account with only the caller's role; `None` if it is disabled or has lost that role.
    pub(crate) fn in_role_of(&self, caller: &Caller) -> Result<Option<Account>> {
        let Some(mut stored) = self.get(&key_of(&caller.user))? else { return Ok(None) };
        stored.roles.retain(|role| *role == caller.role);
        let is_valid = self.is_usable(&stored) && stored.site == caller.site && !stored.roles.is_empty();
        Ok(is_valid.then(|| self.account(stored)))
    }

    /// Changes whenever all of a user's sessions are ended.
    pub(crate) fn sign_outs(&self, name: &str) -> u64 {
        lock(&self.sessions).sign_outs.get(&key_of(name)).copied().unwrap_or_default()
    }
}

impl Tokens {
    /// The caller as its account or token is now; `None` if that is disabled, revoked or no longer has the role.
    pub fn renew(&self, caller: &Caller) -> Result<Option<Caller>> {
        if !caller.is_confined {
            return Ok(Some(caller.clone()));
        }
        if let Some(name) = caller.user.strip_suffix(USER_SUFFIX) {
            let now = self.clock.wall().max(self.clock.lower_bound());
            let is_valid = self.list(caller)?.iter().any(|token| token.name == name && now < token.expires);
            return Ok(is_valid.then(|| caller.clone()));
        }
        let principal = self.accounts.enabled(&caller.user)?;
        let principal = principal.filter(|it| it.site == caller.site && it.roles.contains(&caller.role));
        Ok(principal.map(|it| it.acting_as(caller.role)))
    }
}
