//! Separates the system, security and audit administrators under the level-3 profile.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::directory::{ACCOUNTS, Stored, key_of};
use super::{AccountError, Accounts, Tokens, initial};
use crate::store::tables;
use crate::{Caller, DAY_MS, Result};

/// An account that has several, from before the profile, a staff list or an identity provider, acts only in the first.
pub(super) const DUTIES: [Role; 3] = [Role::Administrator, Role::SecurityOfficer, Role::LegalOfficer];
const TOKEN_MS_MAX: u64 = 365 * DAY_MS;

tables! {
    /// Site and role: an administrator or officer has lost that role, so the site needs a successor.
    OFFICES_GIVEN_UP: Table<(SiteId, Role), ()> {
        number: 555, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Backup,
        correction: Impersonal, deletion: Never("a site has at most three"),
    }
}

/// Where the caller's sites fall short of the profile. Each list is sorted, and names accounts, sites or tokens.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct AccountGaps {
    /// Whoever knows such an account's password can set up its authenticator.
    pub without_authenticator: Vec<String>,
    pub with_several_duties: Vec<String>,
    /// Sites that lack one of the three administrators.
    pub understaffed: Vec<String>,
    pub powerful_tokens: Vec<String>,
}

fn duties(roles: &BTreeSet<Role>) -> Vec<Role> {
    DUTIES.into_iter().filter(|duty| roles.contains(duty)).collect()
}

fn is_staffed(accounts: &[Stored], site: &SiteId, duty: Role) -> bool {
    accounts.iter().any(|it| it.site == *site && duties(&it.roles).first() == Some(&duty))
}

pub(super) fn suits_token(roles: &BTreeSet<Role>, remaining_ms: u64) -> bool {
    duties(roles).is_empty() && remaining_ms <= TOKEN_MS_MAX
}

impl Accounts {
    pub(super) fn note_given_up(&self, batch: &mut Batch, before: &Stored, after: &Stored) {
        let is_kept = |role: &Role| after.site == before.site && after.roles.contains(role);
        for role in DUTIES.into_iter().filter(|it| before.roles.contains(it) && !is_kept(it)) {
            OFFICES_GIVEN_UP.put(&self.store, batch, &(before.site.clone(), role), &());
        }
    }

    pub(crate) fn was_given_up(&self, site: &SiteId, role: Role) -> Result<bool> {
        OFFICES_GIVEN_UP.contains(&self.store, &(site.clone(), role))
    }

    pub fn is_level_3(&self) -> bool {
        self.config.is_level_3
    }

    /// Until a site has one, its system administrator manages the accounts, and so can appoint one.
    pub fn has_security_officer(&self, site: &SiteId) -> Result<bool> {
        Ok(is_staffed(&self.usable()?, site, Role::SecurityOfficer))
    }

    fn usable(&self) -> Result<Vec<Stored>> {
        ACCOUNTS.select(&self.store, |it| self.is_usable(it))
    }

    pub(super) fn roles_in_force(&self, roles: &BTreeSet<Role>) -> BTreeSet<Role> {
        let surplus: BTreeSet<Role> = duties(roles).into_iter().skip(1).filter(|_| self.is_level_3()).collect();
        roles - &surplus
    }

    pub(super) fn check_duties(&self, roles: &BTreeSet<Role>) -> Result<()> {
        if self.roles_in_force(roles) == *roles { Ok(()) } else { Err(AccountError::SeveralDuties.into()) }
    }

    pub(super) fn check_new_roles(&self, caller: &Caller, account: &Stored, roles: &BTreeSet<Role>) -> Result<()> {
        let is_own = caller.is_confined && key_of(&caller.user) == key_of(account.name.as_str());
        if self.is_level_3() && is_own && !roles.is_subset(&account.roles) {
            return Err(AccountError::OwnRoles.into());
        }
        self.check_duties(roles)
    }
}

impl Tokens {
    pub fn account_gaps(&self, caller: &Caller) -> Result<AccountGaps> {
        let (accounts, now, mut gaps) = (self.accounts.usable()?, self.clock.now(), AccountGaps::default());
        for account in accounts.iter().filter(|it| caller.may_see(it.site.as_str())) {
            let has_password = !account.is_external() && !account.password_hash.starts_with(initial::MARK);
            if has_password && account.second_factor.is_none() {
                gaps.without_authenticator.push(account.name.as_str().to_owned());
            }
            if duties(&account.roles).len() > 1 {
                gaps.with_several_duties.push(account.name.as_str().to_owned());
            }
        }
        for site in self.accounts.config.site_ids() {
            if caller.may_see(site.as_str()) && !DUTIES.iter().all(|duty| is_staffed(&accounts, &site, *duty)) {
                gaps.understaffed.push(site.to_string());
            }
        }
        for token in self.list(caller)? {
            if now < token.expires && !suits_token(&token.roles, token.expires.since(now)) {
                gaps.powerful_tokens.push(token.name);
            }
        }
        for names in [&mut gaps.without_authenticator, &mut gaps.with_several_duties, &mut gaps.understaffed] {
            names.sort();
        }
        Ok(gaps)
    }
}
