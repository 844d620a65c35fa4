//! Requests to the provider. Its metadata and keys are read for each one, so rotated keys apply at once.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use data_encoding::BASE64;
use hyper::header;
use openidconnect::core::{
    CoreAuthPrompt, CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreJwsSigningAlgorithm,
    CoreProviderMetadata,
};
use openidconnect::url::Url;
use openidconnect::{
    AccessToken, AuthType, ClientId, ClientSecret, CsrfToken, DiscoveryError, EndpointMaybeSet, EndpointNotSet,
    EndpointSet, HttpRequest, HttpResponse, IssuerUrl, RedirectUrl, Scope,
};
use serde_json::Value;
use tessera_base::config::{OidcConfig, is_protected};
use tessera_base::say;
use tessera_consensus::UnixMillis;

use super::client::ProviderClient;
use super::id_token::Verifier;
use super::{Login, OidcError};

/// The oldest session that the provider may reuse. Any limit also obliges it to state the time of authentication.
const MAX_AGE: Duration = Duration::from_secs(12 * 3_600);

type Client =
    CoreClient<EndpointSet, EndpointNotSet, EndpointNotSet, EndpointNotSet, EndpointMaybeSet, EndpointMaybeSet>;

pub struct Provider {
    issuer: IssuerUrl,
    client_id: ClientId,
    secret: Option<ClientSecret>,
    pub redirect: RedirectUrl,
    http: ProviderClient,
}

/// The content of an ID token whose signature, issuer, audience, expiry and nonce are right.
pub struct Verified {
    pub subject: String,
    pub auth_time: Option<UnixMillis>,
    pub claims: Value,
    pub tokens: Tokens,
}

/// What the provider can be asked with. They stay in memory.
pub struct Tokens {
    client: Box<Client>,
    access: AccessToken,
    access_ends: Option<Instant>,
    pub refresh: Option<String>,
}

impl Tokens {
    /// Takes the token endpoint's answer. A refresh token stays unless the provider rotates it.
    pub fn update(&mut self, answer: &Value, asked_at: Instant) {
        let lifetime = &answer["expires_in"];
        let seconds = lifetime.as_u64().or_else(|| lifetime.as_str()?.parse().ok());
        self.access = AccessToken::new(answer["access_token"].as_str().unwrap_or_default().to_owned());
        // Providers round the time of issue down.
        self.access_ends = seconds.and_then(|it| asked_at.checked_add(Duration::from_secs(it.saturating_sub(1))));
        let rotated = answer["refresh_token"].as_str().filter(|it| !it.is_empty());
        self.refresh = rotated.map(str::to_owned).or(self.refresh.take());
    }

    pub fn has_access_expired(&self) -> bool {
        self.access_ends.is_some_and(|it| it <= Instant::now())
    }
}

fn invalid(error: impl Into<anyhow::Error>) -> OidcError {
    OidcError::InvalidResponse(say::whole(&error.into()))
}

fn require(holds: bool, otherwise: &str) -> Result<(), OidcError> {
    if holds { Ok(()) } else { Err(OidcError::InvalidResponse(otherwise.to_owned())) }
}

fn read_secret(path: &Path) -> anyhow::Result<ClientSecret> {
    let text = std::fs::read_to_string(path)?;
    let secret = text.trim_start_matches('\u{feff}').trim();
    ensure!(secret.lines().count() == 1, "the file must hold the secret on one line");
    Ok(ClientSecret::new(secret.to_owned()))
}

impl Provider {
    pub fn open(config: &OidcConfig, directory: &Path) -> anyhow::Result<Self> {
        let secret = config.client_secret_file.as_ref().map(|file| {
            let path = directory.join(file);
            read_secret(&path).with_context(|| format!("[oidc] client_secret_file {}", path.display()))
        });
        Ok(Self {
            issuer: IssuerUrl::new(config.issuer.clone())?,
            client_id: ClientId::new(config.client_id.clone()),
            secret: secret.transpose()?,
            redirect: RedirectUrl::new(config.redirect_url.clone())?,
            http: ProviderClient::new(directory, config.ca_file.as_deref())?,
        })
    }

    /// Also returns the algorithms with which the provider signs ID tokens.
    async fn discover(&self) -> Result<(Client, Vec<CoreJwsSigningAlgorithm>), OidcError> {
        let metadata = match CoreProviderMetadata::discover_async(self.issuer.clone(), &self.http).await {
            Ok(metadata) => metadata,
            Err(DiscoveryError::Request(error)) => return Err(error),
            Err(error) => return Err(invalid(anyhow::Error::new(error).context("discovery failed"))),
        };
        require(is_protected(metadata.authorization_endpoint().url()), "its authorization endpoint is not https")?;
        let methods = metadata.token_endpoint_auth_methods_supported();
        let takes_basic = methods.is_none_or(|methods| methods.contains(&CoreClientAuthMethod::ClientSecretBasic));
        let algorithms = metadata.id_token_signing_alg_values_supported().clone();
        let client = CoreClient::from_provider_metadata(metadata, self.client_id.clone(), self.secret.clone())
            .set_redirect_uri(self.redirect.clone())
            .set_auth_type(if takes_basic { AuthType::BasicAuth } else { AuthType::RequestBody });
        Ok((client, algorithms))
    }

    /// The provider's sign-in page for this login, and the state that the callback will carry.
    pub async fn authorization_url(&self, login: &Login, scopes: &[String]) -> Result<(Url, String), OidcError> {
        let (client, nonce) = (self.discover().await?.0, login.nonce.clone());
        let request = client
            .authorize_url(CoreAuthenticationFlow::AuthorizationCode, CsrfToken::new_random, move || nonce)
            .add_scopes(scopes.iter().filter(|scope| *scope != "openid").cloned().map(Scope::new))
            .set_pkce_challenge(login.challenge.clone())
            .set_max_age(MAX_AGE);
        let (url, state, _) = if login.prompts { request.add_prompt(CoreAuthPrompt::Login) } else { request }.url();
        Ok((url, state.into_secret()))
    }

    /// RFC 6749 section 4.1.3. The library's own request fails on a malformed field or claim that is never used.
    fn token_request(&self, client: &Client, grant: &[(&str, &str)]) -> anyhow::Result<HttpRequest> {
        let mut request = hyper::Request::post(client.token_uri().context("it has no token endpoint")?.url().as_str())
            .header(header::ACCEPT, "application/json")
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut fields = grant.to_vec();
        let (id, secret) = (self.client_id.as_str(), self.secret.as_ref().map(|it| it.secret().as_str()));
        if let (AuthType::BasicAuth, Some(secret)) = (client.auth_type(), secret) {
            let pair = [id, secret].map(|it| form_urlencoded::byte_serialize(it.as_bytes()).collect::<String>());
            request =
                request.header(header::AUTHORIZATION, format!("Basic {}", BASE64.encode(pair.join(":").as_bytes())));
        } else {
            fields.push(("client_id", id));
            fields.extend(secret.map(|secret| ("client_secret", secret)));
        }
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        Ok(request.body(form.into_bytes())?)
    }

    pub async fn redeem(&self, login: &Login, code: String) -> Result<Verified, OidcError> {
        let (client, algorithms) = self.discover().await?;
        let grant = [
            ("grant_type", "authorization_code"),
            ("code", code.as_str()),
            ("code_verifier", login.verifier.secret().as_str()),
            ("redirect_uri", self.redirect.as_str()),
        ];
        let (request, asked_at) = (self.token_request(&client, &grant).map_err(invalid)?, Instant::now());
        let response = self.http.send(request).await?;
        let tokens: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        let [token, error, cause] =
            ["id_token", "error", "error_description"].map(|name| tokens[name].as_str().unwrap_or_default());
        let failure = format!("the token request gave no ID token: {} {error} {cause}", response.status());
        require(response.status().is_success() && !token.is_empty(), &failure)?;
        let verifier = Verifier { rules: client.id_token_verifier(), algorithms, secret: self.secret.clone() };
        let (claims, payload) = verifier.verify(token, &login.nonce).map_err(invalid)?;
        require(!claims.subject().is_empty(), "the ID token has no subject")?;
        require(claims.authorized_party().is_none_or(|it| *it == self.client_id), "the ID token is another client's")?;
        let mut kept = Tokens {
            client: Box::new(client.clone()),
            access: AccessToken::new(String::new()),
            access_ends: None,
            refresh: None,
        };
        kept.update(&tokens, asked_at);
        Ok(Verified {
            subject: claims.subject().as_str().to_owned(),
            auth_time: claims.auth_time().map(|time| UnixMillis(time.timestamp_millis().try_into().unwrap_or(0))),
            claims: payload,
            tokens: kept,
        })
    }

    /// RFC 6749 section 6.
    pub async fn refresh(&self, tokens: &Tokens, token: &str) -> Result<HttpResponse, OidcError> {
        let grant = [("grant_type", "refresh_token"), ("refresh_token", token)];
        self.http.send(self.token_request(&tokens.client, &grant).map_err(invalid)?).await
    }

    /// The userinfo endpoint's claims, or null if the provider has no such endpoint.
    pub async fn user_info(&self, verified: &Verified) -> Result<Value, OidcError> {
        let Some(url) = verified.tokens.client.user_info_url() else { return Ok(Value::Null) };
        // The library's own request panics on an access token that is no valid header value.
        let request = hyper::Request::get(url.as_str())
            .header(header::ACCEPT, "application/json")
            .header(header::AUTHORIZATION, format!("Bearer {}", verified.tokens.access.secret()));
        let response = self.http.send(request.body(Vec::new()).map_err(invalid)?).await?;
        let failure = format!("userinfo has status {}", response.status());
        if matches!(response.status().as_u16(), 400 | 401 | 403) {
            return Err(OidcError::Denied(failure));
        }
        require(response.status().is_success(), &failure)?;
        let claims: Value = serde_json::from_slice(response.body()).context("userinfo is not JSON").map_err(invalid)?;
        require(claims["sub"] == verified.subject, "userinfo is about another subject")?;
        Ok(claims)
    }
}
