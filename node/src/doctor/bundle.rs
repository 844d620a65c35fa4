//! The support file. It is built from numbers, switches, times and the program's own codes.
//!
//! No text that a person, a device or another node supplied is copied, so there is nothing to scrub.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use tessera_api::checks::CheckResult;
use tessera_api::client::call;
use tessera_api::expiries::{ExpiryShown, expiries};
use tessera_api::status::StatusDone;
use tessera_base::config::Config;
use tessera_base::home::{Home, hand_out};
use tessera_base::say::say;
use tessera_base::time::{now_ms, rfc3339};
use tessera_site::message;
use tokio::time::timeout;

use super::{STATUS_TIME, ask, examine, verdict};
use crate::locale::localised;

const FORMAT: &str = "tessera-support-1";
const WITHHELD: &str = "(set)";

pub async fn write(home: &Home, file: &Path) -> anyhow::Result<()> {
    let name = file.display().to_string();
    ensure!(
        !file.is_file() || is_bundle(file),
        localised(&message!("{name} is not a support file, so it is kept: choose another name"))
    );
    let (checks, socket) = (examine(home).await, home.socket());
    let status = ask(&socket).await;
    let ends = timeout(3 * STATUS_TIME, call(&socket, expiries(), |_| {})).await.ok().and_then(Result::ok);
    let config = Config::read(&home.config()).ok().and_then(|it| serde_json::to_value(it).ok());
    let bundle = json!({
        "format": FORMAT,
        "written": rfc3339(now_ms()),
        "version": env!("CARGO_PKG_VERSION"),
        "machine": machine(home),
        "config": config.map(|it| setting("", it)),
        "running": status.is_some(),
        "checks": Vec::from_iter(checks.iter().map(check)),
        "metrics": status.and_then(Result::ok).as_ref().map(metrics),
        "expiries": ends.map(|all| Vec::from_iter(all.iter().map(expiry))),
    });
    hand_out(file, format!("{bundle:#}\n").as_bytes(), true).with_context(|| {
        localised(&message!("cannot write the support file: choose a folder that you may write to"))
    })?;
    say!("{}", localised(&message!("wrote the support file {name}, which has no patient data or secrets")));
    Ok(())
}

fn is_bundle(file: &Path) -> bool {
    let content = fs::File::open(file).ok().map(std::io::BufReader::new);
    content.and_then(|it| serde_json::from_reader::<_, Value>(it).ok()).is_some_and(|it| it["format"] == FORMAT)
}

/// The keys are the field names of [`Config`], which has no map.
fn setting(key: &str, value: Value) -> Value {
    match value {
        Value::Object(all) => {
            Value::Object(all.into_iter().map(|(key, it)| (key.clone(), setting(&key, it))).collect())
        }
        Value::Array(all) => Value::Array(all.into_iter().map(|it| setting(key, it)).collect()),
        Value::String(text) => match text.parse::<SocketAddr>() {
            Ok(it) if key.ends_with("listen") => json!({"port": it.port(), "loopback": it.ip().is_loopback()}),
            _ => WITHHELD.into(),
        },
        Value::Null | Value::Bool(_) | Value::Number(_) => value,
    }
}

/// The number that follows a label in a file of `/proc`.
fn number(file: &str, label: &str) -> Option<f64> {
    let text = fs::read_to_string(Path::new("/proc").join(file)).ok()?;
    text.split_once(label)?.1.split_whitespace().next()?.parse().ok()
}

fn machine(home: &Home) -> Value {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let kernel = Vec::from_iter(release.trim().split(['.', '-']).take(3).map_while(|it| it.parse::<u32>().ok()));
    let disk = rustix::fs::statvfs(home.root()).ok();
    json!({
        "architecture": std::env::consts::ARCH,
        "kernel": kernel,
        "processors": std::thread::available_parallelism().ok(),
        "load": number("loadavg", ""),
        "uptime_s": number("uptime", ""),
        "memory_kib": number("meminfo", "MemTotal:"),
        "memory_available_kib": number("meminfo", "MemAvailable:"),
        "disk_bytes": disk.as_ref().map(|it| it.f_blocks.saturating_mul(it.f_frsize)),
        "disk_free_bytes": disk.as_ref().map(|it| it.f_bavail.saturating_mul(it.f_frsize)),
    })
}

fn check(it: &CheckResult) -> Value {
    json!({"check": it.check, "finding": verdict(it).0, "code": it.finding.as_ref().map(|it| &it.code)})
}

fn expiry(it: &ExpiryShown) -> Value {
    json!({"kind": it.kind, "state": it.state, "ends": it.ends})
}

fn metrics(it: &StatusDone) -> Value {
    let peers = it.peers.iter().map(|it| json!({"role": it.role, "connected": it.connected}));
    let queues = it
        .queues
        .iter()
        .map(|it| json!({"waiting": it.waiting, "expired": it.expired, "failing": it.last_error.is_some()}));
    let budget =
        it.lookup_budget.as_ref().map(|it| json!({"live": it.live, "backfill": it.backfill, "refusals": it.refusals}));
    json!({
        "role": it.role,
        "has_leader": it.leader.is_some(),
        "ledger_size": it.ledger_size,
        "certified_size": it.certified_size,
        "freshness_ms": it.freshness_ms,
        "outbox_pending": it.outbox_pending,
        "studies": it.studies,
        "objects": it.objects,
        "bytes": it.bytes,
        "receiving": it.receiving,
        "quarantined": it.quarantined,
        "copies": it.copies,
        "lookup_budget": budget,
        "peers": Vec::from_iter(peers),
        "queues": Vec::from_iter(queues),
    })
}
