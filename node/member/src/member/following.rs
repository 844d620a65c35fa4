//! Follows the ledger: feeds the sans-IO follower and carries out its outputs. On a voter it only takes certificates,
//! because entries come by Raft.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::time::monotonic;
use tessera_consensus::checkpoint::Certificate;
use tessera_consensus::follow::{BODIES_MAX, Follower, Input, Mode, Output};
use tessera_consensus::merkle::Frontier;
use tessera_consensus::recovery::{Decision, Recovery};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::replica::arriving::Piece;
use tessera_consensus::{LedgerSize, NodeId, evidence, kernel};
use tessera_site::message;
use tessera_storage::engine::{EngineError, wait_durable};
use tokio::sync::mpsc;

use super::epochs;
use super::follow_requests::Requests;
use crate::member::Member;

/// Inputs that wait for the follower.
pub const INPUTS_MAX: usize = 256;
const TICK: Duration = Duration::from_millis(200);
/// What a person reads when the node ends, or does not start, because of it.
pub const DIVERGED: &str = "the local ledger diverges from the ledger that the core certified, so this node has \
                            stopped and neither decides nor serves anything from it. Images and the outbox are \
                            unaffected. Keep a copy of the ledger directory for analysis, notify the federation's \
                            operators and restart the node: a core node rolls back uncertified entries and runs as a \
                            member. If it stops again, delete the ledger directory; the node will resynchronise";
/// Pause before the ledger is tried again on a disk without room.
const ROOM_PAUSE: Duration = Duration::from_secs(10);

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
        let why = message!("{}: {error}", if is_full { "until disk space is freed" } else { "for now" });
        self.ledger_waits.set_coded(why, monotonic().0);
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
                 {} and restart; the node will resynchronise and re-register missing studies. Then check the grants, \
                 opt-outs and revocations made since the core's backups, and record the missing ones again",
                self.home.ledger(self.replica.federation()).display()
            );
        }
        match epochs::keep(&self.home, self.replica.federation(), &Decision::new(recovery, Frontier::new(), Vec::new()))
        {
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
        let mut follower = Follower::of(&member.replica, mode)?.for_node(member.node).taking(member.snapshot_scope()?);
        let mut requests = Requests::new();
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
                    Some(input) = requests.reply() => input,
                    input = receiver.recv() => match input {
                        Some(input) => input,
                        None => return Ok(()),
                    },
                },
            };
            let mut next = Some(input);
            while let Some(input) = next.take() {
                for output in follower.step(monotonic(), input) {
                    next = carry_out(&member, &inputs, &mut requests, output).await?.or(next);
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
    requests: &mut Requests,
    output: Output,
) -> anyhow::Result<Option<Input>> {
    match output {
        Output::Ask { peer, request } => {
            let (member, asked) = (member.clone(), requests.begin(peer, &request));
            tokio::spawn(async move {
                let Ok(peers) = member.peers() else { return };
                let input = match peers.follow(peer, request).await {
                    Ok(reply) => Input::Reply { from: peer, reply },
                    Err(error) => Input::Failed { from: peer, at_fault: member.network.request_failed(peer, &error) },
                };
                asked.answer(input).await;
            });
        }
        Output::Apply { .. } | Output::TakeOver { .. } if !follows(member).await? => {}
        Output::Apply { from, entries } => {
            let applying = member.clone();
            let done = spawn_blocking(move || applying.replica.apply_entries(from, &entries)).await?;
            match done {
                Ok(_) => {
                    member.ledger_waits.clear();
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
    match spawn_blocking(move || keeping.replica.keep(&piece)).await? {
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
    if begins && let Err(error) = member.site.registration.restore.set_backfill_before(Some(u64::MAX)) {
        tracing::warn!(
            why = format!("{error:#}"),
            "snapshot installation postponed: cannot save the reconciliation marker"
        );
        return Ok(Some(Input::NotKept(member.replica.arrived(member.replica.core()?.epoch())?)));
    }
    match spawn_blocking(move || taking.replica.take_over(&certificate)).await? {
        Ok(true) => {
            tracing::info!(entries, "installed a ledger snapshot");
            let is_known = kernel::incarnation(member.replica.view(), &member.node)?.is_some();
            if begins && !(is_known && member.ledger().is_pruned()) {
                member.site.registration.restore.set_backfill_before(None)?;
            }
            member.ledger_waits.clear();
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

/// Peers that may be asked and connected: every active node but this one, with its addresses.
pub fn active_peers(member: &Member) -> anyhow::Result<Vec<(NodeId, kernel::NodeRecord)>> {
    let nodes = kernel::nodes(member.replica.view())?;
    let named = nodes.into_iter().filter(|node| node.is_active()).map(|node| (node.join.node_id(), node));
    Ok(named.filter(|(id, _)| *id != member.node).collect())
}
