//! A relay: a member that carries bytes between two others that can't reach each other, and how much it carries.
//!
//! Who can't be dialled waits here: it keeps a stream open, its reservation. Who wants to reach it calls it by its transport
//! key; the relay opens a stream to it and copies between the two. Both prove themselves to each other inside (noise), so a
//! relay sees ciphertext, and whoever is no member gets no stream at all. When a membership ends, so do its connections,
//! and with them what runs here.
//!
//! libp2p has a relay of its own (circuit relay v2). It is not used: one message of a relay ends the connection's task of
//! its client (a time of expiry beyond what the clock holds), a client that reads slowly ends the relay's network in the moment
//! its reservation runs out, and it bounds neither bytes a second nor what one peer is called.
//!
//! Invariants: no more circuits than [`RelayBudget::circuits_max`], a quarter of them at most with one member, whoever called;
//! all together carry [`RelayBudget::bytes_per_second`] at most, in turns, so that the relay's own work has the rest.

use std::collections::HashMap;
use std::hash::Hash;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{Either, select};
use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::{PeerId, Stream, StreamProtocol};
use libp2p_stream::{Control, IncomingStreams};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

use super::directory::Directory;
use super::{NetError, streams};

/// What is asked of a relay.
pub const PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/relay/1");
/// A relay's stream to who is called.
pub const CALLED: StreamProtocol = StreamProtocol::new("/tessera/called/1");

/// How long a circuit may last: 2 GB take so long at 256 kbit/s.
pub const CIRCUIT_TIME_MAX: Duration = Duration::from_secs(24 * 3600);
/// Members that wait at one relay.
const WAITING_MAX: usize = 4_096;
/// Of one member: a line that is dead, and not yet known to be, may still hold its place.
const WAITING_PER_MEMBER_MAX: usize = 4;
/// Streams on which nothing was asked yet, or a call has not been taken yet.
const ASKING_MAX: usize = 512;
/// Of one member, and circuits from one member to another.
const ASKING_PER_MEMBER_MAX: usize = 16;
const CIRCUITS_PER_PAIR_MAX: usize = 4;
/// How long a member may take to say what it asks.
const ASK_TIME: Duration = Duration::from_secs(10);
/// How long who is called may take to answer: the caller is told before it gives up.
const CALLED_TIME: Duration = Duration::from_secs(3);
/// What one direction of a circuit holds.
const CHUNK_BYTES: usize = 16 * 1024;
const CHUNKS_PER_SECOND: u64 = 200;
/// What is smaller need not wait for long turns: greetings, questions, pings.
const SMALL_BYTES: usize = 1024;
/// How long the second direction may go on when the first has ended.
const FAREWELL: Duration = Duration::from_secs(5);
/// Circuits may be so far ahead of their rate, so that small messages don't wait.
const AHEAD: Duration = Duration::from_millis(50);
const SMALL_AHEAD: Duration = Duration::from_secs(1);

/// How much a relay carries for others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayBudget {
    /// At one time.
    pub circuits_max: usize,
    /// Over one circuit, both ways together. Whoever needs more opens the next, and goes on where it stopped.
    pub circuit_bytes_max: u64,
    /// Of all circuits together.
    pub bytes_per_second: u64,
}

impl Default for RelayBudget {
    fn default() -> Self {
        Self { circuits_max: 256, circuit_bytes_max: 32 << 30, bytes_per_second: 6_250_000 }
    }
}

/// What a member asks first, in one byte; behind a call stands whom.
const WAIT: u8 = 1;
const CALL: u8 = 2;
/// A peer id of an Ed25519 key.
const PEER_ID_BYTES: usize = 38;

/// What a relay answers, in one byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the relay has reached its circuit limit")]
    Full,
    #[error("one of the two nodes has reached its circuit limit at the relay")]
    Share,
    #[error("the member is not connected to the relay")]
    Away,
    #[error("the member did not accept the relayed connection")]
    Silent,
    #[error("unknown response from the relay; one of the nodes needs an upgrade")]
    Unknown,
}

const TAKEN: u8 = 1;

impl Refusal {
    const fn code(self) -> u8 {
        match self {
            Self::Full => 2,
            Self::Share => 3,
            Self::Away => 4,
            Self::Silent => 5,
            Self::Unknown => 0,
        }
    }

    fn read(code: u8) -> Result<(), Self> {
        let known = [Self::Full, Self::Share, Self::Away, Self::Silent];
        match code {
            TAKEN => Ok(()),
            _ => Err(known.into_iter().find(|refusal| refusal.code() == code).unwrap_or(Self::Unknown)),
        }
    }
}

/// Why a relay does not do what it was asked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    #[error("the node is not a relay")]
    NoRelay,
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("{0}")]
    Net(#[from] NetError),
    #[error("the relay stopped responding: {0}")]
    Broken(String),
}

async fn ask(control: Control, relay: PeerId, asked: &[u8]) -> Result<Stream, AskError> {
    let mut stream = match streams::open_for(control, relay, PROTOCOL).await {
        Err(NetError::Unknown(_)) => return Err(AskError::NoRelay),
        opened => opened?,
    };
    let answer = async {
        stream.write_all(asked).await?;
        stream.flush().await?;
        let mut code = [0];
        stream.read_exact(&mut code).await?;
        io::Result::Ok(code[0])
    };
    // The relay may have to wait for who is called.
    let answer = timeout(ASK_TIME, answer).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    Refusal::read(answer.map_err(|error| AskError::Broken(error.to_string()))?)?;
    Ok(stream)
}

/// Waits at a relay: as long as the stream is open, others can call there.
pub async fn wait(control: Control, relay: PeerId) -> Result<Stream, AskError> {
    ask(control, relay, &[WAIT]).await
}

/// A line to a member that waits at a relay.
pub async fn call(control: Control, relay: PeerId, member: PeerId) -> Result<Stream, AskError> {
    ask(control, relay, &[&[CALL][..], &member.to_bytes()].concat()).await
}

#[derive(Default)]
struct Book {
    waiting: HashMap<PeerId, usize>,
    /// By member, whoever called.
    circuits: HashMap<PeerId, usize>,
    pairs: HashMap<[PeerId; 2], usize>,
    asking: HashMap<PeerId, usize>,
    all: usize,
}

fn add<K: Eq + Hash>(counts: &mut HashMap<K, usize>, of: K) {
    *counts.entry(of).or_default() += 1;
}

fn take_off<K: Eq + Hash>(counts: &mut HashMap<K, usize>, of: &K) {
    if let Some(count) = counts.get_mut(of) {
        *count -= 1;
        if *count == 0 {
            counts.remove(of);
        }
    }
}

fn has_all<K: Eq + Hash>(counts: &HashMap<K, usize>, of: &K, most: usize) -> bool {
    counts.get(of).is_some_and(|count| *count >= most)
}

/// What each chunk takes on the line besides, in the headers of yamux, noise, TCP and IP: many small ones cost as much.
const LINE_BYTES: usize = 64;

/// See the module's header.
pub struct Relay {
    budget: RelayBudget,
    control: Control,
    directory: Arc<Directory>,
    book: Mutex<Book>,
    /// Until when the circuits have used their rate up.
    busy_until: Mutex<Instant>,
}

/// How a circuit ended before both sides were done.
#[derive(Debug, thiserror::Error)]
enum Broken {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the circuit reached its data limit")]
    Used,
    #[error("the circuit reached its time limit")]
    Late,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Relay {
    pub fn new(budget: RelayBudget, control: Control, directory: Arc<Directory>) -> Self {
        Self { budget, control, directory, book: Mutex::default(), busy_until: Mutex::new(Instant::now()) }
    }

    /// How many members wait here, and how many circuits there are.
    pub fn load(&self) -> (usize, usize) {
        let book = locked(&self.book);
        (book.waiting.len(), book.all)
    }

    /// Does what members ask, each in a task of its own.
    pub async fn serve(self: Arc<Self>, mut incoming: IncomingStreams) {
        let asking = Arc::new(Semaphore::new(ASKING_MAX));
        while let Some((peer, stream)) = incoming.next().await {
            // Who is not greeted asks again.
            let Ok(place) = Arc::clone(&asking).try_acquire_owned() else { continue };
            let Some(own) = Asking::begin(&self, peer) else { continue };
            tokio::spawn(async move {
                let relay = Arc::clone(&own.relay);
                if let Err(error) = relay.answer(peer, stream, (place, own)).await {
                    tracing::debug!(%peer, %error, "a member's relay request was interrupted");
                }
            });
        }
    }

    async fn answer(&self, peer: PeerId, stream: Stream, place: (OwnedSemaphorePermit, Asking)) -> io::Result<()> {
        let mut stream = streams::greet(stream).await?;
        match timeout(ASK_TIME, read_asked(&mut stream)).await?? {
            None => match Waiting::begin(self, peer) {
                Ok(_waiting) => {
                    drop(place);
                    say(&mut stream, TAKEN).await?;
                    // It says nothing more; what comes is the end.
                    let mut more = [0];
                    tokio::select! {
                        ended = stream.read(&mut more) => ended.map(drop),
                        () = self.directory.lost(&peer) => Ok(()),
                    }
                }
                Err(refusal) => say(&mut stream, refusal.code()).await,
            },
            Some(called) => match self.connect(peer, called).await {
                Ok((circuit, line)) => {
                    drop(place);
                    say(&mut stream, TAKEN).await?;
                    let ended = tokio::select! {
                        ended = circuit.carry(stream, line) => ended,
                        () = self.directory.lost(&peer) => Ok(()),
                        () = self.directory.lost(&called) => Ok(()),
                    };
                    let bytes = circuit.carried.load(Ordering::Relaxed);
                    match ended {
                        Err(error @ (Broken::Used | Broken::Late)) => {
                            tracing::info!(caller = %peer, %called, bytes, %error, "relay circuit terminated");
                        }
                        ended => tracing::debug!(caller = %peer, %called, bytes, ?ended, "relay circuit closed"),
                    }
                    Ok(())
                }
                Err(refusal) => {
                    tracing::debug!(caller = %peer, %called, %refusal, "relay circuit refused");
                    say(&mut stream, refusal.code()).await
                }
            },
        }
    }

    async fn connect(&self, caller: PeerId, called: PeerId) -> Result<(Circuit<'_>, Stream), Refusal> {
        let circuit = Circuit::begin(self, caller, called)?;
        let line = timeout(CALLED_TIME, streams::open_for(self.control.clone(), called, CALLED)).await;
        let line = line.ok().and_then(Result::ok).ok_or(Refusal::Silent)?;
        Ok((circuit, line))
    }

    /// Waits until it is the turn of so many bytes. Each chunk takes the next free moment, so circuits take turns.
    async fn turn(&self, bytes: usize) {
        let takes = Duration::from_secs_f64(bytes as f64 / self.budget.bytes_per_second.max(1) as f64);
        let turn = {
            let mut busy_until = locked(&self.busy_until);
            let turn = (*busy_until).max(Instant::now());
            *busy_until = turn + takes;
            turn
        };
        let ahead = if bytes < SMALL_BYTES { SMALL_AHEAD } else { AHEAD };
        if turn.saturating_duration_since(Instant::now()) > ahead {
            sleep_until(turn).await;
        }
    }
}

/// `None`: the member wants to wait here; else whom it calls.
async fn read_asked(stream: &mut Stream) -> io::Result<Option<PeerId>> {
    let mut kind = [0];
    stream.read_exact(&mut kind).await?;
    let unknown = |why: &str| io::Error::new(io::ErrorKind::InvalidData, why);
    match kind[0] {
        WAIT => Ok(None),
        CALL => {
            let mut called = [0; PEER_ID_BYTES];
            stream.read_exact(&mut called).await?;
            PeerId::from_bytes(&called).map(Some).map_err(|_| unknown("the relay request has an invalid destination"))
        }
        _ => Err(unknown("unknown relay request")),
    }
}

async fn say(stream: &mut Stream, code: u8) -> io::Result<()> {
    stream.write_all(&[code]).await?;
    stream.flush().await
}

/// A member that has not been answered yet, for as long as this lives.
struct Asking {
    relay: Arc<Relay>,
    peer: PeerId,
}

impl Asking {
    fn begin(relay: &Arc<Relay>, peer: PeerId) -> Option<Self> {
        let mut book = locked(&relay.book);
        if has_all(&book.asking, &peer, ASKING_PER_MEMBER_MAX) {
            return None;
        }
        add(&mut book.asking, peer);
        Some(Self { relay: Arc::clone(relay), peer })
    }
}

impl Drop for Asking {
    fn drop(&mut self) {
        take_off(&mut locked(&self.relay.book).asking, &self.peer);
    }
}

/// A member that waits, for as long as this lives.
struct Waiting<'a> {
    relay: &'a Relay,
    peer: PeerId,
}

impl<'a> Waiting<'a> {
    fn begin(relay: &'a Relay, peer: PeerId) -> Result<Self, Refusal> {
        let mut book = locked(&relay.book);
        let own = book.waiting.get(&peer).copied().unwrap_or_default();
        if own >= WAITING_PER_MEMBER_MAX {
            return Err(Refusal::Share);
        }
        if own == 0 && book.waiting.len() >= WAITING_MAX {
            return Err(Refusal::Full);
        }
        add(&mut book.waiting, peer);
        Ok(Self { relay, peer })
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        take_off(&mut locked(&self.relay.book).waiting, &self.peer);
    }
}

/// The place of a circuit among all, for as long as this lives.
struct Circuit<'a> {
    relay: &'a Relay,
    ends: [PeerId; 2],
    carried: AtomicU64,
}

impl<'a> Circuit<'a> {
    fn begin(relay: &'a Relay, caller: PeerId, called: PeerId) -> Result<Self, Refusal> {
        let mut book = locked(&relay.book);
        if !book.waiting.contains_key(&called) {
            return Err(Refusal::Away);
        }
        if book.all >= relay.budget.circuits_max {
            return Err(Refusal::Full);
        }
        let ends = [caller, called];
        let share = relay.budget.circuits_max.div_ceil(4);
        let has_share = ends.iter().any(|peer| has_all(&book.circuits, peer, share));
        if has_share || has_all(&book.pairs, &ends, CIRCUITS_PER_PAIR_MAX) {
            return Err(Refusal::Share);
        }
        add(&mut book.pairs, ends);
        ends.iter().for_each(|peer| add(&mut book.circuits, *peer));
        book.all += 1;
        Ok(Self { relay, ends, carried: AtomicU64::new(0) })
    }

    /// Until one side is done, or it has had what a circuit may have.
    async fn carry(&self, caller: Stream, called: Stream) -> Result<(), Broken> {
        let ((from_caller, to_caller), (from_called, to_called)) = (caller.split(), called.split());
        let there = Box::pin(self.copy(from_caller, to_called));
        let back = Box::pin(self.copy(from_called, to_caller));
        let both = async {
            let (ended, other) = match select(there, back).await {
                Either::Left((ended, other)) | Either::Right((ended, other)) => (ended, other),
            };
            ended?;
            // What the other side still has to say is its farewell.
            timeout(FAREWELL, other).await.unwrap_or(Ok(()))
        };
        timeout(CIRCUIT_TIME_MAX, both).await.unwrap_or(Err(Broken::Late))
    }

    async fn copy(&self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> Result<(), Broken> {
        // What takes long to carry holds up all others.
        let most = (self.relay.budget.bytes_per_second / CHUNKS_PER_SECOND) as usize;
        let mut chunk = vec![0; most.clamp(SMALL_BYTES, CHUNK_BYTES)];
        loop {
            let bytes = from.read(&mut chunk).await?;
            if bytes == 0 {
                return Ok(to.close().await?);
            }
            let carried = self.carried.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64;
            if carried > self.relay.budget.circuit_bytes_max {
                return Err(Broken::Used);
            }
            self.relay.turn(bytes + LINE_BYTES).await;
            to.write_all(&chunk[..bytes]).await?;
            to.flush().await?;
        }
    }
}

impl Drop for Circuit<'_> {
    fn drop(&mut self) {
        let mut book = locked(&self.relay.book);
        self.ends.iter().for_each(|peer| take_off(&mut book.circuits, peer));
        take_off(&mut book.pairs, &self.ends);
        book.all -= 1;
    }
}
