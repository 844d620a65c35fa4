//! `tessera user` and `tessera token`.

use tessera_api::users::{ApiToken, NewApiToken, NewUser, User, UserChange};
use tessera_base::roles::{parse_roles, parse_title};
use tessera_consensus::SiteId;
use tessera_site::features::accounts::{AccountChange, NewAccount, NewToken};

use super::{InvalidField, Operations};

fn parse_site(text: Option<String>) -> Result<Option<SiteId>, InvalidField> {
    text.map(|text| text.trim().parse::<SiteId>().map_err(|error| InvalidField::new("site", error))).transpose()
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
