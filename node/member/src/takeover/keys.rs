//! Replaces the keys after a takeover, with the ordinary rotation.
//!
//! The old machine knows the keys of a rotation that it began. Such a rotation is finished first, and another follows.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tessera_base::restart;
use tessera_consensus::kernel::{self, rotation::TAKEOVER};
use tessera_consensus::keys::PublicKey;
use tessera_site::finding::Finding;
use tessera_site::text::Message;
use tessera_site::{Caller, message};

use super::watch::maintain_fences;
use crate::member::Member;
use crate::member::claim::{Claim, KeyState, is_pending};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// How long a start waits for the new keys, and for a first peer.
const START_WAIT: Duration = Duration::from_secs(10);
const PEER_WAIT: Duration = Duration::from_secs(2);

fn generated(command: &PublicKey) -> KeyState {
    KeyState::Generated(hex::encode(command.as_bytes()))
}

/// A worker that ends once the node runs with keys that the old machine never had.
pub async fn replace_keys(member: Arc<Member>) -> anyhow::Result<()> {
    let mut is_submitted = false;
    while is_pending(&member.home) {
        let advanced = member.ledger().on_advance();
        match step(&member, is_submitted).await {
            Ok(submitted) => is_submitted = submitted,
            Err(error) => {
                tracing::warn!(error = format!("{error:#}"), "cannot replace the keys after the takeover; will retry");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        advanced.await;
    }
    Ok(())
}

/// Returns whether a rotation is on its way that the ledger would accept.
async fn step(member: &Arc<Member>, is_submitted: bool) -> anyhow::Result<bool> {
    let (home, own) = (&member.home, member.secrets.command.public());
    if Claim::read(home)?.keys == generated(&own) {
        return Claim::update(home, |claim| claim.keys = KeyState::Replaced).map(|()| false);
    }
    // Without a working core, the command would wait in the outbox and vacate the seat that a recovery gives.
    let is_current = kernel::node(member.replica.view(), &member.node)?.is_some_and(|it| it.keys.command == own);
    let is_possible = member.ledger().progress().caught_up && is_current && member.is_replacing_keys()?;
    if is_possible && !is_submitted {
        submit(member).await?;
    }
    Ok(is_possible)
}

async fn submit(member: &Arc<Member>) -> anyhow::Result<()> {
    let (home, own) = (&member.home, member.secrets.command.public());
    let is_new = home.next_secrets()?.is_none_or(|next| next.command.public() == own);
    let next = member.save_next_keys().await?;
    if is_new {
        Claim::update(home, |claim| claim.keys = generated(&next.keys.command))?;
    }
    maintain_fences(member, |_| true).await?;
    // A command behind the rotation could not be certified before the restart.
    restart::announce(&home.socket()).await;
    let caller = Caller::operator(member.config.default_site().id.clone(), "", tessera_policy::Role::Service);
    let certified = member.submit_next_keys(&caller, &next, Some(TAKEOVER.to_vec())).await;
    if !matches!(certified, Ok(true)) {
        restart::cancel(&home.socket());
    }
    certified.map(drop)
}

/// Delays a start briefly, so that the restart with new keys usually comes before any user connects.
pub async fn await_keys(member: &Member) -> anyhow::Result<()> {
    let began = Instant::now();
    let limit = || if member.peers().is_ok_and(|it| it.connected().is_empty()) { PEER_WAIT } else { START_WAIT };
    while member.is_replacing_keys()? && began.elapsed() < limit() {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

pub(super) fn core_remedy(name: &str) -> Message {
    message!(
        "This core node cannot replace its keys yet, so keep the old machine off. Run `tessera demote {name}` at the \
         core nodes; it then replaces them by itself, and can be promoted again."
    )
}

pub fn finding(member: &Member) -> anyhow::Result<Option<Finding>> {
    if !is_pending(&member.home) {
        return Ok(None);
    }
    let remedy = match member.is_replacing_keys()? {
        true => message!("keep it off, and check the connection to the core. The keys are then replaced automatically"),
        false => core_remedy(&member.peer_name(&member.node)),
    };
    Ok(Some(Finding::warning("takeover.keys", message!("the old machine's keys are still valid")).remedy(remedy)))
}
