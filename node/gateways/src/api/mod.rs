//! The HTTP API under `/api/v1`. Its OpenAPI description is generated from the routes.
//!
//! Most routes follow from an operation's definition in [`tessera_api`].
//!
//! Handlers translate and decide nothing. Patient identifiers travel in bodies, so they reach no proxy's log.

mod audit;
mod captures;
mod changes;
mod consultations;
mod context;
mod crosswalk;
pub mod csv;
mod description;
mod indicators;
mod launch;
mod media;
mod oidc;
mod operation;
mod paging;
mod reading_quality;
mod research;
mod session;

use std::sync::Arc;

use axum::Router;
use axum::http::{StatusCode, header};
use axum::routing::{any, get};
use tessera_services::Node;
use tessera_site::message;
use utoipa_axum::router::{OpenApiRouter, UtoipaMethodRouter};
use utoipa_axum::routes;

use crate::http::auth::{Authenticator, Gate, Permission};
use crate::http::problem::Problem;
use crate::oidc::Oidc;

const ROOT: &str = "/api/v1";

type Result<T> = std::result::Result<T, Problem>;

#[derive(Clone)]
pub struct Backend {
    pub node: Arc<Node>,
    pub authenticator: Arc<Authenticator>,
    pub oidc: Option<Arc<Oidc>>,
}

/// The routes that exist only over HTTP: sessions, and bodies that are not JSON. Each names its permission in
/// `x-permission`.
fn translating() -> Vec<UtoipaMethodRouter<Backend>> {
    vec![
        routes!(session::current),
        routes!(session::sign_in),
        routes!(changes::await_changes),
        routes!(oidc::begin_oidc),
        routes!(oidc::finish_oidc),
        routes!(launch::create_launch),
        routes!(launch::check_and_launch),
        routes!(launch::redeem_launch),
        routes!(session::sign_out),
        routes!(session::keep_alive),
        routes!(session::change_password),
        routes!(session::begin_totp),
        routes!(session::confirm_totp),
        routes!(session::enter_code),
        routes!(session::acknowledge_warning),
        routes!(crosswalk::preview_crosswalk),
        routes!(crosswalk::load_crosswalk),
        routes!(captures::preview_capture),
        routes!(captures::store_capture),
        routes!(media::export_media),
        routes!(media::film_sheets),
        routes!(media::media_key),
        routes!(audit::export_audit),
        routes!(audit::export_disclosures),
        routes!(indicators::export_recognition),
        routes!(indicators::export_quality),
        routes!(consultations::case_attachment),
        routes!(consultations::report_page),
        routes!(consultations::report_fhir),
        routes!(consultations::report_dicom),
        routes!(consultations::report_pdf),
        routes!(consultations::report_signature),
        routes!(consultations::export_settlement),
        routes!(research::export_manifest),
        routes!(reading_quality::export_statement),
        routes!(reading_quality::export_dispute),
    ]
}

/// The handlers, each behind `guard`, and their description.
fn build(
    guard: impl Fn(Permission, axum::routing::MethodRouter<Backend>) -> axum::routing::MethodRouter<Backend>,
) -> (Router<Backend>, utoipa::openapi::OpenApi) {
    let mut api = OpenApiRouter::with_openapi(description::base());
    let defined = tessera_services::operations().into_iter().filter_map(operation::route);
    for (schemas, mut paths, handler) in defined.chain(translating()) {
        let permission = description::complete(&mut paths);
        api = api.routes((schemas, paths, guard(permission, handler)));
    }
    api.split_for_parts()
}

/// The OpenAPI description, as in `docs/reference/openapi.json`.
pub fn description_json() -> serde_json::Result<String> {
    build(|_, handler| handler).1.to_pretty_json()
}

pub fn router(backend: Backend, gate: &Gate) -> anyhow::Result<Router> {
    let waiting =
        axum::middleware::from_fn_with_state(backend.node.site.base.store.clone(), crate::acknowledgement::await_copy);
    let (routes, description) =
        build(|permission, handler| gate.require(permission, handler.route_layer(waiting.clone())));
    let description = ([(header::CONTENT_TYPE, "application/json")], description.to_pretty_json()?);
    let routes = routes.route("/openapi.json", get(description)).with_state(backend);
    let wrong_method =
        async || Problem::new(StatusCode::METHOD_NOT_ALLOWED, "request.wrong_method", "this route has no such method");
    let unknown = async || {
        Problem::coded(
            StatusCode::NOT_FOUND,
            "request.unknown_route",
            message!("no such route; see {ROOT}/openapi.json"),
        )
    };
    Ok(Router::new()
        .nest(ROOT, routes.method_not_allowed_fallback(wrong_method))
        .route("/api/{*unknown}", any(unknown)))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    /// The console's types are generated from that file.
    #[test]
    fn the_api_reference_is_current() {
        let generated = super::description_json().expect("JSON") + "\n";
        let path = Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it"))
            .join("../../docs/reference/openapi.json");
        if std::env::var("TESSERA_GOLDEN").as_deref() == Ok("write") {
            std::fs::write(&path, &generated).expect("a writable checkout");
        }
        let is_current = std::fs::read_to_string(&path).is_ok_and(|stored| stored == generated);
        assert!(is_current, "{} is out of date; run this test with TESSERA_GOLDEN=write", path.display());
    }
}
