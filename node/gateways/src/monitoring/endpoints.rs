//! Serves `/healthz`, `/readyz` and `/metrics`, on the node's HTTP address and on `[monitoring] listen`.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use axum::Router;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tessera_base::config::Config;
use tessera_base::exposition;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_services::Node;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use super::{Traffic, health, metrics};
use crate::http::auth::{Authenticator, bearer_token};
use crate::http::{Limits, serve};

const TOKEN_CHARS_MIN: usize = 16;
const CONNECTIONS_MAX: usize = 64;
const WRONG_TOKEN: &str = "send the token from [monitoring] token_file as `Authorization: Bearer TOKEN`\n";
const NO_TOKEN: &str = "this node requires sign-in, so its metrics are closed here: set token_file or listen under \
                        [monitoring] in its configuration\n";

#[derive(Clone)]
pub struct Endpoints {
    node: Arc<Node>,
    pub traffic: Arc<Traffic>,
    stop: CancellationToken,
    /// Hashes compare in constant time.
    token: Option<blake3::Hash>,
    started_ms: u64,
    /// One scrape at a time reads the databases.
    scraping: Arc<Mutex<()>>,
}

pub(super) fn read_token(config: &Config, directory: &Path) -> anyhow::Result<Option<blake3::Hash>> {
    let Some(file) = config.monitoring.as_ref().and_then(|it| it.token_file.as_ref()) else { return Ok(None) };
    let path = directory.join(file);
    let key = format!("[monitoring] token_file {}", path.display());
    let text = Zeroizing::new(std::fs::read_to_string(&path).context(key.clone())?);
    let token = text.trim_start_matches('\u{feff}').trim();
    ensure!(
        token.len() >= TOKEN_CHARS_MIN && token.bytes().all(|byte| byte.is_ascii_graphic()),
        "{key}: the token must be at least {TOKEN_CHARS_MIN} ASCII characters without blanks; create one with \
         `openssl rand -hex 32`"
    );
    Ok(Some(blake3::hash(token.as_bytes())))
}

impl Endpoints {
    /// Listens on `[monitoring] listen`, if that is set.
    pub async fn start(node: &Arc<Node>, stop: CancellationToken) -> anyhow::Result<Self> {
        let token = read_token(&node.config, node.home.root())?;
        let this = Self {
            node: node.clone(),
            traffic: Arc::default(),
            stop,
            token,
            started_ms: now_ms(),
            scraping: Arc::default(),
        };
        if let Some(listen) = node.config.monitoring.as_ref().and_then(|it| it.listen) {
            let listener = tokio::net::TcpListener::bind(listen).await;
            let listener = listener.with_context(|| format!("cannot bind [monitoring] listen {listen}"))?;
            let limits = Limits { connections_max: CONNECTIONS_MAX, ..Limits::default() };
            tokio::spawn(serve(listener, this.health_routes().merge(this.metrics_route(None)), limits, None));
        }
        Ok(this)
    }

    /// These need neither credentials nor a known host name: a load balancer has neither, and they show no data.
    pub fn health_routes(&self) -> Router {
        let live = async || ([(header::CACHE_CONTROL, "no-store")], "ok\n");
        Router::new().route("/healthz", get(live)).route("/readyz", get(ready)).with_state(self.clone())
    }

    /// Without a token, the route is closed whenever `sign_in` requires credentials.
    pub fn metrics_route(&self, sign_in: Option<Arc<Authenticator>>) -> Router {
        let scrape = move |State(this): State<Self>, headers: HeaderMap| {
            let is_closed = sign_in.as_ref().is_some_and(|it| it.requires_credentials());
            this.scrape(bearer_token(&headers).map(|token| blake3::hash(token.as_bytes())), is_closed)
        };
        Router::new().route("/metrics", get(scrape)).with_state(self.clone())
    }

    async fn scrape(self, given: Option<blake3::Hash>, is_closed: bool) -> Response {
        let refusal = match self.token {
            Some(token) => (given != Some(token)).then_some(WRONG_TOKEN),
            None => is_closed.then_some(NO_TOKEN),
        };
        if let Some(why) = refusal {
            return (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Bearer")], why).into_response();
        }
        let turn = self.scraping.clone().lock_owned().await;
        let collected = spawn_blocking(move || {
            let _turn = turn;
            metrics::collect(&self.node, &self.traffic, self.started_ms, self.stop.is_cancelled())
        });
        match collected.await.unwrap_or_else(|panic| Err(panic.into())) {
            Ok(text) => ([(header::CONTENT_TYPE, exposition::MEDIA_TYPE)], text).into_response(),
            Err(error) => {
                tracing::error!(error = format!("{error:#}"), "failed to collect the metrics");
                (StatusCode::INTERNAL_SERVER_ERROR, "cannot collect the metrics; see the node's log\n").into_response()
            }
        }
    }
}

async fn ready(State(endpoints): State<Endpoints>, RawQuery(query): RawQuery) -> Response {
    let needs_federation = match query.unwrap_or_default().split('&').find_map(|pair| pair.strip_prefix("scope=")) {
        None | Some("local") => false,
        Some("federation") => true,
        Some(_) => return (StatusCode::BAD_REQUEST, "scope must be local or federation\n").into_response(),
    };
    let checks = health::checks(&endpoints.node.member, endpoints.stop.is_cancelled());
    let checks = || checks.iter().filter(|check| needs_federation || !check.is_federated);
    let (status, mut text) = match checks().all(|check| check.passes) {
        true => (StatusCode::OK, "ready\n".to_owned()),
        false => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n".to_owned()),
    };
    text.extend(checks().map(|check| format!("{}: {}\n", check.name, if check.passes { "ok" } else { "failed" })));
    (status, [(header::CACHE_CONTROL, "no-store")], text).into_response()
}
