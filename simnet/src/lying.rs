//! A core node that lies: it cosigns other contents than it is asked about, or dates them wrongly, spreads checkpoints that
//! nobody certified, and old ones as new, serves entries that are not the ledger's, and commands in other hospitals' names.
//! Several liars sign each other's forgeries.
//!
//! Its own machine goes on as it is, so that the lies are about something; what the others make of them is for the checks.
//! Raft's messages stay true here; a leader that sends different batches is in [`crate::tongues`].

use rand::Rng;
use tessera_consensus::certify::CosignResult;
use tessera_consensus::checkpoint::{Checkpoint, Core, SignedCheckpoint, cosign};
use tessera_consensus::follow::FollowReply;
use tessera_consensus::kernel;
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::wire::v1::{CommandBody, Submission, VERSION};
use tessera_consensus::{Hash, Lane, LedgerSize, NodeId, Stream, UnixMillis};
use tessera_federation::BreakGlassId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self as domain, BREAK_GLASS, BreakGlassPublic};

use crate::clock::true_time;
use crate::driver::Driver;
use crate::mutation::Mutation;
use crate::network::{Host, Message};
use crate::rotation::command_key;

/// A lie is told every so many ticks, nearly.
const FORGE_ONE_IN: u32 = 20;

/// The same size with other content.
fn forged(checkpoint: &Checkpoint) -> Checkpoint {
    Checkpoint { root: Hash::sha256(&[b"another history"]), ..*checkpoint }
}

impl Driver {
    /// The core by whose signatures this node believes: that of the ledger, but in a world with too small a quorum.
    pub fn believed_core(&self) -> Result<Core, ReplicaError> {
        let core = self.replica.core()?;
        if self.mutation != Some(Mutation::QuorumOfHalf) || self.core.is_some() {
            return Ok(core);
        }
        // Of three members two are enough: half of a core of four.
        let members = core.members().iter().take(3).cloned().collect();
        Ok(Core::new(core.epoch(), members).expect("a smaller core"))
    }

    /// A signature as it leaves: with the signer's own date, but in a world in which the proposer says which.
    pub fn dated(&self, to: &NodeId, checkpoint: &Checkpoint, result: CosignResult) -> CosignResult {
        let asked_at = self.founding.host_of(to).and_then(|host| self.asked_at.get(&host));
        match (self.mutation, asked_at, result) {
            (Some(Mutation::DatedByProposer), Some(asked_at), CosignResult::Signed(_)) => {
                let me = self.founding.identity(self.host);
                CosignResult::Signed(cosign(checkpoint, &me.signer, &me.checkpoint, asked_at.0 / 1000))
            }
            (_, _, result) => result,
        }
    }

    /// What a liar answers instead of its cosignature.
    pub fn lie_about(&mut self, checkpoint: &Checkpoint, result: CosignResult) -> CosignResult {
        if !self.health.forges() {
            return result;
        }
        self.journal.event("lie: cosignature", &[&self.host.bytes()]);
        let me = self.founding.identity(self.host);
        let now = true_time();
        let sign = |checkpoint: &Checkpoint, time: UnixMillis| {
            CosignResult::Signed(cosign(checkpoint, &me.signer, &me.checkpoint, time.0 / 1000))
        };
        match self.rng.random_range(0..4) {
            0 => sign(&forged(checkpoint), now),
            1 => sign(checkpoint, now.plus_ms(3_600_000)),
            2 => sign(checkpoint, UnixMillis(now.0 - 3_600_000)),
            _ => CosignResult::Disagree { applied: forged(checkpoint) },
        }
    }

    /// A checkpoint of a ledger that does not exist, signed by all who lie, or one of long ago goes to everybody.
    pub fn spread_lies(&mut self) {
        if !self.health.forges() || !self.rng.random_ratio(1, FORGE_ONE_IN) {
            return;
        }
        if let Some(old) = self.oracle.oldest().filter(|_| self.rng.random()) {
            // Not drawn: older seeds keep what they draw behind this.
            if true_time().0 % 2 == 1 {
                return self.date_anew(old.checkpoint());
            }
            self.journal.event("lie: old checkpoint", &[&self.host.bytes()]);
            return self.tell_all(old.note());
        }
        let Ok(newest) = self.replica.checkpoint() else { return };
        let size = LedgerSize(newest.size.0 + self.rng.random_range(0..3));
        let Some(note) = self.signed_by_liars(Checkpoint { size, ..forged(&newest) }) else { return };
        self.journal.event("lie: checkpoint", &[&self.host.bytes()]);
        self.tell_all(&note);
    }

    /// As who lags and wants to seem of the present: the other core nodes are asked to sign what was true long ago once more,
    /// everybody else is told of it under today's date.
    fn date_anew(&self, old: &Checkpoint) {
        let Some(note) = self.signed_by_liars(*old) else { return };
        self.journal.event("lie: old checkpoint dated anew", &[&self.host.bytes()]);
        for host in self.others() {
            let message = match self.founding.size.is_core(host) {
                true => Message::Cosign { checkpoint: *old, asked_at: true_time() },
                false => Message::Gossip { note: note.clone() },
            };
            self.network.send(self.host, host, &message);
        }
    }

    fn signed_by_liars(&self, checkpoint: Checkpoint) -> Option<String> {
        let seconds = true_time().0 / 1000;
        let signatures = self.truth.forgers().into_iter().map(|host| {
            let liar = self.founding.identity(host);
            cosign(&checkpoint, &liar.signer, &liar.checkpoint, seconds)
        });
        SignedCheckpoint::new(checkpoint, signatures.collect()).ok().map(|note| note.to_note())
    }

    fn tell_all(&self, note: &str) {
        self.others().for_each(|host| {
            self.network.send(self.host, host, &Message::Gossip { note: note.to_owned() });
        });
    }

    /// A break-glass notice in another hospital's name, which the core must not take.
    pub fn forge_command(&mut self) {
        if !self.health.forges() || !self.rng.random_ratio(1, FORGE_ONE_IN) {
            return;
        }
        let Some(core) = self.core.clone() else { return };
        let others: Vec<Host> = self.others().collect();
        let victim = self.founding.identity(others[self.rng.random_range(0..others.len())]);
        let view = self.replica.view();
        let incarnation = kernel::incarnation(view, &victim.node).ok().flatten().unwrap_or_default();
        let stream = Stream { node: victim.node, incarnation, lane: Lane::Urgent };
        let Ok(sequence) = kernel::next_sequence(view, &stream) else { return };
        let notice = BreakGlassPublic {
            version: domain::VERSION,
            break_glass: BreakGlassId::from_bytes(self.rng.random()),
            site: victim.site.clone(),
            holder: victim.site.clone(),
            at: UnixMillis(0),
        };
        let body = CommandBody {
            version: VERSION,
            kind: BREAK_GLASS,
            stream,
            sequence,
            public: notice.to_bytes(),
            sealed: None,
        };
        let record = kernel::node(view, &victim.node).ok().flatten();
        let changes = record.map_or(0, |record| record.earlier.len() as u32);
        // Where nobody checks, what it has is as good as the victim's own.
        let (name, key) = match (self.mutation, changes) {
            (Some(Mutation::SignatureNotChecked), _) => ("lie: command", command_key(changes, victim)),
            (_, 0) => ("lie: command", self.founding.identity(self.host).command.clone()),
            (_, 1..) => ("lie: stolen keys", command_key(changes - 1, victim)),
        };
        let command = body.sign(self.replica.federation(), &key);
        self.journal.event(name, &[&self.host.bytes()]);
        self.life.spawn(async move { drop(core.submit(vec![Submission { command, sealed: None }]).await) });
    }

    /// What a liar serves to those that follow.
    pub fn lie_in(&self, reply: FollowReply) -> FollowReply {
        match reply {
            FollowReply::Entries { from, note, mut entries, proof } if self.health.forges() => {
                if let Some(byte) = entries.last_mut().and_then(|entry| entry.leaf.last_mut()) {
                    self.journal.event("lie: entries", &[&self.host.bytes()]);
                    *byte ^= 1;
                }
                FollowReply::Entries { from, note, entries, proof }
            }
            FollowReply::State(Some(mut state)) if self.health.forges() => {
                if let Some(byte) = state.pairs.last_mut().and_then(|pair| pair.value.last_mut()) {
                    self.journal.event("lie: state", &[&self.host.bytes()]);
                    *byte ^= 1;
                }
                FollowReply::State(Some(state))
            }
            FollowReply::Entries { from, note, mut entries, proof } if self.health.withholds() => {
                entries.iter_mut().for_each(|entry| entry.sealed = None);
                FollowReply::Entries { from, note, entries, proof }
            }
            FollowReply::Bodies(_) if self.health.withholds() => FollowReply::Bodies(Vec::new()),
            reply => reply,
        }
    }
}
