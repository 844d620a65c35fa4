//! Tracks the examinations that reports advise, until one is performed and reported at any hospital.
//!
//! The study's holder keeps each follow-up, and derives it again whenever a fact that it rests on changes.
//!
//! - `advice` derives a study's follow-ups from its current reports
//! - `checks` looks for the examination, and `worker` repeats that when the ledger or the catalogue has news
//! - `key_queue` orders the searches that need keys from the core, as all do after New Year
//! - `exemptions` tells the performing site, which then counts no needless repeat
//! - `former` keeps those of a moved study, in case it is moved back
//! - `lists`, `quotes` and `steps` serve the doctors, and `reminders` the patients

mod advice;
mod checks;
mod exemptions;
pub(crate) mod former;
mod key_queue;
mod lists;
pub(crate) mod quotes;
mod record;
mod reminders;
mod settings;
mod steps;
mod worker;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use tessera_storage::engine::{Batch, Ticket};

pub(crate) use self::advice::is_backlog;
pub(crate) use self::exemptions::{ADVISED, was_advised};
pub use self::lists::Listed;
use self::record::FOLLOW_UPS;
pub(crate) use self::record::of_study;
pub use self::record::{FollowUp, Lack, List, Performed, Reminder};
pub use self::settings::Settings;
pub(crate) use self::settings::tracked_since;
pub use self::steps::Step;
use crate::Result;
use crate::catalogue::Catalogue;
use crate::features::accounts::Accounts;
use crate::features::assessment::Assessor;
use crate::features::completeness::Completeness;
use crate::features::messages::Messages;
use crate::features::orders::{Orders, note_for_referrer};
use crate::features::persons::Persons;
use crate::ledger::Ledger;
use crate::retry::Trigger;
use crate::store::Store;

pub struct FollowUps {
    assessor: Arc<Assessor>,
    orders: Arc<Orders>,
    persons: Arc<Persons>,
    accounts: Arc<Accounts>,
    messages: Arc<Messages>,
    completeness: Arc<Completeness>,
    catalogue: Arc<Catalogue>,
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    /// Held from reading a record until its change is submitted.
    changing: Mutex<()>,
    /// No check is due earlier.
    next_check_ms: AtomicU64,
    /// No follow-up has an earlier position in the key queue. It is `u64::MAX` while none waits.
    queue_start: AtomicU64,
    /// The certified time at which a key was last refused.
    queue_paused_ms: AtomicU64,
    /// The ledger's entries that this process has compared.
    read: AtomicU64,
    has_gateway: AtomicBool,
    edited: Trigger,
}

impl FollowUps {
    pub(crate) fn new(
        (assessor, orders): (&Arc<Assessor>, &Arc<Orders>),
        (persons, completeness): (&Arc<Persons>, &Arc<Completeness>),
        accounts: &Arc<Accounts>,
        messages: &Arc<Messages>,
    ) -> Arc<Self> {
        let follow_ups = Arc::new(Self {
            assessor: assessor.clone(),
            orders: orders.clone(),
            persons: persons.clone(),
            accounts: accounts.clone(),
            messages: messages.clone(),
            completeness: completeness.clone(),
            catalogue: assessor.catalogue.clone(),
            store: assessor.store.clone(),
            ledger: assessor.ledger.clone(),
            changing: Mutex::default(),
            next_check_ms: AtomicU64::new(0),
            queue_start: AtomicU64::new(0),
            queue_paused_ms: AtomicU64::new(0),
            read: AtomicU64::new(0),
            has_gateway: AtomicBool::new(false),
            edited: Trigger::default(),
        });
        // Before any other worker asks for keys. The first round reads the queue again, after sites have moved here.
        match follow_ups.queued_after(None) {
            Ok(first) => persons.keys.budget.set_follow_ups_waiting(first.is_some()),
            Err(error) => tracing::debug!(%error, "failed to read the follow-ups that wait for keys"),
        }
        follow_ups
    }

    async fn offload<T: Send + 'static>(self: &Arc<Self>, work: impl FnOnce(&Self) -> T + Send + 'static) -> T {
        let this = self.clone();
        self.assessor.runtime.offload(move || work(&this)).await
    }

    /// Hold `changing`.
    fn save(&self, mut batch: Batch, it: &FollowUp) -> Result<Ticket> {
        FOLLOW_UPS.put(&self.store, &mut batch, &it.key(), it);
        note_for_referrer(&self.store, &mut batch, &it.study)?;
        self.next_check_ms.fetch_min(it.next_check().map_or(u64::MAX, |at| at.0), Ordering::SeqCst);
        if it.waits_for_keys() {
            self.queue_start.fetch_min(it.queue_position(), Ordering::SeqCst);
            self.persons.keys.budget.set_follow_ups_waiting(true);
        }
        self.messages.submit(batch)
    }

    /// Changes the present version of a record, unless it is gone or has become another follow-up.
    fn update(&self, seen: &FollowUp, change: impl FnOnce(&mut FollowUp, &mut Batch) -> Result<()>) -> Result<()> {
        let (_changing, mut batch) = (crate::lock(&self.changing), Batch::new());
        let Some(old) = FOLLOW_UPS.get(&self.store, &seen.key())?.filter(|it| it.id == seen.id) else { return Ok(()) };
        let mut new = old.clone();
        change(&mut new, &mut batch)?;
        if new == old { Ok(()) } else { self.save(batch, &new).map(drop) }
    }
}
