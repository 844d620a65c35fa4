//! Who may use this node: local and external accounts, their sessions, and tokens for programs.
//!
//! Accounts are disabled and never deleted, so a node that has required sign-in once always does.

pub(crate) mod confirmation;
mod departments;
mod directory;
mod duties;
mod export_counts;
mod exports;
mod external;
mod hash_queue;
mod import;
mod initial;
mod lockout;
mod namesakes;
mod password;
mod present;
mod redaction;
mod refused;
mod renewal;
mod replay;
mod restricted_mode;
mod sessions;
mod sign_in;
mod steps;
mod tokens;
mod totp;

use std::collections::BTreeSet;

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_policy::{Role, Title};

pub use confirmation::EmergencyProof;
pub use directory::{Account, AccountChange, Accounts, NewAccount};
pub use duties::AccountGaps;
pub use exports::{BulkExport, ExportDecision, ExportKind, ExportState};
pub use external::{ExternalUser, Grant};
pub use import::{Employee, ImportOptions, ImportOutcome, Imported};
pub use initial::INITIAL_PASSWORD_DAYS;
pub use namesakes::Namesake;
pub(crate) use namesakes::Namesakes;
pub use password::Password;
pub(crate) use present::present_caller;
pub(crate) use redaction::without_secrets;
pub use restricted_mode::{FlaggedUse, Work};
pub use sessions::{Activity, SessionKey};
pub use sign_in::{Credentials, SignIn, SignedIn};
pub use steps::Step;
pub use tokens::{NewToken, Token, Tokens};
pub use totp::TotpSetup;

use crate::{Caller, message};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "account.", serialize_all = "snake_case")]
pub enum AccountError {
    #[error("{}", message!("the name {_0} is already in use"))]
    NameTaken(String),
    #[error("names that end in {} are reserved for tokens", tokens::USER_SUFFIX)]
    NameReserved,
    #[error("{}", message!("no account is named {_0}"))]
    NotFound(String),
    #[error("at least one role is required")]
    RoleRequired,
    #[error("the display name must have at most {} characters, on one line", directory::DISPLAY_NAME_CHARS_MAX)]
    InvalidDisplayName,
    #[error("a password must have {} to {} characters, on one line", password::CHARS_MIN, password::CHARS_MAX)]
    PasswordLength,
    #[error("the password is too easy to guess: use more different characters, and leave out runs and the user name")]
    PasswordGuessable,
    #[error("you cannot disable your own account or remove your own administrator role")]
    OwnAccess,
    #[error("this node holds as many accounts or tokens as it can")]
    TooMany,
    #[error("wrong user name or password")]
    WrongCredentials,
    #[error("the current password is wrong")]
    WrongPassword,
    #[error("this is an initial password; choose a different one of your own")]
    NewPasswordRequired,
    #[error("the initial password has expired; ask an administrator for a new one")]
    InitialPasswordExpired,
    #[error("enter the code from your authenticator app")]
    CodeRequired,
    #[error("the code is wrong or was already used; wait for the next one")]
    WrongCode,
    #[error("no authenticator setup is in progress; start it again")]
    NoTotpSetup,
    #[error("{}", message!(
        "too many failed attempts; try again in {} min, or ask an administrator", .retry_in_s.div_ceil(60)
    ))]
    Locked { retry_in_s: u64 },
    #[error("the session has ended; sign in again")]
    SessionEnded,
    #[error("the token is unknown, expired or revoked")]
    InvalidToken,
    #[error("this token lacks the launch permission; create one with `tessera token add NAME --launch`")]
    LaunchNotPermitted,
    #[error("a launch takes at most {count} orders of {characters} characters each")]
    InvalidLaunchOrders { count: usize, characters: usize },
    #[error("the link was used or has expired; open the patient again in the hospital information system")]
    InvalidLaunchLink,
    #[error("a launch only shows one patient's studies and decides on their recognition; sign in for anything else")]
    OutsideLaunch,
    #[error("{}", message!("no token has the ID or name {_0}"))]
    TokenNotFound(String),
    #[error("a token must be valid for 1 to {} days", tokens::DAYS_MAX)]
    InvalidDays,
    #[error("create an account before the first token")]
    NoAccounts,
    #[error("this account signs in at the identity provider, and has no password here")]
    External,
    #[error("the identity provider's claims map to no role at this node; ask an administrator")]
    NoMappedRole,
    #[error("the identity provider supplied no usable user name; ask an administrator")]
    UnusableName,
    #[error("the account is disabled; ask an administrator")]
    Disabled,
    #[error("this needs a sign-in within the last {} minutes; sign in again", external::RECENT_MS / 60_000)]
    RecentSignInRequired,
    #[error("this session lacks a second factor; finish signing in at /console/")]
    SecondFactorRequired,
    #[error("the password has expired or was set by somebody else; change it at /console/")]
    PasswordExpired,
    #[error("the new password must differ from the current one")]
    PasswordUnchanged,
    #[error("acknowledge the warning about sensitive data at /console/ first")]
    WarningPending,
    #[error("this node needs `second_factor: true` in a launch; send it only after checking two factors")]
    SecondFactorNotAsserted,
    #[error("an account can have only one of the roles administrator, security-officer and privacy-officer")]
    SeveralDuties,
    #[error("you cannot give yourself another role")]
    OwnRoles,
    #[error("under the level-3 profile a token has no administrative role, and lasts at most 365 days")]
    TokenTooPowerful,
    #[error("this bulk export awaits approval by a security or privacy officer; repeat it afterwards")]
    ApprovalRequired,
    #[error("this bulk export was refused; ask the officer who decided")]
    ExportRefused,
    #[error("this request has lapsed, was used or was replaced; reload the list")]
    ExportNotFound,
    #[error("another security or privacy officer must decide this; a token's export needs a privacy officer")]
    NotApprover,
    #[error("give a reason of at most 200 characters, 21 to 10000 studies, and 1 to 365 days")]
    InvalidApproval,
    #[error("a restore lost this account's newest password; ask an administrator to reset it")]
    PasswordLost,
    #[error("a restore lost this account's newest authenticator; ask an administrator to remove it")]
    AuthenticatorLost,
    #[error(
        "the node was restored, and is in restricted mode; try again later, or ask its operator to confirm. Without a \
         core to reach, it stays restricted until `tessera restrictions confirm --without-ledger --reason TEXT`"
    )]
    RestrictedMode,
}

/// A person or program whose credentials are valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    pub name: String,
    pub site: SiteId,
    pub roles: BTreeSet<Role>,
    pub title: Option<Title>,
    pub is_program: bool,
}

impl Principal {
    /// The caller for a request that `role` permits. A program is unattended whatever its roles are.
    pub fn acting_as(&self, role: Role) -> Caller {
        let role = if self.is_program { Role::Service } else { role };
        Caller { site: self.site.clone(), user: self.name.clone(), role, title: self.title, is_confined: true }
    }

    /// The caller for a request that needs no particular role.
    pub fn caller(&self) -> Caller {
        self.acting_as(self.roles.first().copied().unwrap_or(Role::Service))
    }
}
