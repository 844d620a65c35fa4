//! Places, changes and closes orders, and says who is treating a patient.

use std::cmp::Reverse;
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_consensus::SiteId;
use tessera_policy::Identifier;

use super::{Order, OrderBook, OrderDetails, OrderError, OrderState, Step};
use crate::catalogue::Catalogue;
use crate::features::assessment::Standards;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::encounters::Encounters;
use crate::features::identity::{PatientInput, PatientRecord};
use crate::ports::Runtime;
use crate::{Caller, DAY_MS, Result, SiteError};

/// An order lasts this long after its scheduled day, or after its last change if that is later.
const LIFETIME_DAYS: u64 = 7;
const SCHEDULED_DAYS_MAX: i32 = 366;
/// DICOM's limit for a short string.
const ID_CHARS_MAX: usize = 16;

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

/// What was not done for a valid request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unapplied {
    #[error("the order is unknown or has expired, so nothing was changed")]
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
    pub(crate) standards: Arc<Standards>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

pub(super) fn is_open(order: &Order) -> bool {
    order.state == OrderState::Scheduled
}

impl Orders {
    /// A site's open orders, by their scheduled time.
    pub fn scheduled(&self, site: &SiteId) -> Vec<Arc<Order>> {
        let mut open = self.book.all(|it| is_open(it) && it.site == *site);
        open.sort_by_cached_key(|it| (it.details.scheduled_date.clone(), it.details.scheduled_time.clone(), it.placed));
        open
    }

    pub fn open_count(&self) -> usize {
        self.book.all(is_open).len()
    }

    /// The orders that the caller may see, closed ones too, newest first.
    pub async fn list(&self, caller: &Caller) -> Result<Vec<Arc<Order>>> {
        self.audit.record_access(caller, Action::Search, Concerning::Nobody, "orders".into()).await?;
        let mut all = self.book.all(|it| caller.may_see(it.site.as_str()));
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
                let (patient, detail) = (local.reveal_command_form(), format!("for {}'s {ground}", clinician.user));
                let about = Concerning::Patient(patient.clone());
                self.audit.record_access(device, Action::ActedForClinician, about, detail).await?;
                return Ok(Some(Treating { clinician, patient }));
            }
        }
        Ok(None)
    }

    /// Applies all requests or none. It is durable when this returns.
    pub async fn apply(&self, program: &Caller, requests: &[OrderRequest]) -> Result<Vec<Unapplied>> {
        self.input.config.site_of(program)?;
        let (ticket, mut unapplied) = {
            let (_updating, mut changed, mut unapplied) = (self.book.lock(), Vec::new(), Vec::new());
            for request in requests {
                let is_alone = requests.iter().filter(|it| it.details.is_same_order(&request.details)).count() == 1;
                unapplied.extend(self.plan(program, request, is_alone, &mut changed)?);
            }
            for order in changed.iter().filter(|it| is_open(it)) {
                let clinician = self.encounters.clinician_of_site(program, &order.details.clinician)?;
                unapplied.extend(clinician.is_none().then_some(Unapplied::NoClinician));
            }
            (self.book.put(changed)?, unapplied)
        };
        unapplied.dedup();
        self.book.store.durable(ticket).await.map(|()| unapplied)
    }

    /// Adds to `changed` what one request does. If it is not `is_alone`, others name further procedures of its order.
    fn plan(
        &self,
        program: &Caller,
        request: &OrderRequest,
        is_alone: bool,
        changed: &mut Vec<Order>,
    ) -> Result<Option<Unapplied>> {
        let (details, change) = (&request.details, request.change);
        let patient = self.input.local_patient(&program.site, &details.patient.issuer, &details.patient.patient_id)?;
        let (aliases, stored) = (self.input.aliases(&patient)?, self.book.with_numbers(details.numbers()));
        let stored = stored.iter().map(Arc::as_ref).filter(|it| changed.iter().all(|newer| newer.id != it.id));
        let is_same = |it: &&Order| it.site == program.site && it.details.is_same_order(details);
        let (own, foreign): (Vec<Order>, Vec<Order>) =
            stored.chain(changed.iter()).filter(is_same).cloned().partition(|it| aliases.contains(&it.patient));
        if foreign.iter().any(is_open) {
            return Err(OrderError::OtherPatient.into());
        }
        let mut meant: Vec<Order> =
            own.iter().filter(|it| it.details.procedure() == details.procedure()).cloned().collect();
        // A change of an order's only procedure may replace that procedure.
        let is_whole_order = details.procedure().is_empty() || (is_alone && own.len() == 1);
        if change != OrderChange::New && is_whole_order {
            meant = own;
        }
        if meant.is_empty() {
            if matches!(change, OrderChange::Cancel | OrderChange::Complete)
                || (change == OrderChange::Change && details.procedure().is_empty())
            {
                return Ok(Some(Unapplied::Unknown));
            }
            meant.push(self.new_order(program, request, patient.clone())?);
        }
        let mut unapplied = None;
        for order in meant {
            let is_older = program.user == order.placed_by && !request.sent.is_empty() && request.sent < order.changed;
            let is_renewed =
                change == OrderChange::New && order.state == OrderState::Cancelled && request.sent > order.changed;
            let sent = request.sent.clone().max(order.changed.clone());
            let order = match change {
                OrderChange::Cancel => self.closed(order, OrderState::Cancelled),
                OrderChange::Complete => self.closed(order, OrderState::Completed),
                _ if is_renewed || (is_open(&order) && !is_older) => self.revised(order, request, patient.clone())?,
                _ => {
                    unapplied = Some(Unapplied::Outdated);
                    continue;
                }
            };
            changed.retain(|it| it.id != order.id);
            changed.push(Order { changed: sent, ..order });
        }
        Ok(unapplied)
    }

    pub(super) fn closed(&self, order: Order, state: OrderState) -> Order {
        let expires = order.expires.min(self.book.now().plus_ms(LIFETIME_DAYS * DAY_MS));
        if is_open(&order) { Order { state, expires, ..order } } else { order }
    }

    /// An order with only the values that a worklist cannot do without.
    fn new_order(&self, program: &Caller, request: &OrderRequest, patient: Identifier) -> Result<Order> {
        let (id, now, settings) = (self.runtime.random::<16>(), self.book.now(), self.standards.settings()?);
        let (today, offset_ms) = (settings.value.day_at(now.0), i64::from(settings.value.utc_offset_hours) * 3_600_000);
        let minute = now.0.saturating_add_signed(offset_ms) % DAY_MS / 60_000;
        let short_id: String = hex::encode_upper(id).chars().take(ID_CHARS_MAX).collect();
        let details = OrderDetails {
            accession: request.details.numbers().next_back().unwrap_or(&short_id).clone(),
            requested_procedure_id: short_id.clone(),
            step_id: short_id,
            scheduled_date: today.compact(),
            scheduled_time: format!("{:02}{:02}00", minute / 60, minute % 60),
            ..OrderDetails::default()
        };
        // A random UUID: version 4, variant 1.
        let uuid = (u128::from_be_bytes(id) & !((0xf << 76) | (0x3 << 62))) | (0x4 << 76) | (0x2 << 62);
        Ok(Order {
            id,
            site: program.site.clone(),
            patient,
            details,
            study_uid: format!("2.25.{uuid}"),
            state: OrderState::Scheduled,
            placed: now,
            expires: now,
            first_day: today,
            placed_by: program.user.clone(),
            changed: String::new(),
            step: Step::Check,
            attempts: 0,
            due: now,
            prefetch_max: request.prefetch_max,
            prompt: None,
            candidates: Vec::new(),
            prefetched: Vec::new(),
        })
    }

    fn revised(&self, mut order: Order, request: &OrderRequest, patient: Identifier) -> Result<Order> {
        let (now, today, mut before) = (self.book.now(), self.standards.today()?, order.details.clone());
        let is_other_procedure = !["", before.procedure()].contains(&request.details.procedure());
        if is_other_procedure {
            (before.procedure_code, before.procedure_scheme, before.procedure_text) = Default::default();
        }
        let details = request.details.clone().completed_from(before);
        if is_other_procedure || details.clinician != order.details.clinician || !is_open(&order) {
            (order.step, order.attempts, order.due, order.prompt) = (Step::Check, 0, now, None);
        }
        if !request.study_uid.is_empty() {
            order.study_uid.clone_from(&request.study_uid);
        }
        let scheduled = Day::parse(&details.scheduled_date).unwrap_or(today);
        let days = u64::from(scheduled.since(today).clamp(0, SCHEDULED_DAYS_MAX).unsigned_abs()) + LIFETIME_DAYS;
        let (expires, first_day) = (now.plus_ms(days * DAY_MS), order.first_day.min(scheduled));
        Ok(Order { patient, details, expires, first_day, state: OrderState::Scheduled, ..order })
    }

    /// Gives the open orders of `prior_id`, which may be the patient's own ID, the patient's present data.
    pub async fn update_patient(&self, program: &Caller, prior_id: &str, patient: &PatientRecord) -> Result<()> {
        let local = |id| self.input.local_patient(&program.site, &patient.issuer, id);
        let (prior, present) = (local(prior_id)?, local(&patient.patient_id)?);
        let orders = self.book.of_patient(&[prior]);
        for order in orders.iter().filter(|it| is_open(it) && it.site == program.site) {
            self.book.update(order.id, |order| {
                let stated = OrderDetails { patient: patient.clone(), ..OrderDetails::default() };
                (order.patient, order.details) = (present.clone(), stated.completed_from(order.details.clone()));
            })?;
        }
        if orders.is_empty() { Ok(()) } else { self.book.store.sync().await }
    }
}
