//! Confirms an emergency or a look, with a second factor or a second person. Wrong guesses count towards the lock-out.

use tessera_policy::{Confirmation, UserId};

use super::directory::key_of;
use super::hash_queue::Client;
use super::{AccountError, Accounts, Password, Principal, SignIn, Work};
use crate::caller::CARE_ROLES;
use crate::features::audit::{Action, Concerning};
use crate::features::emergencies::BreakGlassError;
use crate::{Caller, Result, lock, message};

#[derive(Debug)]
pub enum EmergencyProof {
    /// From the caller's own authenticator.
    Code(String),
    SecondPerson {
        name: String,
        password: Password,
        code: Option<String>,
    },
}

impl Accounts {
    /// The person behind an account that can be used.
    pub(crate) fn enabled(&self, name: &str) -> Result<Option<Principal>> {
        Ok(self.get(&key_of(name))?.filter(|it| self.is_usable(it)).map(|stored| self.account(stored).principal))
    }

    /// What colleagues call a user: the display name, or else the account's name.
    pub fn full_name(&self, name: &str) -> String {
        self.display_name(name).ok().flatten().filter(|it| !it.is_empty()).unwrap_or_else(|| name.to_owned())
    }

    pub(crate) fn display_name(&self, name: &str) -> Result<Option<String>> {
        Ok(self.get(&key_of(name))?.map(|stored| stored.display_name))
    }
}

/// Checks the colleague who confirms a look that stricter privacy would refuse.
pub async fn second_person_of_look(
    sign_in: &SignIn,
    caller: &Caller,
    name: &str,
    password: Password,
    code: Option<String>,
) -> Result<UserId> {
    let confirmed = sign_in.confirm_by_person(caller, name, password, code).await;
    if let Err(error) = &confirmed {
        let detail = message!("second person for a look: {}", error.code());
        sign_in.accounts.audit.log_change(caller, Action::SignInFailed, Concerning::Nobody, detail).await;
    }
    confirmed
}

impl SignIn {
    pub async fn confirm_emergency(&self, caller: &Caller, proof: EmergencyProof) -> Result<Confirmation> {
        let confirmed = match proof {
            EmergencyProof::Code(code) => self.confirm_by_code(caller, code).await,
            EmergencyProof::SecondPerson { name, password, code } => {
                self.confirm_by_person(caller, &name, password, code).await.map(Confirmation::SecondPerson)
            }
        };
        if let Err(error) = &confirmed {
            let detail = message!("break-glass confirmation: {}", error.code());
            self.accounts.audit.log_change(caller, Action::SignInFailed, Concerning::Nobody, detail).await;
        }
        confirmed
    }

    pub(super) async fn confirm_by_code(&self, caller: &Caller, code: String) -> Result<Confirmation> {
        let (accounts, key) = (&self.accounts, key_of(&caller.user));
        let stored = accounts.get(&key)?.filter(|stored| stored.second_factor.is_some());
        let stored = stored.ok_or(BreakGlassError::NoAuthenticator)?;
        lock(&accounts.lockout).begin(&key, true, accounts.runtime.monotonic())?;
        self.check_code(&key, &stored, Some(code)).await?;
        lock(&accounts.lockout).cancel(&key);
        Ok(Confirmation::SecondFactor)
    }

    async fn confirm_by_person(
        &self,
        caller: &Caller,
        name: &str,
        password: Password,
        code: Option<String>,
    ) -> Result<UserId> {
        let accounts = &self.accounts;
        let key: String = key_of(name).chars().take(2 * tessera_policy::USER_ID_CHARS_MAX).collect();
        if key == key_of(&caller.user) {
            return Err(BreakGlassError::InvalidSecondPerson.into());
        }
        let stored = accounts.get(&key)?;
        lock(&accounts.lockout).begin(&key, stored.is_some(), accounts.runtime.monotonic())?;
        let stored = stored.filter(|stored| accounts.is_usable(stored));
        let hash = stored.as_ref().map(|it| it.password_hash.clone());
        let is_right = self.check_password(Client::SignedIn, &key, password, hash).await;
        let stored = stored.filter(|_| is_right).ok_or(BreakGlassError::WrongSecondPerson)?;
        let checked = self.check_code(&key, &stored, code).await;
        if !matches!(checked, Err(crate::SiteError::Account(AccountError::WrongCode))) {
            lock(&accounts.lockout).cancel(&key);
        }
        checked.map_err(|error| match error {
            crate::SiteError::Account(_) => BreakGlassError::SecondPersonCode.into(),
            error => error,
        })?;
        if accounts.config.is_level_3 && stored.second_factor.is_none() {
            return Err(BreakGlassError::SecondPersonCode.into());
        }
        let (user, principal) = (stored.name.clone(), accounts.account(stored).principal);
        match principal.site == caller.site && CARE_ROLES.iter().any(|role| principal.roles.contains(role)) {
            true => accounts.admit(Some(&principal.caller()), Work::Emergency).map(|()| user),
            false => Err(BreakGlassError::InvalidSecondPerson.into()),
        }
    }
}
