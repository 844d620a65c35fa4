//! Accounts and tokens, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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
    pub title: Option<String>,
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
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ApiToken {
    pub id: String,
    pub name: String,
    pub site: String,
    pub roles: Vec<String>,
    pub created: String,
    pub expires: String,
    /// Only in the answer that creates the token.
    pub secret: Option<String>,
}
