//! Adapts one requester session to its link and its readers: window, pauses, compression and requests for headers.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::control::{Compression, Downloads, Part, Rank, TransferControl};
use crate::retrieve::wire::v2::{HEADER_REQUESTS_MAX, HEADERS_MAX, HeaderList, RequesterExtension};
use crate::retrieve::{Failure, ObjectPlace, Window, prefix};

/// The window is what arrived within this time. It thus grows until the link is full, and an urgent image then waits
/// about this long. It must exceed the round trip.
const HORIZON: Duration = Duration::from_millis(300);
/// The window before anything has arrived.
const WINDOW_BYTES_MIN: u64 = 256 * 1024;
/// Bytes over which the link's speed is measured.
const SAMPLE_BYTES: u64 = 2 * 1024 * 1024;
/// Compression stops above the first rate and starts again below the second, in bytes per microsecond (MB/s).
const FAST_LINK: u64 = 125;
const SLOW_LINK: u64 = 90;

/// Counts a session under its rank until it is dropped.
struct Ranked(Arc<Downloads>, Rank);

impl Ranked {
    fn new(downloads: Arc<Downloads>, rank: Rank) -> Self {
        downloads.sessions.send_modify(|counts| counts[rank as usize] += 1);
        Self(downloads, rank)
    }
}

impl Drop for Ranked {
    fn drop(&mut self) {
        self.0.sessions.send_modify(|counts| counts[self.1 as usize] -= 1);
    }
}

pub(super) struct Steering {
    pub control: Arc<TransferControl>,
    sessions: watch::Receiver<[usize; 3]>,
    ranked: Option<Ranked>,
    /// It is paused for a session of a higher rank.
    pub yields: bool,
    /// The groups that arrived within the horizon, and the sum of their sizes.
    arrivals: VecDeque<(Instant, u64)>,
    arrived_bytes: u64,
    /// The holder has announced the extensions.
    pub has_extensions: bool,
    compresses: bool,
    is_fast: bool,
    /// The meter's bytes and busy time when the current sample began.
    sample: (u64, u64),
    /// Unanswered requests for headers.
    header_requests: Vec<Vec<u32>>,
}

impl Steering {
    pub fn new(control: Arc<TransferControl>) -> Self {
        Self {
            sessions: control.downloads.sessions.subscribe(),
            ranked: None,
            yields: false,
            arrivals: VecDeque::new(),
            arrived_bytes: 0,
            has_extensions: false,
            compresses: false,
            is_fast: false,
            sample: (control.meter.bytes(), control.meter.busy_micros()),
            header_requests: Vec::new(),
            control,
        }
    }

    /// Returns when readers have changed their requests, or another session its rank.
    pub async fn changed(&mut self) {
        tokio::select! {
            () = self.control.requested.notified() => {}
            _ = self.sessions.changed() => {}
        }
    }

    pub fn group_arrived(&mut self, bytes: usize) {
        self.arrivals.push_back((Instant::now(), bytes as u64));
        self.arrived_bytes += bytes as u64;
    }

    pub fn window(&mut self, is_transferring: bool) -> Window {
        let rank = self.control.rank();
        if !is_transferring {
            self.ranked = None;
        } else if self.ranked.as_ref().is_none_or(|ranked| ranked.1 != rank) {
            self.ranked = Some(Ranked::new(Arc::clone(&self.control.downloads), rank));
        }
        while let Some(&(at, bytes)) = self.arrivals.front()
            && at.elapsed() > HORIZON
        {
            self.arrivals.pop_front();
            self.arrived_bytes -= bytes;
        }
        self.yields = self.sessions.borrow().iter().skip(rank as usize + 1).any(|count| *count > 0);
        let bytes = if self.control.is_steered { self.arrived_bytes.max(WINDOW_BYTES_MIN) } else { Window::OPEN.bytes };
        Window { bytes, is_paused: self.yields || self.awaits_headers() }
    }

    /// The message to send if compression should start or stop.
    pub fn compression(&mut self) -> Option<RequesterExtension> {
        let now = (self.control.meter.bytes(), self.control.meter.busy_micros());
        let (bytes, micros) = (now.0 - self.sample.0, now.1 - self.sample.1);
        if bytes >= SAMPLE_BYTES {
            self.is_fast = bytes > micros * if self.is_fast { SLOW_LINK } else { FAST_LINK };
            self.sample = now;
        }
        let wanted = match self.control.downloads.compression {
            Compression::Auto => !self.is_fast,
            Compression::Always => true,
            Compression::Never => false,
        };
        if !self.has_extensions || wanted == self.compresses {
            return None;
        }
        self.compresses = wanted;
        Some(RequesterExtension::Compress(wanted))
    }

    pub fn awaits_headers(&self) -> bool {
        !self.header_requests.is_empty()
    }

    /// The requests to send for the headers that readers wait for.
    pub fn request_headers(&mut self) -> Vec<RequesterExtension> {
        let mut wanted = self.control.wanted(Part::Header);
        if !self.has_extensions {
            self.control.add_headers(wanted.into_iter().map(|object| (object, Vec::new())));
            return Vec::new();
        }
        let mut requested: BTreeSet<u32> = self.header_requests.iter().flatten().copied().collect();
        wanted.retain(|object| requested.insert(*object));
        let batches = wanted.chunks(HEADERS_MAX).take(HEADER_REQUESTS_MAX - self.header_requests.len());
        self.header_requests.extend(batches.clone().map(<[u32]>::to_vec));
        batches.map(|batch| RequesterExtension::WantHeaders(batch.to_vec())).collect()
    }

    /// Verifies an answer against the manifest's hashes, and passes it to the readers.
    pub fn take_headers(&mut self, HeaderList(headers): HeaderList, places: &[ObjectPlace]) -> Result<(), Failure> {
        let answered: Vec<u32> = headers.iter().map(|header| header.object).collect();
        let request = self.header_requests.iter().position(|it| !answered.is_empty() && it.starts_with(&answered));
        self.header_requests.remove(request.ok_or(Failure::Breach("headers that were not requested"))?);
        for header in headers.iter().filter(|header| !header.prefix.is_empty()) {
            let index = places.binary_search_by_key(&header.object, |place| place.object);
            let place = &places[index.map_err(|_| Failure::Breach("the header of an object that was not offered"))?];
            if !prefix::verify(&place.hash, place.size, &header.prefix, &header.proof) {
                let sop_instance = place.sop_instance.clone();
                return Err(Failure::WrongGroup { sop_instance, hash: place.hash, group: 0 });
            }
        }
        self.control.add_headers(headers.into_iter().map(|header| (header.object, header.prefix)));
        Ok(())
    }
}
