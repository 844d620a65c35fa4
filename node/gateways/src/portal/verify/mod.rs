//! The page on which anybody checks signed media. The browser hashes the files, and the node checks the signature.

use std::sync::Arc;

use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::header;
use axum::response::Html;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use tessera_base::time::rfc3339;
use tessera_site::features::film::FilmError;
use tessera_site::features::media::is_signed;

use super::{Portal, Result};

#[derive(Deserialize)]
struct Check {
    ticket: String,
    /// The signed text, unless only a QR code is checked.
    statement: Option<String>,
    #[serde(default)]
    signature: String,
}

pub fn router() -> Router<Arc<Portal>> {
    Router::new()
        .route("/verify", get(Html(include_str!("verify.html"))))
        .route(
            "/verify.js",
            get(([(header::CONTENT_TYPE, "text/javascript; charset=utf-8")], include_str!("verify.js"))),
        )
        .route("/verify.css", get(([(header::CONTENT_TYPE, "text/css; charset=utf-8")], include_str!("verify.css"))))
        .route("/api/media-checks", post(check))
}

/// The answer names neither the patient nor the examination.
async fn check(
    State(portal): State<Arc<Portal>>,
    body: std::result::Result<Json<Check>, JsonRejection>,
) -> Result<Json<Value>> {
    let Json(Check { ticket, statement, signature }) =
        body.map_err(|_| FilmError::invalid("body", "send this route's fields as JSON"))?;
    let media = portal.media.clone();
    let it = portal.workload.run(move || Ok(media.signer.check(&ticket)?)).await?.ok_or(FilmError::NotFound)?;
    let key = portal.media.signer.public_key(&it.site);
    if statement.is_some_and(|text| !is_signed(&key, text.as_bytes(), &signature)) {
        return Err(FilmError::NotFound.into());
    }
    let hospital = portal.ledger.site_name(&it.site);
    Ok(Json(json!({"hospital": hospital, "key": key, "issued": rfc3339(it.issued_ms), "state": it.state})))
}
