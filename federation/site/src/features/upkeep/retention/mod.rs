//! Legal holds, and deletion after the retention period.
//!
//! No record is deleted unless two people approve a plan that lists it. Each item is checked again just before it is
//! deleted, under the lock that placing a hold takes. Holds and deletions are journalled, so they survive a restore.

mod cached;
mod declined;
mod deletion;
mod holds;
mod plans;
mod selection;
mod survey;

use std::sync::{Arc, Weak};

pub use self::holds::{Hold, Target};
pub(crate) use self::plans::DELETION_PLANS;
pub use self::plans::{Plan, PlanState};
pub use self::survey::Listed;
pub use crate::features::deletions::Item;

use crate::catalogue::Catalogue;
use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::audit::Audit;
use crate::features::consultation::referrals::Referrals;
use crate::features::consultation::{CaseBook, Cases};
use crate::features::identity::{Identities, PatientInput};
use crate::features::orders::Orders;
use crate::ledger::Ledger;
use crate::message;
use crate::ports::Runtime;
use crate::retry::Trigger;
use crate::store::Store;

/// The statutory periods after a patient's last visit.
const OUTPATIENT_YEARS: u16 = 15;
const INPATIENT_YEARS: u16 = 30;
const YEARS_MAX: u16 = 150;

#[derive(Clone, Debug, thiserror::Error, strum::IntoStaticStr, strum::VariantNames)]
#[strum(prefix = "retention.", serialize_all = "snake_case")]
pub enum RetentionError {
    #[error("the retention period must be {OUTPATIENT_YEARS} to {YEARS_MAX} years")]
    InvalidPeriod,
    #[error("this hospital has no such {0}")]
    NotFound(&'static str),
    #[error("only an administrator or a privacy officer of this site who has signed in can approve a deletion")]
    SignInRequired,
    #[error("you have approved this plan already; another person must give the second approval")]
    SamePerson,
    #[error("the plan is approved, cancelled or more than 7 days old; make a new preview")]
    PlanClosed,
    #[error("{}", message!("legal hold {_0} covers this, so it cannot be deleted"))]
    Held(String),
    #[error("this node was restored and may lack legal holds; nothing is deleted until the restore is confirmed")]
    Restored,
}

pub struct Retention {
    accounts: Arc<Accounts>,
    audit: Arc<Audit>,
    cases: Arc<CaseBook>,
    referrals: Arc<Referrals>,
    orders: Arc<Orders>,
    identities: Arc<Identities>,
    input: Arc<PatientInput>,
    catalogue: Arc<Catalogue>,
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    clock: Arc<Clock>,
    runtime: Arc<dyn Runtime>,
    /// Held while a hold or a plan changes, and from an item's check until its deletion.
    changing: futures::lock::Mutex<()>,
    approved: Trigger,
    /// Deleted items may be back, or their hold has ended.
    restored: Trigger,
}

impl Retention {
    pub(crate) fn new(cases: &Cases, referrals: &Arc<Referrals>, orders: &Arc<Orders>) -> Arc<Self> {
        let Cases { accounts, audit, book, catalogue, store, ledger, .. } = cases;
        let (clock, runtime) = (&cases.writer.clock, &cases.writer.runtime);
        let this = Arc::new(Self {
            accounts: accounts.clone(),
            audit: audit.clone(),
            cases: book.clone(),
            referrals: referrals.clone(),
            orders: orders.clone(),
            identities: audit.identities.clone(),
            input: audit.input.clone(),
            catalogue: catalogue.clone(),
            store: store.clone(),
            ledger: ledger.clone(),
            clock: clock.clone(),
            runtime: runtime.clone(),
            changing: Default::default(),
            approved: Trigger::default(),
            restored: Trigger::default(),
        });
        let holds: Weak<Self> = Arc::downgrade(&this);
        _ = cases.laboratory.holds.set(holds);
        this
    }

    /// Whether a plan has deleted the study, unless it is back and this image came after the deletion.
    pub fn has_deleted(&self, study: &str, received_ms: u64) -> crate::Result<bool> {
        let is_back = crate::catalogue::study(self.catalogue.view(), study)?.is_some_and(|it| it.objects > 0);
        let changed_ms = if is_back { received_ms } else { 0 };
        crate::features::deletions::was_deleted(&self.store, &Item::Study(study.to_owned()), changed_ms)
    }

    fn new_id(&self) -> String {
        hex::encode(self.runtime.random::<6>())
    }

    fn require_all_holds(&self) -> crate::Result<()> {
        if self.store.may_lack_restrictions() { Err(RetentionError::Restored.into()) } else { Ok(()) }
    }

    async fn offload<T: Send + 'static>(self: &Arc<Self>, work: impl FnOnce(&Self) -> T + Send + 'static) -> T {
        let this = self.clone();
        self.runtime.offload(move || work(&this)).await
    }
}
