//! Screening before an examination, for orders and referrals.
//!
//! Warnings are derived at each use, and block nothing. A recorded reaction warns even where screening is turned off.

pub(crate) mod alert;
pub(crate) mod booking;
mod request;
pub(crate) mod saving;
pub(crate) mod sheet;
pub(crate) mod versions;

use std::cmp::Reverse;
use std::sync::Arc;

use tessera_clinical::consultation::Urgency;
use tessera_clinical::precautions::{Answers, Dose};
use tessera_consensus::SiteId;
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use self::alert::is_endangered;
use self::saving::{save_order_answers, save_referral_answers};
pub use self::sheet::Sheet;
use crate::features::audit::{Action, Concerning};
use crate::features::consultation::referrals::Referrals;
use crate::features::consultation::referrals::wire::Referral;
use crate::features::laboratory::Laboratory;
use crate::features::orders::authorship::{Author, NewAnswers};
use crate::features::orders::{Exposure, Order, OrderError, OrderId, OrderState, Orders};
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Caller, Result};

const LISTED_MAX: usize = 100;
/// So many orders are judged for a list, so that a danger is not cut off on a busy day.
const JUDGED_MAX: usize = 1_000;
const AUDIT_DETAIL: &str = "screening before an examination";

tables! {
    /// Site: whether it screens patients in Tessera.
    SCREENING_SITES: Table<SiteId, bool> {
        number: 723, scope: Node, key: By(|it| text(it.as_str())), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each site"),
    }
}

moves! {
    find [SCREENING_SITES] |packer, site: &SiteId| {
        packer.take(&SCREENING_SITES, site)?;
    }
}

#[derive(Clone)]
pub struct Screening {
    pub(crate) orders: Arc<Orders>,
    pub(crate) laboratory: Arc<Laboratory>,
    pub(crate) referrals: Arc<Referrals>,
    pub(crate) store: Arc<Store>,
}

fn folded(text: &str) -> String {
    text.replace(['^', ' '], "").to_lowercase()
}

fn has_text(order: &Order, typed: &str) -> bool {
    let it = &order.details;
    [&it.patient.name, &it.patient.patient_id, &it.accession, &it.procedure_text]
        .iter()
        .any(|it| folded(it).contains(typed))
}

impl Screening {
    pub fn is_enabled(&self, site: &SiteId) -> Result<bool> {
        Ok(SCREENING_SITES.get(&self.store, site)?.unwrap_or(false))
    }

    /// Turns screening on or off at a site, by default the caller's.
    pub async fn set_enabled(&self, caller: &Caller, site: Option<SiteId>, is_enabled: bool) -> Result<()> {
        let recorder = Caller { site: self.orders.input.config.site_managed_by(caller, site)?, ..caller.clone() };
        let mut batch = Batch::new();
        SCREENING_SITES.put(&self.store, &mut batch, &recorder.site, &is_enabled);
        self.orders.audit.stage(&mut batch, &recorder, Action::SettingsChanged, &Concerning::Nobody, AUDIT_DETAIL)?;
        self.orders.audit.durable(self.store.submit(batch)?).await
    }

    async fn audit(&self, caller: &Caller, patients: Vec<Identifier>) -> Result<()> {
        let about = Vec::from_iter(patients.into_iter().map(|it| Concerning::Local(caller.site.clone(), it)));
        self.orders.audit.record_listed(caller, AUDIT_DETAIL, about).await
    }

    async fn audit_referral(&self, caller: &Caller, referral: &Referral) -> Result<()> {
        self.orders.audit.record_listed(caller, AUDIT_DETAIL, vec![referral.subject()]).await
    }

    /// One of the caller's site's orders, which must be the patient's if one is named.
    fn order_of(&self, caller: &Caller, id: OrderId, patient: Option<&Identifier>) -> Result<Arc<Order>> {
        let order = self.orders.own_order(&caller.site, id)?;
        if patient.is_some_and(|named| *named != order.patient)
            && !self.orders.person_ids(patient)?.certain.contains(&order.patient)
        {
            return Err(OrderError::OtherPatient.into());
        }
        Ok(order)
    }

    async fn sheets(&self, caller: &Caller, orders: Vec<(OrderId, Arc<Order>)>) -> Result<Vec<Sheet>> {
        let (this, patients) = (self.clone(), Vec::from_iter(orders.iter().map(|it| it.1.patient.clone())));
        self.audit(caller, patients).await?;
        let user = caller.clone();
        let read = move || {
            let listed = orders.iter().take(LISTED_MAX);
            listed.map(|(id, order)| this.order_sheet(&user, *id, order)).collect::<Result<Vec<_>>>()
        };
        self.orders.runtime.offload(read).await
    }

    /// Today's orders, or those of any day that match a text; those that wait first, and of them the emergencies and
    /// then those with a danger. Also whether there are more.
    pub async fn list(&self, caller: &Caller, text: &str) -> Result<(Vec<Sheet>, bool)> {
        let (orders, site, typed) = (self.orders.clone(), caller.site.clone(), folded(text.trim()));
        let today = orders.standards.today()?.compact();
        let find = move || {
            let mut all = orders.own_orders(&site, None);
            all.retain(|(_, it)| match typed.is_empty() {
                true => it.details.scheduled_date == today && it.state != OrderState::Cancelled,
                false => has_text(it, &typed),
            });
            all.sort_by_cached_key(|(_, it)| {
                (
                    it.state != OrderState::Scheduled,
                    it.details.scheduled_date != today,
                    it.urgency() as u8,
                    Reverse(it.placed),
                )
            });
            all
        };
        let mut all = self.orders.runtime.offload(find).await;
        let has_more = all.len() > LISTED_MAX;
        let waiting = all.iter().take_while(|(_, order)| order.state == OrderState::Scheduled).count();
        all.truncate(waiting.clamp(LISTED_MAX, JUDGED_MAX));
        let this = self.clone();
        let user = caller.clone();
        let sheets = self.orders.runtime.offload(move || this.ranked_sheets(&user, &all)).await?;
        self.audit(caller, sheets.iter().map(|sheet| sheet.patient.clone()).collect()).await?;
        Ok((sheets, has_more))
    }

    fn ranked_sheets(&self, caller: &Caller, orders: &[(OrderId, Arc<Order>)]) -> Result<Vec<Sheet>> {
        let today = self.orders.standards.today()?.compact();
        let mut sheets = Vec::new();
        for (id, order) in orders {
            sheets.push(self.order_sheet(caller, *id, order)?);
        }
        sheets.sort_by_key(|sheet| {
            let is_waiting = matches!(sheet.order, Some((_, OrderState::Scheduled)));
            (!is_waiting, sheet.date != today, sheet.urgency != Urgency::Emergency, !is_endangered(sheet))
        });
        sheets.truncate(LISTED_MAX);
        Ok(sheets)
    }

    /// A patient's orders that wait, if the site screens.
    pub async fn waiting(&self, caller: &Caller, patient: &Identifier) -> Result<Vec<Sheet>> {
        if !self.is_enabled(&caller.site)? {
            return Ok(Vec::new());
        }
        let mut all = self.orders.own_orders(&caller.site, Some(&self.orders.person_ids([patient])?));
        all.retain(|it| it.1.state == OrderState::Scheduled);
        all.sort_by_key(|it| Reverse(it.1.placed));
        self.sheets(caller, all).await
    }

    /// The contrast that this site gave a patient, and the reactions that came with referrals; newest first.
    pub async fn history(&self, caller: &Caller, patient: &Identifier) -> Result<Vec<Exposure>> {
        let mut all = self.exposures(&caller.site, &mut self.orders.person_ids([patient])?)?.0;
        if Author::of(caller) == Author::Desk {
            all.iter_mut().for_each(|exposure| exposure.dose.note.clear());
        }
        if !all.is_empty() {
            self.audit(caller, vec![patient.clone()]).await?;
        }
        Ok(all)
    }

    pub async fn of_order(&self, caller: &Caller, id: OrderId) -> Result<Sheet> {
        let order = self.orders.own_order(&caller.site, id)?;
        self.audit(caller, vec![order.patient.clone()]).await?;
        self.order_sheet(caller, id, &order)
    }

    pub async fn of_referral(&self, caller: &Caller, id: &str) -> Result<Sheet> {
        let (referral, side, answered) = self.referrals.find_answers(caller, id)?;
        self.audit_referral(caller, &referral).await?;
        self.referral_sheet(&referral, side, answered)
    }

    /// `known` is the version that the caller saw, or 0, so that nobody overwrites a colleague's entry unseen.
    ///
    /// A registrar only adds to a clinician's answers: one that is left out stays, and a weaker one is refused.
    pub async fn answer_order(
        &self,
        caller: &Caller,
        id: OrderId,
        patient: Option<&Identifier>,
        answers: Answers,
        known: u64,
    ) -> Result<()> {
        save_order_answers(self, caller, id, patient, &NewAnswers { answers, known, ..NewAnswers::default() }).await
    }

    pub async fn answer_referral(&self, caller: &Caller, id: &str, answers: Answers, known: u64) -> Result<()> {
        save_referral_answers(self, caller, id, &NewAnswers { answers, known, ..NewAnswers::default() }).await
    }

    pub async fn record_contrast(&self, caller: &Caller, id: OrderId, dose: Dose, known: u64) -> Result<()> {
        self.orders.audit.durable(self.orders.put_dose(caller, id, dose, known)?).await?;
        // The study may have moved already.
        self.orders.follow_contrast(&self.orders.own_order(&caller.site, id)?.study_uid)
    }

    /// Confirms one of this site's contrast records for a patient, or withdraws it from them.
    pub async fn review(&self, caller: &Caller, id: OrderId, patient: &Identifier, is_theirs: bool) -> Result<()> {
        let history = self.history(caller, patient).await?;
        let shown =
            history.into_iter().find(|it| it.order == id && it.site == caller.site).ok_or(OrderError::NotFound)?;
        self.orders.audit.durable(self.orders.assign_exposure(caller, shown, patient, is_theirs)?).await
    }
}
