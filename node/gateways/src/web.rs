//! Starts the HTTP listener, with the routes of all web gateways.

use std::sync::Arc;

use anyhow::Context;
use axum::middleware::{from_fn_with_state, map_request_with_state};
use tessera_base::{accounts_marker, tls};
use tessera_services::Node;

use crate::http::auth::{Authenticator, Gate};
use crate::http::proxy::{Proxies, resolve_client};
use crate::http::{Limits, router, serve_within};
use crate::monitoring::{Endpoints, count_request};
use crate::oidc::Oidc;
use crate::{api, cds};

/// Serves the console, the API, CDS Hooks, DICOMweb and the viewer, if the configuration says so.
pub async fn start(node: &Arc<Node>, monitoring: &Endpoints) -> anyhow::Result<()> {
    let config = &node.config.http;
    let Some(listen) = config.listen else { return Ok(()) };
    let tls = tls::acceptor(config, node.home.root())?;
    let oidc = node.config.oidc.as_ref().map(|oidc| Oidc::open(oidc, &node.config.site, node.home.root()));
    let oidc = oidc.transpose()?.map(Arc::new);
    let listener = tokio::net::TcpListener::bind(listen).await.with_context(|| format!("[http] listen {listen}"))?;
    let authenticator = Arc::new(Authenticator::new(node.site.clone(), &node.config, &node.home));
    match (authenticator.has_accounts() || oidc.is_some(), config.is_exposed() || node.config.is_level_3()) {
        _ if authenticator.has_lost_accounts() => tracing::warn!("{}", accounts_marker::ACCOUNTS_LOST),
        (true, _) => {}
        (false, true) => {
            tracing::warn!("HTTP refuses all requests for data until `tessera user add` creates an account")
        }
        (false, false) => tracing::info!("HTTP asks for no credentials until `tessera user add` creates an account"),
    }
    let gate = Gate::new(node.access.clone(), Some(authenticator.clone()));
    let metrics = monitoring.metrics_route(Some(authenticator.clone()));
    let api = api::router(api::Backend { node: node.clone(), authenticator, oidc }, &gate)?;
    let api = api.merge(cds::router(node, &gate)?).merge(crate::fhir::router(node, &gate)).merge(metrics);
    let api = api.merge(crate::soap::router(node, &gate));
    let counting = from_fn_with_state(monitoring.traffic.clone(), count_request);
    let viewer = config.viewer.clone().or_else(crate::web_files::viewer);
    let routes = router(&gate, api, viewer).layer(counting).merge(monitoring.health_routes());
    let trusted = node.config.trust.iter().flat_map(|it| &it.proxies).map(|it| it.to_canonical()).collect();
    let routes = routes.layer(map_request_with_state(Proxies { trusted, is_tls: tls.is_some() }, resolve_client));
    tokio::spawn(serve_within(node.http_capacity.clone(), listener, routes, Limits::default(), tls));
    Ok(())
}
