//! The parts of the OpenAPI description that all routes share.

use utoipa::OpenApi;
use utoipa::openapi::extensions::Extensions;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Paths, Ref, ResponseBuilder};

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
    components(schemas(Problem))
)]
struct Base;

pub fn base() -> utoipa::openapi::OpenApi {
    let mut description = Base::openapi();
    let components = description.components.get_or_insert_default();
    components.add_security_scheme(BEARER, SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer)));
    description
}

/// Adds the permission and the error response to each operation.
pub fn annotate(paths: &mut Paths, permission: Permission) {
    for item in paths.paths.values_mut() {
        let operations = [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete];
        for operation in operations.into_iter().flatten() {
            let problem = Content::new(Some(Ref::from_schema_name("Problem")));
            let failure = ResponseBuilder::new().description("An error").content("application/json", problem);
            operation.responses.responses.insert("default".into(), failure.build().into());
            operation.extensions = Some(Extensions::from_iter([("x-permission", serde_json::json!(permission))]));
            let takes_tokens = !matches!(permission, Permission::Public | Permission::OwnAccount);
            operation.security = takes_tokens.then(|| vec![SecurityRequirement::new(BEARER, [""; 0])]);
        }
    }
}
