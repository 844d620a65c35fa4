//! `tessera recovery survey`: makes sure that a restored core node has every certified entry that a reachable node holds.
//!
//! A restored node has forgotten what it signed after its backup. Its statement would otherwise resume the ledger from
//! the backup, and void what other nodes have long since applied.

use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use tessera_api as api;
use tessera_api::client::call;
use tessera_api::ledger::{Position, SurveyAnswers};
use tessera_base::home::{Home, replace};
use tessera_base::locked;
use tessera_base::say::tell;
use tessera_base::time::now_ms;
use tessera_consensus::NodeId;
use tessera_consensus::checkpoint::{Certificate, Checkpoint, SignedCheckpoint};
use tessera_consensus::follow::{FollowReply, FollowRequest};
use tessera_consensus::wire::v1::SignedJoin;
use tessera_site::message;

use crate::arguments;
use crate::member::Member;
use crate::member::following::active_peers;
use crate::member::membership::{self, unknown_nodes};
use crate::member::pending_recovery::PendingRecovery;

const PEERS_AT_ONCE: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A working core certifies several times within this.
pub(super) const QUIET: Duration = Duration::from_secs(12);
/// How long to wait for nodes that do not answer, or that have entries which do not arrive.
const TIMEOUT: Duration = Duration::from_secs(45);
const VALID_MS: u64 = 24 * 3_600_000;

fn position_of(checkpoint: &Checkpoint) -> Position {
    Position { epoch: checkpoint.epoch.0, entries: checkpoint.size.0 }
}

#[derive(Serialize, Deserialize)]
struct Completed {
    at_ms: u64,
    position: Position,
}

/// Asks every active node for its newest certificate. The connection also lets the follower download from that node.
pub async fn ask_peers(member: &Member, tickets: Vec<Vec<u8>>) -> anyhow::Result<SurveyAnswers> {
    let tickets = tickets.iter().map(|ticket| SignedJoin::from_bytes(ticket)).collect::<Result<Vec<_>, _>>()?;
    if std::mem::replace(&mut *locked(&member.surveyed), tickets.clone()) != tickets {
        membership::admit(member).await?;
    }
    ask_known_peers(member).await
}

/// The same, with the tickets of the last survey.
pub(super) async fn ask_known_peers(member: &Member) -> anyhow::Result<SurveyAnswers> {
    let nodes = active_peers(member)?.into_iter().map(|(_, record)| record.join).chain(unknown_nodes(member)?);
    let nodes = nodes.map(|ticket| (ticket.node_id(), ticket.join.name));
    let asked: Vec<_> = nodes.map(|(node, name)| async move { (name, position_at(member, node).await) }).collect();
    let peers = futures::stream::iter(asked).buffered(PEERS_AT_ONCE).collect().await;
    let own = member.replica.certificate();
    Ok(SurveyAnswers {
        own: own.as_ref().map(|own| position_of(own.checkpoint())).unwrap_or_default(),
        certified_at_ms: own.map_or(0, |own| own.time().0),
        peers,
    })
}

async fn position_at(member: &Member, node: NodeId) -> Option<Position> {
    let reply = member.peers().ok()?.follow(node, FollowRequest::Checkpoint).await;
    let Ok(FollowReply::Checkpoint { note }) = reply else { return None };
    let Some(note) = note else { return Some(Position::default()) };
    Some(position_of(SignedCheckpoint::parse(&note).ok()?.checkpoint()))
}

pub async fn run(options: &arguments::RecoverySurvey) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let read = |path: &std::path::PathBuf| {
        let bytes = std::fs::read(path).with_context(|| path.display().to_string())?;
        SignedJoin::from_bytes(&bytes).with_context(|| format!("{}: not a valid ticket", path.display()))?;
        anyhow::Ok(bytes)
    };
    let tickets = options.ticket.iter().map(read).collect::<anyhow::Result<Vec<_>>>()?;
    tell!("Asking every node for its newest certified entries. This takes up to a minute, plus the download.");
    let is_automatic = PendingRecovery::read(&home).is_some();
    let answers = catch_up(&home, &tickets, &options.ignore).await?;
    for (name, position) in &answers.peers {
        match position {
            Some(Position { epoch, entries }) => tell!("  {name:<24} {entries} certified entries, epoch {epoch}"),
            None => tell!("  {name:<24} unreachable"),
        }
    }
    record(&home, answers.own)?;
    tell!("This node has {} certified entries, in epoch {}.", answers.own.entries, answers.own.epoch);
    if answers.peers.iter().any(|(_, position)| position.is_none()) {
        tell!(
            "Entries that only unreachable nodes hold will be lost. If one can be connected, repeat the survey then."
        );
    }
    tell!("If a node that joined after the backup is missing above, repeat the survey with --ticket and its ticket.");
    if is_automatic {
        tell!("The node recovers the core by itself once every node has answered or is named in --ignore.");
    } else {
        tell!("Next, stop this node and run `tessera recovery statement --restored`.");
    }
    Ok(())
}

pub(super) fn record(home: &Home, position: Position) -> anyhow::Result<()> {
    Ok(replace(&home.survey(), &serde_json::to_vec(&Completed { at_ms: now_ms(), position })?, 0o644)?)
}

/// Tells a node that recovers by itself not to wait for these.
fn pass_on_ignored(home: &Home, ignored: &[String]) -> anyhow::Result<()> {
    let Some(mut pending) = PendingRecovery::read(home) else { return Ok(()) };
    let new = Vec::from_iter(ignored.iter().filter(|name| !pending.ignored.contains(name)).cloned());
    if new.is_empty() {
        return Ok(());
    }
    home.check_owner()?;
    pending.ignored.extend(new);
    pending.write(home)
}

/// Polls until no node is ahead and nothing more is certified.
async fn catch_up(home: &Home, tickets: &[Vec<u8>], ignored: &[String]) -> anyhow::Result<SurveyAnswers> {
    let (mut seen, mut changed, mut heartbeats) = (None, Instant::now(), 0);
    let is_automatic = PendingRecovery::read(home).is_some();
    loop {
        let answers: SurveyAnswers = call(&home.socket(), api::ledger::survey(tickets.to_vec()), |_| {}).await?;
        if let Some(name) = ignored.iter().find(|name| answers.peers.iter().all(|(peer, _)| peer != *name)) {
            bail!(message!("--ignore {name}: no other node has this name; `tessera members` lists them"));
        }
        if is_automatic && PendingRecovery::read(home).is_none() {
            return Ok(answers);
        }
        pass_on_ignored(home, ignored)?;
        let counted = || answers.peers.iter().filter(|(name, _)| !ignored.contains(name));
        let ahead = counted().find(|(_, position)| *position > Some(answers.own));
        if seen.replace((answers.own, answers.certified_at_ms)) != seen {
            changed = Instant::now();
            heartbeats += u32::from(now_ms().abs_diff(answers.certified_at_ms) < QUIET.as_millis() as u64);
            ensure!(
                heartbeats < 5,
                "the core is certifying, so it needs no recovery. To make this node a voter again, use `tessera promote`"
            );
        }
        let wait = if ahead.is_none() && counted().all(|(_, position)| position.is_some()) { QUIET } else { TIMEOUT };
        if changed.elapsed() >= wait {
            let Some((name, _)) = ahead else { return Ok(answers) };
            bail!(message!(
                "{name} reports newer certified entries, but they do not arrive. Check `tessera status` on both nodes and \
                 repeat the survey. To give those entries up, add --ignore {name}"
            ));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Fails unless a recent survey found nothing beyond this certificate.
pub(super) fn check_done(home: &Home, certified: &Certificate) -> anyhow::Result<()> {
    let done = std::fs::read(home.survey()).ok().and_then(|json| serde_json::from_slice::<Completed>(&json).ok());
    let is_current = |done: Completed| {
        now_ms().abs_diff(done.at_ms) < VALID_MS && done.position <= position_of(certified.checkpoint())
    };
    ensure!(
        done.is_some_and(is_current),
        "this restored node may lack certified entries that other nodes hold. Start it and run `tessera recovery \
         survey`, then stop it and write the statement within 24 hours"
    );
    Ok(())
}
