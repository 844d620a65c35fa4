//! Runs the holder's side of retrievals over streams: [`HolderSession`] decides, this carries out.
//!
//! Rulings, the disclosure and the receipt go through one lane, in order; groups are read side by side. The stream and
//! the tasks are the pump's ([`super::pump`]); all end with the session, and a session ends with its stream.

use std::future::ready;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tessera_codec::PixelLayout;
use tessera_consensus::{Hash, UnixMillis};
use tokio::sync::watch;

use super::bandwidth::BandwidthLimit;
use super::frames::{Framing, Packet};
use super::holder_extensions::{Blocks, ObjectReader};
use super::pump::{Outgoing, Pump, SessionInput};
use super::streams::PeerStream;
use crate::ids::DisclosureId;
use crate::retrieve::frame::{Frame, FrameError};
use crate::retrieve::groups::GroupHash;
use crate::retrieve::wire::v1::{Challenge, Seen, SignedReceipt, ToHolder, ToRequester};
use crate::retrieve::wire::v2::{HEADER_REQUESTS_MAX, HolderExtension, RequesterExtension};
use crate::retrieve::{
    Busy, Desk, Facts, HolderInput, HolderOutput, HolderSession, HolderView, Identity, NewDisclosure, Outcome, Ruling,
};

/// Rulings and disclosures that one session waits for.
const LANE_JOBS_MAX: usize = 64;

/// Counts what moved in the replica; sessions watch it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Certified states that were reached.
    pub certified: u64,
    /// Changes of rules, consents, records or membership; running transfers are decided again after each.
    pub rules: u64,
}

/// What a holder's node does for its sessions. Calls may block; they run where blocking is allowed, but for those of
/// [`HolderView`] and `now`, which must be quick.
pub trait HolderHost: HolderView + Send + Sync + 'static {
    /// Trusted time, or the best guess when [`HolderView::clock_is_trusted`] says no.
    fn now(&self) -> UnixMillis;
    /// Finds the record and its manifest, and asks the rules.
    fn decide(&self, facts: &Facts) -> Ruling;
    /// Returns when the disclosure is durable; `None` when it could not be written. A retrieval that is resumed may
    /// get the disclosure that it had.
    fn write_disclosure(&self, disclosure: &NewDisclosure) -> Option<DisclosureId>;
    /// Returns when this holder's receipt is durable, on its way to the ledger behind its disclosure; `false` when it
    /// could not be written.
    fn write_receipt(&self, receipt: &SignedReceipt) -> bool;
    /// A requester has seen this checkpoint; the follower should look at the note.
    fn catch_up(&self, seen: &Seen, note: Option<&str>);
    /// `None` when the object is damaged or not here.
    fn group_hashes(&self, hash: &Hash, size: u64) -> Option<Vec<GroupHash>>;
    /// `None` when the object is damaged or not here.
    fn read_group(&self, hash: &Hash, size: u64, group: u32) -> Option<Vec<u8>>;
    /// Like [`Self::read_group`], with the block that the group was decoded from if it is stored compressed.
    fn read_group_with_block(&self, hash: &Hash, size: u64, group: u32) -> Option<(Vec<u8>, Option<Vec<u8>>)> {
        Some((self.read_group(hash, size, group)?, None))
    }
    /// The refusal that ends a session if an object could not be read for a reason that will pass.
    fn outage(&self, _hash: &Hash) -> Option<Ruling> {
        None
    }

    /// Finds the pixels in an object's first group. Without them the object has no header, and compresses less well.
    fn pixel_layout(&self, _transfer_syntax: &str, _first_group: &[u8]) -> Option<PixelLayout> {
        None
    }
    /// Compresses a group that starts at `offset` in its object. `None` sends it as it is.
    fn compress(&self, group: &[u8], offset: u64, layout: Option<&PixelLayout>) -> Option<Vec<u8>> {
        tessera_codec::compress_group(group, offset, layout)
    }
}

/// Serves retrieval streams. Clones share the desk.
#[derive(Clone)]
pub struct Server {
    me: Identity,
    host: Arc<dyn HolderHost>,
    changes: watch::Receiver<Changes>,
    desk: Arc<Mutex<Desk>>,
    limit: Option<BandwidthLimit>,
}

/// What all sessions of a [`Server`] share. It does not keep the host alive.
pub struct Uploads {
    desk: Arc<Mutex<Desk>>,
    limit: Option<BandwidthLimit>,
}

impl Uploads {
    /// Grants bytes of the limit to other traffic, unless a retrieval is being served.
    pub fn take_spare(&self, bytes: usize) -> bool {
        self.desk.lock().unwrap_or_else(PoisonError::into_inner).is_idle()
            && self.limit.as_ref().is_none_or(|it| it.try_take(bytes))
    }
}

/// Gives a session's place back however the session ends.
struct Place {
    desk: Arc<Mutex<Desk>>,
    peer: tessera_consensus::NodeId,
}

impl Place {
    fn desk(&self) -> MutexGuard<'_, Desk> {
        self.desk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn discloses(&self, now: UnixMillis, disclosure: &NewDisclosure) -> bool {
        self.desk().discloses(now, disclosure)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.desk().leave(self.peer);
    }
}

impl Server {
    pub fn new(me: Identity, host: Arc<dyn HolderHost>, changes: watch::Receiver<Changes>) -> Self {
        Self { me, host, changes, desk: Arc::default(), limit: None }
    }

    /// Limits what all sessions send together.
    #[must_use]
    pub fn with_limit(self, limit: Option<BandwidthLimit>) -> Self {
        Self { limit, ..self }
    }

    pub fn uploads(&self) -> Uploads {
        Uploads { desk: Arc::clone(&self.desk), limit: self.limit.clone() }
    }

    /// Serves one stream to its end. [`Busy`] closes it, and the requester comes back later.
    pub async fn serve(&self, stream: PeerStream) -> Result<Outcome, Busy> {
        let peer = stream.node();
        self.desk.lock().unwrap_or_else(PoisonError::into_inner).admit(peer)?;
        let place = Place { desk: Arc::clone(&self.desk), peer };
        let challenge = Challenge::from_bytes(rand::random());
        let (session, outputs) = HolderSession::open(self.host.now(), self.me.clone(), peer, challenge);
        let has_extensions = stream.has_extensions;
        let framing = Framing { has_extensions, write_limit: self.limit.clone(), ..Framing::default() };
        let mut serving = Serving {
            host: Arc::clone(&self.host),
            changes: self.changes.clone(),
            place,
            session,
            pump: Pump::open(stream.into_inner(), framing, LANE_JOBS_MAX),
            reader: Arc::new(ObjectReader::new(Arc::clone(&self.host))),
            compresses: false,
            blocks: Blocks::default(),
            header_requests: 0,
            outcome: None,
        };
        if has_extensions {
            serving.pump.send_extension(HolderExtension::Supported);
        }
        Ok(serving.run(outputs).await)
    }
}

struct Serving {
    host: Arc<dyn HolderHost>,
    changes: watch::Receiver<Changes>,
    place: Place,
    session: HolderSession,
    pump: Pump<Event>,
    reader: Arc<ObjectReader>,
    compresses: bool,
    blocks: Blocks,
    /// Requests for headers whose answers have not been sent.
    header_requests: usize,
    outcome: Option<Outcome>,
}

pub(super) enum Event {
    Session(HolderInput),
    Extension(RequesterExtension),
    GroupRead { object: u32, group: u32, bytes: Option<Vec<u8>>, block: Option<Vec<u8>> },
    HeadersRead(HolderExtension),
    HeadersSent,
}

impl SessionInput for Event {
    type Incoming = ToHolder;
    type Outgoing = ToRequester;
    type IncomingExtension = RequesterExtension;
    type OutgoingExtension = HolderExtension;

    fn received(frame: Frame<ToHolder>) -> Self {
        Self::Session(HolderInput::Received(frame))
    }
    fn extension(message: RequesterExtension) -> Self {
        Self::Extension(message)
    }
    fn garbage(error: FrameError) -> Self {
        Self::Session(HolderInput::Garbage(error))
    }
    fn closed() -> Self {
        Self::Session(HolderInput::Closed)
    }
    fn tick() -> Self {
        Self::Session(HolderInput::Tick)
    }
    fn sent(packet: &Outgoing<Self>) -> Option<Self> {
        match packet {
            Packet::Frame(Frame::Data { .. }) | Packet::Extension(HolderExtension::Group { .. }) => {
                Some(Self::Session(HolderInput::DataSent))
            }
            Packet::Extension(HolderExtension::Headers { .. }) => Some(Self::HeadersSent),
            Packet::Frame(Frame::Control(_)) | Packet::Extension(HolderExtension::Supported) => None,
        }
    }
}

impl Serving {
    async fn run(mut self, outputs: Vec<HolderOutput>) -> Outcome {
        self.carry_out(outputs);
        let mut seen = *self.changes.borrow_and_update();
        while self.outcome.is_none() {
            tokio::select! {
                // Changes first: what was decided on an older state must not go out meanwhile.
                biased;
                changed = self.changes.changed() => match changed {
                    Ok(()) => {
                        let now = *self.changes.borrow_and_update();
                        let concerns = now.rules != seen.rules;
                        seen = now;
                        self.step(HolderInput::StateChanged { concerns });
                    }
                    // The node is ending.
                    Err(_) => self.outcome = Some(Outcome::Broken),
                },
                event = self.pump.next() => self.handle(event),
            }
        }
        self.pump.farewell().await;
        self.outcome.unwrap_or(Outcome::Broken)
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Session(input) => self.step(input),
            Event::Extension(RequesterExtension::Compress(compresses)) => self.compresses = compresses,
            Event::Extension(RequesterExtension::WantHeaders(objects)) => self.read_headers(objects),
            Event::GroupRead { object, group, bytes, block } => {
                if let Some(block) = block {
                    self.blocks.put(object, group, block);
                }
                self.step(HolderInput::GroupRead { object, group, bytes });
            }
            Event::HeadersRead(answer) if self.session.is_serving() => self.pump.send_extension(answer),
            Event::HeadersRead(_) => {}
            Event::HeadersSent => self.header_requests -= 1,
        }
    }

    fn read_headers(&mut self, objects: Vec<u32>) {
        // The next request can overtake the report that an answer was sent.
        if !self.session.is_serving() || objects.is_empty() || self.header_requests >= 2 * HEADER_REQUESTS_MAX {
            self.outcome = Some(Outcome::Breach("an unexpected request for headers"));
            return;
        }
        self.header_requests += 1;
        let wanted = objects.into_iter().map(|object| (object, self.session.served(object).cloned())).collect();
        let reader = Arc::clone(&self.reader);
        self.pump.beside(ready(()), move |()| Some(Event::HeadersRead(reader.headers(wanted))));
    }

    fn read_group(&mut self, object: u32, group: u32, hash: Hash, size: u64) {
        let (host, reader) = (Arc::clone(&self.host), Arc::clone(&self.reader));
        let to_compress = self.session.served(object).filter(|_| self.compresses).cloned();
        self.pump.beside(ready(()), move |()| {
            let (bytes, block) = match to_compress {
                Some(served) => reader.read_compressed(&served, group).unzip(),
                None => (host.read_group(&hash, size, group), None),
            };
            if bytes.is_none()
                && let Some(refusal) = host.outage(&hash)
            {
                return Some(Event::Session(HolderInput::Decided(refusal)));
            }
            Some(Event::GroupRead { object, group, bytes, block: block.flatten() })
        });
    }

    fn send(&mut self, frame: Frame<ToRequester>) {
        if let Frame::Data { object, group, ref bytes } = frame
            && let Some(block) = self.blocks.take(object, group)
        {
            return self.pump.send_extension(HolderExtension::Group { object, group, size: bytes.len() as u32, block });
        }
        self.pump.send(frame);
    }

    fn step(&mut self, input: HolderInput) {
        let view: &dyn HolderView = &*self.host;
        let outputs = self.session.step(self.host.now(), input, view);
        self.carry_out(outputs);
    }

    fn carry_out(&mut self, outputs: Vec<HolderOutput>) {
        for output in outputs {
            let host = Arc::clone(&self.host);
            match output {
                HolderOutput::Send(frame) => self.send(frame),
                HolderOutput::Hold => self.pump.hold(),
                HolderOutput::Resume => self.pump.resume(),
                HolderOutput::DiscardUnsent => self.pump.discard_unsent(),
                HolderOutput::CatchUp { seen, note } => self.in_order(move || {
                    host.catch_up(&seen, note.as_deref());
                    None
                }),
                HolderOutput::Decide(facts) => {
                    self.in_order(move || Some(HolderInput::Decided(host.decide(&facts))));
                }
                HolderOutput::WriteDisclosure(disclosure) if !self.place.discloses(host.now(), &disclosure) => {
                    self.in_order(|| Some(HolderInput::DisclosedTooMuch));
                }
                HolderOutput::WriteDisclosure(disclosure) => self.in_order(move || {
                    let written = host.write_disclosure(&disclosure);
                    Some(written.map_or(HolderInput::DisclosureFailed, HolderInput::DisclosureDurable))
                }),
                HolderOutput::WriteReceipt(receipt) => self.in_order(move || {
                    let written = host.write_receipt(&receipt);
                    Some(if written { HolderInput::ReceiptDurable } else { HolderInput::ReceiptFailed })
                }),
                HolderOutput::ReadHashes { object, hash, size } => self.pump.beside(ready(()), move |()| {
                    let hashes = host.group_hashes(&hash, size);
                    let refusal = if hashes.is_none() { host.outage(&hash) } else { None };
                    Some(Event::Session(
                        refusal.map_or(HolderInput::HashesRead { object, hashes }, HolderInput::Decided),
                    ))
                }),
                HolderOutput::ReadGroup { object, group, hash, size } => self.read_group(object, group, hash, size),
                HolderOutput::End(outcome) => self.outcome = Some(*outcome),
            }
        }
    }

    /// Runs a job in the lane; a lane that is full ends the session, since a ruling that nobody makes opens nothing.
    fn in_order(&mut self, job: impl FnOnce() -> Option<HolderInput> + Send + 'static) {
        if self.pump.in_order(|| job().map(Event::Session)).is_err() {
            self.outcome = Some(Outcome::Broken);
        }
    }
}
