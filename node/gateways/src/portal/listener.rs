//! The portal's listener: its path prefix, limits, security headers and error bodies.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use tessera_base::config::PortalConfig;
use tessera_base::tls;
use tessera_services::Node;
use tessera_site::features::film::FilmError;
use tokio_rustls::TlsAcceptor;

use super::routes::{self, Client};
use super::workload::Workload;
use super::{Portal, PortalError, archive, page, viewer};
use crate::http::proxy::client_address;
use crate::http::{ClientAddress, Limits, PublicImages, Viewer, serve};

/// One address, and so a proxy, can use half of them.
const CONNECTIONS_MAX: usize = 512;
const RETRY_SECONDS: u32 = 3;
/// Set on every response that lacks them.
const HEADERS: [(&str, &str); 8] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob: data:; connect-src 'self'; \
         media-src 'self'; font-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("cache-control", "no-store"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    ("x-robots-tag", "noindex"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
];

/// `None` if HTTPS is not configured.
pub fn acceptor(config: &PortalConfig, directory: &Path) -> anyhow::Result<Option<TlsAcceptor>> {
    let files = config.tls_certificate.as_ref().zip(config.tls_key.as_ref());
    files.map(|(chain, key)| tls::acceptor_of("portal", &directory.join(chain), &directory.join(key))).transpose()
}

/// Serves the portal, if the configuration says so.
pub async fn start(node: &Node) -> anyhow::Result<()> {
    let Some(config) = node.config.portal.clone() else { return Ok(()) };
    let (listen, url, tls) = (config.listen, config.url()?, acceptor(&config, node.home.root())?);
    let listener = tokio::net::TcpListener::bind(listen).await.with_context(|| format!("[portal] listen {listen}"))?;
    tracing::info!(%listen, %url, "the patient portal is listening");
    let workload = Arc::new(Workload::new(node.films.clone()));
    let limits = workload.clone();
    let service = node.site.portal(&node.films.service, Arc::new(move |link| limits.admit_costly(link).is_ok()))?;
    let (ledger, access) = (node.site.base.ledger.clone(), node.access.clone());
    let images = PublicImages::new(access.clone(), Workload::image_streams());
    let folder = node.config.http.viewer.clone().or_else(crate::web_files::viewer);
    let viewer = Viewer::for_portal(folder.as_deref(), url.path());
    let routes = router(Arc::new(Portal {
        config,
        url,
        service,
        ledger,
        access,
        images,
        viewer,
        media: node.media.clone(),
        workload,
    }));
    let routes = routes.layer(from_fn_with_state(node.site.base.store.clone(), crate::acknowledgement::await_copy));
    tokio::spawn(serve(listener, routes, Limits { connections_max: CONNECTIONS_MAX, ..Limits::default() }, tls));
    Ok(())
}

fn router(portal: Arc<Portal>) -> Router {
    let routes = routes::router(&portal).merge(archive::router(&portal)).merge(viewer::router(&portal));
    let routes = routes.merge(super::verify::router()).with_state(portal.clone()).merge(page::routes());
    let routes = match portal.url.path() {
        "/" => routes,
        prefix => {
            let redirect = Redirect::to(prefix);
            Router::new().nest(prefix, routes).route(prefix.trim_end_matches('/'), get(async move || redirect))
        }
    };
    routes.fallback(async || PortalError::Film(FilmError::NotFound)).layer(from_fn_with_state(portal, guard))
}

async fn guard(
    State(portal): State<Arc<Portal>>,
    Extension(ClientAddress(peer)): Extension<ClientAddress>,
    mut request: Request,
    next: Next,
) -> Response {
    let client = client_address(peer, request.headers(), &portal.config.trusted_proxies);
    request.extensions_mut().insert(Client(client));
    let is_paced = request.uri().path().split('/').any(|part| matches!(part, "series" | "viewer"));
    let mut response = match portal.workload.admit(client, is_paced).await {
        Err(error) => error.into_response(),
        Ok(()) if request.method().is_safe() => next.run(request).await,
        // A client that disconnects must not stop a change before its audit record.
        Ok(()) => tokio::spawn(next.run(request)).await.map_err(PortalError::internal).into_response(),
    };
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

impl IntoResponse for PortalError {
    fn into_response(self) -> Response {
        let (status, code) = match &self {
            Self::Film(FilmError::Invalid { .. }) => (StatusCode::BAD_REQUEST, "invalid"),
            Self::Film(FilmError::NoSession) => (StatusCode::UNAUTHORIZED, "no_session"),
            Self::Film(FilmError::WrongCode { .. }) => (StatusCode::FORBIDDEN, "wrong_code"),
            Self::Film(FilmError::Forbidden) => (StatusCode::FORBIDDEN, "forbidden"),
            Self::Film(FilmError::NotFound | FilmError::Suspended) => (StatusCode::NOT_FOUND, "not_found"),
            Self::Film(FilmError::TooMany) => (StatusCode::CONFLICT, "too_many"),
            Self::Film(FilmError::CodeRequired) => (StatusCode::FORBIDDEN, "code_required"),
            Self::Film(FilmError::TextFailed) => (StatusCode::BAD_GATEWAY, "text_failed"),
            Self::Unrenderable => (StatusCode::UNPROCESSABLE_ENTITY, "unrenderable"),
            Self::Film(FilmError::Locked) => (StatusCode::LOCKED, "locked"),
            Self::Busy | Self::Film(FilmError::Busy) => (StatusCode::TOO_MANY_REQUESTS, "busy"),
            Self::Film(FilmError::Unconfirmed) => (StatusCode::SERVICE_UNAVAILABLE, "unconfirmed"),
            Self::Preparing => (StatusCode::SERVICE_UNAVAILABLE, "preparing"),
            _ => (StatusCode::SERVICE_UNAVAILABLE, "unavailable"),
        };
        let mut body = json!({"code": code, "message": self.to_string()});
        if let Self::Film(FilmError::WrongCode { attempts_left }) = self {
            body["attempts_left"] = attempts_left.into();
        } else if let Self::Film(FilmError::Suspended) = self {
            body["reason"] = "suspended".into();
        } else if let Self::Film(FilmError::Invalid { field: "phone", .. }) = self {
            body["reason"] = "phone_format".into();
        } else if code == "unavailable" {
            tracing::warn!(cause = %self, "a portal request failed");
            body["message"] = "the hospital's system cannot answer now; retry later, or ask its desk".into();
        }
        let mut response = (status, Json(body)).into_response();
        if matches!(status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
            response.headers_mut().insert(header::RETRY_AFTER, RETRY_SECONDS.into());
        }
        response
    }
}
