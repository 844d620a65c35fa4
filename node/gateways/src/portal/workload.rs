//! Bounds the work that the public can cause. None of its places is one of the clinical gateways'.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use tessera_archive::Archive;
use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_services::film::Desk;
use tessera_site::catalogue::StudyRecord;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::rates::{Rate, subscriber};
use super::{PortalError, Result};
use crate::http::{FrameTables, Streams};

/// Threads that render and read: a quarter of the machine's, and at most this many.
const THREADS_MAX: usize = 4;
const THREAD_WAIT: Duration = Duration::from_secs(10);
/// Of ZIP archives, and again of PDF files.
const DOWNLOADS_MAX: usize = 4;
const DOWNLOADS_PER_FILM_MAX: usize = 2;
/// Videos, and responses to experts' viewers.
const IMAGE_STREAMS_MAX: usize = 16;
/// Frames whose original samples are in memory.
const ORIGINALS_MAX: usize = 8;
const ADDRESS_INTERVAL: Duration = Duration::from_millis(20);
const PACED_WAITS_MAX: usize = 150;
const CLIENT_WAIT: Duration = Duration::from_secs(60);
/// Studies that are being retrieved from a PACS for the portal.
const RETRIEVALS_MAX: usize = 2;
const RETRIEVAL_WAIT: Duration = Duration::from_secs(20);

type Retrieval = Shared<BoxFuture<'static, bool>>;

pub struct Workload {
    desk: Arc<Desk>,
    all_requests: Rate<()>,
    address_requests: Rate<IpAddr>,
    costly_requests: Rate<String>,
    threads: Arc<Semaphore>,
    pub frame_tables: FrameTables,
    pub archives: Streams,
    pub documents: Streams,
    pub originals: Streams,
    /// The film's ID for each running download.
    downloading: Mutex<Vec<Weak<String>>>,
    retrievals: Arc<Mutex<BTreeMap<String, Retrieval>>>,
}

impl Workload {
    pub fn new(desk: Arc<Desk>) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            desk,
            all_requests: Rate::new(Duration::from_millis(2), 1_000),
            address_requests: Rate::new(ADDRESS_INTERVAL, 200),
            costly_requests: Rate::new(Duration::from_secs(60), 60),
            threads: Arc::new(Semaphore::new((cores / 4).clamp(1, THREADS_MAX))),
            frame_tables: FrameTables::default(),
            archives: Streams::new(DOWNLOADS_MAX, CLIENT_WAIT),
            documents: Streams::new(DOWNLOADS_MAX, CLIENT_WAIT),
            originals: Streams::new(ORIGINALS_MAX, CLIENT_WAIT),
            downloading: Mutex::default(),
            retrievals: Arc::default(),
        }
    }

    fn overloaded(&self, work: &str) -> PortalError {
        self.desk.note_overload(work);
        PortalError::Busy
    }

    pub fn image_streams() -> Streams {
        Streams::new(IMAGE_STREAMS_MAX, CLIENT_WAIT)
    }

    /// A paced request waits a while for its address's rate, because the full viewer repeats no refused request.
    pub async fn admit(&self, client: IpAddr, is_paced: bool) -> Result<()> {
        let mut waits_left = if is_paced { PACED_WAITS_MAX } else { 0 };
        while self.address_requests.admit(subscriber(client), Instant::now()).is_err() {
            waits_left = waits_left.checked_sub(1).ok_or(PortalError::Busy)?;
            tokio::time::sleep(ADDRESS_INTERVAL).await;
        }
        self.all_requests.admit((), Instant::now()).map_err(|_| self.overloaded("requests"))
    }

    /// For a request that writes to the disk or the ledger, uses the lookup budget, or calls the PACS.
    pub fn admit_costly(&self, link: &str) -> Result<()> {
        self.costly_requests.admit(link.to_owned(), Instant::now())
    }

    /// Runs work that blocks. It keeps its place even if the client leaves.
    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
        let waited = timeout(THREAD_WAIT, self.threads.clone().acquire_owned()).await;
        let place = waited.map_err(|_| self.overloaded("requests for images"))?;
        let done = spawn_blocking(move || {
            let _place = place;
            work()
        });
        done.await.map_err(PortalError::internal)?
    }

    /// A place among `streams`, and the film's share of all places, which lasts until it is dropped.
    pub async fn download_turn(&self, streams: &Streams, film: &str) -> Result<(OwnedSemaphorePermit, Arc<String>)> {
        let share = Arc::new(film.to_owned());
        {
            let mut running = locked(&self.downloading);
            running.retain(|other| other.strong_count() > 0);
            if running.iter().filter_map(Weak::upgrade).filter(|it| *it == share).count() >= DOWNLOADS_PER_FILM_MAX {
                return Err(PortalError::Busy);
            }
            running.push(Arc::downgrade(&share));
        }
        Ok((streams.turn().await.map_err(|_| self.overloaded("downloads"))?, share))
    }

    /// Waits a while for a study's retrieval from the PACS, which goes on after [`PortalError::Preparing`].
    pub async fn retrieve(&self, archive: &Arc<Archive>, study: StudyRecord, film: &str) -> Result<()> {
        let retrieval = self.retrieval(archive.clone(), study, film)?;
        match timeout(RETRIEVAL_WAIT, retrieval).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(PortalError::internal("cannot retrieve a study from the PACS; see `tessera status`")),
            Err(_) => Err(PortalError::Preparing),
        }
    }

    fn retrieval(&self, archive: Arc<Archive>, study: StudyRecord, film: &str) -> Result<Retrieval> {
        let (mut running, all, uid) =
            (locked(&self.retrievals), self.retrievals.clone(), study.description.study.clone());
        if let Some(retrieval) = running.get(&uid) {
            return Ok(retrieval.clone());
        }
        if running.len() >= RETRIEVALS_MAX {
            return Err(PortalError::Preparing);
        }
        self.admit_costly(film)?;
        let task = tokio::spawn(async move {
            let is_here = archive.pin(&study).await.is_ok();
            locked(&all).remove(&study.description.study);
            is_here
        });
        Ok(running.entry(uid).or_insert(task.map(|done| done.unwrap_or(false)).boxed().shared()).clone())
    }
}
