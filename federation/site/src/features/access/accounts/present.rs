//! Compares a signed-in caller with their account, which may have changed since the request was admitted.

use tessera_policy::Role;

use super::directory::{ACCOUNTS, key_of};
use crate::store::Store;
use crate::{Caller, Result};

/// The caller with their present title; `None` if their account is disabled or has lost the role.
pub(crate) fn present_caller(store: &Store, caller: &Caller) -> Result<Option<Caller>> {
    // Operators, programs, devices and patients have no accounts.
    if !caller.is_confined || matches!(caller.role, Role::Service | Role::Patient) {
        return Ok(Some(caller.clone()));
    }
    Ok(match ACCOUNTS.get(store, &key_of(&caller.user))? {
        Some(account) if account.is_disabled || !account.roles.contains(&caller.role) => None,
        account => Some(Caller { title: account.map_or(caller.title, |it| it.title), ..caller.clone() }),
    })
}
