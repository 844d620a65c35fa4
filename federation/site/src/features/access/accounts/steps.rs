//! What the level-3 profile asks of a session before it shows anything. A user can take every step alone, so turning the
//! profile on locks nobody out.

use tessera_consensus::SiteId;
use tessera_consensus::UnixMillis;

use super::directory::{Stored, key_of};
use super::{AccountError, Accounts, Activity, SignIn, SignedIn, Work};
use crate::features::audit::Action;
use crate::store::moving::moves;
use crate::store::tables;
use crate::{DAY_MS, Result, SiteError, lock};

const PASSWORD_MS: u64 = 90 * DAY_MS;

tables! {
    /// User name in lower case: the hash of the password that the user chose, and when.
    CHOSEN_PASSWORDS: Table<str, (String, UnixMillis)> {
        number: Prefix::ChosenPasswords, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Account, restore: Backup, correction: Impersonal, deletion: Never("accounts are only disabled"),
    }
}

moves! {
    find [CHOSEN_PASSWORDS] |packer, user: &(SiteId, String)| {
        packer.take(&CHOSEN_PASSWORDS, &user.1)?;
    }
}

/// In the order in which they are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Enter a code of the account's authenticator.
    Code,
    /// Set up the first authenticator.
    Authenticator,
    /// Choose a new password.
    Password,
    /// Acknowledge the warning about sensitive data.
    Warning,
}

impl Step {
    /// The answer to other requests while this step is due.
    pub fn refusal(self) -> SiteError {
        SiteError::from(match self {
            Self::Code | Self::Authenticator => AccountError::SecondFactorRequired,
            Self::Password => AccountError::PasswordExpired,
            Self::Warning => AccountError::WarningPending,
        })
    }
}

/// The checks that a session has passed. A password's age counts only at sign-in, so its expiry interrupts no work.
#[derive(Clone, Copy, Default)]
pub(super) struct Passed {
    pub second_factor: bool,
    pub password: bool,
    pub warning: bool,
}

impl Accounts {
    /// It does not wait for the disk: losing the record costs only another password change.
    pub(super) fn note_chosen_password(&self, stored: &Stored) -> Result<()> {
        if self.config.is_level_3 {
            let chosen = (stored.password_hash.clone(), self.runtime.clocks().wall);
            CHOSEN_PASSWORDS.write(&self.store, &key_of(stored.name.as_str()), &chosen)?;
        }
        Ok(())
    }

    /// False also for a password that somebody else set, or whose age is unknown.
    pub(super) fn is_password_current(&self, stored: &Stored) -> Result<bool> {
        let (key, now) = (key_of(stored.name.as_str()), self.runtime.clocks().wall);
        let chosen = CHOSEN_PASSWORDS.get(&self.store, &key)?;
        Ok(chosen.is_some_and(|(hash, at)| hash == stored.password_hash && now.0.abs_diff(at.0) < PASSWORD_MS))
    }
}

impl SignIn {
    /// A gateway serves nothing but the steps until this is `None`.
    pub fn next_step(&self, session: &SignedIn) -> Option<Step> {
        if !self.accounts.config.is_level_3 {
            return None;
        }
        let (mut sessions, now) = (lock(&self.accounts.sessions), self.accounts.runtime.monotonic());
        let passed = sessions.resume(&session.key, Activity::Background, now).map(|(open, _)| open.passed);
        match passed.unwrap_or_default() {
            Passed { second_factor: false, .. } if session.account.has_totp => Some(Step::Code),
            Passed { second_factor: false, .. } => Some(Step::Authenticator),
            // No password can be changed in restricted mode, and care must go on.
            Passed { password: false, .. } if !self.accounts.is_restricted() => Some(Step::Password),
            Passed { warning: false, .. } => Some(Step::Warning),
            _ => None,
        }
    }

    /// Refuses a session that has any step left but the warning.
    pub fn require_credentials(&self, session: &SignedIn) -> Result<()> {
        self.require_steps_before(session, Step::Warning)
    }

    /// One factor must not suffice to replace the other. Nor must one that may have been revoked.
    pub(super) fn require_code(&self, session: &SignedIn) -> Result<()> {
        self.accounts.admit(None, Work::Other)?;
        self.require_steps_before(session, Step::Authenticator)
    }

    fn require_steps_before(&self, session: &SignedIn, step: Step) -> Result<()> {
        self.next_step(session).filter(|next| *next < step).map_or(Ok(()), |next| Err(next.refusal()))
    }

    /// Adds the second factor to a session that began without it. Wrong codes count towards the lock-out.
    pub async fn enter_code(&self, session: &SignedIn, code: String) -> Result<()> {
        if let Err(error) = self.confirm_by_code(&session.account.principal.caller(), code).await {
            self.record(session, Action::SignInFailed, error.code()).await;
            return Err(error);
        }
        lock(&self.accounts.lockout).clear(&session.account_key());
        self.pass(session, |passed| passed.second_factor = true);
        Ok(())
    }

    pub async fn acknowledge_warning(&self, session: &SignedIn) -> Result<()> {
        self.require_credentials(session)?;
        if self.next_step(session).is_some() {
            self.record(session, Action::WarningAcknowledged, "").await;
            self.pass(session, |passed| passed.warning = true);
        }
        Ok(())
    }

    pub(super) fn pass(&self, session: &SignedIn, check: impl FnOnce(&mut Passed)) {
        let (mut sessions, now) = (lock(&self.accounts.sessions), self.accounts.runtime.monotonic());
        if let Some((open, _)) = sessions.resume(&session.key, Activity::User, now) {
            check(&mut open.passed);
        }
    }
}
