//! Serves the console application, which `build.rs` embeds from `node/console/dist`, and sends browsers to it.

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderName, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;

use super::auth::Gate;

const HOME: &str = "/console/";
/// Empty if the program was built without the console.
const PAGE: &str = include_str!(concat!(env!("OUT_DIR"), "/index.html"));
const SCRIPT_GZIP: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/app.js.gz"));
const STYLE_GZIP: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/app.css.gz"));

/// These files hold no data, so they need no credentials.
pub fn routes() -> Router {
    Router::new()
        .route("/console", get(async || Redirect::to(HOME)))
        .route(HOME, get(page))
        .route("/console/app.js", get(async || asset("text/javascript; charset=utf-8", SCRIPT_GZIP)))
        .route("/console/app.css", get(async || asset("text/css; charset=utf-8", STYLE_GZIP)))
}

async fn page() -> Response {
    if PAGE.is_empty() {
        let text = "this program was built without the console; build it with `make build` or `make release`\n";
        return (StatusCode::NOT_FOUND, text).into_response();
    }
    // The component library adds its style sheets at run time.
    let nonce = hex::encode(rand::random::<[u8; 16]>());
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{nonce}'; img-src 'self' data:; \
         connect-src 'self'; frame-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    );
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ];
    (headers, PAGE.replace("{{nonce}}", &nonce)).into_response()
}

/// The page names each asset with a hash of its content, so browsers may keep them. All browsers accept gzip.
fn asset(media_type: &'static str, gzip: &'static [u8]) -> Response {
    let caching = (header::CACHE_CONTROL, "max-age=31536000, immutable");
    ([(header::CONTENT_TYPE, media_type), (header::CONTENT_ENCODING, "gzip"), caching], gzip).into_response()
}

/// Where sign-in is required, the console replaces the first page, and the viewer is entered through it.
pub async fn redirect_to_console(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    let Some(authenticator) = gate.enforcing().filter(|_| request.method() == Method::GET) else {
        return next.run(request).await;
    };
    match request.uri().path() {
        "/" => Redirect::to(HOME).into_response(),
        "/viewer" if authenticator.session(request.headers()).is_none() => {
            Redirect::to(&format!("{HOME}#/viewer?{}", request.uri().query().unwrap_or_default())).into_response()
        }
        _ => next.run(request).await,
    }
}
