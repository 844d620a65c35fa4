//! Serves the console application, embedded by `build.rs` or added by `tessera install-web`, and sends browsers to it.

use std::future::ready;
use std::path::Path;

use anyhow::{Context, ensure};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderName, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;

use super::auth::{Gate, launch_in, launch_of};
use crate::bundle::{Bundle, built};
use crate::web_files;

const HOME: &str = "/console/";

struct Files {
    page: Bundle,
    script: Bundle,
    style: Bundle,
}

impl Files {
    fn read(folder: &Path) -> anyhow::Result<Self> {
        ensure!(web_files::console_fits(folder), "the installed console is for another version of this program");
        let read = |name| Bundle::installed(folder, name);
        Ok(Self { page: read("index.html")?, script: read("app.js.gz")?, style: read("app.css.gz")? })
    }
}

/// These files hold no data, so they need no credentials.
pub fn routes() -> Router {
    let built = Files { page: built!("index.html"), script: built!("app.js.gz"), style: built!("app.css.gz") };
    routes_of(match built.page.bytes().is_empty() {
        false => Ok(built),
        true => web_files::console().context("the console is not installed").and_then(|folder| Files::read(&folder)),
    })
}

fn routes_of(files: anyhow::Result<Files>) -> Router {
    let routes = Router::new().route("/console", get(async || Redirect::to(HOME)));
    match files {
        Ok(Files { page: html, script, style }) => routes
            .route(HOME, get(move || ready(page(&html.text()))))
            .route("/console/fonts/{block}", get(crate::fonts::block))
            .route("/console/app.js", script.asset("text/javascript; charset=utf-8"))
            .route("/console/app.css", style.asset("text/css; charset=utf-8")),
        Err(error) => {
            let text = format!("{error:#}: run `tessera install-web`, and restart the node");
            tracing::warn!("{text}");
            routes.route(HOME, get((StatusCode::NOT_FOUND, text + "\n")))
        }
    }
}

fn page(html: &str) -> Response {
    // The component library adds its style sheets at run time. PDF reports are shown from blobs.
    let nonce = hex::encode(rand::random::<[u8; 16]>());
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{nonce}'; img-src 'self' data:; \
         connect-src 'self'; frame-src 'self' blob:; object-src blob:; form-action 'self'; base-uri 'none'; \
         media-src blob:; font-src 'self'; frame-ancestors 'none'"
    );
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, policy.as_str()),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ];
    (headers, html.replace("{{nonce}}", &nonce)).into_response()
}

/// Where sign-in is required, the console replaces the first page, and the viewer is entered through it.
pub async fn redirect_to_console(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    let Some(authenticator) = gate.enforcing().filter(|_| request.method() == Method::GET) else {
        return next.run(request).await;
    };
    let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
    let launch = launch_in(query).or_else(|| launch_of(request.headers()));
    if let Some(id) = launch {
        if path == "/" || (path == "/viewer" && authenticator.launched(&id, request.headers()).is_none()) {
            return Redirect::to(&format!("{HOME}?launch={id}")).into_response();
        }
        return next.run(request).await;
    }
    match request.uri().path() {
        "/" => Redirect::to(HOME).into_response(),
        "/viewer" if !authenticator.has_full_session(request.headers()) => {
            Redirect::to(&format!("{HOME}#/viewer?{}", request.uri().query().unwrap_or_default())).into_response()
        }
        _ => next.run(request).await,
    }
}

#[cfg(test)]
mod tests {
    use axum::body::{Body, to_bytes};
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn a_console_on_disk_is_served_only_if_it_fits_the_api() {
        let folder = tempfile::tempdir().expect("a directory");
        for name in ["index.html", "app.js.gz", "app.css.gz"] {
            std::fs::write(folder.path().join(name), name).expect("written");
        }
        let own = web_files::API_DESCRIPTION.trim_end().to_owned();
        for (description, path, status, expected) in [
            (own.as_str(), HOME, StatusCode::OK, "index.html"),
            (own.as_str(), "/console/app.js", StatusCode::OK, "app.js.gz"),
            ("{}", HOME, StatusCode::NOT_FOUND, "another version of this program: run `tessera install-web`"),
        ] {
            std::fs::write(folder.path().join("openapi.json"), description).expect("written");
            let request = Request::get(path).body(Body::empty()).expect("a request");
            let response = routes_of(Files::read(folder.path())).oneshot(request).await.expect("a response");
            assert_eq!(response.status(), status, "{path}");
            let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
            assert!(String::from_utf8_lossy(&body).contains(expected), "{body:?}");
        }
    }
}
