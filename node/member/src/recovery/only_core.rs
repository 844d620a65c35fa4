//! Recovers a core of one in its restored node, while that serves.
//!
//! It takes the operator's steps: the survey, the statement, the decision and its beginning. No other core node has to
//! agree, so only the survey can keep it waiting.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tessera_base::internal::spawn_blocking;
use tessera_base::{locked, restart, say};
use tessera_consensus::recovery::{Decision, Recovery};

use super::survey::{self, QUIET};
use super::{Signer, carry_out, checks, ended_core, entries_before, write_statement};
use crate::arguments::{Dir, RecoveryStatement};
use crate::backup::target::remove;
use crate::founding::installed;
use crate::member::Member;
use crate::member::epochs::keep;
use crate::member::pending_recovery::PendingRecovery;
use crate::member::rotation::BeginAnew;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Ends only if the node must restart.
pub async fn recover_only_core(member: Arc<Member>) -> anyhow::Result<()> {
    while is_due(&member)? {
        match attempt(&member).await {
            Err(error) if error.is::<BeginAnew>() => return Err(error),
            Err(error) => {
                tracing::warn!(error = say::whole(&error), "failed to recover the core; will retry");
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            Ok(()) => {}
        }
    }
    std::future::pending().await
}

/// The operator may have recovered the core by hand, or the ledger may show that others have joined it since.
fn is_due(member: &Member) -> anyhow::Result<bool> {
    if PendingRecovery::read(&member.home).is_none() {
        return Ok(false);
    }
    let is_only = member.replica.core()?.members().iter().all(|voter| voter.node == member.node);
    if !is_only || member.core().is_some() {
        PendingRecovery::end(&member.home)?;
        return Ok(false);
    }
    Ok(true)
}

async fn attempt(member: &Arc<Member>) -> anyhow::Result<()> {
    await_answers(member).await?;
    if !is_due(member)? {
        return Ok(());
    }
    let deciding = member.clone();
    let has_begun = spawn_blocking(move || decide_and_begin(&deciding)).await??;
    if !has_begun {
        restart::announce(&member.home.socket()).await;
        return Err(BeginAnew.into());
    }
    PendingRecovery::end(&member.home)?;
    member.advanced();
    Ok(())
}

/// Returns when no node that counts is silent or ahead, and nothing has been certified for a while. The old machine
/// would go on certifying if it still ran.
async fn await_answers(member: &Member) -> anyhow::Result<()> {
    let mut seen = None;
    let mut changed_at = Instant::now();
    loop {
        let answers = survey::ask_known_peers(member).await?;
        let ignored = PendingRecovery::read(&member.home).unwrap_or_default().ignored;
        let open = answers.peers.iter().filter(|(_, position)| position.is_none_or(|position| position > answers.own));
        let awaited = Vec::from_iter(open.map(|(name, _)| name.clone()).filter(|name| !ignored.contains(name)));
        let now = Some((answers.own, answers.certified_at_ms));
        if now != seen || !awaited.is_empty() {
            seen = now;
            changed_at = Instant::now();
        }
        *locked(&member.awaited_by_recovery) = awaited;
        if changed_at.elapsed() >= QUIET {
            return survey::record(&member.home, answers.own);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns false if the next start must begin the epoch, because running services have seen entries that it takes back.
fn decide_and_begin(member: &Member) -> anyhow::Result<bool> {
    let Member { home, secrets, replica, .. } = member;
    let (own, _) = installed(home)?;
    let signer = Signer { home, secrets, own: &own, replica, archive: &**member.archive.engine() };
    let options = RecoveryStatement {
        dir: Dir { dir: home.root().to_owned() },
        without: Vec::new(),
        excluded_will_sign: false,
        restored: true,
        reason: "takeover".to_owned(),
        out: home.root().join("statement"),
    };
    let recovery = Recovery::new(vec![write_statement(&signer, &options, false)?]);
    remove(&options.out)?;
    let decided = recovery.verify(&ended_core(replica, &recovery)?, replica.federation())?;
    let (before, entries) = entries_before(replica, &recovery, &decided)?;
    let decision = Decision::new(recovery, before, entries);
    checks::decision(replica, &decision)?;
    keep(home, replica.federation(), &decision)?;
    if replica.size() > replica.certified_size() {
        return Ok(false);
    }
    carry_out(home, secrets, &own, replica, signer.archive).map(|_| true)
}
