//! `tessera recovery rewind`: a recovery that returns the ledger from a false, future time to this machine's.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use tessera_base::time::{now_ms, rfc3339};
use tessera_consensus::clock::CLOCK_SKEW_MS_MAX;
use tessera_consensus::recovery::{Decision, Recovery, SignedStatement};
use tessera_consensus::replica::Replica;
use tessera_consensus::{LedgerIndex, UnixMillis, kernel};
use tessera_site::message;
use tessera_site::text::Message;

use super::{Stopped, carry_out, checks, ended_core, entries_before, read_guard, write_statement};
use crate::arguments::{Dir, RecoveryStatement};
use crate::member::epochs::{directory, keep};
use crate::member::seat::GUARD;

const BEIJING_OFFSET_MS: u64 = 8 * 3_600_000;

#[derive(Args)]
#[non_exhaustive]
pub struct Rewind {
    #[command(flatten)]
    pub dir: Dir,
    /// This machine's clock is right. Without this, only show both times
    #[arg(long)]
    pub confirm: bool,
    /// Output file for the statement; rewind.statement in the node's directory by default
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Name of a core node to leave out of the next core; all statements must name the same nodes
    #[arg(long, value_name = "NODE")]
    pub without: Vec<String>,
    /// This node was restored or copied, and no other copy of it will ever run again. Needs `tessera recovery survey`
    #[arg(long)]
    pub restored: bool,
}

pub(super) fn ledger_time(replica: &Replica) -> anyhow::Result<UnixMillis> {
    Ok(kernel::time(replica.view())?.max(replica.certified_time()?.unwrap_or_default()))
}

pub(super) fn is_ahead(time: UnixMillis) -> bool {
    time.since(UnixMillis(now_ms())) > CLOCK_SKEW_MS_MAX
}

pub(super) fn beijing(time: UnixMillis) -> String {
    rfc3339(time.plus_ms(BEIJING_OFFSET_MS).0).replace('T', " ").replace('Z', "")
}

/// Returns what to tell the operator. Blocks.
pub fn run(Rewind { dir, confirm, out, without, restored }: Rewind) -> anyhow::Result<Message> {
    let stopped = Stopped::open(&dir.dir)?;
    let (replica, now) = (&stopped.replica, UnixMillis(now_ms()));
    let (core, highest) = (replica.core()?, highest_time(&stopped)?);
    ensure!(
        core.member(&stopped.own.node_id()).is_some(),
        "only core nodes set the ledger's time back: start this node, and it follows them"
    );
    // In a larger core, a node that was off during the false time may be needed for the quorum.
    let is_alone = core.members().len() == 1;
    ensure!(!is_alone || is_ahead(highest), "the ledger is not ahead of this machine's clock: correct the clock first");
    ensure!(
        replica.may_rewind()?,
        "setting the ledger's time back needs protocol 4. Either wait until the false time has \
                 passed, or set the core's clocks to it, upgrade, run `tessera protocol 4`, correct the \
                 clocks and repeat this command"
    );
    if !confirm {
        let (count, highest, now) =
            (replica.dated_after(now, LedgerIndex(replica.size().0))?.count(), beijing(highest), beijing(now));
        return Ok(message!(
            "Nothing was changed. In Beijing time, the ledger is at {highest} and this machine at {now}; \
                 {count} entries are dated later. If the machine is right, add --confirm"
        ));
    }
    let (out, reason) = (out.unwrap_or_else(|| dir.dir.join("rewind.statement")), "false time".into());
    let options = RecoveryStatement { dir, without, excluded_will_sign: false, restored, reason, out };
    let statement = write_statement(&stopped.signer(), &options, true)?;
    if !is_alone {
        return Ok(message!(
            "This node has stopped signing. Send {} to the operator who runs `tessera recovery decide`",
            options.out.display()
        ));
    }
    decide_alone(&stopped, statement)?;
    Ok(message!(
        "The ledger has returned to {} Beijing time. Start the node, and run `tessera recovery losses`",
        beijing(now)
    ))
}

/// The node may have signed a time that was never certified, which stops it just the same.
fn highest_time(Stopped { home, replica, .. }: &Stopped) -> anyhow::Result<UnixMillis> {
    let path = directory(home, replica.federation(), replica.core()?.epoch()).join(GUARD);
    let signed = if path.try_exists()? { read_guard(&path)?.last().map_or(0, |(_, seconds)| *seconds) } else { 0 };
    Ok(ledger_time(replica)?.max(UnixMillis::from_seconds(signed)))
}

/// What `decide` and `begin` do, for a core of one.
fn decide_alone(stopped: &Stopped, statement: SignedStatement) -> anyhow::Result<()> {
    let (Stopped { home, secrets, own, replica, archive }, recovery) = (stopped, Recovery::new(vec![statement]));
    let decided = recovery.verify(&ended_core(replica, &recovery)?, replica.federation())?;
    ensure!(
        replica.size() >= decided.base.checkpoint().size,
        "the node was not stopped cleanly: start it, wait a minute, stop it, and repeat this command"
    );
    let (before, entries) = entries_before(replica, &recovery, &decided)?;
    let decision = Decision::new(recovery, before, entries);
    checks::decision(replica, &decision)?;
    keep(home, replica.federation(), &decision)?;
    carry_out(home, secrets, own, replica, &**archive)?.map_or(Ok(()), |why| Err(anyhow::Error::msg(why)))
}
