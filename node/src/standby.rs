//! `tessera node` in a standby's directory.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tessera_base::home::{Home, replace};
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_member::rotation::BeginAnew;
use tessera_member::standby::{Folder, Follower, drill, promotion};
use tessera_services::devices::Registry;
use tessera_services::hl7::Gateway;
use tessera_services::standby;
use tessera_site::finding::Finding;
use tessera_site::text::Message;

use crate::doctor::GATEWAY_CHECKS;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const STOP_TIME_MAX: Duration = Duration::from_secs(3);

/// What a drill read, or what it found wrong.
type Drilled = Result<Vec<Message>, Vec<Message>>;

/// Stops the threads when the process is asked to end.
struct Following(Arc<Follower>);

impl Drop for Following {
    fn drop(&mut self) {
        self.0.stop();
    }
}

/// Returns when the directory is a node's, or with [`BeginAnew`].
pub async fn until_promoted(home: &Home) -> anyhow::Result<()> {
    let folder = Folder::of(home);
    if !folder.is_standby() {
        return Ok(());
    }
    if folder.is_promoting() {
        tracing::info!("promoting the standby");
        let home = home.clone();
        return spawn_blocking(move || promotion::finish(&home, standby::localise)).await?;
    }
    let (follower, mut threads) = Follower::start(home, |home| standby::findings(home, GATEWAY_CHECKS))?;
    let following = Following(follower);
    tracing::info!("the standby is running");
    tokio::select! {
        ended = threads.join_next() => ended.transpose().map(drop).context("a node task panicked")?,
        () = run_drills(home, &following.0) => {}
        () = wait_until(|| folder.is_promoting()) => {}
    }
    drop(following);
    // The restart ends a thread that hangs on a dead share.
    _ = tokio::time::timeout(STOP_TIME_MAX, threads.shutdown()).await;
    Err(BeginAnew.into())
}

pub async fn wait_until(holds: impl Fn() -> bool) {
    while !holds() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn run_drills(home: &Home, follower: &Follower) {
    loop {
        wait_until(|| follower.has_checkpoint()).await;
        follower.end_drill(drill_in_child(home).await.unwrap_or_else(|error| Err(vec![say::coded(&error)])));
    }
}

/// A child process cannot crash the standby, and a promotion ends it at once.
async fn drill_in_child(home: &Home) -> anyhow::Result<Drilled> {
    let mut command = tokio::process::Command::new("/proc/self/exe");
    command.args(["standby", "drill", "--child-of", &std::process::id().to_string(), "--dir"]).arg(home.root());
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let output = child.wait_with_output().await?;
    serde_json::from_slice(&output.stdout).ok().context("the drill ended without a result; see the standby's log")
}

/// The child's work. It blocks.
pub fn drill_checkpoint(home: &Home) -> Drilled {
    let read = || -> anyhow::Result<Vec<Message>> {
        let (config, text) = standby::configuration(home)?;
        replace(&Folder::of(home).checkpoint().config(), text.as_bytes(), 0o600)?;
        let read = drill::read(home, |it| {
            Registry::open(it.archive.devices().clone(), &it.site, it.home.root())?;
            Gateway::open(&it.config, it.site.clone(), it.archive.clone()).map(drop)
        })?;
        Ok([read].into_iter().chain(standby::addresses_to_move(&config)).collect())
    };
    let faults = Vec::from_iter(standby::findings(home, GATEWAY_CHECKS).iter().map(Finding::text));
    match read() {
        Ok(lines) if faults.is_empty() => Ok(lines),
        read => Err([faults, read.unwrap_or_else(|error| vec![say::coded(&error)])].concat()),
    }
}
