//! The demo's one address: a page with a tour of each of the three jobs, and then a card for each role.
//!
//! Only the demo's own process serves it. Its path is random, because the page gives every account to whoever opens it.

use std::io::IsTerminal;
use std::net::{Ipv4Addr, SocketAddr};

use axum::Router;
use axum::extract::RawQuery;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use hyper::{StatusCode, header};
use serde_json::{Value, json};

use super::account::Account;
use super::county::TOWNSHIPS;
use super::federation::Federation;

const PAGE: &str = include_str!("tour.html");
const CARDS: &str = include_str!("tour.json");
const TOURS: &str = include_str!("tour_jobs.json");
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// Serves the page until the demo ends, and returns its address. `samples` fill the placeholders of the cards.
pub async fn start(federation: &Federation, accounts: Vec<(&str, Account)>, samples: Value) -> anyhow::Result<String> {
    let root = format!("/{:016x}/", rand::random::<u64>());
    let (mut routes, mut listed) = (Router::new(), Vec::new());
    for (site, account) in accounts {
        let (member, path) = (&federation.members[account.node], format!("{site}/{}", account.name));
        let hospital = TOWNSHIPS.iter().find(|it| it.site == site).map_or(member.legal_name, |it| it.name);
        let (name, password, node) = (account.name, &account.password, member.http);
        listed.push(json!({"path": path, "hospital": hospital, "name": name, "password": password, "node": node}));
        routes = routes.route(&format!("{root}{path}"), post(move |query: RawQuery| enter(account, node, query)));
    }
    let tours: Value = serde_json::from_str(TOURS)?;
    let cards: Value = serde_json::from_str(CARDS)?;
    let data = json!({"tours": tours, "cards": cards, "accounts": listed, "samples": samples});
    let page = PAGE.replace("{{data}}", &data.to_string().replace('<', "\\u003c"));
    let routes: Router = routes.route(&root, get(Html(page)));
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move { axum::serve(listener, routes).await });
    Ok(format!("http://{address}{root}"))
}

/// The language in which the visitor reads the page.
pub fn language_of(RawQuery(query): &RawQuery) -> &'static str {
    if query.as_deref() == Some("en") { "en" } else { "zh" }
}

/// Signs in with the password and passes the node's cookie on: browsers share cookies between the ports of a host.
async fn enter(account: Account, node: SocketAddr, query: RawQuery) -> Response {
    let language = language_of(&query);
    let console = Redirect::to(&format!("http://{node}/console/?language={language}"));
    match account.sign_in_at(node).await {
        Ok(session) => {
            ([(header::SET_COOKIE, format!("{}; Path=/; HttpOnly; SameSite=Lax", session.cookie()))], console)
                .into_response()
        }
        Err(error) => {
            let text = format!(
                "无法登录。如果改过这个账号的密码，请到 http://{node}/ 手动登录。\n\
                 Cannot sign in. If you changed this account's password, sign in at http://{node}/\n\n{error:#}"
            );
            (StatusCode::BAD_GATEWAY, text).into_response()
        }
    }
}

/// Leaves only the address and a summary on a terminal's screen.
pub fn announce(address: &str) {
    if std::io::stdout().is_terminal() {
        print!("{CLEAR_SCREEN}");
    }
    println!("\n请在浏览器中打开 / Open in a browser:\n\n    {address}\n");
    println!(
        "演示的各个步骤均已通过。三家医院、两家乡镇卫生院和一个监管方正在本机运行，\n示例患者均由程序生成。按 Ctrl-C 退出。\n"
    );
    println!("Every step passed. Three hospitals, two townships and a regulator are on this");
    println!("machine, with generated patients. The federation runs until you press Ctrl-C.");
}
