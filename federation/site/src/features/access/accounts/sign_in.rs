//! What users do with their own account: sign in and out, change the password, and set up an authenticator.

use std::sync::Arc;

use tessera_policy::USER_ID_CHARS_MAX;
use tessera_storage::engine::Batch;

use super::directory::{Stored, key_of};
use super::hash_queue::Client;
use super::lockout::await_check;
use super::steps::Passed;
use super::totp::SecondFactor;
use super::{Account, AccountError, Accounts, Activity, Password, SessionKey, TotpSetup, Work};
use crate::features::audit::{Action, Concerning};
use crate::{Caller, Result, lock, message};

#[derive(Debug)]
pub struct Credentials {
    pub name: String,
    pub password: Password,
    /// The authenticator's code, if the user has one.
    pub code: Option<String>,
    /// The client's network address, for the audit log.
    pub address: String,
}

/// A valid session.
#[derive(Clone)]
pub struct SignedIn {
    pub key: SessionKey,
    pub account: Account,
    /// How long it lasts without further use.
    pub remaining_ms: u64,
}

pub struct SignIn {
    pub(crate) accounts: Arc<Accounts>,
}

impl SignedIn {
    pub(super) fn account_key(&self) -> String {
        key_of(&self.account.principal.name)
    }
}

impl SignIn {
    pub async fn sign_in(&self, credentials: Credentials) -> Result<SignedIn> {
        let accounts = &self.accounts;
        let Credentials { name, password, code, address } = credentials;
        let key: String = key_of(&name).chars().take(2 * USER_ID_CHARS_MAX).collect();
        let stored = accounts.get(&key)?;
        lock(&accounts.lockout).begin(&key, stored.is_some(), accounts.runtime.monotonic())?;
        // A name without an account is not logged, because it may be a password in the wrong field.
        let caller = stored.clone().map_or_else(
            || Caller::anonymous(accounts.config.default_site().id.clone()),
            |stored| accounts.account(stored).principal.caller(),
        );
        // Only the right password learns where the account's site has gone.
        let moved = accounts.store.require_unmoved(caller.site.as_str()).err();
        let stored = stored.filter(|stored| accounts.is_usable(stored) || (moved.is_some() && !stored.is_disabled));
        let hash = stored.as_ref().map(|it| it.password_hash.clone());
        let is_right = self.check_password(Client::Address(address.clone()), &key, password, hash).await;
        let checked = match stored.as_ref().filter(|_| is_right) {
            Some(stored) => match moved {
                Some(moved) => Err(moved),
                None => self.check_code(&key, stored, code).await,
            },
            None if stored.as_ref().is_some_and(Stored::has_lost_password) => Err(AccountError::PasswordLost.into()),
            None => Err(AccountError::WrongCredentials.into()),
        };
        if let Err(error) = checked {
            if error.code() == "account.code_required" {
                lock(&accounts.lockout).cancel(&key);
            } else {
                let detail = message!("{} from {address}", error.code());
                accounts.audit.log_change(&caller, Action::SignInFailed, Concerning::Nobody, detail).await;
            }
            return Err(error);
        }
        accounts.admit(Some(&caller), Work::SignIn)?;
        accounts.audit.log_access(&caller, Action::SignIn, Concerning::Nobody, message!("from {address}")).await?;
        lock(&accounts.lockout).clear(&key);
        let session = SessionKey(hex::encode(accounts.runtime.random::<32>()));
        let passed = Passed {
            second_factor: stored.as_ref().is_some_and(|it| it.second_factor.is_some()),
            password: stored.as_ref().map_or(Ok(false), |it| accounts.is_password_current(it))?,
            warning: false,
        };
        lock(&accounts.sessions).start(&session, &key, accounts.runtime.monotonic()).passed = passed;
        // A password reset in the meantime has ended the user's sessions, and must not miss this one.
        if accounts.get(&key)?.map(|it| it.password_hash) != stored.map(|it| it.password_hash) {
            lock(&accounts.sessions).end(&session);
        }
        self.resume(session, Activity::User)
    }

    pub(super) async fn check_password(
        &self,
        client: Client,
        key: &str,
        password: Password,
        hash: Option<String>,
    ) -> bool {
        await_check(&self.accounts.lockout, key, self.accounts.hasher.verify(client, password, hash)).await
    }

    pub(super) async fn check_code(&self, key: &str, stored: &Stored, code: Option<String>) -> Result<()> {
        if stored.second_factor.is_none() {
            return Ok(());
        }
        if stored.has_lost_authenticator() {
            return Err(AccountError::AuthenticatorLost.into());
        }
        let code = code.filter(|code| !code.trim().is_empty()).ok_or(AccountError::CodeRequired)?;
        let now = self.accounts.runtime.clocks().wall;
        // Only the change log knows which codes the lost database had accepted.
        let restore = self.accounts.store.restored().filter(|it| it.is_rollback() && it.at <= now);
        let unknown_until = restore.map(|it| it.at).unwrap_or_default();
        let redeem = |mut stored: Stored| {
            let used = stored.second_factor.and_then(|factor| factor.used_until(unknown_until).redeem(&code, now));
            stored.second_factor = Some(used.ok_or(AccountError::WrongCode)?);
            Ok(stored)
        };
        self.accounts.update(Batch::new(), key, redeem).await.map(drop)
    }

    /// Checks a session, and reads its account as it is now.
    pub fn resume(&self, key: SessionKey, activity: Activity) -> Result<SignedIn> {
        let (accounts, now) = (&self.accounts, self.accounts.runtime.monotonic());
        let found = lock(&accounts.sessions).resume(&key, activity, now).map(|(it, ms)| (it.account.clone(), ms));
        let (account, remaining_ms) = found.ok_or(AccountError::SessionEnded)?;
        let stored = accounts.get(&account)?.filter(|it| accounts.is_usable(it)).ok_or(AccountError::SessionEnded)?;
        let roles = accounts.roles_in_force(&stored.roles);
        Ok(SignedIn { key, account: accounts.account(Stored { roles, ..stored }), remaining_ms })
    }

    /// Tells whether a response that began in this session may go on. A local user's may outlast the idle timeout. An
    /// external user's may not, because the provider is asked only about open sessions.
    pub fn stream_check(&self, session: &SignedIn) -> impl Fn() -> bool + Send + Sync + use<> {
        let (accounts, name) = (self.accounts.clone(), session.account_key());
        let (sign_outs, external) =
            (accounts.sign_outs(&name), session.account.is_external.then(|| session.key.clone()));
        move || {
            let now = accounts.runtime.monotonic();
            let is_open = |key: &SessionKey| lock(&accounts.sessions).resume(key, Activity::Background, now).is_some();
            accounts.sign_outs(&name) == sign_outs && external.as_ref().is_none_or(is_open)
        }
    }

    pub async fn sign_out(&self, session: &SignedIn) {
        lock(&self.accounts.sessions).end(&session.key);
        self.record(session, Action::SignOut, "").await;
    }

    /// Also ends the user's other sessions.
    pub async fn change_password(&self, session: &SignedIn, current: Password, new: Password) -> Result<()> {
        let (accounts, key) = (&self.accounts, session.account_key());
        if session.account.is_external {
            return Err(AccountError::External.into());
        }
        self.require_code(session)?;
        if accounts.config.is_level_3 && new.as_str() == current.as_str() {
            return Err(AccountError::PasswordUnchanged.into());
        }
        self.confirm_password(session, current).await?;
        let hash = accounts.hasher.hash_new(&session.account.principal.name, new).await?;
        let replace = |mut stored: Stored| {
            stored.password_hash = hash;
            Ok(stored)
        };
        let batch =
            accounts.audit.batch(&session.account.principal.caller(), Action::AccountChanged, "own password")?;
        let changed = accounts.update(batch, &key, replace).await?;
        lock(&accounts.sessions).end_all_of(&key, Some(&session.key));
        accounts.note_chosen_password(&changed)?;
        self.pass(session, |passed| passed.password = true);
        Ok(())
    }

    /// Makes a new secret, which replaces any earlier one once [`Self::confirm_totp`] has succeeded. An external user
    /// needs a recent sign-in instead of the password.
    pub async fn begin_totp(&self, session: &SignedIn, password: Password) -> Result<TotpSetup> {
        self.require_code(session)?;
        match session.account.is_external {
            true => self.require_recent_sign_in(session)?,
            false => self.confirm_password(session, password).await?,
        }
        let (factor, principal) = (SecondFactor::new(self.accounts.runtime.random()), &session.account.principal);
        let setup = factor.setup(principal.site.as_str(), &principal.name);
        self.with_setup(session, |pending| *pending = Some(factor))?;
        Ok(setup)
    }

    pub async fn confirm_totp(&self, session: &SignedIn, code: &str) -> Result<()> {
        self.require_code(session)?;
        let factor = self.with_setup(session, |pending| pending.clone())?.ok_or(AccountError::NoTotpSetup)?;
        let factor = factor.redeem(code, self.accounts.runtime.clocks().wall).ok_or(AccountError::WrongCode)?;
        let replace = |mut stored: Stored| {
            stored.second_factor = Some(factor);
            Ok(stored)
        };
        let caller = session.account.principal.caller();
        let batch = self.accounts.audit.batch(&caller, Action::AccountChanged, "own authenticator")?;
        self.accounts.update(batch, &session.account_key(), replace).await?;
        self.pass(session, |passed| passed.second_factor = true);
        self.with_setup(session, |pending| *pending = None)
    }

    fn with_setup<T>(&self, session: &SignedIn, access: impl FnOnce(&mut Option<SecondFactor>) -> T) -> Result<T> {
        let (mut sessions, now) = (lock(&self.accounts.sessions), self.accounts.runtime.monotonic());
        let (open, _) = sessions.resume(&session.key, Activity::User, now).ok_or(AccountError::SessionEnded)?;
        Ok(access(&mut open.totp_setup))
    }

    /// Whoever finds an unattended session gets no more guesses than at the sign-in page.
    async fn confirm_password(&self, session: &SignedIn, password: Password) -> Result<()> {
        let (accounts, key) = (&self.accounts, &session.account_key());
        lock(&accounts.lockout).begin(key, true, accounts.runtime.monotonic())?;
        if !self
            .check_password(Client::SignedIn, key, password, accounts.get(key)?.map(|stored| stored.password_hash))
            .await
        {
            self.record(session, Action::SignInFailed, "account.wrong_password").await;
            return Err(AccountError::WrongPassword.into());
        }
        lock(&accounts.lockout).cancel(key);
        Ok(())
    }

    pub(super) async fn record(&self, session: &SignedIn, action: Action, detail: &str) {
        let caller = session.account.principal.caller();
        self.accounts.audit.record_change(&caller, action, Concerning::Nobody, detail.to_owned()).await;
    }
}
