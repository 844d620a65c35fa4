//! Finds the access that a privacy officer should question: the site's users' looks without a reason, and other
//! hospitals that open unusually many of its patients. Both count distinct patients by the federation's calendar day.
//!
//! Under stricter privacy, [`Budget`] also limits the looks without a reason.

mod budget;
mod codes;
mod hospitals;
mod reasons;
mod users;

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};

pub(crate) use budget::Budget;
pub(crate) use codes::{CODE_CHECK, answer_code_check};
pub use hospitals::HospitalDay;
pub use users::UserDay;

use self::users::UNUSUAL_PATIENTS;
use crate::features::audit::Concerning;
use crate::features::consultation::CaseBook;
use crate::features::look_book::LookBook;
use crate::features::orders::Orders;
use crate::features::recognition::PromptBook;
use crate::finding::Finding;
use crate::ledger::Ledger;
use crate::{Caller, DAY_MS, Result, message};

/// After the day itself, so that an alert outlasts a weekend.
const ALERT_DAYS: i32 = 3;
const HOUR_MS: i64 = 3_600_000;

/// Both lists are newest first.
pub struct LookReview {
    pub users: Vec<UserDay>,
    pub hospitals: Vec<HospitalDay>,
}

#[derive(Clone)]
pub struct Looks {
    pub(crate) book: Arc<LookBook>,
    pub(crate) orders: Arc<Orders>,
    pub(crate) prompts: Arc<PromptBook>,
    pub(crate) cases: Arc<CaseBook>,
    pub(crate) ledger: Arc<Ledger>,
}

impl Looks {
    /// The review list of the caller's sites.
    pub async fn review(&self, caller: &Caller) -> Result<LookReview> {
        let this = self.clone();
        let reviewer = caller.clone();
        let review = self.orders.runtime.offload(move || this.read(&reviewer)).await?;
        let mut shown = Vec::new();
        for row in &review.users {
            shown.extend(row.patients.iter().map(|patient| Concerning::Local(row.site.clone(), patient.clone())));
        }
        self.orders.audit.record_listed(caller, "self-declared access", shown).await?;
        Ok(review)
    }

    fn read(&self, caller: &Caller) -> Result<LookReview> {
        Ok(LookReview { users: self.user_days(caller)?, hospitals: self.hospital_days(caller)? })
    }

    /// The alerts of the caller's sites. They reach administrators and the webhook, so they name no user. It blocks.
    ///
    /// The node calls it regularly, which also settles the looks whose reason has arrived, before that expires.
    pub fn findings(&self, caller: &Caller) -> Result<Vec<Finding>> {
        let LookReview { users, hospitals } = self.read(caller)?;
        let sites = BTreeSet::from_iter(users.iter().filter(|row| row.is_alerted).map(|row| &row.site));
        let of_users = sites.into_iter().map(|site| self.user_finding(site));
        let of_hospitals = hospitals.iter().map(|row| self.hospital_finding(row));
        let remedy = "have the privacy officer check this on the Emergencies page";
        Ok(of_users.chain(of_hospitals).map(|finding| finding.remedy(remedy)).collect())
    }

    fn user_finding(&self, site: &SiteId) -> Finding {
        let says = message!(
            "a user of {} looked at {UNUSUAL_PATIENTS} or more patients in a day without a visit, order, case or \
             referral",
            self.ledger.site_name(site)
        );
        Finding::warning("access.self_declared", says).at(site)
    }

    fn hospital_finding(&self, row: &HospitalDay) -> Finding {
        let requester = self.ledger.site_name(&row.requester);
        let holder = self.ledger.site_name(&row.holder);
        let says = message!("{requester} opened the studies of unusually many patients of {holder} on {}", row.day);
        Finding::warning("access.unusual_volume", says).at(&row.holder)
    }

    /// Settings that cannot be loaded have their own warning.
    fn utc_offset_hours(&self) -> i8 {
        self.orders.utc_offset_hours().unwrap_or(0)
    }

    fn day_of(&self, time: UnixMillis) -> Day {
        Day::at(time.0, self.utc_offset_hours())
    }

    fn today(&self) -> Day {
        self.day_of(self.book.clock.now())
    }

    fn start_of(&self, day: Day) -> UnixMillis {
        let in_utc = u64::try_from(day.since(Day::at(0, 0))).unwrap_or(0) * DAY_MS;
        UnixMillis(in_utc.saturating_add_signed(-i64::from(self.utc_offset_hours()) * HOUR_MS))
    }
}
