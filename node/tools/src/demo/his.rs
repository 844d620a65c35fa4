//! A sample hospital information system. Its server holds the token, and its page gets only one-time links.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context, ensure};
use axum::Router;
use axum::extract::RawQuery;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use http_body_util::BodyExt;
use hyper::{Request, StatusCode, header};
use serde_json::{Value, json};
use tessera_api::users::{ApiToken, NewApiToken, create_token};
use tessera_base::http_client::HttpClient;

use super::federation::Federation;
use super::recognition::ORDER;
use super::story::B;
use super::tour::language_of;

const PAGE: &str = include_str!("his.html");

#[derive(Clone)]
struct His {
    node: SocketAddr,
    token: String,
    patient: String,
}

/// Serves the page of Hospital B's doctor until the demo ends, and returns its address. The page is about `patient`.
/// The demo's tours start below `/tours`, and the one of retrieval is about `travelled`.
pub async fn start(federation: &Federation, patient: &str, travelled: &str) -> anyhow::Result<SocketAddr> {
    let new = NewApiToken { name: "his".into(), site: None, roles: vec!["service".into()], days: 30, launch: true };
    let token: ApiToken = federation.call(B, create_token(new)).await?;
    let token = token.secret.context("the new token has no secret")?;
    let his = His { node: federation.members[B].http, token, patient: patient.to_owned() };
    let retrieving = His { patient: travelled.to_owned(), ..his.clone() };
    let recognising = his.clone();
    let viewing = his.clone();
    let page = PAGE.replace("{{patient}}", patient.trim_start_matches("resident:")).replace("{{order}}", ORDER);
    let routes: Router = Router::new()
        .route("/", get(Html(page)))
        .route("/order", post(move || his.open("launches/checks", &[ORDER])))
        .route("/view", post(move || viewing.open("launches", &[])))
        .route("/tours/retrieval", post(move |query: RawQuery| retrieving.begin_tour("launches", &[], query)))
        .route(
            "/tours/recognition",
            post(move |query: RawQuery| recognising.begin_tour("launches/checks", &[ORDER], query)),
        );
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move { axum::serve(listener, routes).await });
    Ok(address)
}

impl His {
    async fn open(self, route: &'static str, orders: &'static [&'static str]) -> Response {
        match self.ask(route, orders).await {
            Ok(answer) if answer["needs_decision"] == false && answer["needs_item"] == false => {
                "没有待处理的互认提醒，请关闭本页。".into_response()
            }
            Ok(answer) => Redirect::to(answer["url"].as_str().unwrap_or("/")).into_response(),
            Err(error) => unavailable(&error),
        }
    }

    /// Opens the patient's page in the tour's language, also if an earlier visitor has decided the order.
    async fn begin_tour(self, route: &'static str, orders: &'static [&'static str], query: RawQuery) -> Response {
        match self.ask(route, orders).await {
            Ok(answer) => {
                let url = answer["url"].as_str().unwrap_or("/");
                Redirect::to(&url.replacen('?', &format!("?language={}&", language_of(&query)), 1)).into_response()
            }
            Err(error) => unavailable(&error),
        }
    }

    async fn ask(&self, route: &str, orders: &[&str]) -> anyhow::Result<Value> {
        let body = json!({"clinician": "doctor", "patient": self.patient, "orders": orders, "notice_given": true});
        let request = Request::post(format!("http://{}/api/v1/{route}", self.node))
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::AUTHORIZATION, format!("Bearer {}", self.token));
        let client = HttpClient::plain()?;
        let request = request.body(body.to_string().into())?;
        let (head, answer) = client.send(request).await?.into_parts();
        let answer = answer.collect().await?.to_bytes();
        ensure!(head.status.is_success(), "{}", String::from_utf8_lossy(&answer));
        Ok(serde_json::from_slice(&answer)?)
    }
}

fn unavailable(error: &anyhow::Error) -> Response {
    (StatusCode::BAD_GATEWAY, format!("影像平台暂不可用，可照常开单。\n{error:#}")).into_response()
}
