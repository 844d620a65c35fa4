//! Searches a node's studies and audit trail over HTTP, with a token.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, ensure};
use http_body_util::BodyExt;
use hyper::{Method, Request, header};
use serde_json::{Value, json};
use tessera_api::users::{NewApiToken, NewUser};
use tessera_api::{self as api, client};
use tessera_base::http_client::HttpClient;
use tessera_base::password::random_password;

use crate::bench::aged::catalogue::patient_id;
use crate::bench::aged::records::VIEWER;

pub struct Web {
    address: SocketAddr,
    token: String,
}

impl Web {
    /// Creates the token, and first an account, without which a node issues none.
    pub async fn open(address: SocketAddr, socket: &Path) -> anyhow::Result<Self> {
        let name = String::from("bench");
        let roles = vec!["physician".to_owned(), "privacy-officer".to_owned()];
        let new = NewApiToken { name: name.clone(), site: None, roles: roles.clone(), days: 7, launch: false };
        let user =
            NewUser { display_name: name.clone(), name, site: None, roles, title: None, password: random_password() };
        client::call(socket, api::users::add_user(user), |_| {}).await?;
        let token = client::call(socket, api::users::create_token(new), |_| {}).await?;
        Ok(Self { address, token: token.secret.context("the token has no secret")? })
    }

    /// Counts only the generated views in a patient's audit trail, which also lists the benchmark's own requests and
    /// every bulk load of the crosswalk.
    pub async fn views(&self, patient: u32) -> anyhow::Result<usize> {
        let search = json!({"patient": patient_id(patient)});
        let page: Value = serde_json::from_str(&self.send("api/v1/audit/search", Some(search)).await?)?;
        let users = page["items"].as_array().into_iter().flatten().filter_map(|record| record["user"].as_str());
        Ok(users.filter(|user| user.starts_with(VIEWER)).count())
    }

    pub async fn studies(&self, query: &str) -> anyhow::Result<usize> {
        Ok(serde_json::from_str::<Vec<Value>>(&self.send(&format!("dicom-web/studies?{query}"), None).await?)?.len())
    }

    pub async fn items(&self, list: &str, query: Value) -> anyhow::Result<usize> {
        let page: Value = serde_json::from_str(&self.send(&format!("api/v1/{list}/search"), Some(query)).await?)?;
        Ok(page["items"].as_array().context("the answer is not a page")?.len())
    }

    pub async fn send(&self, path: &str, body: Option<Value>) -> anyhow::Result<String> {
        let request = Request::builder()
            .method(if body.is_some() { Method::POST } else { Method::GET })
            .uri(format!("http://{}/{path}", self.address))
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::AUTHORIZATION, format!("Bearer {}", self.token));
        let body = body.map(|json| json.to_string()).unwrap_or_default();
        let (head, body) = HttpClient::plain()?.send(request.body(body.into())?).await?.into_parts();
        let text = String::from_utf8_lossy(&body.collect().await?.to_bytes()).into_owned();
        ensure!(head.status.is_success(), "{path}: {}: {text}", head.status);
        Ok(text)
    }
}
