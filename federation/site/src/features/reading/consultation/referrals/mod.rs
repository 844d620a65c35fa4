//! Two-way referrals: a doctor sends a patient to another hospital, which gives an appointment and returns the result.
//!
//! A referral may have no study, so it has its own record: a letter, and one part that each site writes. Every change
//! sends the whole record, and merging is idempotent, so the same message also repairs a restored site. Two sites of
//! one node share the record. To holders and to the transfer queue it is a case that is assigned to the other
//! hospital's doctors.

mod access;
pub mod appointments;
mod conditions;
mod declined;
mod endings;
mod exchange;
mod false_dates;
mod figures;
mod lost;
pub(crate) mod quoted;
pub(crate) mod results;
mod screening;
mod state;
mod steps;
mod totals;
mod uses;
mod watch;
pub mod wire;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use tessera_clinical::internal::Risk;
use tessera_consensus::SiteId;
use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_policy::Role;

use self::appointments::state::{BOOKED, BY_SLOT};
use self::wire::Referral;
use super::worklists::filter::folded;
use super::{CaseImages, Cases, ConsultationError, Consultations, Experts};
use crate::clock::Clock;
use crate::features::assessment::{Assessor, Standards};
use crate::features::audit::Action;
use crate::features::messages::{Failure, Parties};
use crate::ports::Runtime;
use crate::store::moving::moves;
use crate::store::{Cursor, Ordered, Page, Paging, tables};
use crate::{Caller, Result, message};

pub use lost::Sent;
pub(crate) use screening::{Referred, screened_referral};
pub use state::{Side, State};
pub use steps::{NewEnclosure, NewReferral, Step};

const LISTED_MAX: usize = 200;

/// Lists the referrals by the sites that they wait for.
static PENDING: Ordered<Referral> = Ordered {
    name: "pending",
    terms: |it| {
        let sides = Side::BOTH.into_iter().filter(|side| it.needs_attention(*side));
        sides.map(|side| it.site(side).as_str().into()).collect()
    },
    position: |_| 0,
};

tables! {
    /// Referral: its letter, and what both hospitals have added.
    pub(crate) REFERRALS: Table<ConsultationId, Referral> {
        number: Prefix::Referrals, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen,
        indexes: [watch::BY_STUDY, watch::BY_PATIENT, watch::SHARING, PENDING, BY_SLOT, BOOKED, uses::OLDEST],
        owner: Referral, restore: Recovered, correction: Follows, deletion: With(|referral: &Referral| [referral.id()]),
    }
    /// Referral: that it is open, unseen or recently changed.
    RECENT_REFERRALS: Table<ConsultationId, ConsultationId> {
        number: Prefix::RecentReferrals, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Referral, restore: Recovered, correction: Impersonal,
        deletion: With(|referral: &Referral| [referral.id()]),
    }
}

moves! {
    find [REFERRALS] |packer, site: &SiteId| {
        packer.each(&REFERRALS, |packer, it| match it.side_of(site) {
            Some(side) => packer.sharing(packer.config.is_own(it.site(side.other())), |packer| packer.owner(&it)),
            None => Ok(()),
        })?;
    }
}

pub struct Referrals {
    cases: Arc<Cases>,
    experts: Arc<Experts>,
    images: Arc<CaseImages>,
    assessor: Arc<Assessor>,
    standards: Arc<Standards>,
    clock: Arc<Clock>,
    runtime: Arc<dyn Runtime>,
    /// Held from reading a referral until its change is submitted.
    updating: Mutex<()>,
    changed: event_listener::Event,
    bookings: appointments::Progress,
    revision: AtomicU64,
    /// The revision and the day of the figures that the regulators were last sent.
    reported: Mutex<Option<(u64, u64)>>,
    /// By site and regulator: the day and the hash of the last report.
    last_reports: Mutex<BTreeMap<Parties, (u64, blake3::Hash)>>,
    /// The counts of all stored referrals, once they have been read. They change only under `updating`.
    totals: Mutex<Option<totals::Totals>>,
    /// The monotonic time at which all recent referrals were last checked.
    swept: Mutex<Option<UnixMillis>>,
    /// The monotonic times of the recent prefetches.
    prefetched: Mutex<BTreeMap<watch::Job, UnixMillis>>,
}

fn is_doctor(role: Role) -> bool {
    matches!(role, Role::Physician | Role::Radiologist)
}

pub(super) fn side_for(caller: &Caller, referral: &Referral) -> Option<Side> {
    referral.side_of(&caller.site).filter(|_| is_doctor(caller.role))
}

fn names(referral: &Referral, typed: &str) -> bool {
    let patient = &referral.letter().enclosure.patient;
    patient.details.name().is_some_and(|it| folded(it.reveal()).contains(typed))
        || patient.numbers.iter().chain([&patient.id]).any(|it| folded(it.reveal()).contains(typed))
}

impl Referrals {
    pub(crate) fn new(services: &Consultations, assessor: &Arc<Assessor>) -> Arc<Self> {
        Arc::new(Self {
            cases: services.cases.clone(),
            experts: services.experts.clone(),
            images: services.images.clone(),
            assessor: assessor.clone(),
            standards: services.experts.standards.clone(),
            clock: services.experts.clock.clone(),
            runtime: services.routing.runtime.clone(),
            updating: Mutex::default(),
            changed: event_listener::Event::new(),
            bookings: appointments::Progress::default(),
            revision: AtomicU64::new(0),
            reported: Mutex::default(),
            last_reports: Mutex::default(),
            totals: Mutex::default(),
            swept: Mutex::default(),
            prefetched: Mutex::default(),
        })
    }

    /// A referral of the caller's site, and that site's side.
    fn find(&self, caller: &Caller, id: &str) -> Result<(Referral, Side)> {
        let referral = self.images.referral_for(caller, id)?.ok_or(ConsultationError::ReferralNotFound)?;
        let side = side_for(caller, &referral).ok_or(ConsultationError::ReferralNotFound)?;
        Ok((referral, side))
    }

    pub async fn read(&self, caller: &Caller, id: &str) -> Result<Referral> {
        let (referral, _) = self.find(caller, id)?;
        crate::retry::retry_on_error(self.revalidate(&referral.id()).await, "referrals")?;
        let detail = message!("referral {}", referral.id());
        self.cases.audit.log_access(caller, Action::ConsultationRead, referral.subject(), detail).await?;
        Ok(self.find(caller, id)?.0)
    }

    fn recent_ids(&self) -> Result<Vec<ConsultationId>> {
        let mut ids = RECENT_REFERRALS.all(&self.cases.store)?;
        ids.sort();
        Ok(ids)
    }

    /// The referrals of the caller's site that are open, unseen or recently changed. It may block.
    pub fn recent(&self, caller: &Caller) -> Result<Vec<Referral>> {
        let mut all = Vec::new();
        for id in self.recent_ids()? {
            all.extend(self.cases.book.referral(&id)?.filter(|it| side_for(caller, it).is_some()));
        }
        Ok(all)
    }

    /// How many referrals wait for the caller. It may block.
    pub fn pending(&self, caller: &Caller) -> Result<usize> {
        Ok(self.waiting_for(caller)?.len())
    }

    /// The recent referrals, or all of those whose patient matches a text; the most pressing first. Also whether there
    /// are more.
    pub async fn list(self: &Arc<Self>, caller: &Caller, patient: &str) -> Result<(Vec<Referral>, bool)> {
        let page = self.page(caller, patient, Paging::new(None, LISTED_MAX)).await?;
        Ok((page.items, page.next.is_some()))
    }

    /// Any page of [`Self::list`].
    pub async fn page(self: &Arc<Self>, caller: &Caller, patient: &str, paging: Paging) -> Result<Page<Referral>> {
        let (this, user, typed) = (self.clone(), caller.clone(), folded(patient));
        let rank = move || -> Result<Vec<_>> {
            let found = this.search(&user, &typed)?.into_iter();
            found.map(|referral| Ok((this.cursor(&user, &referral)?, referral))).collect()
        };
        let page = paging.take(Cursor::sorted(self.runtime.offload(rank).await?))?;
        let patients = Vec::from_iter(page.items.iter().map(Referral::subject));
        self.cases.audit.record_listed(caller, "referrals", patients).await?;
        Ok(page)
    }

    /// A serious result comes right after the emergencies.
    fn cursor(&self, caller: &Caller, referral: &Referral) -> Result<Cursor> {
        let is_pending = self.waits_for(caller, referral)?;
        let is_critical = is_pending && referral.study_news().contains(&appointments::wire::News::Critical);
        let is_serious = is_pending && self.gist(caller, referral)?.is_some_and(|gist| gist.risk == Risk::Serious);
        let urgency = match (is_serious, referral.is_open()) {
            (true, _) => 2,
            (false, true) => 1 + 2 * referral.letter().urgency as u64,
            (false, false) => 0xf,
        };
        let rank = if is_critical { 0 } else { u64::from(!is_pending) << 4 | urgency };
        Ok(Cursor::of(rank << 56 | !referral.changed().0 << 8 >> 8, &referral.id()))
    }

    fn search(&self, caller: &Caller, typed: &str) -> Result<Vec<Referral>> {
        if typed.is_empty() {
            return self.recent(caller);
        }
        REFERRALS.select(&self.cases.store, |it| {
            side_for(caller, it).is_some_and(|side| !it.is_concealed_from(side)) && names(it, typed)
        })
    }

    /// The referrals whose latest change has not reached the other hospital, and why.
    pub fn undelivered(&self) -> Result<BTreeMap<ConsultationId, Failure>> {
        let failed = self
            .cases
            .messages
            .undelivered()?
            .into_iter()
            .filter(|it| [wire::REFERRAL, wire::REFERRAL_SCREENING].contains(&it.message.topic()));
        Ok(failed.map(|it| (ConsultationId::from_bytes(it.message.about), it.failure)).collect())
    }
}
