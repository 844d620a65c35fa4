//! The shared handle that owns the catalogue's engine and locks.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use event_listener::EventListener;
use tessera_consensus::SiteId;
use tessera_storage::engine::{Batch, Engine, EngineError, Ticket, View};

use super::events::{Events, NotifyingEngine};
use super::feed::{Change, Feed};
use super::pins::Pins;
use super::study_locks::{StudyGuard, StudyLocks};
use super::{CatalogueError, Disposition, ObjectRecord, classify_and_record, holds, quarantine, summary};

/// A site's catalogue. No method waits for durability; those that need it return the ticket.
pub struct Catalogue {
    engine: Arc<dyn Engine>,
    events: Arc<Events>,
    pub(crate) feed: Arc<Feed>,
    writer: Mutex<()>,
    study_locks: StudyLocks,
    pins: Pins,
    confirmations: Pins,
    /// By PACS, the patient IDs that it is to be asked for.
    pub(super) wanted: Mutex<BTreeMap<String, VecDeque<String>>>,
    pub(super) attached: Mutex<super::corrections::Attached>,
    /// Where corrections are journalled, once the site is open.
    pub(crate) journal: std::sync::OnceLock<Arc<crate::store::Store>>,
}

impl Catalogue {
    /// Takes over the engine. All writers must use [`Self::engine`] from here on, or their changes go unnoticed.
    pub fn new(engine: Arc<dyn Engine>) -> Arc<Self> {
        let (events, feed) = (Arc::new(Events::default()), Arc::new(Feed::new(engine.clone())));
        let engine = Arc::new(NotifyingEngine {
            engine,
            events: events.clone(),
            feed: feed.clone(),
            scans: Default::default(),
            queues: Default::default(),
        });
        Arc::new(Self {
            engine,
            events,
            feed,
            writer: Mutex::new(()),
            study_locks: StudyLocks::default(),
            pins: Pins::default(),
            confirmations: Pins::default(),
            wanted: Mutex::default(),
            attached: Mutex::default(),
            journal: Default::default(),
        })
    }

    /// Waits briefly until the continuous copy has all that was submitted. If it fails, the operator is warned.
    pub async fn await_copy(&self) -> crate::Result<()> {
        let Some(store) = self.journal.get() else { return Ok(()) };
        let marking = async {
            let mut batch = Batch::new();
            store.mark_awaited(&mut batch);
            store.submit(batch).map(drop)
        };
        store.acknowledge(marking).await.0
    }

    /// Adds the keys that earlier releases did not write, and stores each site's default issuer. Call it at startup,
    /// before any object is recorded or deleted.
    pub fn upgrade(&self, site_issuers: &[(SiteId, String)]) -> Result<(), CatalogueError> {
        quarantine::build_hash_index(&*self.engine)?;
        summary::record_site_issuers(&*self.engine, site_issuers)?;
        holds::upgrade(&*self.engine)?;
        self.upgrade_reports()
    }

    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    pub fn view(&self) -> &dyn View {
        &*self.engine
    }

    pub fn pins(&self) -> &Pins {
        &self.pins
    }

    /// The pinned studies that their PACS is to confirm.
    pub fn confirmations(&self) -> &Pins {
        &self.confirmations
    }

    /// Takes the writer lock. Hold it from reading the catalogue until the change is submitted, so that two
    /// associations that bring the same new study create one record. It is not reentrant.
    pub fn lock(&self) -> MutexGuard<'_, ()> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        self.engine.submit(batch)
    }

    /// All issuers of devices, and those of the uploaded outside studies that have this patient ID.
    pub(crate) fn issuers_for(&self, patient_id: &str) -> Result<Vec<String>, CatalogueError> {
        let wanted = super::LocalPatient::of("OUTSIDE", patient_id).patient_id;
        Ok([super::device_issuers(self.view())?, self.events.uploaded.issuers(self.view(), &wanted)?].concat())
    }

    /// Completes when a study next receives an object or is reopened. Listen before reading, or a change may be missed.
    pub fn on_study_opened(&self) -> EventListener {
        self.events.opened.listen()
    }

    /// Completes [`Self::on_study_opened`] although no study has changed.
    pub(crate) fn wake_registrar(&self) {
        self.events.opened.notify(usize::MAX);
    }

    /// Completes when a study is next closed.
    pub fn on_study_closed(&self) -> EventListener {
        self.events.closed.listen()
    }

    /// Completes when the queue of studies to assess next changes.
    pub fn on_study_changed(&self) -> EventListener {
        self.events.changed.listen()
    }

    /// Completes when a resend hold is next added or removed.
    pub fn on_holds_changed(&self) -> EventListener {
        self.events.holds.listen()
    }

    /// Completes when a record of the algorithms is next written.
    pub(crate) fn on_algorithm_work(&self) -> EventListener {
        self.events.algorithms.listen()
    }

    /// Grows whenever a study or a hold changes.
    pub(crate) fn study_changes(&self) -> u64 {
        self.events.study_changes.load(Ordering::SeqCst)
    }

    /// Grows whenever an algorithm's job changes.
    pub(crate) fn job_changes(&self) -> u64 {
        self.events.job_changes.load(Ordering::SeqCst)
    }

    /// Enters a study in the feed, although its record has not changed.
    pub(crate) fn touch(&self, study: &str) {
        self.feed.add(&Change::Study(study.to_owned()));
    }

    /// Waits for the exclusive right to fetch or evict copies of a study.
    pub async fn lock_study(&self, uid: &str) -> StudyGuard {
        self.study_locks.lock(uid).await
    }

    /// Waits for a [joining](StudyGuard::is_joining) guard.
    pub(crate) async fn join_study(&self, uid: &str, reader: &str) -> StudyGuard {
        self.study_locks.join(uid, reader).await
    }

    /// Like [`Self::lock_study`], but returns `None` if the study is locked.
    pub fn try_lock_study(&self, uid: &str) -> Option<StudyGuard> {
        self.study_locks.try_lock(uid)
    }

    /// Classifies and records an object that arrived at `at_ms`. Takes the writer lock.
    pub fn record_object(&self, object: &ObjectRecord, at_ms: u64) -> Result<(Disposition, Ticket), CatalogueError> {
        let _writing = self.lock();
        let mut batch = Batch::new();
        let disposition = classify_and_record(self.view(), object, at_ms, &mut batch)?;
        Ok((disposition, self.submit(batch)?))
    }
}
