//! Asks peers and the kernel for the time while the clock guard holds the wall clock.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rand::seq::SliceRandom;
use tessera_base::locked;
use tessera_base::time::clocks;
use tessera_consensus::UnixMillis;
use tessera_consensus::clock::Clocks;
use tokio::time::{sleep, timeout};

use crate::member::Member;

const INTERVAL: Duration = Duration::from_secs(10);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
const ASKED_MAX: usize = 16;
const TIMEDATED: [&str; 3] = ["org.freedesktop.timedate1", "/org/freedesktop/timedate1", "org.freedesktop.timedate1"];

pub async fn watch(member: Arc<Member>) -> anyhow::Result<()> {
    let (clock, mut logged) = (&member.site.base.clock, None);
    loop {
        // First, so that peers are connected in time to contradict a wrong time server.
        sleep(INTERVAL).await;
        if clock.hold().is_some() {
            let answers = ask_peers(&member).await.unwrap_or_default();
            locked(clock.state()).witnessed(&answers, clocks());
            if let Some(time) = synchronised_time().await {
                locked(clock.state()).synchronised(time, clocks());
            }
        }
        let reason = clock.hold().map(|hold| hold.reason);
        match reason {
            _ if reason == logged => {}
            Some(reason) => tracing::warn!(?reason, "the clock is ahead of the known time; see `tessera clock`"),
            None => tracing::info!("the clock is in use again"),
        }
        logged = reason;
    }
}

/// The dates of witness signatures. Core nodes give none, nor does a peer that is unsure of its own clock.
async fn ask_peers(member: &Member) -> Option<Vec<Clocks>> {
    let certificate = member.replica.certificate()?;
    let (core, signed) = (&member.replica.core_of(certificate.checkpoint().epoch).ok()?, certificate.signed());
    let mut nodes = member.peers().ok()?.connected();
    nodes.retain(|node| core.member(node).is_none());
    nodes.shuffle(&mut rand::rng());
    let asked = nodes.into_iter().take(ASKED_MAX).map(|node| async move {
        let signature = timeout(ANSWER_TIMEOUT, member.ask_witness(node, core, signed)).await.ok()?.ok()?;
        Some(Clocks { wall: signature.time(), ..clocks() })
    });
    Some(join_all(asked).await.into_iter().flatten().collect())
}

/// The kernel's time, if it is synchronised. The service unit forbids `adjtimex`, so systemd makes that call.
async fn synchronised_time() -> Option<UnixMillis> {
    let mut command = tokio::process::Command::new("busctl");
    command.arg("get-property").args(TIMEDATED).args(["NTPSynchronized", "TimeUSec"]);
    let output = timeout(ANSWER_TIMEOUT, command.stdin(Stdio::null()).kill_on_drop(true).output()).await.ok()?.ok()?;
    parse_properties(&String::from_utf8_lossy(&output.stdout))
}

fn parse_properties(output: &str) -> Option<UnixMillis> {
    let microseconds: u64 = output.strip_prefix("b true\nt ")?.trim().parse().ok()?;
    Some(UnixMillis(microseconds / 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_synchronised_kernel_gives_a_time() {
        let outputs = ["b true\nt 7000123\n", "b false\nt 7000123\n", "b true\n", ""];
        assert_eq!(outputs.map(parse_properties), [Some(UnixMillis(7000)), None, None, None]);
    }
}
