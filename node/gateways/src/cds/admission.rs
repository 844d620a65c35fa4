//! Admits a HIS by its API token or its signed JWT. A browser's session never counts here.

use std::sync::Arc;
use std::time::Instant;

use anyhow::Context;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use tessera_api::progress::Reporter;
use tessera_base::config::{CdsClientConfig, CdsConfig};
use tessera_base::internal::spawn_blocking;
use tessera_policy::Role;
use tessera_services::Node;
use tessera_services::operations::Operations;
use tessera_site::{Caller, Site};

use super::jwt::{Issuer, JwtError, Moment, Verifier};
use super::{Gateway, Result, jwks};
use crate::http::auth::{AuthError, Gate, Permission, bearer_token};
use crate::http::problem::Problem;

/// An admitted program.
pub struct Client {
    pub caller: Caller,
    pub operations: Arc<Operations>,
}

pub struct Admission {
    gate: Gate,
    site: Arc<Site>,
    /// `None` if no client is configured.
    verifier: Option<Verifier>,
    origin: String,
    started: Instant,
}

fn issuer(node: &Node, client: &CdsClientConfig) -> anyhow::Result<Issuer> {
    let file = node.home.root().join(&client.jwks_file);
    let read = move || {
        let keys = std::fs::read_to_string(&file).map_err(anyhow::Error::from).and_then(|text| jwks::parse(&text));
        keys.with_context(|| format!("[[cds.client]] jwks_file {}", file.display()))
    };
    let site = client.site.as_ref().unwrap_or(&node.config.default_site().id).clone();
    let caller = Caller { site, user: client.user_name(), role: Role::Service, title: None, is_confined: true };
    let hash = blake3::hash(client.issuer.as_bytes()).to_string();
    let latest = node.home.root().join(format!("cds-{hash:.16}.latest"));
    let issuer = Issuer::new(client.issuer.clone(), read()?, caller).recorded_in(latest);
    let keys = issuer.keys.clone();
    node.trust.also_reload(move || read().map(|new| *tessera_base::locked(&keys) = new));
    Ok(issuer)
}

impl From<JwtError> for Problem {
    fn from(error: JwtError) -> Self {
        match error {
            JwtError::TooMany => Self::new(StatusCode::TOO_MANY_REQUESTS, "cds.too_many_jwts", error.to_string()),
            _ => Self::new(StatusCode::UNAUTHORIZED, "cds.invalid_jwt", error.to_string()),
        }
    }
}

impl Admission {
    pub fn open(node: &Node, config: &CdsConfig, gate: Gate) -> anyhow::Result<Self> {
        let issuers = config.client.iter().map(|client| issuer(node, client)).collect::<anyhow::Result<Vec<_>>>()?;
        Ok(Self {
            gate,
            site: node.site.clone(),
            verifier: (!issuers.is_empty()).then(|| Verifier::new(issuers)),
            origin: config.origin().unwrap_or_default().to_owned(),
            started: Instant::now(),
        })
    }

    /// `None` for anybody on a node that asks for no credentials.
    fn caller(&self, request: &Parts) -> Result<Option<Caller>> {
        // API tokens have no dots.
        let jwt = bearer_token(&request.headers).filter(|token| token.contains('.'));
        let mut credentials = HeaderMap::new();
        if let (None, Some(token)) = (jwt, request.headers.get(header::AUTHORIZATION)) {
            credentials.insert(header::AUTHORIZATION, token.clone());
        }
        // The gate goes first even for a JWT: a node that has lost its accounts, for example, refuses everybody.
        let admitted = self.gate.check(Permission::OrderChecks, &request.method, &credentials);
        // A hook's refusal is recorded with the patient in its body.
        let is_hook = !request.method.is_safe() && !request.uri.path().ends_with("/feedback");
        if matches!(admitted, Err(AuthError::Forbidden)) && !is_hook {
            self.gate.record_forbidden(&request.method, &request.uri, &credentials, &serde_json::Value::Null);
        }
        match (admitted, jwt, &self.verifier) {
            (Ok(_) | Err(AuthError::Required), Some(jwt), Some(verifier)) => {
                let audience = format!("{}{}", self.origin, request.uri.path());
                Ok(Some(verifier.verify(jwt, &audience, self.moment())?))
            }
            (Err(AuthError::Required), Some(_), None) => Err(JwtError::UnknownIssuer.into()),
            (Err(AuthError::Required), None, _) => {
                let message = "send an API token or a client JWT in the header `Authorization: Bearer TOKEN`";
                Err(Problem::new(StatusCode::UNAUTHORIZED, "auth.required", message))
            }
            (admitted, ..) => Ok(admitted?.map(|(_, caller)| caller)),
        }
    }

    /// The program behind a request, if its token is valid but lacks the permission.
    pub fn forbidden(&self, headers: &HeaderMap) -> Option<Caller> {
        let program = self.site.users.tokens.authenticate(bearer_token(headers)?).ok()?;
        let view = self.site.base.catalogue.view();
        let is_algorithm =
            tessera_site::catalogue::algorithms::is_token(view, &program.site, &program.name).unwrap_or(true);
        (is_algorithm || Permission::OrderChecks.role_of(&program).is_none()).then(|| program.caller())
    }

    fn moment(&self) -> Moment {
        // Setting the wall clock back does not revive a JWT.
        let clock = &self.site.base.clock;
        let now_s = clock.wall().max(clock.lower_bound()).0 / 1_000;
        let restored_s = self.site.base.store.restored().map_or(0, |it| it.at.0 / 1_000);
        Moment { now_s, started_s: now_s.saturating_sub(self.started.elapsed().as_secs()), restored_s }
    }
}

impl FromRequestParts<Arc<Gateway>> for Client {
    type Rejection = Problem;

    async fn from_request_parts(request: &mut Parts, gateway: &Arc<Gateway>) -> Result<Self> {
        let (node, caller) = (&gateway.node.operations, gateway.admission.caller(request)?);
        if gateway.admission.verifier.is_some() {
            let gateway = gateway.clone();
            _ = spawn_blocking(move || gateway.admission.verifier.iter().for_each(Verifier::sync)).await;
        }
        let claimed = request.headers.get("tessera-user").map(|name| String::from_utf8_lossy(name.as_bytes()));
        let anonymous = || node.for_user(claimed.unwrap_or_default().trim(), Reporter::silent());
        let operations = caller.map_or_else(anonymous, |caller| node.for_caller(&caller));
        Ok(Self { caller: operations.caller(), operations })
    }
}
