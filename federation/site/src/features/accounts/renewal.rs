//! Checks that work which outlasts its request may go on in its user's name.

use super::Tokens;
use super::tokens::USER_SUFFIX;
use crate::{Caller, Result};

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
