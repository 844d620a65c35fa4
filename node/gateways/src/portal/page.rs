//! Serves the patient's page, embedded by `build.rs` or added by `tessera install-web`. It shares no file with the console.

use std::future::ready;
use std::path::Path;

use anyhow::{Context, ensure};
use axum::Router;
use axum::http::StatusCode;
use axum::response::Html;
use axum::routing::get;

use crate::bundle::{Bundle, built};
use crate::web_files;

/// The page, its script and its style sheet.
type Files = [Bundle; 3];

const NOT_INSTALLED: &str = "<!doctype html><meta name=viewport content='width=device-width'><title>云胶片</title>\
    <p>医院尚未安装云胶片页面，请到医院服务台求助。\
    <p>The hospital has not installed the cloud film page. Ask at the hospital's desk.";

pub fn routes() -> Router {
    let page = built!("portal.html");
    routes_of(match page.bytes().is_empty() {
        false => Ok([page, built!("portal.js.gz"), built!("portal.css.gz")]),
        true => web_files::console().context("it is not installed").and_then(|folder| read(&folder)),
    })
}

fn read(folder: &Path) -> anyhow::Result<Files> {
    ensure!(web_files::console_fits(folder), "the installed one is for another version of this program");
    let read = |name| Bundle::installed(folder, name);
    Ok([read("portal.html")?, read("portal.js.gz")?, read("portal.css.gz")?])
}

fn routes_of(files: anyhow::Result<Files>) -> Router {
    match files {
        Ok([page, script, style]) => Router::new()
            .route("/", get(move || ready(Html(page.bytes()))))
            .route("/fonts/{block}", get(crate::fonts::block))
            .route("/portal.js", script.asset("text/javascript; charset=utf-8"))
            .route("/portal.css", style.asset("text/css; charset=utf-8")),
        Err(error) => {
            tracing::warn!("cannot serve the patient's page: {error:#}; run `tessera install-web` and restart");
            Router::new().route("/", get((StatusCode::SERVICE_UNAVAILABLE, Html(NOT_INSTALLED))))
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::body::{Body, to_bytes};
    use axum::http::Request;
    use tower::ServiceExt;

    use super::*;

    #[tokio::test]
    async fn an_installed_page_is_served_without_the_console_and_only_if_it_fits() {
        let folder = tempfile::tempdir().expect("a directory");
        for name in ["portal.html", "portal.js.gz", "portal.css.gz", "index.html", "app.js.gz"] {
            std::fs::write(folder.path().join(name), name).expect("written");
        }
        let own = web_files::API_DESCRIPTION.trim_end().to_owned();
        for (description, path, status, expected) in [
            (own.as_str(), "/", StatusCode::OK, "portal.html"),
            (own.as_str(), "/portal.js", StatusCode::OK, "portal.js.gz"),
            (own.as_str(), "/app.js", StatusCode::NOT_FOUND, ""),
            ("{}", "/", StatusCode::SERVICE_UNAVAILABLE, "has not installed the cloud film page"),
        ] {
            std::fs::write(folder.path().join("openapi.json"), description).expect("written");
            let request = Request::get(path).body(Body::empty()).expect("a request");
            let response = routes_of(read(folder.path())).oneshot(request).await.expect("a response");
            assert_eq!(response.status(), status, "{path}");
            let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
            assert!(String::from_utf8_lossy(&body).contains(expected), "{body:?}");
        }
    }
}
