//! Accounts and tokens, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_base::roles::role_name;
use tessera_base::time::rfc3339;
use tessera_policy::Role;
use tessera_site::features::accounts::{Account, Token};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// The accounts and tokens of the caller's site.
    pub trait UserApi {
        /// List the accounts.
        #[socket("/user/list", anonymous)]
        #[http(Get "/users", Security, Paged)]
        blocking fn list_users() -> Vec<User>;

        /// Create an account.
        #[socket("/user/add", anonymous)]
        #[http(Post "/users", Security)]
        async fn add_user(body: NewUser) -> User;

        /// Change an account.
        #[socket("/user/change", anonymous)]
        #[http(Patch "/users/{name}", Security)]
        async fn change_user(name: String, body: UserChange) -> User;

        /// List the tokens.
        #[socket("/token/list", anonymous)]
        #[http(Get "/tokens", Security, Paged)]
        blocking fn list_tokens() -> Vec<ApiToken>;

        /// Create a token for a program. Only this answer has its secret.
        #[socket("/token/add", anonymous)]
        #[http(Post "/tokens", Security)]
        async fn create_token(body: NewApiToken) -> ApiToken;

        /// Revoke a token.
        #[socket("/token/revoke", anonymous)]
        #[http(Delete "/tokens/{id}", Security, NoContent)]
        async fn revoke_token(id: String) -> ApiToken;
    }
}

states! {
    Title from tessera_policy::Title { Trainee, Resident, Attending, AssociateChief, Chief }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewUser {
    /// Letters, digits and `. _ - @`. Case does not matter at sign-in.
    pub name: String,
    #[serde(default)]
    pub display_name: String,
    /// A site ID. Default: the caller's site.
    pub site: Option<String>,
    pub roles: Vec<String>,
    /// `trainee`, `resident`, `attending`, `associate-chief` or `chief`.
    pub title: Option<String>,
    pub password: String,
}

/// What is absent stays as it is.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct UserChange {
    pub display_name: Option<String>,
    pub roles: Option<Vec<String>>,
    /// A title, or `none`.
    pub title: Option<String>,
    pub disabled: Option<bool>,
    /// Also unlocks the account and ends its sessions.
    pub password: Option<String>,
    pub remove_totp: bool,
    pub unlock: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct User {
    pub name: String,
    pub display_name: String,
    pub site: String,
    pub roles: Vec<String>,
    pub title: Option<Title>,
    pub disabled: bool,
    /// After too many failed sign-ins.
    pub locked: bool,
    pub has_totp: bool,
    /// Signs in at the OpenID Connect provider, which sets the roles and the title at each sign-in.
    pub external: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewApiToken {
    pub name: String,
    /// A site ID. Default: the caller's site.
    pub site: Option<String>,
    pub roles: Vec<String>,
    /// How long it is valid.
    pub days: u32,
    /// It may open any patient in the name of any doctor of its site.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub launch: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ApiToken {
    pub id: String,
    pub name: String,
    pub site: String,
    pub roles: Vec<String>,
    pub created: String,
    pub expires: String,
    /// It has the launch permission.
    #[serde(default)]
    pub launch: bool,
    /// Only in the answer that creates the token.
    pub secret: Option<String>,
}

pub fn role_names(roles: &BTreeSet<Role>) -> Vec<String> {
    roles.iter().map(|role| role_name(*role).to_owned()).collect()
}

impl From<Account> for User {
    fn from(Account { principal, display_name, is_disabled, is_locked, has_totp, is_external }: Account) -> Self {
        Self {
            roles: role_names(&principal.roles),
            site: principal.site.to_string(),
            title: principal.title.map(Into::into),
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
            launch: false,
            secret: None,
        }
    }
}
