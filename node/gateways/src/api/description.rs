//! The parts of the OpenAPI description that all routes share.

use axum::http::StatusCode;
use serde_json::json;
use utoipa::OpenApi;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Paths, Ref, RefOr, ResponseBuilder};

use crate::http::auth::Permission;
use crate::http::problem::Problem;

const BEARER: &str = "token";

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Tessera API",
        version = "1",
        description = "One node's API. Programs send a bearer token. Browsers send the cookie from `POST /session`, and \
                       its `csrf_token` in the header `X-CSRF-Token`. `x-permission` names what each route requires."
    ),
    servers((url = "/api/v1")),
    // A page inlines its items, and released clients know this one by name.
    components(schemas(Problem, tessera_api::merges::PatientMerge))
)]
struct Base;

pub fn base() -> utoipa::openapi::OpenApi {
    let mut description = Base::openapi();
    let components = description.components.get_or_insert_default();
    components.add_security_scheme(BEARER, SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    description
}

const PERMISSION: &str = "x-permission";

pub fn requires(permission: Permission) -> Extensions {
    Extensions::from_iter([(PERMISSION, json!(permission))])
}

/// Adds the credentials, the error and the descriptions of the responses to one route, and returns its permission.
/// Panics if it names none, which the test of the API reference shows.
pub fn complete(paths: &mut Paths) -> Permission {
    let items = paths.paths.values_mut();
    let entries = items.flat_map(|it| [&mut it.get, &mut it.post, &mut it.put, &mut it.patch, &mut it.delete]);
    let [entry] = &mut Vec::from_iter(entries.flatten())[..] else { panic!("list each handler by itself") };
    let named = entry.extensions.as_ref().and_then(|it| it.get(PERMISSION));
    let permission = Permission::ALL.into_iter().find(|it| Some(&json!(it)) == named);
    let permission = permission.unwrap_or_else(|| panic!("{:?} names no permission", entry.operation_id));
    // These routes were released as administration, of which only the level-3 profile separates them.
    if permission == Permission::Security {
        entry.extensions = Some(requires(Permission::Administration));
    }
    for (status, response) in &mut entry.responses.responses {
        if let (RefOr::T(response), Ok(status)) = (response, status.parse::<StatusCode>()) {
            response.description = status.canonical_reason().unwrap_or_default().into();
        }
    }
    let problem = Content::new(Some(Ref::from_schema_name("Problem")));
    let failure = ResponseBuilder::new().description("An error").content("application/json", problem);
    entry.responses.responses.insert("default".into(), failure.build().into());
    let takes_tokens = !matches!(permission, Permission::Public | Permission::OwnAccount);
    entry.security = takes_tokens.then(|| vec![SecurityRequirement::new(BEARER, [""; 0])]);
    permission
}
