//! The origin's outbox: commands between the change that caused them and the ledger that certified them.
//!
//! Sans-IO but for the storage engine: a driver sends what [`Outbox::pending`] hands out to any core node, says by
//! [`Outbox::answered`] what that made of it, and calls [`Outbox::settle`] whenever the replica reached a newer certificate.
//! Invariants:
//! 1. A command gets its place in its lane and reaches the disk in one write with the change that caused it.
//! 2. Nothing is handed out before it is durable.
//! 3. Under one number of one incarnation at most one command is ever signed. Every opening begins a new
//!    incarnation, some way ahead by chance: whether the directory is an old copy that somebody put back can't be
//!    known from within, and commands of the life that the copy lacks may still be on their way. So nobody is accused.
//! 4. Nothing is deleted before the ledger certified that very content, and the caller has come back after it was told
//!    so: after a crash in between it is told again, and a rejection is never forgotten. Content that another number brought into the
//!    ledger (before a restart, or in a life that was lost) counts as applied, and not as rejected: nothing is twice.
//! 5. Numbers have no gaps: a command's number is its place in the lane, counted from the first command that was
//!    pending when the incarnation began. So a new incarnation rewrites no command.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::{self, Outcome, Rejection};
use tessera_consensus::keys::{Signature, SigningKey};
use tessera_consensus::replica::{Replica, ReplicaError};
use tessera_consensus::wire::v1::{Command, CommandBody, Kind, Leaf, PUBLIC_BYTES_MAX, SEALED_BYTES_MAX, Submission};
use tessera_consensus::wire::v1::{VERSION, sealed_name};
use tessera_consensus::wire::{DecodeError, decode, encode};
use tessera_consensus::{
    FederationId, Incarnation, Lane, LedgerIndex, LedgerSize, NodeId, Sequence, Stream, UnixMillis,
};
use tessera_storage::engine::{Batch, Engine, EngineError, Table, Ticket};

use crate::machine;

mod answer;
mod other_writer;
mod taken;

pub use answer::{Answer, SubmitOutcome};
pub use other_writer::OtherWriter;
use taken::Taken;

/// The engine's table.
pub const OUTBOX: Table = "outbox";
/// Bulk commands that may wait. Beyond it registration waits while ingest goes on from the catalogue.
pub const OUTBOX_COMMANDS_MAX: u64 = 1_000_000;
/// Urgent commands that may wait, apart from the bulk: a full outbox must not stop a revocation.
pub const URGENT_COMMANDS_MAX: u64 = 10_000;
/// Bytes of a draft's matter.
pub const MATTER_BYTES_MAX: usize = 1024;
/// Commands looked at in one step.
const STEP_COMMANDS_MAX: usize = 1024;
/// How far ahead a new incarnation may begin. The wider, the less likely two lives meet in one.
const INCARNATION_STRIDE_MAX: u32 = 1 << 16;
/// What a takeover leaves to the old machine: enough for at least 64 starts that the copy has not seen.
const TAKEOVER_LEAP: u32 = 64 * INCARNATION_STRIDE_MAX;
const ENTRY_BYTES_MAX: usize = PUBLIC_BYTES_MAX + SEALED_BYTES_MAX + MATTER_BYTES_MAX + 64;

/// Why the outbox could not take or give a command.
#[derive(Debug, Clone, thiserror::Error)]
pub enum OutboxError {
    #[error("the outbox is full ({waiting} commands are pending): registration is paused until it drains")]
    Full { waiting: u64 },
    #[error("cannot submit the command: {what} has {got} bytes, at most {limit} are allowed")]
    TooLong { what: &'static str, got: usize, limit: usize },
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("the outbox holds a damaged record: {0}")]
    Damaged(#[from] DecodeError),
    #[error(transparent)]
    Replica(#[from] ReplicaError),
}

/// A command to be written.
#[derive(Clone, Debug)]
pub struct Draft {
    pub lane: Lane,
    pub kind: Kind,
    pub public: Vec<u8>,
    pub sealed: Option<Vec<u8>>,
    /// Comes back with the outcome, so that the caller knows its own matter again. Opaque, at most 1,024 bytes.
    pub matter: Vec<u8>,
}

/// What the ledger made of a command. After a crash it may be told again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settled {
    pub lane: Lane,
    pub kind: Kind,
    pub public: Vec<u8>,
    pub matter: Vec<u8>,
    /// Where it took effect; where it was rejected, otherwise.
    pub index: LedgerIndex,
    /// `Err`: it consumed its number and changed nothing.
    pub outcome: Result<(), Rejection>,
}

/// A command as it lies in the table. It is numbered and signed when it is handed out.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Stored {
    kind: Kind,
    #[serde(with = "serde_bytes")]
    public: Vec<u8>,
    #[serde(with = "serde_bytes")]
    sealed: Option<Vec<u8>>,
    #[serde(with = "serde_bytes")]
    matter: Vec<u8>,
}

impl Stored {
    fn body(&self, stream: Stream, sequence: Sequence) -> CommandBody {
        let (public, sealed) = (self.public.clone(), self.sealed.as_deref().map(sealed_name));
        CommandBody { version: VERSION, kind: self.kind, stream, sequence, public, sealed }
    }
}

/// What one lane holds; places count from 0 for ever.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Held {
    /// The oldest command that is here.
    first: u64,
    /// The place of the next command.
    next: u64,
}

/// Kept with the commands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Places {
    incarnation: Incarnation,
    urgent: Held,
    bulk: Held,
}

impl Places {
    fn lane(&self, lane: Lane) -> &Held {
        match lane {
            Lane::Urgent => &self.urgent,
            Lane::Bulk => &self.bulk,
        }
    }

    fn lane_mut(&mut self, lane: Lane) -> &mut Held {
        match lane {
            Lane::Urgent => &mut self.urgent,
            Lane::Bulk => &mut self.bulk,
        }
    }
}

/// How far one lane is in this life.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    /// The place of number 0 of the present incarnation.
    base: u64,
    /// Up to here the caller was told what became of it.
    told: u64,
    /// Behind what the ledger holds already: from here on commands are handed out.
    send_from: u64,
    /// Whether a number of this incarnation was handed out.
    handed_out: bool,
    /// What the core says it has, of this incarnation.
    taken: Option<Taken>,
}

struct State {
    places: Places,
    progress: [Progress; 2],
    /// Writes that are not known to be durable, and from which place on they left a lane not durable.
    unsynced: Vec<(Ticket, Lane, u64)>,
    /// Of commands that were handed out in this incarnation, by lane and place: a hospital that is cut off hands the same ones
    /// out twice a second. No more than one call hands out of each lane.
    signatures: [BTreeMap<u64, Signature>; 2],
    entropy: u32,
    watch: other_writer::Watch,
}

impl State {
    fn durable_until(&mut self, lane: Lane, durable: Ticket) -> u64 {
        self.unsynced.retain(|(ticket, ..)| *ticket > durable);
        let unsynced = self.unsynced.iter().filter(|(_, of, _)| *of == lane).map(|(.., from)| *from).min();
        unsynced.unwrap_or(self.places.lane(lane).next)
    }

    fn waiting(&self, lane: Lane) -> u64 {
        self.places.lane(lane).next - self.progress[slot(lane)].told
    }
}

const fn slot(lane: Lane) -> usize {
    match lane {
        Lane::Urgent => 0,
        Lane::Bulk => 1,
    }
}

/// Precedes what [`Outbox::sign_evidence_pin`] signs, so that it cannot pass for a command.
pub const EVIDENCE_PIN_CONTEXT: &[u8] = b"tessera/v4/evidence-pin\0";

/// See the module's header.
pub struct Outbox {
    engine: Arc<dyn Engine>,
    federation: FederationId,
    node: NodeId,
    key: SigningKey,
    state: Mutex<State>,
    /// Commands that may wait, by lane.
    room: [u64; 2],
}

impl Outbox {
    /// Opens the outbox in `engine` under a new incarnation. `entropy` is fresh randomness of this opening.
    pub fn open(
        engine: Arc<dyn Engine>,
        federation: FederationId,
        node: NodeId,
        key: SigningKey,
        entropy: u32,
    ) -> Result<Self, OutboxError> {
        let places = read_places(&*engine, federation)?;
        let floor = engine.get(OUTBOX, &floor_key(federation))?;
        let floor: Option<Incarnation> = floor.map(|bytes| decode("outbox floor", &bytes, 8)).transpose()?;
        let begin = |held: &Held| Progress { told: held.first, ..Progress::default() };
        let progress = [begin(&places.urgent), begin(&places.bulk)];
        let watch = other_writer::Watch::open(&*engine, federation, &places)?;
        let state = State { places, progress, unsynced: Vec::new(), signatures: Default::default(), entropy, watch };
        let room = [URGENT_COMMANDS_MAX, OUTBOX_COMMANDS_MAX];
        let outbox = Self { engine, federation, node, key, state: Mutex::new(state), room };
        outbox.begin_incarnation(&mut outbox.state(), floor.unwrap_or_default())?;
        Ok(outbox)
    }

    /// Has a closed outbox continue beyond the incarnations that the machine it was copied from may still open.
    pub fn take_over(engine: &dyn Engine, federation: FederationId) -> Result<Ticket, OutboxError> {
        let floor = Incarnation(read_places(engine, federation)?.incarnation.0.saturating_add(TAKEOVER_LEAP));
        let mut batch = Batch::new();
        batch.put(OUTBOX, floor_key(federation), encode(&floor));
        Ok(engine.submit(batch)?)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Leaves room for fewer commands: for tests of what happens when it is full.
    pub fn shrink(&mut self, urgent: u64, bulk: u64) {
        self.room = [urgent.min(URGENT_COMMANDS_MAX), bulk.min(OUTBOX_COMMANDS_MAX)];
    }

    /// Commands that wait for certification.
    pub fn waiting(&self) -> u64 {
        let state = self.state();
        Lane::ALL.iter().map(|lane| state.waiting(*lane)).sum()
    }

    /// Which of a lane's commands waits longest: places count up.
    pub fn oldest(&self, lane: Lane) -> Option<u64> {
        let state = self.state();
        (state.waiting(lane) > 0).then(|| state.progress[slot(lane)].told)
    }

    /// Stores `drafts`, in this order, together with `change`, in one write.
    pub fn enqueue(&self, drafts: Vec<Draft>, mut change: Batch) -> Result<Ticket, OutboxError> {
        drafts.iter().try_for_each(check)?;
        let mut state = self.state();
        let mut places = state.places;
        for Draft { lane, kind, public, sealed, matter } in drafts {
            let limit = self.room[slot(lane)];
            let held = places.lane_mut(lane);
            let waiting = held.next - held.first;
            if waiting >= limit {
                return Err(OutboxError::Full { waiting });
            }
            let place = &mut held.next;
            let stored = Stored { kind, public, sealed, matter };
            change.put(OUTBOX, command_key(self.federation, lane, *place), encode(&stored));
            *place += 1;
        }
        change.put(OUTBOX, places_key(self.federation), encode(&places));
        let ticket = self.engine.submit(change)?;
        for lane in Lane::ALL {
            let before = state.places.lane(lane).next;
            if places.lane(lane).next > before {
                state.unsynced.push((ticket, lane, before));
            }
        }
        state.places = places;
        Ok(ticket)
    }

    /// Durable commands of a lane that the core has not taken yet, as far as is known, numbered and signed, oldest first, at
    /// most `limit`. To be sent in this order; sending them again is harmless. The urgent lane goes first. `now` is of a clock
    /// that goes on evenly.
    pub fn pending(&self, now: UnixMillis, lane: Lane, limit: usize) -> Result<Vec<Submission>, OutboxError> {
        let mut state = self.state();
        let until = state.durable_until(lane, self.engine.durable());
        let progress = &mut state.progress[slot(lane)];
        let from = progress.taken.map_or(0, |taken| taken.until(now)).max(progress.send_from);
        let base = progress.base;
        let stored = self.stored(lane, from, until, limit)?;
        progress.handed_out |= !stored.is_empty();
        let stream = self.stream(state.places.incarnation, lane);
        let known = std::mem::take(&mut state.signatures[slot(lane)]);
        drop(state);
        let submissions = (from..)
            .zip(stored)
            .map(|(place, stored)| self.signed(stream, Sequence(place - base), stored, known.get(&place)));
        let submissions: Vec<Submission> = submissions.collect();
        let signatures = (from..).zip(submissions.iter().map(|submission| submission.command.signature)).collect();
        let mut state = self.state();
        // Not those of an incarnation that ended meanwhile.
        if state.places.incarnation == stream.incarnation {
            state.signatures[slot(lane)] = signatures;
        }
        Ok(submissions)
    }

    /// Core nodes answered, one after the other, what [`Self::pending`] gave of one lane. How many of the first ones count as taken.
    pub fn answered(&self, now: UnixMillis, sent: &[Submission], answers: &[Answer]) -> usize {
        let Some(CommandBody { stream, sequence, .. }) = sent.first().map(|first| &first.command.body) else {
            return 0;
        };
        let taken = Answer::taken(answers).min(sent.len());
        let mut state = self.state();
        if stream.incarnation == state.places.incarnation {
            let progress = &mut state.progress[slot(stream.lane)];
            let from = progress.base + sequence.0;
            progress.taken = Taken::after(progress.taken, now, from, taken as u64);
        }
        taken
    }

    /// When there is something to send again, if all that waits was sent and taken.
    pub fn again(&self) -> Option<UnixMillis> {
        let state = self.state();
        let waits = Lane::ALL.into_iter().filter(|lane| state.waiting(*lane) > 0);
        let again = waits.map(|lane| {
            let taken = state.progress[slot(lane)].taken;
            taken.and_then(|taken| taken.again_if_all(state.places.lane(lane).next))
        });
        again.reduce(|one, next| Some(one?.min(next?))).flatten()
    }

    /// Lanes, kinds and public parts of commands that nothing was told of yet, at most `limit`, the oldest of each lane first.
    pub fn untold(&self, limit: usize) -> Result<Vec<(Lane, Kind, Vec<u8>)>, OutboxError> {
        let state = self.state();
        let mut untold = Vec::new();
        for lane in Lane::ALL {
            let (mut from, until) = (state.progress[slot(lane)].told, state.places.lane(lane).next);
            while from < until && untold.len() < limit {
                let stored = self.stored(lane, from, until, limit - untold.len())?;
                if stored.is_empty() {
                    break;
                }
                from += stored.len() as u64;
                untold.extend(stored.into_iter().map(|stored| (lane, stored.kind, stored.public)));
            }
        }
        Ok(untold)
    }

    /// `known` is this very command's signature, where it was signed before.
    fn signed(&self, stream: Stream, sequence: Sequence, stored: Stored, known: Option<&Signature>) -> Submission {
        let body = stored.body(stream, sequence);
        let command = match known {
            Some(signature) => Command { body, signature: *signature },
            None => body.sign(self.federation, &self.key),
        };
        Submission { command, sealed: stored.sealed }
    }

    /// Signs a holder's promise to keep a case's images with the command key.
    pub fn sign_evidence_pin(&self, promise: &[u8]) -> Signature {
        self.key.sign_raw(&[EVIDENCE_PIN_CONTEXT, promise].concat())
    }

    fn stream(&self, incarnation: Incarnation, lane: Lane) -> Stream {
        Stream { node: self.node, incarnation, lane }
    }

    fn stored(&self, lane: Lane, from: u64, until: u64, limit: usize) -> Result<Vec<Stored>, OutboxError> {
        let (from, until) = (command_key(self.federation, lane, from), command_key(self.federation, lane, until));
        let pairs = self.engine.scan(OUTBOX, &from, Some(&until), limit.min(STEP_COMMANDS_MAX))?;
        pairs.iter().map(|(_, value)| Ok(decode("outbox command", value, ENTRY_BYTES_MAX)?)).collect()
    }

    /// Says what became of the commands that the replica's newest certificate covers, and deletes those of which it
    /// was said at the call before; begins a new incarnation when the ledger holds numbers of ours that were not
    /// given out here. To be called after every certificate, until it returns nothing; who calls again has done, and
    /// written to the same engine, whatever it had to do about the answer.
    pub fn settle(&self, replica: &Replica) -> Result<Vec<Settled>, OutboxError> {
        let mut state = self.state();
        self.delete_told(&mut state)?;
        let ahead = self.ledger_is_ahead(&state, replica)?;
        self.watch(&mut state, replica, ahead.is_some())?;
        if let Some(newest) = ahead {
            self.begin_incarnation(&mut state, newest)?;
        }
        let certified = replica.certified_size();
        // What an error cuts off was not told.
        let (mut settled, mut all_progress) = (Vec::new(), state.progress);
        for lane in Lane::ALL {
            let stream = self.stream(state.places.incarnation, lane);
            let held = *state.places.lane(lane);
            let step = Step { outbox: self, replica, certified, stream, held };
            let progress = &mut all_progress[slot(lane)];
            step.settle_numbered(progress, &mut settled)?;
            step.settle_repeated(progress, &mut settled)?;
            let taken = kernel::next_sequence(replica.view(), &stream)?;
            let behind_ledger = progress.base.saturating_add(taken.0).min(held.next);
            progress.send_from = behind_ledger.max(progress.told);
        }
        state.progress = all_progress;
        Ok(settled)
    }

    /// Deletes a lane's commands without an outcome. Only for a node whose commands the ledger never accepts.
    pub fn discard(&self, lane: Lane) -> Result<(), OutboxError> {
        let mut state = self.state();
        let next = state.places.lane(lane).next;
        let progress = &mut state.progress[slot(lane)];
        (progress.told, progress.send_from) = (next, next);
        self.delete_told(&mut state)
    }

    /// Gives a lane's waiting commands of one kind the public part that `replace` returns, if any. `change` is written
    /// with them, and only then. Call it before sending: what the core has already taken still counts.
    pub fn replace_waiting(
        &self,
        (lane, kind): (Lane, Kind),
        mut replace: impl FnMut(&[u8]) -> Option<Vec<u8>>,
        mut change: Batch,
    ) -> Result<(), OutboxError> {
        let (mut state, mut is_changed) = (self.state(), false);
        let (first, until) = (state.progress[slot(lane)].told, state.places.lane(lane).next);
        for from in (first..until).step_by(STEP_COMMANDS_MAX) {
            let page = (from..).zip(self.stored(lane, from, until, STEP_COMMANDS_MAX)?);
            for (place, stored) in page.filter(|(_, it)| it.kind == kind) {
                let Some(public) = replace(&stored.public) else { continue };
                change.put(OUTBOX, command_key(self.federation, lane, place), encode(&Stored { public, ..stored }));
                is_changed = true;
            }
        }
        if is_changed {
            self.engine.submit(change)?;
            // Invariants 2 and 3.
            self.begin_incarnation(&mut state, Incarnation(0))?;
        }
        Ok(())
    }

    fn delete_told(&self, state: &mut State) -> Result<(), OutboxError> {
        let mut places = state.places;
        let mut batch = Batch::new();
        for lane in Lane::ALL {
            let (held, told) = (places.lane_mut(lane), state.progress[slot(lane)].told);
            (held.first..told).for_each(|place| {
                batch.delete(OUTBOX, command_key(self.federation, lane, place));
            });
            held.first = told;
        }
        if !batch.is_empty() {
            batch.put(OUTBOX, places_key(self.federation), encode(&places));
            self.engine.submit(batch)?;
            state.places = places;
        }
        Ok(())
    }

    /// The newest incarnation that the ledger has of this node, when it holds something that this outbox did not
    /// give out: another life of this node wrote it.
    fn ledger_is_ahead(&self, state: &State, replica: &Replica) -> Result<Option<Incarnation>, OutboxError> {
        let newest = kernel::incarnation(replica.view(), &self.node)?.unwrap_or_default();
        if newest > state.places.incarnation {
            return Ok(Some(newest));
        }
        for lane in Lane::ALL {
            let stream = self.stream(state.places.incarnation, lane);
            let Progress { base, told, .. } = state.progress[slot(lane)];
            let next = state.places.lane(lane).next;
            if kernel::next_sequence(replica.view(), &stream)?.0 > next - base {
                return Ok(Some(newest));
            }
            let number = Sequence(told - base);
            if let Some(oldest) = self.stored(lane, told, next, 1)?.pop()
                && let Some(placed) = replica.placed(&stream, number)?
                && placed.command != oldest.body(stream, number).hash()
            {
                return Ok(Some(newest));
            }
        }
        Ok(None)
    }

    fn begin_incarnation(&self, state: &mut State, newest: Incarnation) -> Result<(), OutboxError> {
        let stride = 1 + state.entropy % INCARNATION_STRIDE_MAX;
        // Another draw for the next time in this life.
        state.entropy = state.entropy.rotate_left(7).wrapping_mul(0x9E37_79B1).wrapping_add(1);
        let mut places = state.places;
        places.incarnation = Incarnation(newest.max(places.incarnation).0.saturating_add(stride));
        let mut batch = Batch::new();
        state.watch.note_opening(&mut batch, self.federation, places.incarnation);
        other_writer::put_bases(&mut batch, self.federation, (places.incarnation, state.progress.map(|it| it.told)));
        batch.put(OUTBOX, places_key(self.federation), encode(&places));
        let ticket = self.engine.submit(batch)?;
        state.places = places;
        state.signatures = Default::default();
        for lane in Lane::ALL {
            let progress = &mut state.progress[slot(lane)];
            let told = progress.told;
            *progress = Progress { base: told, told, send_from: told, ..Progress::default() };
            state.unsynced.push((ticket, lane, told));
        }
        Ok(())
    }

    /// Where the content of `stored` took effect under whatever number of ours.
    fn applied_at(&self, replica: &Replica, stored: &Stored) -> Result<Option<LedgerIndex>, OutboxError> {
        let Some(index) = machine::applied_at(replica.view(), &self.node, stored.kind, &stored.public)? else {
            return Ok(None);
        };
        // What is not kept is another's: a ledger that comes thin comes to nodes alone that wait for nothing.
        let Some(entry) = replica.kept_entry(index)? else { return Ok(None) };
        let body = Leaf::from_bytes(&entry.leaf)?.command.body;
        let same = body.stream.node == self.node
            && body.kind == stored.kind
            && body.public == stored.public
            && body.sealed == stored.sealed.as_deref().map(sealed_name);
        Ok(same.then_some(index))
    }
}

/// One lane's part of a settlement.
struct Step<'a> {
    outbox: &'a Outbox,
    replica: &'a Replica,
    certified: LedgerSize,
    stream: Stream,
    held: Held,
}

impl Step<'_> {
    /// The commands that nothing was told of yet, with their places.
    fn untold(&self, told: u64) -> Result<impl Iterator<Item = (u64, Stored)> + use<>, OutboxError> {
        let stored = self.outbox.stored(self.stream.lane, told, self.held.next, STEP_COMMANDS_MAX)?;
        Ok((told..).zip(stored))
    }

    /// What is certified under its number of this incarnation.
    fn settle_numbered(&self, progress: &mut Progress, settled: &mut Vec<Settled>) -> Result<(), OutboxError> {
        for (place, stored) in self.untold(progress.told)? {
            let number = Sequence(place - progress.base);
            let placed = self.replica.placed(&self.stream, number)?;
            let Some(placed) = placed.filter(|placed| self.certified.contains(placed.index)) else { break };
            // A clone may have drawn the same incarnation. The next settlement then begins another.
            if placed.command != stored.body(self.stream, number).hash() {
                break;
            }
            settled.push(match placed.outcome {
                Outcome::Rejected(rejection) => match self.outbox.applied_at(self.replica, &stored)? {
                    Some(index) => self.told(stored, index, Ok(())),
                    None => self.told(stored, placed.index, Err(rejection)),
                },
                // A refused command has no place in its stream.
                Outcome::Applied | Outcome::Refused(_) => self.told(stored, placed.index, Ok(())),
            });
            progress.told = place + 1;
        }
        Ok(())
    }

    /// What an earlier life brought into the ledger: needs no number, as long as none was handed out behind it.
    fn settle_repeated(&self, progress: &mut Progress, settled: &mut Vec<Settled>) -> Result<(), OutboxError> {
        if progress.handed_out || progress.told != progress.base {
            return Ok(());
        }
        for (place, stored) in self.untold(progress.told)? {
            let applied = self.outbox.applied_at(self.replica, &stored)?;
            let Some(index) = applied.filter(|index| self.certified.contains(*index)) else { break };
            settled.push(self.told(stored, index, Ok(())));
            progress.told = place + 1;
            progress.base = place + 1;
        }
        Ok(())
    }

    fn told(&self, stored: Stored, index: LedgerIndex, outcome: Result<(), Rejection>) -> Settled {
        let Stored { kind, public, matter, .. } = stored;
        Settled { lane: self.stream.lane, kind, public, matter, index, outcome }
    }
}

fn check(draft: &Draft) -> Result<(), OutboxError> {
    let sealed = draft.sealed.as_ref().map_or(0, Vec::len);
    for (what, got, limit) in [
        ("the public part", draft.public.len(), PUBLIC_BYTES_MAX),
        ("the sealed body", sealed, SEALED_BYTES_MAX),
        ("the command context", draft.matter.len(), MATTER_BYTES_MAX),
    ] {
        if got > limit {
            return Err(OutboxError::TooLong { what, got, limit });
        }
    }
    Ok(())
}

fn prefix(federation: FederationId, part: u8) -> Vec<u8> {
    let mut key = federation.hash().as_bytes().to_vec();
    key.push(part);
    key
}

fn places_key(federation: FederationId) -> Vec<u8> {
    prefix(federation, b'p')
}

fn floor_key(federation: FederationId) -> Vec<u8> {
    prefix(federation, b'f')
}

fn read_places(engine: &dyn Engine, federation: FederationId) -> Result<Places, OutboxError> {
    let Some(bytes) = engine.get(OUTBOX, &places_key(federation))? else { return Ok(Places::default()) };
    Ok(decode("outbox positions", &bytes, 256)?)
}

fn command_key(federation: FederationId, lane: Lane, place: u64) -> Vec<u8> {
    let mut key = prefix(federation, b'd');
    key.push(lane.into());
    key.extend_from_slice(&place.to_be_bytes());
    key
}
