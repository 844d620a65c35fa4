//! Who requests an operation.

use tessera_consensus::SiteId;
use tessera_federation::policy_site;
use tessera_policy::{Role, UserAssertion, UserId};

use crate::{InputError, Result};

/// The person or program behind a request. The gateway that creates it vouches for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The site on whose behalf the caller acts.
    pub site: SiteId,
    /// Empty if the request names nobody.
    pub user: String,
    pub role: Role,
}

impl Caller {
    /// What this node tells a holder about the caller. Another site is never asked anonymously.
    pub fn assertion(&self) -> Result<UserAssertion> {
        if self.user.trim().is_empty() {
            return Err(InputError::UserRequired.into());
        }
        Ok(UserAssertion::new(policy_site(&self.site), UserId::parse(self.user.trim())?, self.role, None))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_assertion_needs_a_valid_user_name() {
        for (user, expected) in
            [(" d001 ", Ok(Role::Nurse)), ("", Err("input.user_required")), ("two words", Err("input.invalid_user"))]
        {
            let caller = Caller { site: "county-a".parse().expect("a site"), user: user.into(), role: Role::Nurse };
            assert_eq!(caller.assertion().map(|asserted| asserted.role()).map_err(|error| error.code()), expected);
        }
    }
}
