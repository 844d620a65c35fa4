//! The audit trail: who signed in, searched, viewed, exported or changed what. Events share the anchored hash chain of
//! the [lookup log](LookupLog).

mod accesses;
mod disclosure_index;
mod disclosures;
mod error;
mod event;
mod export;
mod gaps;
mod log_digest;
mod log_index;
mod log_staging;
mod looks;
mod lookup_log;
mod pending;
mod search;
mod subjects;
mod unnamed;
mod unwritten;
mod volumes;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_consensus::wire::encode;
use tessera_consensus::{Hash, UnixMillis};
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Ticket};

pub use accesses::StudyAccessRecord;
pub(crate) use accesses::{Access, INHERITED_ACCESSES};
#[cfg(test)]
pub(crate) use disclosure_index::INHERITED_DISCLOSURES;
pub(crate) use disclosures::{DISCLOSURE_GROUNDS, DISCLOSURES};
pub use disclosures::{Disclosed, Grounds};
pub use error::LookupError;
pub use event::{Action, Event};
pub use gaps::AuditGap;
pub(crate) use looks::CopyLook;
#[cfg(test)]
pub(crate) use lookup_log::Head;
pub use lookup_log::{ChainCheck, Lookup, LookupLog, LookupReport, Occasion};
pub use pending::PendingChange;
pub use search::{AuditFilter, AuditPage, AuditRecord};
pub use subjects::Concerning;
pub use unnamed::inferred_patient;

use self::subjects::Subject;
use crate::catalogue::Catalogue;
use crate::features::patients::{Identities, PatientInput};
use crate::features::provenance::Fetchers;
use crate::ports::Runtime;
use crate::store::Store;
use crate::text::Message;
use crate::{Caller, Result, SiteConfig, lock};

/// A viewer sends hundreds of requests for a study, and the console polls its lists. Within this time, one
/// record stands for all of a user's.
const REPEAT_MS: u64 = 5 * 60_000;
/// The same for a patient in a list: a scanner polls its worklist all day.
const LISTED_REPEAT_MS: u64 = 60 * 60_000;
const REMEMBERED_MAX: usize = 100_000;
const DETAIL_CHARS_MAX: usize = 1_000;
/// The results of one search whose patients are recorded.
pub const LISTED_MAX: usize = 10_000;
/// Results that are resolved before other tasks get a turn.
const LISTED_BATCH: usize = 256;
/// Identifiers at which a record of listed patients is full, so that it fits a syslog message.
pub(crate) const LISTED_PER_RECORD: usize = 32;

/// Recognises the repeat of a record. The same access for another patient is no repeat.
struct Fingerprint {
    access: Hash,
    patient: Hash,
}

impl Fingerprint {
    fn of(caller: &Caller, action: Action, subject: &Subject, detail: &Message) -> Self {
        let patient = Hash::blake3(&[&encode(&subject.identifiers)]);
        // One refusal can concern several patients under one UID.
        let of_patient = (subject.study.is_none() || action == Action::AccessRefused).then_some(patient);
        let access = (&caller.user, caller.role, action, &subject.site, &subject.study, of_patient, detail.as_str());
        Self { access: Hash::blake3(&[&encode(&access)]), patient }
    }
}

pub struct Audit {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) log: Arc<LookupLog>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) fetchers: Arc<Fetchers>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// The patient and time of each recent access.
    pub(crate) recent: Mutex<BTreeMap<Hash, (Hash, UnixMillis)>>,
    pub(crate) past_volumes: volumes::PastVolumes,
}

impl Audit {
    /// Records an access durably, before it is granted. An error must refuse the access. A full disk is no error: care
    /// goes on with the images that are here, and the record waits in memory.
    pub async fn log_access(&self, caller: &Caller, action: Action, about: Concerning, detail: Message) -> Result<()> {
        use Action::{AccessRefused, AlertList, BreakGlassQueue, ConsultationList, Listed, QualityList, TransferList};
        let about = match (action, about) {
            (AccessRefused, about) => return self.submit_refusal(caller, &about, &detail),
            (Listed, Concerning::Each(shown)) => return self.record_listed(caller, detail.as_str(), shown).await,
            (_, about) => about,
        };
        let is_polled = matches!(
            action,
            BreakGlassQueue | QualityList | AlertList | ConsultationList | TransferList | Action::ConsultationRead
        );
        for subject in self.subjects(caller, action, &about)? {
            let print =
                (is_polled || subject.study.is_some()).then(|| Fingerprint::of(caller, action, &subject, &detail));
            if !print.as_ref().is_some_and(|it| self.is_repeat(it, REPEAT_MS)) {
                unless_disk_full(self.append(caller, action, vec![subject], &detail).await, caller, action)?;
                self.remember(print);
            }
        }
        Ok(())
    }

    /// Records an access, runs `work`, and only then waits for the disk, so that one sync serves both. `work` must
    /// disclose nothing but its result.
    pub(crate) async fn record_around<T>(
        &self,
        caller: &Caller,
        (action, about, detail): (Action, Concerning, Message),
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let durable = self.log_ahead(caller, action, &about, &detail)?;
        let result = work.await;
        durable.await.and(result)
    }

    /// Writes the record of an access, which is never merged with repeats, and returns the wait for the disk. Nothing may
    /// be disclosed until that has succeeded. Records that are written meanwhile share its sync.
    pub fn log_ahead(
        &self,
        caller: &Caller,
        action: Action,
        about: &Concerning,
        detail: &Message,
    ) -> Result<impl Future<Output = Result<()>> + Send + use<>> {
        let mut last: Option<Ticket> = None;
        for subject in self.subjects(caller, action, about)? {
            last = last.max(Some(self.submit(caller, action, subject, detail)?));
        }
        let (store, caller) = (self.store.clone(), caller.clone());
        Ok(async move {
            let Some(ticket) = last else { return Ok(()) };
            unless_disk_full(store.durable(ticket).await, &caller, action)
        })
    }

    /// Like [`Self::record_access`], for the patients whom the search or list called `list` is about to show.
    pub async fn record_listed(&self, caller: &Caller, list: &str, shown: Vec<Concerning>) -> Result<()> {
        let detail = Message::from(list);
        for batch in shown[..shown.len().min(LISTED_MAX)].chunks(LISTED_BATCH) {
            let (mut records, mut prints) = (Vec::<Subject>::new(), BTreeMap::new());
            for subject in self.subjects(caller, Action::Listed, &Concerning::Each(batch.to_vec()))? {
                let subject = Subject { study: None, ..subject };
                let print = Fingerprint::of(caller, Action::Listed, &subject, &detail);
                if subject.identifiers.is_empty()
                    || self.is_repeat(&print, LISTED_REPEAT_MS)
                    || prints.insert(print.access, print).is_some()
                {
                    continue;
                }
                match records.iter_mut().find(|it| it.site == subject.site && it.identifiers.len() < LISTED_PER_RECORD)
                {
                    Some(record) => record.identifiers.extend(subject.identifiers),
                    None => records.push(subject),
                }
            }
            unless_disk_full(self.append(caller, Action::Listed, records, &detail).await, caller, Action::Listed)?;
            self.remember(prints.into_values());
        }
        if shown.len() > LISTED_MAX {
            self.record_change(caller, Action::Listed, Concerning::Nobody, list.to_owned()).await;
        }
        Ok(())
    }

    /// Records that the caller was refused. It does not wait for the disk, because nothing is disclosed.
    pub fn log_refusal(&self, caller: &Caller, about: &Concerning, reason: impl Into<Message>) {
        log_failure(self.submit_refusal(caller, about, &reason.into()), caller, Action::AccessRefused);
    }

    fn submit_refusal(&self, caller: &Caller, about: &Concerning, reason: &Message) -> Result<()> {
        for subject in self.subjects(caller, Action::AccessRefused, about)? {
            let print = Fingerprint::of(caller, Action::AccessRefused, &subject, reason);
            if !self.is_repeat(&print, REPEAT_MS) {
                self.submit(caller, Action::AccessRefused, subject, reason)?;
                self.remember([print]);
            }
        }
        Ok(())
    }

    /// Records an export to a device durably, before it begins. Repeats are not merged, since each has its own
    /// destination. An error must refuse the export.
    pub async fn log_export(&self, caller: &Caller, about: &Concerning, detail: Message) -> Result<()> {
        for subject in self.subjects(caller, Action::Export, about)? {
            let (event, identifiers) = event_of(caller, Action::Export, subject, &detail);
            self.log.append_event(caller, event, identifiers).await?;
        }
        Ok(())
    }

    /// Adds the record of a change to its batch, so that both are stored or neither. Submit the batch in any way, and
    /// then call [`Self::durable`].
    pub fn stage(
        &self,
        batch: &mut Batch,
        caller: &Caller,
        action: Action,
        about: &Concerning,
        detail: impl Into<Message>,
    ) -> Result<()> {
        self.require_unmoved(caller, about)?;
        let detail = &detail.into();
        for subject in self.subjects(caller, action, about)? {
            let (event, identifiers) = event_of(caller, action, subject, detail);
            self.log.stage(batch, caller, event, identifiers);
        }
        Ok(())
    }

    /// A new batch with the staged record of a change that concerns no patient.
    pub fn batch(&self, caller: &Caller, action: Action, detail: impl Into<Message>) -> Result<Batch> {
        let mut batch = Batch::new();
        self.stage(&mut batch, caller, action, &Concerning::Nobody, detail).map(|()| batch)
    }

    /// A new batch with the record of a change that concerns a patient.
    pub(crate) fn batch_about(
        &self,
        caller: &Caller,
        action: Action,
        about: &Concerning,
        detail: impl Into<Message>,
    ) -> Result<Batch> {
        let mut batch = Batch::new();
        self.stage(&mut batch, caller, action, about, detail).map(|()| batch)
    }

    /// Like [`Self::durable`], for every change so far.
    pub(crate) async fn sync(&self) -> Result<()> {
        self.durable(self.store.submit(Batch::new())?).await
    }

    /// Waits until a change is durable and its staged record is in the trail.
    pub async fn durable(&self, ticket: Ticket) -> Result<()> {
        self.store.durable(ticket.max(self.log.try_chain_staged())).await
    }

    /// Records an event that stores nothing, such as a failure. A change uses [`Self::stage`] or [`Self::begin`].
    pub async fn log_change(&self, caller: &Caller, action: Action, about: Concerning, detail: Message) {
        let append = async { self.append(caller, action, self.subjects(caller, action, &about)?, &detail).await };
        log_failure(append.await, caller, action);
    }

    /// [`Self::log_access`] for a plain text.
    pub async fn record_access(
        &self,
        caller: &Caller,
        action: Action,
        about: Concerning,
        detail: String,
    ) -> Result<()> {
        self.log_access(caller, action, about, detail.into()).await
    }

    /// [`Self::log_refusal`] for a plain text.
    pub fn record_refusal(&self, caller: &Caller, about: &Concerning, reason: &str) {
        self.log_refusal(caller, about, reason);
    }

    /// [`Self::log_export`] for a plain text.
    pub async fn record_export(&self, caller: &Caller, about: &Concerning, detail: String) -> Result<()> {
        self.log_export(caller, about, detail.into()).await
    }

    /// [`Self::log_change`] for a plain text.
    pub async fn record_change(&self, caller: &Caller, action: Action, about: Concerning, detail: String) {
        self.log_change(caller, action, about, detail.into()).await;
    }

    /// Records a view with a past time, without waiting for the disk. It is anchored with today's records.
    pub(crate) fn submit_past_view(&self, caller: &Caller, patient: Vec<Identifier>, time: UnixMillis) -> Result<()> {
        let event = (Event::by(caller, Action::View), Message::default());
        let record = log_staging::Unchained { time_ms: time.0, ..self.log.unchained(caller, event, patient) };
        let _appending = lock(&self.log.appending);
        self.log.append(record, 0, Batch::new()).map(drop)
    }

    async fn append(&self, caller: &Caller, action: Action, subjects: Vec<Subject>, detail: &Message) -> Result<()> {
        let mut last: Option<Ticket> = None;
        for subject in subjects {
            last = last.max(Some(self.submit(caller, action, subject, detail)?));
        }
        let Some(ticket) = last else { return Ok(()) };
        self.store.durable(ticket).await
    }

    fn submit(&self, caller: &Caller, action: Action, subject: Subject, detail: &Message) -> Result<Ticket> {
        let (event, identifiers) = event_of(caller, action, subject, detail);
        self.log.submit_or_hold(caller, event, identifiers)
    }

    fn is_repeat(&self, print: &Fingerprint, within_ms: u64) -> bool {
        let last = lock(&self.recent).get(&print.access).copied();
        last.is_some_and(|(patient, at)| patient == print.patient && self.runtime.monotonic().since(at) < within_ms)
    }

    fn remember(&self, prints: impl IntoIterator<Item = Fingerprint>) {
        let (now, mut recent) = (self.runtime.monotonic(), lock(&self.recent));
        if recent.len() >= REMEMBERED_MAX {
            recent.clear();
        }
        recent.extend(prints.into_iter().map(|it| (it.access, (it.patient, now))));
    }
}

fn event_of(
    caller: &Caller,
    action: Action,
    subject: Subject,
    detail: &Message,
) -> ((Event, Message), Vec<Identifier>) {
    let (Subject { site, study, identifiers }, text) = (subject, detail.as_str());
    let detail = text.char_indices().nth(DETAIL_CHARS_MAX).map_or_else(|| detail.clone(), |it| text[..it.0].into());
    ((Event { site, study, ..Event::by(caller, action) }, detail), identifiers)
}

fn unless_disk_full(written: Result<()>, caller: &Caller, action: Action) -> Result<()> {
    match written {
        Err(error) if error.is_disk_full() => {
            tracing::error!(
                user = caller.user,
                ?action,
                "the disk is full, so an access may not be in the audit log yet"
            );
            Ok(())
        }
        written => written,
    }
}

fn log_failure(written: Result<()>, caller: &Caller, action: Action) {
    if let Err(error) = written {
        tracing::error!(user = caller.user, ?action, %error, "failed to write to the audit log");
    }
}
