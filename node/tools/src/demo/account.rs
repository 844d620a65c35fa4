//! An account at one of the demo's nodes, and its session at the HTTP API. Experts work only under their own accounts,
//! so the control socket cannot do their steps.

use std::net::SocketAddr;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::{Method, Request, Response, header};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tessera_api as api;
use tessera_api::users::NewUser;
use tessera_base::http_client::HttpClient;
use tessera_base::password::random_password;

use super::federation::Federation;

#[derive(Clone)]
pub struct Account {
    pub node: usize,
    pub name: &'static str,
    pub role: &'static str,
    pub password: String,
}

pub struct Session {
    address: SocketAddr,
    cookie: String,
    csrf_token: String,
}

impl Account {
    /// Creates the account with a random password.
    pub async fn add(
        federation: &Federation,
        (node, name, role): (usize, &'static str, &'static str),
        display_name: String,
        title: Option<&str>,
    ) -> anyhow::Result<Self> {
        let (password, roles, title) = (random_password(), vec![role.into()], title.map(Into::into));
        let user = NewUser { name: name.into(), display_name, site: None, roles, title, password: password.clone() };
        federation.call(node, api::users::add_user(user)).await?;
        Ok(Self { node, name, role, password })
    }

    pub async fn sign_in(&self, federation: &Federation) -> anyhow::Result<Session> {
        self.sign_in_at(federation.members[self.node].http).await
    }

    pub async fn sign_in_at(&self, address: SocketAddr) -> anyhow::Result<Session> {
        let anonymous = Session { address, cookie: String::new(), csrf_token: String::new() };
        let credentials = json!({"name": self.name, "password": self.password}).to_string();
        let response = anonymous.send(Method::POST, "/session", credentials).await?;
        let cookie = response.headers().get(header::SET_COOKIE).context("signing in gave no cookie")?.to_str()?;
        let state: Value = serde_json::from_slice(response.body())?;
        let csrf_token = state["session"]["csrf_token"].as_str().context("signing in gave no session")?.into();
        Ok(Session { address, cookie: cookie.split(';').take(1).collect(), csrf_token })
    }
}

impl Session {
    /// As `NAME=VALUE`.
    pub fn cookie(&self) -> &str {
        &self.cookie
    }

    /// `path` is below `/api/v1`.
    pub async fn get<R: DeserializeOwned>(&self, path: &str) -> anyhow::Result<R> {
        Ok(serde_json::from_slice(self.send(Method::GET, path, String::new()).await?.body())?)
    }

    pub async fn post<R: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> anyhow::Result<R> {
        self.change(Method::POST, path, serde_json::to_string(body)?).await
    }

    pub async fn put<R: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> anyhow::Result<R> {
        self.change(Method::PUT, path, serde_json::to_string(body)?).await
    }

    /// An answer without content is `()`.
    async fn change<R: DeserializeOwned>(&self, method: Method, path: &str, body: String) -> anyhow::Result<R> {
        let answer = self.send(method, path, body).await?.into_body();
        Ok(serde_json::from_slice(if answer.is_empty() { b"null" } else { &answer })?)
    }

    /// Uploads one DICOM file.
    pub async fn store(&self, file: Vec<u8>) -> anyhow::Result<()> {
        self.exchange(Method::POST, "/dicom-web/studies", "application/dicom", file).await.map(drop)
    }

    async fn send(&self, method: Method, path: &str, body: String) -> anyhow::Result<Response<Bytes>> {
        self.exchange(method, &format!("/api/v1{path}"), "application/json", body.into()).await
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
        media_type: &str,
        body: Vec<u8>,
    ) -> anyhow::Result<Response<Bytes>> {
        let request = Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.address))
            .header(header::CONTENT_TYPE, media_type)
            .header(header::COOKIE, &self.cookie)
            .header("x-csrf-token", &self.csrf_token);
        let (head, body) = HttpClient::plain()?.send(request.body(body)?).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        ensure!(head.status.is_success(), "{path}: {}: {}", head.status, String::from_utf8_lossy(&body));
        Ok(Response::from_parts(head, body))
    }
}
