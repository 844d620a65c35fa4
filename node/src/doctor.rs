//! `tessera doctor`: prints the results of the node's checks.
//!
//! A running node makes them itself, so they are those of its status. For any other, those that need no node run here.

mod bundle;
mod standby;

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use serde_json::{Value, json};
use tessera_api as api;
use tessera_api::checks::{CheckResult, HealthSeverity};
use tessera_api::client::call;
use tessera_api::status::StatusDone;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::say::say;
use tessera_gateways::{monitoring, portal};
use tessera_services::internal::check_clock;
use tessera_services::{StartupCheck, check_from_outside};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;
use tokio::time::timeout;

use crate::cli;
use crate::locale::{column, localised};

const STATUS_TIME: Duration = Duration::from_secs(10);
/// The checks have shorter timeouts of their own, unless there are hundreds of nodes to dial.
const CHECKS_TIME: Duration = Duration::from_secs(600);

pub const GATEWAY_CHECKS: &[StartupCheck] = &[
    ("monitoring", monitoring::check_files),
    ("portal", |config, directory| config.portal.iter().try_for_each(|it| portal::acceptor(it, directory).map(drop))),
];

fn severity(result: &CheckResult) -> Option<HealthSeverity> {
    result.finding.as_ref().map(|it| it.severity)
}

/// The words for JSON and for the terminal.
fn verdict(result: &CheckResult) -> (&'static str, &'static str) {
    match severity(result) {
        // Either the node is new, or a finding has the cause.
        None if result.check == "unprotected" => ("good", "hint"),
        None => ("good", "ok"),
        Some(HealthSeverity::Warning) => ("attention", "WARN"),
        Some(_) => ("wrong", "FAIL"),
    }
}

fn as_json(it: &CheckResult) -> Value {
    let mut row = json!({"check": it.check, "finding": verdict(it).0, "says": it.says.as_str(), "coded_says": it.says});
    if let Some(finding) = &it.finding {
        row["code"] = finding.code.as_str().into();
    }
    row
}

/// Further lines, such as an excerpt of the configuration, are indented, so that none reads as another check's row.
fn print_row(result: &CheckResult) {
    // `room` is a released JSON value.
    let check = if result.check == "room" { "disk" } else { &result.check };
    let text = localised(&result.says);
    let mut lines = text.lines();
    say!("{}  {} {}", column(verdict(result).1, 4), column(check, 14), lines.next().unwrap_or_default());
    for line in lines {
        say!("      {line}");
    }
}

pub async fn run(options: cli::Doctor) -> anyhow::Result<()> {
    if let Some(file) = &options.bundle {
        return bundle::write(&Home::new(&options.dir.dir), file).await;
    }
    let checks = examine(&Home::new(&options.dir.dir)).await;
    if options.json {
        say::json(&Vec::from_iter(checks.iter().map(as_json)))?;
    } else {
        checks.iter().for_each(print_row);
    }
    let count = |wanted| checks.iter().filter(|it| severity(it) == Some(wanted)).count();
    let (wrong, warnings) = (count(HealthSeverity::Error), count(HealthSeverity::Warning));
    ensure!(wrong == 0, localised(&message!("{wrong} of {} checks failed", checks.len())));
    ensure!(
        !options.strict || warnings == 0,
        localised(&message!("{warnings} of {} checks gave warnings (--strict)", checks.len()))
    );
    Ok(())
}

async fn examine(home: &Home) -> Vec<CheckResult> {
    if tessera_member::standby::Folder::of(home).is_standby() {
        return tokio::task::block_in_place(|| standby::examine(home));
    }
    let socket = home.socket();
    let status = ask(&socket).await;
    let findings = match &status {
        Some(Ok(status)) => match timeout(CHECKS_TIME, call(&socket, api::checks::run_checks(), |_| {})).await {
            Ok(Ok(mut all)) => {
                // The node judges its clock by the certified time, and has no such row. Scripts read it.
                all.extend(check_clock(home));
                all.push(CheckResult::passed("node", "running and responding"));
                all.sort_by_key(|result| result.finding.is_some());
                return all;
            }
            _ => {
                let says =
                    "the running node did not make its checks, perhaps because it is an older release: restart it";
                let all = status.warning_messages().into_iter().chain([says.into()]);
                all.map(|says| Finding::warning("node.unchecked", says)).collect()
            }
        },
        Some(Err(why)) => {
            let says = message!("running, but the status request failed: {why}. Check its log and restart it");
            vec![Finding::error("node.silent", says)]
        }
        None => {
            let says = "not running: start it with `tessera node`, then run this again to check its membership status";
            vec![Finding::warning("node.stopped", says)]
        }
    };
    let mut all = check_from_outside(home, status.is_some(), GATEWAY_CHECKS).await;
    all.extend(findings.into_iter().map(|it| CheckResult::found("node", it)));
    all
}

/// What the node says of itself, or why it does not; `None`: it does not run.
async fn ask(socket: &Path) -> Option<Result<StatusDone, Message>> {
    let is_absent = |error: &io::Error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused);
    match timeout(STATUS_TIME, call(socket, api::status::status(), |_| {})).await {
        Ok(Ok(status)) => Some(Ok(status)),
        Ok(Err(error)) if error.downcast_ref().is_some_and(is_absent) => None,
        Ok(Err(error)) => Some(Err(message!("{error:#}"))),
        Err(_) => Some(Err(message!("timed out after {} s", STATUS_TIME.as_secs()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_node_that_does_not_answer_is_not_taken_for_one_that_does_not_run() {
        let directory = tempfile::tempdir().expect("a directory");
        let socket = directory.path().join("node.sock");
        assert!(ask(&socket).await.is_none(), "there never was one");
        let listener = tokio::net::UnixListener::bind(&socket).expect("a socket");
        let (answer, _) = tokio::join!(ask(&socket), async { drop(listener.accept().await) });
        assert!(matches!(answer, Some(Err(_))), "{answer:?}");
        drop(listener);
        assert!(ask(&socket).await.is_none(), "it has ended and left its socket");
    }
}
