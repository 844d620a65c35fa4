//! Places, changes and closes orders, and says who is treating a patient.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_policy::Identifier;

use super::book::List;
use super::plan::Plan;
use super::{Order, OrderBook, OrderDetails, OrderState};
use crate::catalogue::Catalogue;
use crate::features::assessment::{Mappings, Standards};
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::encounters::Encounters;
use crate::features::identity::{PatientInput, PatientRecord};
use crate::ports::Runtime;
use crate::text::Message;
use crate::{Caller, Result, SiteError, message};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderChange {
    New,
    /// Values that are empty stay as they are.
    Change,
    Cancel,
    Complete,
}

pub struct OrderRequest {
    pub change: OrderChange,
    pub details: OrderDetails,
    /// Empty to have one made.
    pub study_uid: String,
    /// When the program sent it, as `YYYYMMDDHHMMSS`; or empty.
    pub sent: String,
    /// How many prior studies may be prefetched.
    pub prefetch_max: u8,
}

/// A booked patient may get an order from the HIS too, under another ID. This links no records.
fn seem_same(one: &PatientRecord, other: &PatientRecord) -> bool {
    let is_letter = |it: &char| it.is_alphanumeric();
    (&one.issuer, &one.patient_id) == (&other.issuer, &other.patient_id)
        || (one.name.chars().filter(is_letter).eq(other.name.chars().filter(is_letter))
            && one.demographics().disagreements(&other.demographics()).is_empty())
}

/// What was not done for a valid request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unapplied {
    #[error("the order is unknown or has expired, so nothing was changed unless it still arrives")]
    Unknown,
    #[error("the order is closed, or was changed by a later message, so nothing was changed")]
    Outdated,
    #[error("the ordering clinician has no physician or radiologist account, so no priors are checked or fetched")]
    NoClinician,
}

/// The clinician in whose name a device may ask about a patient.
pub struct Treating {
    pub clinician: Caller,
    /// The patient ID as it can be typed.
    pub patient: String,
}

pub struct Orders {
    pub(crate) book: OrderBook,
    pub(crate) encounters: Encounters,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) mappings: Arc<Mappings>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

pub(super) fn is_open(order: &Order) -> bool {
    order.state == OrderState::Scheduled
}

impl Orders {
    /// One for each site that has used nine tenths of its limit.
    pub fn limit_warnings(&self) -> Vec<Message> {
        let warning = |site: SiteId| {
            message!(
                "{site} is near its limit of orders, at which closed ones are deleted early and a late message can \
                 reopen them; check what its systems send"
            )
        };
        self.book.crowded_sites().into_iter().map(warning).collect()
    }

    /// A site's open orders, by their scheduled time.
    pub fn scheduled(&self, site: &SiteId) -> Vec<Arc<Order>> {
        let mut open = self.book.listed(&List::Open(site.clone()), |_| true);
        open.sort_by_cached_key(|it| (it.details.scheduled_date.clone(), it.details.scheduled_time.clone(), it.placed));
        open
    }

    /// The minutes since midnight at which a site's own open orders have an appointment on one device.
    pub(crate) fn appointed_minutes(&self, site: &SiteId, station_ae: &str, day: Day) -> Result<Vec<u16>> {
        let (date, mut minutes) = (day.compact(), Vec::new());
        if station_ae.is_empty() {
            return Ok(minutes);
        }
        let is_wanted =
            |it: &Order| !it.is_referred() && it.details.scheduled_date == date && it.details.station_ae == station_ae;
        for order in self.book.listed(&List::Open(site.clone()), is_wanted) {
            minutes.extend(self.appointed_minute(&order)?);
        }
        Ok(minutes)
    }

    fn appointed_minute(&self, order: &Order) -> Result<Option<u16>> {
        let (time, (placed_on, placed_at)) = (&order.details.scheduled_time, self.local_time(order.placed)?);
        let Ok(hhmm) = format!("{time:0<4.4}").parse::<u16>() else { return Ok(None) };
        // An order without a time has that of its arrival. On a later day, a round one may be meant.
        let is_default =
            *time == placed_at && (placed_on.compact() == order.details.scheduled_date || !hhmm.is_multiple_of(5));
        Ok((hhmm > 0 && !is_default).then_some(hhmm / 100 * 60 + hhmm % 100))
    }

    /// For each referred order's accession number, the appointed minutes of other patients on its device and day.
    pub(crate) fn appointed_beside_referred(&self, site: &SiteId) -> Result<BTreeMap<String, Vec<u16>>> {
        let open = self.book.listed(&List::Open(site.clone()), |it| !it.details.station_ae.is_empty());
        let (mut referred, mut found) = (BTreeMap::<_, Vec<&OrderDetails>>::new(), BTreeMap::<_, Vec<u16>>::new());
        for it in open.iter().filter(|it| it.is_referred()).map(|it| &it.details) {
            referred.entry((&it.station_ae, &it.scheduled_date)).or_default().push(it);
        }
        for order in open.iter().filter(|it| !it.is_referred()) {
            let own = &order.details;
            let Some(booked) = referred.get(&(&own.station_ae, &own.scheduled_date)) else { continue };
            let Some(minute) = self.appointed_minute(order)? else { continue };
            for it in booked.iter().filter(|it| !seem_same(&it.patient, &own.patient)) {
                found.entry(it.accession.clone()).or_default().push(minute);
            }
        }
        Ok(found)
    }

    /// The time zone in which orders and reports must state their times.
    pub fn utc_offset_hours(&self) -> Result<i8> {
        Ok(self.standards.settings()?.value.utc_offset_hours)
    }

    /// A patient's unexpired orders at a site, closed ones too.
    pub(crate) fn of_patient_at(&self, site: &SiteId, aliases: &[Identifier]) -> Vec<Arc<Order>> {
        let mut orders = self.book.of_patient(aliases);
        orders.retain(|order| order.site == *site);
        orders
    }

    pub fn open_count(&self) -> usize {
        self.book.all(is_open).len()
    }

    /// The orders that the caller may see, closed ones too, newest first.
    pub async fn list(&self, caller: &Caller) -> Result<Vec<Arc<Order>>> {
        self.audit.record_access(caller, Action::Search, Concerning::Nobody, "orders".into()).await?;
        let mut all = self.book.all(|it| !it.is_tombstone() && caller.may_see(it.site.as_str()));
        all.sort_by_key(|it| Reverse(it.placed));
        let patients = all.iter().map(|it| Concerning::Local(it.site.clone(), it.patient.clone())).collect();
        self.audit.record_listed(caller, "orders", patients).await?;
        Ok(all)
    }

    /// The clinician of a patient's newest open order at the device's site, or else of an open encounter there. An
    /// empty issuer is the site's.
    pub async fn act_for_patient(&self, device: &Caller, issuer: &str, patient_id: &str) -> Result<Option<Treating>> {
        let local = match self.input.local_patient(&device.site, issuer, patient_id) {
            Err(SiteError::Input(_) | SiteError::Identity(_)) => return Ok(None),
            local => local?,
        };
        let aliases = self.input.aliases(&local)?;
        let mut orders = self.book.of_patient(&aliases);
        orders.retain(|it| is_open(it) && it.site == device.site);
        orders.sort_by_key(|it| Reverse(it.placed));
        let mut names: Vec<_> = orders.iter().map(|it| (it.details.clinician.clone(), "order")).collect();
        names.extend(self.encounters.clinicians_of(device, &aliases).into_iter().map(|name| (name, "encounter")));
        for (name, ground) in names {
            if let Some(clinician) = self.encounters.clinician_of_site(device, &name)? {
                let (patient, detail) = (
                    local.reveal_command_form(),
                    message!("for {}'s {}", clinician.user, crate::text::wording(ground)),
                );
                let about = Concerning::Patient(patient.clone());
                self.audit.log_access(device, Action::ActedForClinician, about, detail).await?;
                return Ok(Some(Treating { clinician, patient }));
            }
        }
        Ok(None)
    }

    fn plan_all(&self, program: &Caller, requests: &[OrderRequest]) -> Result<(Plan, Vec<Unapplied>)> {
        self.input.config.site_of(program)?;
        let (mut plan, mut unapplied) = (Plan::default(), Vec::new());
        for request in requests {
            unapplied.extend(self.plan(program, request, requests, &mut plan)?);
        }
        for request in std::mem::take(&mut plan.reinstated) {
            self.plan(program, &request, &[], &mut plan)?;
        }
        for order in plan.changed.iter().filter(|it| is_open(it)) {
            let clinician = self.encounters.clinician_of_site(program, &order.details.clinician)?;
            unapplied.extend(clinician.is_none().then_some(Unapplied::NoClinician));
        }
        unapplied.dedup();
        Ok((plan, unapplied))
    }

    /// The orders as [`Self::apply`] would leave them, and what it would return. It changes nothing.
    pub fn preview(&self, program: &Caller, requests: &[OrderRequest]) -> Result<(Vec<Order>, Vec<Unapplied>)> {
        let (plan, unapplied) = self.plan_all(program, requests)?;
        Ok((plan.changed.into_iter().filter(|it| !it.is_tombstone()).collect(), unapplied))
    }

    /// Applies all requests or none. It is durable when this returns.
    pub async fn apply(&self, program: &Caller, requests: &[OrderRequest]) -> Result<Vec<Unapplied>> {
        let (ticket, unapplied, patients) = {
            let _updating = self.book.lock();
            let (plan, unapplied) = self.plan_all(program, requests)?;
            let patients = Vec::from_iter(plan.changed.iter().filter(|it| is_open(it)).map(|it| it.patient.clone()));
            (self.put_orders(plan.changed, plan.batch)?, unapplied, patients)
        };
        patients.iter().for_each(|patient| self.input.bring_forward(patient));
        self.book.store.durable(ticket).await.map(|()| unapplied)
    }

    /// Gives the open orders of `prior_id`, which may be the patient's own ID, the patient's present data.
    pub async fn update_patient(&self, program: &Caller, prior_id: &str, patient: &PatientRecord) -> Result<()> {
        let local = |id| self.input.local_patient(&program.site, &patient.issuer, id);
        let (prior, present) = (local(prior_id)?, local(&patient.patient_id)?);
        let orders = self.book.of_patient(&[prior]);
        for order in orders.iter().filter(|it| is_open(it) && it.site == program.site) {
            self.book.update(order.id, |order| {
                let stated = OrderDetails { patient: patient.clone(), ..OrderDetails::default() };
                order.details = stated.completed_from(order.details.clone()).without_removed();
                order.patient = present.clone();
            })?;
        }
        if orders.is_empty() { Ok(()) } else { self.book.store.sync().await }
    }
}
