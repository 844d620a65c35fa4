//! Who requests an operation.

use tessera_consensus::SiteId;
use tessera_federation::policy_site;
use tessera_policy::{Role, Title, UserAssertion, UserId};

use crate::{InputError, Result};

/// The roles that take part in a patient's care.
pub(crate) const CARE_ROLES: [Role; 4] = [Role::Physician, Role::Radiologist, Role::Technologist, Role::Nurse];

/// The person or program behind a request. The gateway that creates it vouches for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The site on whose behalf the caller acts.
    pub site: SiteId,
    /// Empty if the request names nobody.
    pub user: String,
    pub role: Role,
    pub title: Option<Title>,
    /// The caller has signed in, and sees only what belongs to its site. A node's operator sees all of its sites.
    pub is_confined: bool,
}

impl Caller {
    /// The node's operator, or a user of a node without accounts. The name is the request's own claim.
    pub fn operator(site: SiteId, user: &str, role: Role) -> Self {
        Self { site, user: user.to_owned(), role, title: None, is_confined: false }
    }

    pub(crate) fn anonymous(site: SiteId) -> Self {
        Self::operator(site, "", Role::Service)
    }

    /// The caller on behalf of one of the node's sites, whose audit trail then records the action.
    pub(crate) fn acting_for(&self, site: &SiteId) -> Self {
        Self { site: site.clone(), ..self.clone() }
    }

    /// Whether the caller may see what belongs to this one of the node's sites.
    pub fn may_see(&self, site: &str) -> bool {
        !self.is_confined || self.site.as_str() == site
    }

    /// What this node tells a holder about the caller. Another site is never asked anonymously.
    pub fn assertion(&self) -> Result<UserAssertion> {
        if self.user.trim().is_empty() {
            return Err(InputError::UserRequired.into());
        }
        Ok(UserAssertion::new(policy_site(&self.site), UserId::parse(self.user.trim())?, self.role, self.title))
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
            let caller = Caller::operator("county-a".parse().expect("a site"), user, Role::Nurse);
            assert_eq!(caller.assertion().map(|asserted| asserted.role()).map_err(|error| error.code()), expected);
        }
    }
}
