//! Reads a request's session cookie or bearer token, and writes the cookies.

use std::sync::Arc;

use axum::http::{HeaderMap, Method, header};
use tessera_base::accounts_marker;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_site::Site;
use tessera_site::features::accounts::{Activity, Principal, SessionKey, SignedIn};
use tessera_site::features::launch::{Launch, Launched};

use super::{AuthError, launch_of};
use crate::http::header_values::cookies;
use crate::oidc;

const CSRF_HEADER: &str = "x-csrf-token";
/// Marks a page's own polling, which must not keep an unattended session open.
const BACKGROUND_HEADER: &str = "tessera-background";

/// Who sent a request.
#[derive(Clone)]
pub struct Identity {
    pub principal: Principal,
    /// `None` for a token.
    pub session: Option<SignedIn>,
    /// Set if the session is confined to one patient.
    pub launch: Option<Arc<Launch>>,
}

pub struct Authenticator {
    pub(super) site: Arc<Site>,
    /// Browsers share cookies between ports, so nodes on one host need different names.
    cookie_name: String,
    /// Other machines can reach the node and nothing else guards it.
    is_exposed: bool,
    has_provider: bool,
    /// The node had accounts before this start, whatever its database holds now.
    had_accounts: bool,
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

pub fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = text(headers, header::AUTHORIZATION.as_str())?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

fn cookie_value(headers: &HeaderMap, wanted: &str) -> Option<String> {
    cookies(headers).into_iter().find(|(name, _)| name == wanted).map(|(_, value)| value)
}

fn cookie_attributes(request: &HeaderMap) -> String {
    let secure = if text(request, "x-forwarded-proto") == Some("https") { "; Secure" } else { "" };
    format!("HttpOnly; SameSite=Lax{secure}")
}

impl Authenticator {
    pub fn new(site: Arc<Site>, config: &Config, home: &Home) -> Self {
        let cookie_name = format!("tessera_{}", hex::encode(&site.base.ledger.node().hash().as_bytes()[..4]));
        let (is_exposed, has_provider) = (config.http.is_exposed(), config.oidc.is_some());
        Self { site, cookie_name, is_exposed, has_provider, had_accounts: accounts_marker::exists(home) }
    }

    pub fn has_accounts(&self) -> bool {
        self.site.users.accounts.exist()
    }

    pub fn has_lost_accounts(&self) -> bool {
        self.had_accounts && !self.has_accounts()
    }

    pub fn requires_credentials(&self) -> bool {
        self.has_accounts()
            || self.had_accounts
            || self.has_provider
            || self.is_exposed
            || self.site.users.accounts.is_level_3()
    }

    fn session_key(&self, headers: &HeaderMap) -> Option<SessionKey> {
        cookie_value(headers, &self.cookie_name).map(SessionKey)
    }

    /// The request's session, if it has a valid one. Asking does not count as activity.
    pub fn session(&self, headers: &HeaderMap) -> Option<SignedIn> {
        self.site.users.sign_in.resume(self.session_key(headers)?, Activity::Background).ok()
    }

    /// Whether the request has a session that has taken all its steps.
    pub fn has_full_session(&self, headers: &HeaderMap) -> bool {
        self.session(headers).is_some_and(|it| self.site.users.sign_in.next_step(&it).is_none())
    }

    /// Refuses a session that has a step of the level-3 profile left.
    pub(super) fn require_steps(&self, identity: &Identity) -> Result<(), AuthError> {
        let step = match &identity.launch {
            Some(launch) => launch.next_step(),
            None => identity.session.as_ref().and_then(|it| self.site.users.sign_in.next_step(it)),
        };
        step.map_or(Ok(()), |step| Err(step.refusal().into()))
    }

    fn launch_cookie_name(&self, id: &str) -> String {
        format!("{}_launch_{id}", self.cookie_name)
    }

    fn launch_key(&self, id: &str, headers: &HeaderMap) -> SessionKey {
        SessionKey(cookie_value(headers, &self.launch_cookie_name(id)).unwrap_or_default())
    }

    /// Like [`Self::session`], for one of the browser's launches.
    pub fn launched(&self, id: &str, headers: &HeaderMap) -> Option<Launched> {
        self.site.launches.resume(id, self.launch_key(id, headers), Activity::Background).ok()
    }

    /// The `Set-Cookie` values that store a new launch's key and delete those of ended ones, which would pile up.
    pub fn launch_cookies(&self, new: &Launched, request: &HeaderMap) -> Vec<String> {
        let (prefix, attributes) = (self.launch_cookie_name(""), cookie_attributes(request));
        let mut lines = Vec::new();
        for (name, key) in cookies(request) {
            let Some(id) = name.strip_prefix(&prefix) else { continue };
            if self.site.launches.resume(id, SessionKey(key), Activity::Background).is_err() {
                lines.push(format!("{name}=; Path=/; {attributes}; Max-Age=0"));
            }
        }
        lines.push(format!("{prefix}{}={}; Path=/; {attributes}", new.launch.id, new.session.key.0));
        lines
    }

    /// Only the holder of a token's secret learns that it has expired.
    fn token_refusal(&self, secret: &str, error: tessera_site::SiteError) -> AuthError {
        match self.site.users.tokens.expired(secret) {
            Ok(Some(it)) => {
                AuthError::TokenExpired(format!("{}, {}", it.name, tessera_base::time::rfc3339(it.expires.0)))
            }
            _ => error.into(),
        }
    }

    /// A session comes before a token, because a proxy in front of the node may add a bearer token of its own.
    /// A launch's page has that launch's session or none.
    pub(super) fn identify(&self, method: &Method, headers: &HeaderMap) -> Result<Identity, AuthError> {
        let launch_id = launch_of(headers);
        let key = launch_id.as_ref().map(|id| self.launch_key(id, headers)).or_else(|| self.session_key(headers));
        let key = match (key, bearer_token(headers)) {
            _ if self.has_lost_accounts() => return Err(AuthError::AccountsLost),
            (Some(key), _) => key,
            (None, Some(token)) => {
                return Ok(Identity {
                    principal: self
                        .site
                        .users
                        .tokens
                        .authenticate(token)
                        .map_err(|it| self.token_refusal(token, it))?,
                    session: None,
                    launch: None,
                });
            }
            (None, None) if self.has_accounts() || self.has_provider => return Err(AuthError::Required),
            (None, None) => return Err(AuthError::NoAccounts),
        };
        let is_forged = !method.is_safe() && !text(headers, CSRF_HEADER).is_some_and(|given| key.is_csrf_token(given));
        let is_background = is_forged || headers.contains_key(BACKGROUND_HEADER);
        let activity = if is_background { Activity::Background } else { Activity::User };
        let (session, launch) = match launch_id {
            Some(id) => self.site.launches.resume(&id, key, activity).map(|it| (it.session, Some(it.launch)))?,
            None => (self.site.users.sign_in.resume(key, activity)?, None),
        };
        if is_forged {
            return Err(AuthError::Csrf);
        }
        Ok(Identity { principal: session.account.principal.clone(), session: Some(session), launch })
    }

    /// Repeats the check of a request's token. It goes by the secret, since a new token may take a revoked one's name.
    pub(super) fn token_check(&self, headers: &HeaderMap) -> impl Fn() -> bool + Send + Sync + use<> {
        let (site, secret) = (self.site.clone(), bearer_token(headers).unwrap_or_default().to_owned());
        move || site.users.tokens.authenticate(&secret).is_ok()
    }

    /// The `Set-Cookie` value that stores a session key, or without one deletes it.
    pub fn cookie(&self, key: Option<&SessionKey>, request: &HeaderMap) -> String {
        let (value, expiry) = key.map_or(("", "; Max-Age=0"), |key| (key.0.as_str(), ""));
        format!("{}={value}; Path=/; {}{expiry}", self.cookie_name, cookie_attributes(request))
    }

    /// The secret that binds OpenID Connect sign-ins to this browser: 32 bytes in hexadecimal.
    pub fn login_secret(&self, headers: &HeaderMap) -> Option<String> {
        let is_well_formed = |secret: &String| hex::decode_to_slice(secret, &mut [0; 32]).is_ok();
        cookie_value(headers, &format!("{}_login", self.cookie_name)).filter(is_well_formed)
    }

    /// The `Set-Cookie` value that stores that secret.
    pub fn login_cookie(&self, secret: &str, request: &HeaderMap) -> String {
        let (name, attributes) = (&self.cookie_name, cookie_attributes(request));
        format!("{name}_login={secret}; Path={}; {attributes}; Max-Age={}", crate::paths::OIDC_START, oidc::LIFETIME_S)
    }
}
