//! Bearer tokens for programs. Only a token's hash is stored, so it is shown once.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Role, UserId};

use super::directory::{checked_roles, key_of, role_list};
use super::duties::{DUTIES, suits_token};
use super::{AccountError, Accounts, Principal};
use crate::clock::Clock;
use crate::features::audit::Action;
use crate::shares::Limit;
use crate::store::{Store, tables};
use crate::text::Message;
use crate::{Caller, DAY_MS, Result, lock, message};

/// Follows a token's name wherever a user name is recorded, so that no program passes for a person.
pub(super) const USER_SUFFIX: &str = "@token";
pub(super) const DAYS_MAX: u32 = 3_660;
/// Lets secret scanners recognise a token.
const SECRET_PREFIX: &str = "tessera_";
const TOKENS_MAX: usize = if cfg!(test) { 100 } else { 10_000 };

tables! {
    /// A token's hash: the token.
    pub(super) TOKENS: Table<[u8; 32], Token> {
        number: Prefix::Tokens, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Account, restore: Removal, correction: Impersonal, deletion: When("it is revoked"),
    }
    /// A token's hash: that it has the launch permission.
    LAUNCH_TOKENS: Table<[u8; 32], bool> {
        number: Prefix::LaunchTokens, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Account, restore: Backup, correction: Impersonal, deletion: With(|token: &Token| [token.hash]),
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Token {
    hash: [u8; 32],
    pub name: String,
    pub site: SiteId,
    pub roles: BTreeSet<Role>,
    pub created: UnixMillis,
    pub expires: UnixMillis,
}

#[derive(Debug)]
pub struct NewToken {
    pub name: String,
    /// The caller's site if absent.
    pub site: Option<SiteId>,
    pub roles: BTreeSet<Role>,
    pub days: u32,
}

#[derive(Clone)]
pub struct Tokens {
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) store: Arc<Store>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) writing: Arc<Mutex<()>>,
}

fn hash_of(secret: &str) -> [u8; 32] {
    blake3::derive_key("tessera 2026-12 API token", secret.as_bytes())
}

impl Token {
    /// Identifies the token without revealing it.
    pub fn id(&self) -> String {
        hex::encode(&self.hash[..6])
    }
}

impl Tokens {
    /// Returns the token and its secret.
    pub async fn create(&self, caller: &Caller, request: NewToken) -> Result<(Token, String)> {
        self.create_with(caller, request, false).await
    }

    /// Like [`Self::create`]. A token gets the launch permission only here, and with it the service role.
    pub async fn create_with(
        &self,
        caller: &Caller,
        mut request: NewToken,
        may_launch: bool,
    ) -> Result<(Token, String)> {
        request.roles.extend(may_launch.then_some(Role::Service));
        if !self.accounts.exist() {
            return Err(AccountError::NoAccounts.into());
        }
        self.check_term(&request.roles, request.days)?;
        let name: String = UserId::parse(request.name.trim())?.into();
        UserId::parse(&format!("{name}{USER_SUFFIX}"))?;
        let secret = format!("{SECRET_PREFIX}{}", hex::encode(self.accounts.runtime.random::<32>()));
        let created = self.clock.now();
        let token = Token {
            hash: hash_of(&secret),
            name,
            site: self.accounts.config.site_managed_by(caller, request.site)?,
            roles: checked_roles(request.roles)?,
            created,
            expires: created.plus_ms(u64::from(request.days) * DAY_MS),
        };
        let detail = message!("{} ({}) at {}: roles {}", token.name, token.id(), token.site, role_list(&token.roles));
        let detail = if may_launch { message!("launch token {detail}") } else { detail };
        let ticket = {
            let _writing = lock(&self.writing);
            let all: Vec<Token> = TOKENS.all(&self.store)?;
            if all.iter().any(|other| key_of(&other.name) == key_of(&token.name)) {
                return Err(AccountError::NameTaken(token.name).into());
            }
            if all.len() >= TOKENS_MAX {
                return Err(AccountError::TooMany.into());
            }
            let own = all.iter().filter(|it| it.site == token.site).count();
            self.accounts.shares.require(Limit::Tokens, &token.site, own + 1, all.len() + 1, TOKENS_MAX)?;
            let mut batch =
                self.accounts.audit.batch(&caller.acting_for(&token.site), Action::TokenCreated, &detail)?;
            TOKENS.put(&self.store, &mut batch, &token.hash, &token);
            if may_launch {
                LAUNCH_TOKENS.put(&self.store, &mut batch, &token.hash, &true);
            }
            self.store.submit(batch)?
        };
        self.accounts.audit.durable(ticket).await.map(|()| (token, secret))
    }

    /// The tokens of the caller's sites, by name.
    pub fn list(&self, caller: &Caller) -> Result<Vec<Token>> {
        let mut all = TOKENS.select(&self.store, |token| caller.may_see(token.site.as_str()))?;
        all.sort_by_cached_key(|token| key_of(&token.name));
        Ok(all)
    }

    fn check_term(&self, roles: &BTreeSet<Role>, days: u32) -> Result<()> {
        if !(1..=DAYS_MAX).contains(&days) {
            return Err(AccountError::InvalidDays.into());
        }
        if self.accounts.config.is_level_3 && !suits_token(roles, u64::from(days) * DAY_MS) {
            return Err(AccountError::TokenTooPowerful.into());
        }
        Ok(())
    }

    fn named(&self, caller: &Caller, id_or_name: &str) -> Result<Token> {
        let (all, wanted) = (self.list(caller)?, key_of(id_or_name));
        let by_name = || all.iter().find(|token| key_of(&token.name) == wanted);
        let token = all.iter().find(|token| token.id() == wanted).or_else(by_name);
        Ok(token.cloned().ok_or_else(|| AccountError::TokenNotFound(id_or_name.trim().to_owned()))?)
    }

    /// Issues a token again, with the same secret, for at least `days` from now. It may have expired.
    pub async fn extend(&self, caller: &Caller, id_or_name: &str, days: u32) -> Result<Token> {
        let (token, ticket) = {
            let _writing = lock(&self.writing);
            let (old, created) = (self.named(caller, id_or_name)?, self.clock.now());
            self.check_term(&old.roles, days)?;
            let token = Token { created, expires: old.expires.max(created.plus_ms(u64::from(days) * DAY_MS)), ..old };
            let detail = message!("renewed the token {} ({}) for {days} days", token.name, token.id());
            let mut batch =
                self.accounts.audit.batch(&caller.acting_for(&token.site), Action::TokenCreated, &detail)?;
            TOKENS.put(&self.store, &mut batch, &token.hash, &token);
            (token, self.store.submit(batch)?)
        };
        self.accounts.audit.durable(ticket).await.map(|()| token)
    }

    pub async fn revoke(&self, caller: &Caller, id_or_name: &str) -> Result<Token> {
        let (token, ticket) = {
            let _writing = lock(&self.writing);
            let token = self.named(caller, id_or_name)?;
            let detail = Message::verbatim(format!("{} ({})", token.name, token.id()));
            let mut batch =
                self.accounts.audit.batch(&caller.acting_for(&token.site), Action::TokenRevoked, &detail)?;
            TOKENS.delete(&self.store, &mut batch, &token.hash);
            self.store.delete_owned(&mut batch, &token)?;
            (token, self.store.submit(batch)?)
        };
        self.accounts.audit.durable(ticket).await.map(|()| token)
    }

    /// The token with this secret, if renewing it would make it valid.
    pub fn expired(&self, secret: &str) -> Result<Option<Token>> {
        let (hash, config) = (hash_of(secret), &self.accounts.config);
        let is_refused = self.valid(&hash)?.is_none();
        Ok(TOKENS.get(&self.store, &hash)?.filter(|it| is_refused && config.is_own(&it.site)))
    }

    /// Revokes and returns the tokens that a false time has dated.
    pub(crate) fn end_falsely_dated(&self) -> Result<Vec<Token>> {
        let (_writing, mut batch) = (lock(&self.writing), tessera_storage::engine::Batch::new());
        let ended = TOKENS.select(&self.store, |it| self.clock.is_future(it.created))?;
        for token in &ended {
            TOKENS.delete(&self.store, &mut batch, &token.hash);
            self.store.delete_owned(&mut batch, token)?;
        }
        self.store.submit(batch).map(|_| ended)
    }

    pub fn authenticate(&self, secret: &str) -> Result<Principal> {
        let Token { name, site, mut roles, .. } = self.with_secret(secret)?;
        roles.retain(|role| !(self.accounts.config.is_level_3 && DUTIES.contains(role)));
        Ok(Principal { name: format!("{name}{USER_SUFFIX}"), site, roles, title: None, is_program: true })
    }

    pub fn may_launch(&self, token: &Token) -> Result<bool> {
        Ok(LAUNCH_TOKENS.get(&self.store, &token.hash)?.unwrap_or_default())
    }

    pub(crate) fn with_secret(&self, secret: &str) -> Result<Token> {
        Ok(self.valid(&hash_of(secret))?.ok_or(AccountError::InvalidToken)?)
    }

    pub(crate) fn is_in_force(&self, token: &Token) -> Result<bool> {
        Ok(self.valid(&token.hash)?.is_some())
    }

    fn valid(&self, hash: &[u8; 32]) -> Result<Option<Token>> {
        // Setting the wall clock back does not revive a token.
        let now = self.clock.wall().max(self.clock.lower_bound());
        let is_valid = |token: &Token| now < token.expires && self.accounts.config.is_own(&token.site);
        Ok(TOKENS.get(&self.store, hash)?.filter(is_valid))
    }
}
