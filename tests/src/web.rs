//! A client of a node's API and DICOMweb, with curl.

use std::path::Path;

use serde_json::{Value, json};

use crate::{Node, curl};

/// Sends one user's credentials, or none.
#[derive(Clone)]
pub struct Client {
    origin: String,
    /// Options for curl.
    pub options: Vec<String>,
}

pub struct Reply {
    pub status: u16,
    pub text: String,
    pub set_cookie: String,
}

impl Reply {
    #[track_caller]
    pub fn json(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text);
        serde_json::from_str(&self.text).expect("JSON")
    }

    /// The error code, or nothing if the body has none.
    pub fn code(&self) -> String {
        let body: Value = serde_json::from_str(&self.text).unwrap_or_default();
        body["code"].as_str().unwrap_or_default().to_owned()
    }
}

impl Client {
    pub fn at(origin: String) -> Client {
        Client { origin, options: Vec::new() }
    }

    pub fn anonymous(node: &Node) -> Client {
        Client::at(node.url(""))
    }

    /// Creates an account with `tessera user add NAME OPTIONS`, and signs in.
    #[track_caller]
    pub fn new_user(node: &Node, name: &str, options: &[&str]) -> Client {
        let printed = node.run(&[&["user", "add", name], options].concat()).success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
        Client::anonymous(node).signed_in(name, password)
    }

    #[track_caller]
    pub fn signed_in(self, name: &str, password: &str) -> Client {
        let reply = self.post("/api/v1/session", &json!({"name": name, "password": password}));
        let csrf = reply.json()["session"]["csrf_token"].as_str().expect("a token").to_owned();
        let cookie = reply.set_cookie.split(';').next().expect("a cookie");
        self.with_header(&format!("Cookie: {cookie}")).with_header(&format!("X-CSRF-Token: {csrf}"))
    }

    pub fn with_header(mut self, header: &str) -> Client {
        self.options.extend(["--header".to_owned(), header.to_owned()]);
        self
    }

    pub fn get(&self, path: &str) -> Reply {
        self.send("GET", path, None)
    }

    pub fn post(&self, path: &str, body: &Value) -> Reply {
        self.send("POST", path, Some(body))
    }

    /// Posts a file as the body.
    pub fn upload(&self, path: &str, file: &Path) -> Reply {
        let mut client = self.clone().with_header("Content-Type: application/octet-stream");
        client.options.extend(["--data-binary".to_owned(), format!("@{}", file.display())]);
        client.send("POST", path, None)
    }

    pub fn send(&self, method: &str, path: &str, body: Option<&Value>) -> Reply {
        let body = body.map(Value::to_string);
        let mut options: Vec<&str> = self.options.iter().map(String::as_str).chain(["--request", method]).collect();
        options.extend(body.iter().flat_map(|body| ["--header", "Content-Type: application/json", "--data-raw", body]));
        let url = format!("{}{path}", self.origin);
        let [text, status, set_cookie] = curl(&url, &options, ["%{http_code}", "%header{set-cookie}"]);
        Reply { status: status.parse().expect("a status"), text, set_cookie }
    }
}
