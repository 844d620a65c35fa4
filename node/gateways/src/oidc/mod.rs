//! Signs users in at an OpenID Connect provider: the authorization code flow with PKCE.

mod claims;
mod client;
mod id_token;
#[cfg(test)]
mod mapping_tests;
mod pending;
mod provider;
mod revalidation;

use std::path::Path;
use std::sync::Mutex;

use openidconnect::url::Url;
use tessera_base::config::RoleMap;
use tessera_site::features::accounts::ExternalUser;

pub use pending::{LIFETIME_S, Login};
pub use revalidation::Standing;

use tessera_base::config::{OidcConfig, SiteConfig};
use tessera_base::locked;
use tessera_base::time::{clocks, monotonic};

use self::claims::Claims;
use self::pending::PendingLogins;
use self::provider::{Provider, Verified};

/// The causes are for the node's log. Browsers get only the code.
#[derive(Clone, Debug, thiserror::Error)]
pub enum OidcError {
    #[error("cannot reach the identity provider: {0}")]
    Unavailable(String),
    #[error("the identity provider refused the sign-in: {0}")]
    Denied(String),
    #[error("the identity provider's answer is not acceptable: {0}")]
    InvalidResponse(String),
    #[error("the sign-in has expired, was already completed, or began in another browser")]
    InvalidState,
}

impl OidcError {
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unavailable(_) => "oidc.unavailable",
            Self::Denied(_) => "oidc.denied",
            Self::InvalidResponse(_) => "oidc.invalid_response",
            Self::InvalidState => "oidc.invalid_state",
        }
    }
}

pub struct Oidc {
    config: OidcConfig,
    provider: Provider,
    roles: RoleMap,
    pending: Mutex<PendingLogins>,
}

impl Oidc {
    /// Reads the section's files. It does not contact the provider, so the node starts without it.
    pub fn open(config: &OidcConfig, sites: &[SiteConfig], directory: &Path) -> anyhow::Result<Self> {
        let (provider, roles) = (Provider::open(config, directory)?, RoleMap::parse(config, sites)?);
        Ok(Self { config: config.clone(), provider, roles, pending: Mutex::default() })
    }

    pub fn label(&self) -> Option<&str> {
        self.config.label.as_deref()
    }

    /// It is on the callback's host, which must get back the cookie that the start sets.
    pub fn start_url(&self) -> String {
        format!("{}{}", self.provider.redirect.url().origin().ascii_serialization(), crate::paths::OIDC_START)
    }

    /// Where to send the browser that holds the secret `browser`.
    pub async fn begin(&self, browser: &str, route: &str, reauthenticate: bool) -> Result<Url, OidcError> {
        let login = Login::new(route, reauthenticate || self.config.prompt_login);
        let (url, state) = self.provider.authorization_url(&login, &self.config.scopes).await?;
        locked(&self.pending).insert(browser, &state, login, monotonic());
        Ok(url)
    }

    /// Returns a login once, and only to the browser that began it.
    pub fn take(&self, browser: &str, state: &str) -> Result<Login, OidcError> {
        locked(&self.pending).take(browser, state, monotonic()).ok_or(OidcError::InvalidState)
    }

    /// Redeems the provider's code for the user's identity, and the means to check it again.
    pub async fn finish(&self, login: &Login, code: String) -> Result<(ExternalUser, Standing), OidcError> {
        let verified = self.provider.redeem(login, code).await?;
        let info = self.provider.user_info(&verified).await;
        let claims = self.claims(&verified, &info)?;
        let grant = self.roles.grant(|claim| claims.values(claim));
        if grant.is_none() {
            let found: Vec<_> = self.roles.claims().into_iter().map(|path| (path, claims.values(path))).collect();
            tracing::warn!(subject = ?verified.subject, claims = ?found, "[[oidc.mapping]] grants a user no role");
        }
        let ago_ms = verified.auth_time.map(|time| clocks().wall.since(time));
        // The authentication methods of RFC 8176. Only the ID token describes this sign-in.
        let has_second_factor = Claims::new(verified.claims.clone()).values("amr").iter().any(|it| it == "mfa");
        let user = ExternalUser {
            issuer: self.config.issuer.clone(),
            subject: verified.subject.clone(),
            name: claims.text(&self.config.user_name_claim),
            display_name: claims.text(&self.config.display_name_claim),
            grant,
            has_second_factor,
            authenticated_ago_ms: ago_ms.or(login.prompts.then_some(0)),
        };
        Ok((user, Standing::new(self, verified, info)))
    }

    /// The ID token's claims, and the userinfo endpoint's if the token lacks any.
    fn claims(&self, verified: &Verified, info: &Result<serde_json::Value, OidcError>) -> Result<Claims, OidcError> {
        let mut claims = Claims::new(verified.claims.clone());
        let has_required =
            claims.has(&self.config.user_name_claim) && self.roles.claims().iter().all(|path| claims.has(path));
        if !(has_required && claims.has(&self.config.display_name_claim)) {
            match info {
                Ok(more) => claims.fall_back_to(more.clone()),
                Err(error) if has_required => tracing::debug!(%error, "cannot read a user's display name"),
                Err(OidcError::Denied(cause)) => return Err(OidcError::InvalidResponse(cause.clone())),
                Err(error) => return Err(error.clone()),
            }
        }
        Ok(claims)
    }
}
