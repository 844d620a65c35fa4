//! Runs the requester's side of a retrieval over a stream: [`RequesterSession`] checks, this carries out.
//!
//! Begin and groups of the objects go to the sink one after another, in order; making whole objects durable is left
//! to many at a time, since each waits for the disk. Dropping the future ends the session; what the sink has is
//! there for the next one.

use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::UnixMillis;
use tessera_consensus::wire::decode;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::control::{Part, TransferControl};
use super::frames::Framing;
use super::handle::{NetError, NetHandle};
use super::pump::{Outgoing, Pump, SessionInput};
use super::steering::Steering;
use super::streams::PeerStream;
use crate::ids::DisclosureId;
use crate::retrieve::frame::{Frame, FrameError};
use crate::retrieve::groups::{GROUP_BYTES, GroupHash};
use crate::retrieve::wire::v1::{Reading, ToHolder, ToRequester};
use crate::retrieve::wire::v2::{HEADER_LIST_BYTES_MAX, HeaderList, HolderExtension, RequesterExtension};
use crate::retrieve::{
    Awaited, Failure, Have, IDLE_TIMEOUT_MS, Identity, Intent, ObjectPlace, RequesterInput, RequesterOutput,
    RequesterSession, Summary, WINDOW_GROUPS,
};
use crate::wire::v1::Manifest;

/// Jobs that wait for the sink: a window of groups, their beginnings, and the inspection.
const LANE_JOBS_MAX: usize = 2 * WINDOW_GROUPS as usize + 8;
/// Objects that are being made durable at a time.
const KEEPS_MAX: usize = 32;
/// Pauses between attempts of [`fetch_through`].
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// How often a paused or throttled session tells the holder that it is still there.
const KEEPALIVE: Duration = Duration::from_millis(IDLE_TIMEOUT_MS / 4);

/// Where fetched objects go. Calls may block; they run where blocking is allowed. An error's text is for the user.
pub trait ObjectSink: Send + Sync + 'static {
    /// The manifest, checked: what is coming, under which disclosure; and how the holder reads some of the objects.
    fn offered(&self, disclosure: DisclosureId, manifest: &Manifest, readings: Vec<Reading>) -> Result<(), String>;
    /// What is here of each object already.
    fn inspect(&self, places: &[ObjectPlace]) -> Result<Vec<Have>, String>;
    /// Groups of this object follow; `hashes` are checked.
    fn begin(&self, place: &ObjectPlace, hashes: &[GroupHash]) -> Result<(), String>;
    /// A checked group. What has returned survives a crash at the latest when the object is kept.
    fn write_group(&self, place: &ObjectPlace, group: u32, bytes: Vec<u8>) -> Result<(), String>;
    /// All groups are here: returns when the object is durable under its hash. Called for several objects at a time.
    fn keep(&self, place: &ObjectPlace) -> Result<(), String>;
    /// Selects the objects to fetch by their SOP Class UID.
    fn wanted_classes(&self) -> fn(&str) -> bool {
        |_| true
    }
}

/// What is fetched, and for whom.
#[derive(Clone)]
pub struct Fetch {
    pub me: Identity,
    pub intent: Intent,
    pub sink: Arc<dyn ObjectSink>,
    /// The requester's clock; a session's patience is measured by it.
    pub now: Arc<dyn Fn() -> UnixMillis + Send + Sync>,
}

/// Fetches once over `stream`.
pub async fn fetch(stream: PeerStream, fetch: Fetch) -> Result<Summary, Failure> {
    fetch_once(stream, fetch, TransferControl::unsteered()).await
}

async fn fetch_once(stream: PeerStream, fetch: Fetch, control: Arc<TransferControl>) -> Result<Summary, Failure> {
    if stream.node() != fetch.intent.holder {
        return Err(Failure::Breach("the stream is connected to a different node"));
    }
    let Fetch { me, intent, sink, now } = fetch;
    let session = RequesterSession::open(now(), me, intent).only_classes(sink.wanted_classes());
    let (read_limit, meter) = (control.downloads.limit.clone(), Arc::clone(&control.meter));
    let framing = Framing { has_extensions: stream.has_extensions, read_limit, write_limit: None, meter };
    let fetching = Fetching {
        sink,
        now,
        session,
        pump: Pump::open(stream.into_inner(), framing, LANE_JOBS_MAX),
        places: Arc::new([]),
        listed: 0,
        keeps: Arc::new(Semaphore::new(KEEPS_MAX)),
        heard: (control.wire_bytes(), Instant::now()),
        keepalive_at: Instant::now(),
        steering: Steering::new(control),
        outcome: None,
    };
    fetching.run().await
}

/// Opens streams and fetches until it is done, for as long as the line breaks and `attempts` are left. A new intent is
/// made for each attempt, so that it carries the newest checkpoint. Every answer of the holder, a refusal too, ends it:
/// a person waits.
pub async fn fetch_through(
    net: &NetHandle,
    attempts: u32,
    next: impl FnMut() -> Fetch + Send,
) -> Result<Summary, Failure> {
    fetch_controlled(net, attempts, TransferControl::unsteered(), next).await
}

/// [`fetch_through`] under a control, which the caller [ends](TransferControl::end) afterwards.
pub async fn fetch_controlled(
    net: &NetHandle,
    attempts: u32,
    control: Arc<TransferControl>,
    mut next: impl FnMut() -> Fetch + Send,
) -> Result<Summary, Failure> {
    let mut pause = PAUSE_MIN;
    for left in (0..attempts.max(1)).rev() {
        let attempt = next();
        let failure = match net.open_extended_stream(attempt.intent.holder).await {
            Ok(stream) => match fetch_once(stream, attempt, Arc::clone(&control)).await {
                Ok(summary) => return Ok(summary),
                Err(failure) => failure,
            },
            Err(NetError::Ended) => return Err(Failure::Cancelled),
            Err(NetError::Silent(_)) => Failure::TimedOut(Awaited::Greeting),
            Err(NetError::Unreachable(why)) => Failure::Unreachable(why),
            Err(NetError::NotConnected(_)) => Failure::Unreachable("there is currently no route to it".into()),
            Err(error) => {
                tracing::debug!(%error, "cannot open a stream to the holder");
                Failure::Broken
            }
        };
        if left == 0 || !failure.may_be_resumed() {
            return Err(failure);
        }
        tracing::info!(%failure, attempts_left = left, "the retrieval will be resumed");
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
    Err(Failure::Broken)
}

struct Fetching {
    sink: Arc<dyn ObjectSink>,
    now: Arc<dyn Fn() -> UnixMillis + Send + Sync>,
    session: RequesterSession,
    pump: Pump<Event>,
    /// By number in the manifest, as the inspection listed them.
    places: Arc<[ObjectPlace]>,
    /// Objects in the manifest.
    listed: u32,
    keeps: Arc<Semaphore>,
    steering: Steering,
    /// The bytes received so far, and since when the holder may have owed more.
    heard: (u64, Instant),
    keepalive_at: Instant,
    outcome: Option<Result<Summary, Failure>>,
}

enum Event {
    Session(RequesterInput),
    ExtensionsSupported,
    /// `None` if the block is corrupt.
    Headers(Option<HeaderList>),
    RequestsChanged,
}

impl SessionInput for Event {
    type Incoming = ToRequester;
    type Outgoing = ToHolder;
    type IncomingExtension = HolderExtension;
    type OutgoingExtension = RequesterExtension;

    fn received(frame: Frame<ToRequester>) -> Self {
        Self::Session(RequesterInput::Received(frame))
    }
    fn extension(message: HolderExtension) -> Self {
        match message {
            HolderExtension::Supported => Self::ExtensionsSupported,
            // A corrupt block becomes an empty group, which fails its hash like any other wrong bytes.
            HolderExtension::Group { object, group, size, block } => {
                let bytes = decompress(&block, size, GROUP_BYTES).unwrap_or_default();
                Self::received(Frame::Data { object, group, bytes })
            }
            HolderExtension::Headers { size, block } => {
                let bytes = decompress(&block, size, HEADER_LIST_BYTES_MAX);
                Self::Headers(bytes.and_then(|bytes| decode("headers", &bytes, HEADER_LIST_BYTES_MAX).ok()))
            }
        }
    }
    fn garbage(error: FrameError) -> Self {
        Self::Session(RequesterInput::Garbage(error))
    }
    fn closed() -> Self {
        Self::Session(RequesterInput::Closed)
    }
    fn tick() -> Self {
        Self::Session(RequesterInput::Tick)
    }
    fn sent(_: &Outgoing<Self>) -> Option<Self> {
        None
    }
}

fn decompress(block: &[u8], size: u32, size_max: usize) -> Option<Vec<u8>> {
    if size as usize > size_max {
        return None;
    }
    tessera_codec::decompress(block, size as usize).ok()
}

impl Fetching {
    async fn run(mut self) -> Result<Summary, Failure> {
        let mut event = Event::RequestsChanged;
        loop {
            let was_transferring = self.session.is_transferring();
            let affects_requests = matches!(event, Event::RequestsChanged | Event::Headers(_));
            for output in self.handle(event) {
                self.carry_out(output);
            }
            if self.outcome.is_some() {
                break;
            }
            for output in self.steer(affects_requests || !was_transferring) {
                self.carry_out(output);
            }
            event = tokio::select! {
                event = self.pump.next() => event,
                () = self.steering.changed() => Event::RequestsChanged,
            };
        }
        drop(self.steering);
        self.pump.farewell().await;
        self.outcome.unwrap_or(Err(Failure::Broken))
    }

    fn handle(&mut self, event: Event) -> Vec<RequesterOutput> {
        let taken = match event {
            Event::Session(input) => self.observe(&input).map(|()| self.session.step((self.now)(), input)),
            Event::ExtensionsSupported => {
                self.steering.has_extensions = true;
                Ok(Vec::new())
            }
            Event::Headers(Some(headers)) => self.steering.take_headers(headers, &self.places).map(|()| Vec::new()),
            Event::Headers(None) => Err(Failure::Breach("a corrupt block of headers")),
            Event::RequestsChanged => Ok(Vec::new()),
        };
        taken.unwrap_or_else(|failure| self.session.fail(failure))
    }

    /// Tells the readers and the steering what the session is about to hear.
    fn observe(&mut self, input: &RequesterInput) -> Result<(), Failure> {
        let control = &self.steering.control;
        match input {
            RequesterInput::Received(Frame::Data { bytes, .. }) => self.steering.group_arrived(bytes.len()),
            RequesterInput::Received(Frame::Control(ToRequester::Unavailable { object, .. }))
                if *object < self.listed =>
            {
                control.add_unavailable([*object]);
            }
            RequesterInput::Inspected(have) => {
                let stored = self.places.iter().zip(have).filter(|(_, have)| **have == Have::All);
                control.add_stored(stored.map(|(place, _)| place.object));
                let is_absent = |object: &u32| self.places.binary_search_by_key(object, |place| place.object).is_err();
                control.add_unavailable((0..self.listed).filter(is_absent));
            }
            RequesterInput::ObjectKept { object } => control.add_stored([*object]),
            RequesterInput::Tick => return self.tick(),
            _ => {}
        }
        Ok(())
    }

    /// Keeps both ends from taking a slow frame or a pause for silence, and times out requests for headers.
    fn tick(&mut self) -> Result<(), Failure> {
        let bytes = self.steering.control.wire_bytes();
        let has_heard = bytes > self.heard.0;
        if has_heard {
            self.session.heard((self.now)());
        }
        if has_heard || !self.steering.awaits_headers() {
            self.heard = (bytes, Instant::now());
        }
        if !self.session.is_transferring() {
            return Ok(());
        }
        // Not if the sink is stuck: the holder then ends the session.
        if (has_heard || self.steering.yields) && self.keepalive_at.elapsed() > KEEPALIVE {
            self.keepalive_at = Instant::now();
            self.pump.send(Frame::Control(ToHolder::Want(Vec::new())));
        }
        match self.heard.1.elapsed() > Duration::from_millis(IDLE_TIMEOUT_MS) {
            true => Err(Failure::TimedOut(Awaited::Images)),
            false => Ok(()),
        }
    }

    fn steer(&mut self, have_requests_changed: bool) -> Vec<RequesterOutput> {
        let is_transferring = self.session.is_transferring();
        if let Some(message) = self.steering.compression() {
            self.pump.send_extension(message);
        }
        if have_requests_changed && is_transferring {
            self.steering.request_headers().into_iter().for_each(|request| self.pump.send_extension(request));
        }
        let urgent = have_requests_changed.then(|| self.steering.control.wanted(Part::Object));
        self.session.steer((self.now)(), self.steering.window(is_transferring), urgent)
    }

    fn carry_out(&mut self, output: RequesterOutput) {
        let sink = Arc::clone(&self.sink);
        match output {
            RequesterOutput::Send(frame) => self.pump.send(frame),
            RequesterOutput::Offered { disclosure, manifest, readings } => {
                self.listed = manifest.objects.len() as u32;
                self.in_order(move || sink.offered(disclosure, &manifest, readings).map(|()| None));
            }
            RequesterOutput::Inspect(places) => {
                self.places = places.into();
                let places = Arc::clone(&self.places);
                self.in_order(move || sink.inspect(&places).map(|have| Some(RequesterInput::Inspected(have))));
            }
            RequesterOutput::Begin { place, hashes } => {
                self.in_order(move || sink.begin(&place, &hashes).map(|()| None));
            }
            RequesterOutput::WriteGroup { object, group, bytes } => {
                let places = Arc::clone(&self.places);
                self.in_order(move || {
                    let found = places.binary_search_by_key(&object, |place| place.object);
                    let place = found.map(|index| &places[index]).map_err(|_| "an object that was not inspected")?;
                    sink.write_group(place, group, bytes)?;
                    Ok(Some(RequesterInput::GroupWritten { object, group }))
                });
            }
            RequesterOutput::Keep(place) => {
                let object = place.object;
                self.pump.beside(Arc::clone(&self.keeps).acquire_owned(), move |_turn| {
                    told(sink.keep(&place).map(|()| Some(RequesterInput::ObjectKept { object })))
                });
            }
            RequesterOutput::End(result) => self.outcome = Some(*result),
        }
    }

    /// Runs a job in the lane and hands its result to the machine.
    fn in_order(&mut self, job: impl FnOnce() -> Result<Option<RequesterInput>, String> + Send + 'static) {
        if self.pump.in_order(move || told(job())).is_err() {
            self.outcome = Some(Err(Failure::Sink("too many writes are waiting for the disk".into())));
        }
    }
}

/// What the sink did, as the machine hears of it.
fn told(result: Result<Option<RequesterInput>, String>) -> Option<Event> {
    result.unwrap_or_else(|why| Some(RequesterInput::SinkFailed { why })).map(Event::Session)
}
