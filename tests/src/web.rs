//! A client of a node's API and DICOMweb, with curl.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::{Node, run};

const END_OF_REPLY: &str = "\n--- end of the reply ---\n";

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
    fn parse(output: &str) -> Reply {
        let (text, trailer) = output.rsplit_once('\n').expect("a trailer");
        let (status, set_cookie) = trailer.split_once(' ').expect("a status and a cookie");
        Reply { status: status.parse().expect("a status"), text: text.to_owned(), set_cookie: set_cookie.to_owned() }
    }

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
        Client::send_each(&[self], method, path, body).remove(0)
    }

    /// Sends the request as each client in turn, from one process: starting curl costs more than most requests.
    pub fn send_each(clients: &[&Client], method: &str, path: &str, body: Option<&Value>) -> Vec<Reply> {
        let (mut command, body) = (Command::new("curl"), body.map(Value::to_string));
        let trailer = format!("\n%{{http_code}} %header{{set-cookie}}{END_OF_REPLY}");
        command.args(["--silent", "--show-error", "--fail-early"]);
        for (index, client) in clients.iter().enumerate() {
            command.args((index > 0).then_some("--next")).args(["--max-time", "120", "--write-out", &trailer]);
            command.args(&client.options).args(["--request", method]);
            command.args(body.iter().flat_map(|it| ["--header", "Content-Type: application/json", "--data-raw", it]));
            command.arg(format!("{}{path}", client.origin));
        }
        let replies = Vec::from_iter(run(command).success().stdout.split_terminator(END_OF_REPLY).map(Reply::parse));
        assert_eq!(replies.len(), clients.len(), "replies to {method} {path}");
        replies
    }
}
