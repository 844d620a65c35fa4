//! Lets readers wait for the objects and headers of a running download, and so decide what it asks for first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::bandwidth::{BandwidthLimit, Meter};

/// Bytes of headers that one download keeps in memory. Beyond it, readers wait for whole objects.
const HEADER_BYTES_MAX: usize = 64 * 1024 * 1024;
/// How long a request keeps its download ahead of other readers'. A holder that does not answer delays them no longer.
const VIEWED_FOR: Duration = Duration::from_secs(2);

/// When a requester asks for compressed groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Compression {
    /// Unless the link is faster than the codec.
    #[default]
    Auto,
    Always,
    Never,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rank {
    Background,
    Reader,
    /// A reader has just asked for something that is missing.
    Viewed,
}

/// What all downloads of a node share.
#[derive(Debug)]
pub struct Downloads {
    pub(super) limit: Option<BandwidthLimit>,
    pub(super) compression: Compression,
    /// The transferring sessions of each [`Rank`]. A session pauses while there is one of a higher rank.
    pub(super) sessions: watch::Sender<[usize; 3]>,
}

impl Downloads {
    pub fn new(limit: Option<BandwidthLimit>, compression: Compression) -> Arc<Self> {
        Arc::new(Self { limit, compression, sessions: watch::Sender::default() })
    }

    /// Grants bytes of the limit to other traffic, unless a download is running.
    pub fn take_spare(&self, bytes: usize) -> bool {
        *self.sessions.borrow() == [0; 3] && self.limit.as_ref().is_none_or(|it| it.try_take(bytes))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the transfer ended before the requested images arrived")]
pub struct Interrupted;

/// One download, across its attempts. Objects are named by their places in the manifest.
pub struct TransferControl {
    pub(super) downloads: Arc<Downloads>,
    pub(super) meter: Arc<Meter>,
    /// Otherwise no reader can ask for anything, and the window need not be short.
    pub(super) is_steered: bool,
    /// Wakes the session when the requests change.
    pub(super) requested: Notify,
    /// Wakes the readers.
    progressed: Notify,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    is_background: bool,
    has_ended: bool,
    /// Ordered so that a single image does not wait for a series: by length, then by age.
    requests: BTreeMap<RequestKey, (Part, Vec<u32>)>,
    requests_made: u64,
    requested_at: Option<Instant>,
    stored: BTreeSet<u32>,
    unavailable: BTreeSet<u32>,
    /// Verified, of objects that are not stored yet. `None` if there is none to be had.
    headers: BTreeMap<u32, Option<Arc<[u8]>>>,
    header_bytes: usize,
}

type RequestKey = (usize, u64);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Header,
    Object,
}

impl State {
    fn has(&self, part: Part, object: u32) -> bool {
        self.stored.contains(&object) || (part == Part::Header && self.headers.contains_key(&object))
    }
}

/// Withdraws a request when its reader stops waiting.
struct Request<'a>(&'a TransferControl, RequestKey);

impl Drop for Request<'_> {
    fn drop(&mut self) {
        self.0.state().requests.remove(&self.1);
        self.0.requested.notify_one();
    }
}

impl TransferControl {
    pub fn new(downloads: Arc<Downloads>, is_background: bool) -> Arc<Self> {
        Arc::new(Self::of(downloads, is_background))
    }

    /// Fetches uncompressed and in the manifest's order.
    pub(super) fn unsteered() -> Arc<Self> {
        Arc::new(Self { is_steered: false, ..Self::of(Downloads::new(None, Compression::Never), false) })
    }

    fn of(downloads: Arc<Downloads>, is_background: bool) -> Self {
        let state = Mutex::new(State { is_background, ..State::default() });
        let (requested, progressed) = (Notify::new(), Notify::new());
        Self { downloads, meter: Arc::default(), is_steered: true, requested, progressed, state }
    }

    /// Bytes that have crossed the link.
    pub fn wire_bytes(&self) -> u64 {
        self.meter.bytes()
    }

    /// Turns a background download into a reader's.
    pub fn hurry(&self) {
        self.state().is_background = false;
        self.requested.notify_one();
    }

    /// Asks for objects ahead of the rest, and returns when the sink has kept them.
    pub async fn objects(&self, objects: &[u32]) -> Result<(), Interrupted> {
        self.wait(Part::Object, objects).await
    }

    /// The verified first bytes of objects, up to their pixels. `None` for an object that is stored already, or whose
    /// header the holder does not give.
    pub async fn headers(&self, objects: &[u32]) -> Result<Vec<Option<Arc<[u8]>>>, Interrupted> {
        self.wait(Part::Header, objects).await?;
        let state = self.state();
        Ok(objects.iter().map(|object| state.headers.get(object).cloned().flatten()).collect())
    }

    /// Drops the headers, and fails the requests for what has not arrived.
    pub fn end(&self) {
        self.update(|state| (state.has_ended, state.headers, state.header_bytes) = (true, BTreeMap::new(), 0));
    }

    async fn wait(&self, part: Part, objects: &[u32]) -> Result<(), Interrupted> {
        let _request = {
            let mut state = self.state();
            state.requests_made += 1;
            if objects.iter().any(|object| !state.has(part, *object)) {
                state.requested_at = Some(Instant::now());
            }
            let key = (objects.len(), state.requests_made);
            state.requests.insert(key, (part, objects.to_vec()));
            Request(self, key)
        };
        self.hurry();
        let mut missing = objects.to_vec();
        loop {
            let progressed = self.progressed.notified();
            {
                let state = self.state();
                missing.retain(|object| !state.has(part, *object));
                if missing.is_empty() {
                    return Ok(());
                }
                if state.has_ended || missing.iter().any(|object| state.unavailable.contains(object)) {
                    return Err(Interrupted);
                }
            }
            progressed.await;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state());
        self.progressed.notify_waiters();
    }

    pub(super) fn rank(&self) -> Rank {
        match &*self.state() {
            State { requested_at: Some(at), .. } if at.elapsed() < VIEWED_FOR => Rank::Viewed,
            State { is_background: true, .. } => Rank::Background,
            _ => Rank::Reader,
        }
    }

    /// What readers are waiting for, most urgent first. An object may occur more than once.
    pub(super) fn wanted(&self, part: Part) -> Vec<u32> {
        let state = self.state();
        let objects = state.requests.values().filter(|(wanted, _)| *wanted == part).flat_map(|(_, objects)| objects);
        objects.copied().filter(|object| !state.has(part, *object)).collect()
    }

    pub(super) fn add_stored(&self, objects: impl IntoIterator<Item = u32>) {
        self.update(|state| {
            for object in objects {
                state.stored.insert(object);
                state.header_bytes -= state.headers.remove(&object).flatten().map_or(0, |header| header.len());
            }
        });
    }

    pub(super) fn add_unavailable(&self, objects: impl IntoIterator<Item = u32>) {
        self.update(|state| state.unavailable.extend(objects));
    }

    /// An empty header means that there is none.
    pub(super) fn add_headers(&self, headers: impl IntoIterator<Item = (u32, Vec<u8>)>) {
        self.update(|state| {
            for (object, header) in headers {
                if state.has(Part::Header, object) {
                    continue;
                }
                let is_kept = !header.is_empty() && state.header_bytes + header.len() <= HEADER_BYTES_MAX;
                state.header_bytes += if is_kept { header.len() } else { 0 };
                state.headers.insert(object, is_kept.then(|| header.into()));
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_spare_during_a_download_or_beyond_the_limit() {
        let downloads = Downloads::new(Some(BandwidthLimit::new(std::num::NonZeroU64::MIN)), Compression::Never);
        for (sessions, expected) in [([1, 0, 0], false), ([0, 1, 0], false), ([0; 3], true), ([0; 3], false)] {
            downloads.sessions.send_replace(sessions);
            assert_eq!(downloads.take_spare(100_000), expected);
        }
    }
}
