//! Following, serving and sending: the tasks between this member and its peers.
//!
//! The follower is a sans-IO machine; this task feeds it and carries out what it says. On a core node with its seat it
//! only takes certificates, for entries come by Raft. The sender settles what was certified and hands the rest of the
//! outbox in (`handing_in`); it waits for nothing that a single command needs (`again`).

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tessera_consensus::checkpoint::Certificate;
use tessera_consensus::evidence;
use tessera_consensus::follow::{BODIES_MAX, Follower, Input, Mode, Output};
use tessera_consensus::kernel;
use tessera_consensus::merkle::Frontier;
use tessera_consensus::recovery::{Decision, Recovery};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::replica::arriving::Piece;
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{Lane, LedgerSize, NodeId};
use tessera_federation::outbox::Settled;
use tessera_storage::engine::{EngineError, wait_durable};
use tokio::sync::mpsc;

use super::again::{is_of_a_full_disk, is_of_the_disk};
use super::{Member, clock, locked};
use crate::recovery;

/// Inputs that wait for the follower.
pub const INPUTS_MAX: usize = 256;
const TICK: Duration = Duration::from_millis(200);
/// What a person reads when the node ends, or does not start, because of it.
pub const DIVERGED: &str = "the local ledger diverges from the ledger that the core certified, so this node has \
                            stopped and neither decides nor serves anything from it. Images and the outbox are \
                            unaffected. Keep a copy of the ledger directory for analysis, notify the federation's \
                            operators and restart the node: a core node rolls back uncertified entries and runs as a \
                            member. If it stops again, delete the ledger directory; the node will resynchronise";
/// Pause between two attempts at an unreachable core.
const SEND_AGAIN: Duration = Duration::from_millis(500);
/// Pause before the ledger is tried again on a disk without room.
const ROOM_PAUSE: Duration = Duration::from_secs(10);
/// How often the registrar looks for quiet studies.
const REGISTER_EVERY: Duration = Duration::from_millis(250);

impl Member {
    /// A certificate, from certification here or from a peer, whose size the replica has or will soon have reached.
    ///
    /// An error where what is here is not what the core certified: this node must end, and decides nothing any more.
    pub fn take_certificate(&self, certificate: Certificate) -> anyhow::Result<()> {
        let seen = certificate.clone();
        match self.replica.certified(certificate) {
            Ok(true) => {
                self.certificates_fail.store(false, Ordering::Relaxed);
                self.advanced();
                if let Some(core) = self.core() {
                    core.certificate_seen(seen);
                }
            }
            Ok(false) => {}
            Err(ReplicaError::Diverged { size }) => {
                tracing::error!(size, "this replica diverges from the certified ledger");
                if let (Some(ours), Ok(core)) = (self.replica.certificate(), self.replica.core()) {
                    evidence::between(&core, &ours, &seen).iter().for_each(|evidence| self.convict(evidence));
                }
                return Err(self.diverged());
            }
            Err(_) if self.certificates_fail.swap(true, Ordering::Relaxed) => {}
            Err(error) => tracing::error!(%error, "failed to store a certificate"),
        }
        Ok(())
    }

    /// Nothing new is taken here for now. What is here can be read.
    fn ledger_stops(&self, error: &ReplicaError) {
        tracing::warn!(%error, "ledger updates are paused on this node");
        let is_full = matches!(error, ReplicaError::Engine(_));
        *locked(&self.ledger_waits) =
            Some(format!("{}: {error}", if is_full { "until disk space is freed" } else { "for now" }));
    }

    /// The core's operators began a new epoch. What it returns must end the node.
    fn void(&self, base: &Certificate, recovery: Recovery) -> anyhow::Error {
        let size = base.checkpoint().size.0;
        if self.core().is_none() {
            // A core node without its seat may still have what Raft gave it.
            if matches!(self.replica.take_back_uncertified(), Ok(true)) {
                return anyhow::anyhow!(
                    "the local ledger's entries after the {size} certified ones were void and have been rolled back: \
                     restart the node"
                );
            }
            return anyhow::anyhow!(
                "the local ledger conflicts with the recovery epoch that starts after {size} certified entries. Delete \
                 {} and restart; the node will resynchronise and re-register missing studies",
                self.home.ledger(self.replica.federation()).display()
            );
        }
        match recovery::keep(
            &self.home,
            self.replica.federation(),
            &Decision::new(recovery, Frontier::new(), Vec::new()),
        ) {
            Ok(()) => anyhow::anyhow!(
                "the core's operators began a new epoch after {size} certified entries: restart this node to join it"
            ),
            Err(error) => error.context("cannot save the recovery decision for the new epoch"),
        }
    }

    /// Writes down that this replica is not the federation's ledger. What it returns must end the node.
    pub fn diverged(&self) -> anyhow::Error {
        let engine = &**self.replica.engine();
        let kept = self.replica.diverge().and_then(|ticket| wait_durable(engine, ticket));
        match kept {
            Ok(()) => anyhow::anyhow!(DIVERGED),
            Err(error) => anyhow::Error::new(error).context(DIVERGED),
        }
    }
}

/// Runs the follower until the program ends: a new one whenever this node came into the core, or left it.
pub async fn follow(
    member: Arc<Member>,
    inputs: mpsc::Sender<Input>,
    mut receiver: mpsc::Receiver<Input>,
) -> anyhow::Result<()> {
    let mut settled = member.settled.subscribe();
    let mut tick = tokio::time::interval(TICK);
    loop {
        let mode = if settled.borrow_and_update().votes { Mode::Certificates } else { Mode::Entries };
        let mut follower = Follower::of(&member.replica, mode)?.for_node(member.node).taking(member.takes()?);
        let mut known = member.peers()?.connected().into_iter().map(Input::PeerUp);
        loop {
            let input = match known.next() {
                Some(input) => input,
                None => tokio::select! {
                    changed = settled.changed() => break changed?,
                    _ = tick.tick() => match mode {
                        Mode::Certificates => stands_at(&member)?,
                        Mode::Entries => Input::Tick,
                    },
                    input = receiver.recv() => match input {
                        Some(input) => input,
                        None => return Ok(()),
                    },
                },
            };
            let mut next = Some(input);
            while let Some(input) = next.take() {
                for output in follower.step(clock::steady(), input) {
                    next = carry_out(&member, &inputs, output).await?.or(next);
                }
                *locked(&member.arriving) = follower.arriving();
            }
        }
    }
}

fn stands_at(member: &Member) -> anyhow::Result<Input> {
    Ok(Input::Applied { frontier: member.replica.frontier(), core: member.replica.core()? })
}

/// Whether this node takes its entries by following. Where an epoch begins that is found out first.
async fn follows(member: &Member) -> anyhow::Result<bool> {
    let epoch = member.replica.core()?.epoch();
    let mut settled = member.settled.subscribe();
    let settled = settled.wait_for(|settled| settled.epoch == epoch).await?;
    Ok(!settled.votes)
}

/// Carries out one output; what follows from it at once is the next input.
async fn carry_out(
    member: &Arc<Member>,
    inputs: &mpsc::Sender<Input>,
    output: Output,
) -> anyhow::Result<Option<Input>> {
    match output {
        Output::Ask { peer, request } => {
            let (member, inputs) = (member.clone(), inputs.clone());
            tokio::spawn(async move {
                let Ok(peers) = member.peers() else { return };
                let reply = peers.follow(peer, request).await;
                let input = match reply {
                    Ok(reply) => Input::Reply { from: peer, reply },
                    Err(error) => Input::Failed { from: peer, at_fault: member.no_answer(peer, &error) },
                };
                let ended = inputs.send(input).await.is_err();
                tracing::trace!(ended, "reply for the follower");
            });
        }
        Output::Apply { .. } | Output::TakeOver { .. } if !follows(member).await? => {}
        Output::Apply { from, entries } => {
            let applying = member.clone();
            let done = tokio::task::spawn_blocking(move || applying.replica.apply_entries(from, &entries)).await?;
            match done {
                Ok(_) => {
                    *locked(&member.ledger_waits) = None;
                    member.advanced();
                    return Ok(Some(stands_at(member)?));
                }
                // What is here can be read meanwhile.
                Err(
                    error @ (ReplicaError::Engine(EngineError::DiskFull { .. }) | ReplicaError::NewerProtocol { .. }),
                ) => {
                    member.ledger_stops(&error);
                    let applied = stands_at(member)?;
                    let inputs = inputs.clone();
                    tokio::spawn(async move {
                        tokio::time::sleep(ROOM_PAUSE).await;
                        inputs.send(applied).await.is_err()
                    });
                }
                // What this node's Raft still applied when it ended.
                Err(ReplicaError::NotNext { .. }) => return Ok(Some(stands_at(member)?)),
                Err(error) => return Err(error.into()),
            }
        }
        Output::Keep(piece) => return keep(member, piece).await,
        Output::TakeOver { certificate } => return take_over(member, certificate).await,
        Output::FindLacking { from } => match member.replica.lacking(from, BODIES_MAX) {
            Ok(lacking) => return Ok(Some(Input::Lacking(lacking))),
            // It is looked again.
            Err(error @ ReplicaError::Engine(EngineError::DiskFull { .. })) => member.ledger_stops(&error),
            Err(error) => return Err(error.into()),
        },
        Output::KeepBodies(bodies) => match member.replica.keep_bodies(&bodies) {
            Err(error @ ReplicaError::Engine(EngineError::DiskFull { .. })) => member.ledger_stops(&error),
            done => done?,
        },
        Output::Certified(certificate) => {
            let before = member.replica.core()?.epoch();
            member.take_certificate(certificate)?;
            // With the last one of an epoch another core signs.
            if member.replica.core()?.epoch() != before {
                return Ok(Some(stands_at(member)?));
            }
        }
        Output::Overtaken { epoch } => drop(member.overtaken.send_replace(Some(epoch))),
        Output::PassOn { news } => member.pass_on(&news),
        Output::Void { base, recovery } => return Err(member.void(&base, recovery)),
        Output::Refused { peer, why } if why.is_fault() => member.suspect(peer, &why),
        Output::Refused { peer, why } => tracing::debug!(?peer, %why, "ignored a peer's message"),
    }
    Ok(None)
}

/// Keeps a piece of a ledger that others give as a whole.
async fn keep(member: &Arc<Member>, piece: Piece) -> anyhow::Result<Option<Input>> {
    let keeping = member.clone();
    match tokio::task::spawn_blocking(move || keeping.replica.keep(&piece)).await? {
        Ok(_) => Ok(None),
        Err(error @ ReplicaError::Engine(EngineError::DiskFull { .. })) => not_kept(member, &error),
        Err(error) => Err(error.into()),
    }
}

fn not_kept(member: &Member, error: &ReplicaError) -> anyhow::Result<Option<Input>> {
    member.ledger_stops(error);
    Ok(Some(Input::NotKept(member.replica.arrived(member.replica.core()?.epoch())?)))
}

/// Goes on from a ledger that others gave as a whole.
async fn take_over(member: &Arc<Member>, certificate: Certificate) -> anyhow::Result<Option<Input>> {
    let (taking, entries) = (member.clone(), certificate.checkpoint().size.0);
    // Noted before, or a crash would forget it; what came says whether there is anything to look for.
    let begins = member.replica.size() == LedgerSize(0);
    if begins && let Err(error) = member.note_looking_back(Some(u64::MAX)) {
        tracing::warn!(
            why = format!("{error:#}"),
            "snapshot installation postponed: cannot save the reconciliation marker"
        );
        return Ok(Some(Input::NotKept(member.replica.arrived(member.replica.core()?.epoch())?)));
    }
    match tokio::task::spawn_blocking(move || taking.replica.take_over(&certificate)).await? {
        Ok(true) => {
            tracing::info!(entries, "installed a ledger snapshot");
            let is_known = kernel::incarnation(member.replica.view(), &member.node)?.is_some();
            if begins && !(is_known && member.lacks_old_entries()) {
                member.note_looking_back(None)?;
            }
            *locked(&member.ledger_waits) = None;
            member.advanced();
        }
        Ok(false) => tracing::warn!(entries, "the ledger snapshot is incomplete; downloading it again"),
        Err(error @ (ReplicaError::Engine(EngineError::DiskFull { .. }) | ReplicaError::NewerProtocol { .. })) => {
            return not_kept(member, &error);
        }
        Err(error) => return Err(error.into()),
    }
    Ok(Some(stands_at(member)?))
}

/// Sends the outbox's commands, and settles what was certified.
pub async fn send(member: Arc<Member>) -> anyhow::Result<()> {
    let mut progress = member.progress.subscribe();
    let mut settled = None;
    loop {
        let caught_up = progress.borrow_and_update().caught_up;
        let goes_on = match send_once(&member, caught_up, &mut settled).await {
            Err(error) if is_of_a_full_disk(&error) => {
                tracing::warn!(why = format!("{error:#}"), "the outbox is paused until disk space is freed");
                false
            }
            done => done?,
        };
        if goes_on {
            continue;
        }
        tokio::select! {
            _ = progress.changed() => {}
            () = member.outgoing.notified() => {}
            () = tokio::time::sleep(SEND_AGAIN) => {}
        }
    }
}

/// Whether the core took something, and there may be more for it. `settled`: where the ledger stood when all that it says of this
/// node's commands was last done.
async fn send_once(
    member: &Arc<Member>,
    caught_up: bool,
    settled: &mut Option<(LedgerSize, LedgerSize)>,
) -> anyhow::Result<bool> {
    // What is urgent waits neither for a ledger that is far behind, or whose protocol this program does not know, nor for what
    // may take long after a start.
    while member.hand_in(Lane::Urgent).await? {}
    if !caught_up {
        return Ok(false);
    }
    member.say_what_is_known()?;
    let here = (member.replica.size(), member.replica.certified_size());
    if *settled != Some(here) {
        settle(member).await?;
        *settled = Some(here);
    }
    member.look_after_waiting();
    while member.hand_in(Lane::Urgent).await? {}
    let mut bulk = pin!(member.hand_in(Lane::Bulk));
    let mut is_woken = false;
    // A core node that does not answer takes its time, and what is urgent does not wait for it.
    loop {
        tokio::select! {
            taken = &mut bulk => return Ok(taken? || is_woken),
            () = member.outgoing.notified() => is_woken = true,
            // Who wrote it wakes this before the disk has it.
            () = tokio::time::sleep(SEND_AGAIN) => {}
        }
        while member.hand_in(Lane::Urgent).await? {}
    }
}

/// Does what the ledger says of this node's commands.
async fn settle(member: &Arc<Member>) -> anyhow::Result<()> {
    let examining = member.clone();
    tokio::task::spawn_blocking(move || examining.examine_own_entries()).await??;
    loop {
        let settled = member.outbox.settle(&member.replica)?;
        if settled.is_empty() {
            break;
        }
        for command in &settled {
            settle_one(member, command).await?;
        }
    }
    Ok(())
}

/// Until the disk has it: the outbox forgets the command when it is asked for the next ones. What one command stumbles
/// over otherwise would be there the next time too, and must not hold up the others.
async fn settle_one(member: &Member, command: &Settled) -> anyhow::Result<()> {
    while let Err(error) = member.settled(command) {
        tracing::warn!(why = format!("{error:#}"), "failed to record a command's outcome");
        if !is_of_the_disk(&error) {
            break;
        }
        tokio::time::sleep(SEND_AGAIN).await;
        // A full disk may stay so for long; what is urgent does not wait for it.
        member.hand_in(Lane::Urgent).await?;
    }
    Ok(())
}

/// Registers quiet studies for ever. While the replica has not caught up, or the core can't be asked for a key,
/// registration waits and says so; ingest goes on.
pub async fn register(member: Arc<Member>) {
    loop {
        tokio::time::sleep(REGISTER_EVERY).await;
        if !member.progress.borrow().caught_up || member.role == Role::Observer {
            continue;
        }
        let waits = member.register_quiet().await.err().map(|error| format!("{error:#}"));
        let before = std::mem::replace(&mut *locked(&member.registration_waits), waits.clone());
        if let Some(why) = waits.filter(|why| before.as_ref() != Some(why)) {
            tracing::warn!(why, "registration is paused; ingest continues");
        }
    }
}

/// Peers that may be asked and connected: every active node but this one, with its addresses.
pub fn active_peers(member: &Member) -> anyhow::Result<Vec<(NodeId, kernel::NodeRecord)>> {
    let nodes = kernel::nodes(member.replica.view())?;
    let named = nodes.into_iter().filter(|node| node.is_active()).map(|node| (node.join.node_id(), node));
    Ok(named.filter(|(id, _)| *id != member.node).collect())
}
