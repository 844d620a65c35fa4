//! De-identified copies, for teaching and research.
//!
//! The holder makes a copy of one study for one set, a person reviews what headers cannot decide, and other sites
//! download it. A copy has new UIDs and is stored apart. It is still personal data: it closes everywhere, and its images
//! are deleted, when the patient or the holder takes the study back. The feature that owns the set says who may read it.

mod advisories;
mod closing;
mod devices;
mod fetching;
mod lost;
mod making;
mod omissions;
mod permission;
mod reading;
mod record;
mod review;
mod screening;
mod scripts;
mod serving;
mod subjects;
mod texts;
pub(crate) mod wire;

/// What de-identified copies need from the pixel store.
pub mod port {
    pub use crate::copy_port::{CopyImages, Incoming, Job, Outcome, Secret};
}

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use event_listener::{Event, EventListener};
use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::UserAssertion;
use tessera_storage::engine::Batch;

pub use crate::catalogue::deidentified::CopyKey;
pub use advisories::Advisory;
pub use devices::ReleasedDevice;
pub use making::NewCopy;
pub use omissions::Omitted;
pub use record::{Cause, DeidentifiedCopy, Origin, Set, State, Usage};
pub use review::{Approval, Group};
pub(crate) use scripts::sounds_like_patient;
#[cfg(test)]
pub(crate) use subjects::RESEARCH_SUBJECTS;
pub use texts::{ListedText, TextList};

use crate::catalogue::deidentified;
use crate::features::disclosure::Holder;
use crate::features::messages::Messages;
use crate::ports::{Images, Runtime, Transfers};
use crate::retry::{Backoff, Round, Trigger, retry_on_error};
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Ordered, Paging, Store, tables};
use crate::{Base, Caller, Result, lock};

tables! {
    /// A de-identified copy's UID and site: its state.
    DEIDENTIFIED_COPIES: Table<CopyKey, DeidentifiedCopy> {
        number: Prefix::DeidentifiedCopies, scope: Node, key: By(CopyKey::bytes), format: Frozen,
        indexes: [LISTS, review::HELD], owner: Copy, restore: Recovered,
        correction: Checked, deletion: Never("it shows what was recalled"),
    }
    /// A de-identified copy at its holder: its original, grounds, review and recipients.
    DEIDENTIFIED_ORIGINS: Table<CopyKey, Origin> {
        number: Prefix::DeidentifiedOrigins, scope: Node, key: By(CopyKey::bytes), format: Frozen, indexes: [BY_SOURCE],
        owner: Copy, restore: Backup, correction: Checked, deletion: When("its copy closes"),
    }
}

static BY_SOURCE: Ordered<Origin> =
    Ordered { name: "source", terms: |it| vec![it.source.as_str().into()], position: |_| 0 };

const OPEN: &[u8] = b"open";

/// The copies of each set, and the open ones. No change of a copy moves it within a list.
static LISTS: Ordered<DeidentifiedCopy> = Ordered {
    name: "lists",
    terms: |it| [encode(&it.set)].into_iter().chain((!it.is_closed()).then(|| OPEN.to_vec())).collect(),
    position: |_| 0,
};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "deidentified.", serialize_all = "snake_case")]
pub enum CopyError {
    #[error("each mask must lie within the image, and a series takes at most 16")]
    InvalidMask,
    #[error("the study or its de-identified copy was not found")]
    NotFound,
    #[error("the study cannot be used: it is sensitive, withdrawn or under review, or the patient has not agreed")]
    Refused,
    #[error("this node cannot check the patient's consents now; try again later")]
    Undecided,
}

/// The feature that a set belongs to. Its methods may read [`Copies`], and must not change them.
pub trait Owner: Send + Sync + 'static {
    /// Whether a user may see a ready copy that the user's site has.
    fn may_read(&self, caller: &Caller, copy: &DeidentifiedCopy) -> Result<bool>;
    /// At the holder: whether another site may have the copy for this user.
    fn may_send(&self, user: &UserAssertion, copy: &DeidentifiedCopy) -> Result<bool>;

    /// At the holder: whether the copy keeps the makers' measurements.
    fn wants_safe_private(&self, _copy: &DeidentifiedCopy) -> Result<bool> {
        Ok(false)
    }
}

pub struct Copies {
    pub(crate) holder: Arc<Holder>,
    pub(crate) messages: Arc<Messages>,
    store: Arc<Store>,
    images: Arc<dyn Images>,
    runtime: Arc<dyn Runtime>,
    transfers: Arc<dyn Transfers>,
    /// For each usage: held while a piece is on its way here.
    receiving: [futures::lock::Mutex<()>; 2],
    owners: Mutex<BTreeMap<Usage, Weak<dyn Owner>>>,
    /// Held from reading a record until its change is submitted.
    updating: Mutex<()>,
    /// For each recipient, the count of access changes and the time at which it was last allowed its copy.
    allowed: Mutex<BTreeMap<CopyKey, (u64, UnixMillis)>>,
    to_make: Trigger,
    /// One for each usage.
    to_fetch: [Trigger; 2],
    changed: Event,
}

/// Runs `round` when the trigger fires, after a backoff while work remains, and every ten minutes while `has_open`.
pub(crate) async fn run_queue<F: Future<Output = Result<Round>>>(
    runtime: &dyn Runtime,
    trigger: &Trigger,
    has_open: impl Fn() -> Result<bool>,
    round: impl Fn() -> F,
) -> Result<()> {
    let mut backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(120));
    loop {
        let left = round().await.or_else(|error| retry_on_error(Err(error), "de-identified copies"))?;
        if left == Round::Retry {
            runtime.timeout(backoff.next_pause(), trigger.fired()).await;
            continue;
        }
        backoff.reset();
        if has_open().unwrap_or(true) {
            runtime.timeout(Duration::from_secs(600), trigger.fired()).await;
        } else {
            trigger.fired().await;
        }
    }
}

impl Copies {
    pub(crate) fn new(base: &Base, holder: &Arc<Holder>, messages: &Arc<Messages>) -> Arc<Self> {
        Arc::new(Self {
            holder: holder.clone(),
            messages: messages.clone(),
            store: base.store.clone(),
            images: base.ports.images.clone(),
            runtime: base.ports.runtime.clone(),
            transfers: base.ports.transfers.clone(),
            receiving: Default::default(),
            owners: Mutex::default(),
            updating: Mutex::default(),
            allowed: Mutex::default(),
            to_make: Trigger::default(),
            to_fetch: Default::default(),
            changed: Event::new(),
        })
    }

    pub fn set_owner<T: Owner>(&self, usage: Usage, owner: &Arc<T>) {
        let owner: Weak<T> = Arc::downgrade(owner);
        lock(&self.owners).insert(usage, owner);
    }

    fn owner(&self, usage: Usage) -> Option<Arc<dyn Owner>> {
        lock(&self.owners).get(&usage)?.upgrade()
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let has_received = || self.select_open(|it| (!it.is_at_holder()).then_some(())).map(|it| !it.is_empty());
        self.holder.ledger.caught_up().await;
        let making = run_queue(&*self.runtime, &self.to_make, || Ok(false), || self.make_pending());
        let [research, teaching] = &self.to_fetch;
        let research = run_queue(&*self.runtime, research, has_received, || self.fetch_pending(Usage::Research));
        let teaching = run_queue(&*self.runtime, teaching, has_received, || self.fetch_pending(Usage::Teaching));
        futures::future::try_join4(making, research, teaching, self.run_closing()).await.map(drop)
    }

    /// Completes when a copy's state next changes.
    pub fn on_change(&self) -> EventListener {
        self.changed.listen()
    }

    pub fn get(&self, key: &CopyKey) -> Result<Option<DeidentifiedCopy>> {
        DEIDENTIFIED_COPIES.get(&self.store, key)
    }

    /// What `pick` takes of each copy, in no meaningful order. Blocks for the disk.
    pub fn select<T>(&self, pick: impl Fn(DeidentifiedCopy) -> Option<T>) -> Result<Vec<T>> {
        DEIDENTIFIED_COPIES.scan(&self.store).filter_map(|it| it.map(&pick).transpose()).collect()
    }

    /// Like [`Self::select`], but it reads no closed copy.
    pub(crate) fn select_open<T>(&self, pick: impl Fn(DeidentifiedCopy) -> Option<T>) -> Result<Vec<T>> {
        self.listed(OPEN.to_vec(), pick)
    }

    /// Like [`Self::select`], but it reads only one set.
    pub(crate) fn select_in<T>(&self, set: Set, pick: impl Fn(DeidentifiedCopy) -> Option<T>) -> Result<Vec<T>> {
        self.listed(encode(&set), pick)
    }

    fn listed<T>(&self, term: Vec<u8>, pick: impl Fn(DeidentifiedCopy) -> Option<T>) -> Result<Vec<T>> {
        Ok(DEIDENTIFIED_COPIES.page(&self.store, (&LISTS, vec![term]), Paging::ALL, |it| Ok(pick(it)))?.items)
    }

    /// Waits until every write so far is durable, and its audit record is in the trail.
    pub(crate) async fn sync(&self) -> Result<()> {
        self.holder.audit.durable(self.store.submit(Batch::new())?).await
    }

    /// `None` unless the copy is this holder's own, and not closed.
    pub fn origin(&self, key: &CopyKey) -> Result<Option<Origin>> {
        DEIDENTIFIED_ORIGINS.get(&self.store, key)
    }

    /// Stores a record, and deletes a closed copy's objects. The caller holds `updating`.
    fn save(&self, copy: &DeidentifiedCopy, origin: Option<&Origin>, mut batch: Batch) -> Result<()> {
        DEIDENTIFIED_COPIES.put(&self.store, &mut batch, &copy.key, copy);
        if copy.is_closed() {
            self.store.mark_awaited(&mut batch);
            deidentified::delete(self.holder.catalogue.view(), &copy.key, &BTreeSet::new(), &mut batch)?;
            screening::COPY_SCREENINGS.delete(&self.store, &mut batch, &copy.key);
            DEIDENTIFIED_ORIGINS.delete(&self.store, &mut batch, &copy.key);
            if copy.state != State::Closed(Cause::Empty) {
                omissions::COPY_OMISSIONS.delete(&self.store, &mut batch, &copy.key);
            }
        } else if let Some(origin) = origin {
            DEIDENTIFIED_ORIGINS.put(&self.store, &mut batch, &copy.key, origin);
        }
        self.messages.submit(batch)?;
        if copy.recall.is_some() {
            self.store.wakeups.announce(Audience::Site(&copy.key.site), &[Topic::Projects]);
        }
        match copy.state {
            State::Making => self.to_make.fire(),
            State::Arriving => self.to_fetch[copy.set.usage as usize].fire(),
            State::Held | State::Ready | State::Closed(_) => {}
        }
        self.changed.notify(usize::MAX);
        Ok(())
    }

    /// Whether a record is still what a worker began with. Otherwise it deletes what the worker has stored since.
    fn is_current(&self, copy: &DeidentifiedCopy) -> Result<bool> {
        let present = self.get(&copy.key)?;
        if let Some(closed) = present.as_ref().filter(|it| it.is_closed()) {
            self.save(closed, None, Batch::new())?;
        }
        Ok(present.as_ref() == Some(copy))
    }

    fn keep_only(&self, key: &CopyKey, kept: &BTreeSet<[u8; 32]>) -> Result<()> {
        let mut batch = Batch::new();
        deidentified::delete(self.holder.catalogue.view(), key, kept, &mut batch)?;
        self.store.submit(batch).map(drop)
    }

    fn new_record(&self, key: CopyKey, holder: &SiteId, set: Set, user: UserAssertion) -> DeidentifiedCopy {
        let state = if key.site == *holder { State::Making } else { State::Arriving };
        let (holder, since, run) = (holder.clone(), self.holder.clock.now(), self.runtime.random());
        DeidentifiedCopy {
            key,
            holder,
            set,
            user,
            state,
            since,
            run,
            confirmed: since,
            restore: None,
            study: None,
            left_out: 0,
            recall: None,
        }
    }
}
