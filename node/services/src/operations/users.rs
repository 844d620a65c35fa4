//! `tessera user` and `tessera token`.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_policy::{Role, Title};
use tessera_site::features::accounts::{Account, AccountChange, NewAccount, NewToken, Token};

use super::{InvalidField, Operations, joined};
use crate::control::users::{ApiToken, NewApiToken, NewUser, User, UserChange};
use crate::member::rfc3339;

/// The rules' vocabulary calls this role `legal-officer`.
const PRIVACY_OFFICER: &str = "privacy-officer";

/// Patients get no accounts.
fn assignable_roles() -> impl Iterator<Item = Role> {
    Role::ALL.iter().copied().filter(|role| *role != Role::Patient)
}

pub fn role_name(role: Role) -> &'static str {
    if role == Role::LegalOfficer { PRIVACY_OFFICER } else { role.as_str() }
}

pub fn parse_roles(names: &[String]) -> Result<BTreeSet<Role>, InvalidField> {
    let parse = |text: &String| {
        let name = text.trim().to_lowercase();
        assignable_roles().find(|role| [role.as_str(), role_name(*role)].contains(&name.as_str())).ok_or_else(|| {
            InvalidField::new(
                "roles",
                format!("unknown role {text}; use {}", joined(assignable_roles().map(role_name), ", ")),
            )
        })
    };
    names.iter().map(parse).collect()
}

pub fn parse_title(text: &str) -> Result<Option<Title>, InvalidField> {
    match text.trim().to_lowercase().as_str() {
        "" | "none" => Ok(None),
        name => name.parse().map(Some).map_err(|_| {
            InvalidField::new("title", format!("unknown title {text}; use {} or none", joined(Title::ALL, ", ")))
        }),
    }
}

fn parse_site(text: Option<String>) -> Result<Option<SiteId>, InvalidField> {
    text.map(|text| text.trim().parse::<SiteId>().map_err(|error| InvalidField::new("site", error))).transpose()
}

fn role_names(roles: &BTreeSet<Role>) -> Vec<String> {
    roles.iter().map(|role| role_name(*role).to_owned()).collect()
}

impl From<Account> for User {
    fn from(Account { principal, display_name, is_disabled, is_locked, has_totp, is_external }: Account) -> Self {
        Self {
            roles: role_names(&principal.roles),
            site: principal.site.to_string(),
            title: principal.title.map(|title| title.to_string()),
            name: principal.name,
            display_name,
            disabled: is_disabled,
            locked: is_locked,
            has_totp,
            external: is_external,
        }
    }
}

impl From<Token> for ApiToken {
    fn from(token: Token) -> Self {
        Self {
            id: token.id(),
            site: token.site.to_string(),
            roles: role_names(&token.roles),
            created: rfc3339(token.created.0),
            expires: rfc3339(token.expires.0),
            name: token.name,
            secret: None,
        }
    }
}

impl Operations {
    pub async fn add_user(&self, user: NewUser) -> anyhow::Result<User> {
        let account = NewAccount {
            site: parse_site(user.site)?,
            roles: parse_roles(&user.roles)?,
            title: parse_title(&user.title.unwrap_or_default())?,
            name: user.name,
            display_name: user.display_name,
            password: user.password.into(),
        };
        let added = self.site.users.accounts.add(&self.caller(""), account).await;
        added.map(User::from).map_err(|error| self.failed(error))
    }

    pub async fn change_user(&self, name: &str, change: UserChange) -> anyhow::Result<User> {
        let change = AccountChange {
            roles: change.roles.as_deref().map(parse_roles).transpose()?,
            title: change.title.as_deref().map(parse_title).transpose()?,
            display_name: change.display_name,
            is_disabled: change.disabled,
            password: change.password.map(Into::into),
            remove_totp: change.remove_totp,
            unlock: change.unlock,
        };
        let changed = self.site.users.accounts.change(&self.caller(""), name, change).await;
        changed.map(User::from).map_err(|error| self.failed(error))
    }

    pub fn users(&self) -> anyhow::Result<Vec<User>> {
        let accounts = self.site.users.accounts.list(&self.caller("")).map_err(|error| self.failed(error))?;
        Ok(accounts.into_iter().map(User::from).collect())
    }

    pub async fn create_token(&self, new: NewApiToken) -> anyhow::Result<ApiToken> {
        let request =
            NewToken { site: parse_site(new.site)?, roles: parse_roles(&new.roles)?, name: new.name, days: new.days };
        let created = self.site.users.tokens.create(&self.caller(""), request).await;
        created
            .map(|(token, secret)| ApiToken { secret: Some(secret), ..token.into() })
            .map_err(|error| self.failed(error))
    }

    pub fn tokens(&self) -> anyhow::Result<Vec<ApiToken>> {
        let tokens = self.site.users.tokens.list(&self.caller("")).map_err(|error| self.failed(error))?;
        Ok(tokens.into_iter().map(ApiToken::from).collect())
    }

    pub async fn revoke_token(&self, id_or_name: &str) -> anyhow::Result<ApiToken> {
        let revoked = self.site.users.tokens.revoke(&self.caller(""), id_or_name).await;
        revoked.map(ApiToken::from).map_err(|error| self.failed(error))
    }
}
