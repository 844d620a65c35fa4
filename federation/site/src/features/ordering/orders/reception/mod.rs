//! Registers patients and examinations at a site without a hospital information system.
//!
//! A registered examination is an ordinary order, so the worklist, the order check, merges and expiry treat it as one.

mod history;
mod patient;
mod referred;

use std::cmp::Reverse;
use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::consultation::Urgency;
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use self::history::History;
use self::patient::ID_PREFIX;
pub use self::patient::StatedPatient;
pub(crate) use self::referred::{BOOKING_USER, Placement, Referred, Visit};
use super::authorship::Author;
use super::book::List;
use super::contacts::{ORDER_CONTACTS, checked_phone, priority_of};
use super::service::is_open;
use super::{Contacts, Order, OrderChange, OrderDetails, OrderError, OrderRequest, OrderState, Orders};
use crate::features::audit::{Action, Concerning};
use crate::features::identity::IdentityFeed;
use crate::features::recognition::{OrderChecks, Prompt, StudyChanges};
use crate::features::validity::Viewer;
use crate::{Caller, Result, catalogue, message};

/// DICOM's limit for a name or a description.
const NAME_CHARS_MAX: usize = 64;
const DAYS_AHEAD_MAX: i32 = 90;
const LISTED_MAX: usize = 500;
const NUMBER_ATTEMPTS_MAX: usize = 32;
const PREFETCH_MAX: u8 = 3;
pub(super) const CODING_SCHEME: &str = "99TESSERA";

#[derive(Clone, Default)]
pub struct NewBooking {
    pub patient: StatedPatient,
    /// A code of the examination catalogue.
    pub item: String,
    /// Empty for today.
    pub date: String,
    pub urgency: Option<Urgency>,
    pub history: String,
    /// The ordering doctor's account.
    pub clinician: String,
    pub contacts: Contacts,
}

/// What the order check has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prompted {
    Undecided,
    /// The doctor has accepted an earlier study, so the examination is not needed.
    Accepted,
    Repeated,
}

/// A registered examination. Its accession number identifies it.
pub struct Booking {
    pub order: Arc<Order>,
    pub contacts: Contacts,
    pub resident_id: Option<Identifier>,
    pub prompted: Option<Prompted>,
    /// A study without this accession number has arrived, which may or may not be this examination.
    pub has_unmatched_study: bool,
    /// The UIDs of the studies that fulfil it.
    pub studies: Vec<String>,
}

pub struct Reception {
    pub(crate) orders: Arc<Orders>,
    pub(crate) identity: IdentityFeed,
    pub(crate) checks: Arc<OrderChecks>,
    pub(crate) changes: Arc<StudyChanges>,
    /// Held from finding a patient until the order is stored.
    pub(crate) changing: futures::lock::Mutex<()>,
}

/// A required text, as one DICOM value.
fn one_line(field: &'static str, text: &str, chars_max: usize) -> Result<String> {
    let text = text.replace(char::is_control, " ").replace('\\', "/").trim().to_owned();
    if (1..=chars_max).contains(&text.chars().count()) { Ok(text) } else { Err(OrderError::Invalid(field).into()) }
}

fn about(order: &Order) -> Concerning {
    Concerning::Local(order.site.clone(), order.patient.clone())
}

impl Reception {
    /// The site's registrations: those that wait first, and then the newest. Also whether there are more.
    pub async fn list(self: &Arc<Self>, caller: &Caller) -> Result<(Vec<Booking>, bool)> {
        let mut prompts = Vec::new();
        for order in self.orders.book.listed(&List::Booked(caller.site.clone()), is_open) {
            prompts.extend(self.prompt_of(&order)?.filter(|prompt| prompt.decision.is_none()));
        }
        self.changes.obtain_keys(&Vec::from_iter(&prompts)).await;
        let this = self.clone();
        let user = caller.clone();
        let (listed, has_more) = self.orders.runtime.offload(move || this.bookings(&user)).await?;
        let patients = Vec::from_iter(listed.iter().map(|it| about(&it.order)));
        self.orders.audit.record_listed(caller, "orders", patients).await?;
        Ok((listed, has_more))
    }

    fn bookings(&self, caller: &Caller) -> Result<(Vec<Booking>, bool)> {
        let mut all = self.orders.book.listed(&List::Booked(caller.site.clone()), |_| true);
        all.sort_by_key(|it| (!is_open(it), Reverse(it.placed)));
        let mut own = all.into_iter().filter_map(|it| self.booking(caller, it).transpose());
        Ok((own.by_ref().take(LISTED_MAX).collect::<Result<_>>()?, own.next().is_some()))
    }

    fn prompt_of(&self, order: &Order) -> Result<Option<Prompt>> {
        match order.prompt {
            Some(id) if is_open(order) && self.orders.holds(Viewer::Node, order)? => self.checks.book.get(&id),
            _ => Ok(None),
        }
    }

    fn prompted(&self, order: &Order) -> Result<Option<Prompted>> {
        let Some(prompt) = self.prompt_of(order)? else { return Ok(None) };
        if self.checks.book.performed_on(&prompt.id)?.is_some() {
            return Ok(Some(Prompted::Repeated));
        }
        Ok(match &prompt.decision {
            None if self.changes.unchanged(&prompt)?.is_empty() => None,
            None => Some(Prompted::Undecided),
            Some(decision) if decision.reason.is_none() => Some(Prompted::Accepted),
            Some(_) => Some(Prompted::Repeated),
        })
    }

    /// As the caller may see it. `None` for another system's order.
    fn booking(&self, caller: &Caller, order: Arc<Order>) -> Result<Option<Booking>> {
        let Some(contacts) = self.orders.contacts_of(&order)? else { return Ok(None) };
        let prompted = self.prompted(&order)?;
        let has_unmatched_study = self.orders.has_unmatched_study(&order)?;
        let resident_id = self.resident_id(&order.patient)?;
        let studies = self.orders.studies_for(&order)?;
        let history = History::of(&self.orders.book.store, &order)?;
        let mut order = self.with_present_details(order)?;
        Arc::make_mut(&mut order).details.reason = history.shown_to(Author::of(caller));
        Ok(Some(Booking { order, contacts, resident_id, prompted, has_unmatched_study, studies }))
    }

    /// One of the site's orders from this page.
    fn registered(&self, caller: &Caller, accession: &str) -> Result<Arc<Order>> {
        for order in self.orders.book.with_numbers([accession.to_owned()].iter()) {
            if order.site == caller.site && self.orders.contacts_of(&order)?.is_some() {
                return Ok(order);
            }
        }
        Err(OrderError::NotFound.into())
    }

    fn find(&self, caller: &Caller, accession: &str) -> Result<Booking> {
        Ok(self.booking(caller, self.registered(caller, accession)?)?.ok_or(OrderError::NotFound)?)
    }

    /// The order of a registration that can still be changed.
    fn waiting(&self, caller: &Caller, accession: &str) -> Result<Arc<Order>> {
        let order = self.with_present_details(self.registered(caller, accession)?)?;
        let has_images = catalogue::study(self.orders.catalogue.view(), &order.study_uid)?.is_some();
        if is_open(&order) && !has_images { Ok(order) } else { Err(OrderError::Closed.into()) }
    }

    /// The day and six random digits. A counter would repeat its numbers after a restore.
    fn new_accession(&self, caller: &Caller) -> Result<String> {
        let (orders, day) = (&self.orders, self.orders.standards.today()?.compact());
        for _ in 0..NUMBER_ATTEMPTS_MAX {
            let serial = u32::from_be_bytes(orders.runtime.random()) % 1_000_000;
            let number = format!("{}{serial:06}", day.get(2..).unwrap_or_default());
            let patient = orders.input.local_patient(&caller.site, "", &format!("{ID_PREFIX}{number}"))?;
            if orders.book.with_numbers(std::iter::once(&number)).is_empty()
                && orders.input.statements(caller, &[patient])?.is_empty()
            {
                return Ok(number);
            }
        }
        Err(OrderError::TooMany.into())
    }

    /// An order's details without its patient and its reason.
    fn examination(&self, caller: &Caller, new: &NewBooking, accession: &str) -> Result<OrderDetails> {
        let (standards, encounters) = (&self.orders.standards, &self.orders.encounters);
        let (items, today) = (standards.catalogue()?, standards.today()?);
        let item = items.value.item(new.item.trim()).ok_or(OrderError::Invalid("item"))?;
        let day = if new.date.trim().is_empty() { Some(today) } else { Day::parse(&new.date) };
        let day =
            day.filter(|it| (0..=DAYS_AHEAD_MAX).contains(&it.since(today))).ok_or(OrderError::Invalid("date"))?;
        let clinician = encounters.clinician_of_site(caller, new.clinician.trim())?;
        let clinician = clinician.ok_or(OrderError::Invalid("clinician"))?.user;
        let name = encounters.accounts.display_name(&clinician)?.filter(|it| !it.is_empty());
        let physician = String::from_iter(name.as_ref().unwrap_or(&clinician).chars().take(NAME_CHARS_MAX));
        Ok(OrderDetails {
            accession: accession.to_owned(),
            procedure_code: item.code.clone(),
            procedure_scheme: CODING_SCHEME.into(),
            procedure_text: item.name.chars().take(NAME_CHARS_MAX).collect(),
            modality: item.modality.clone(),
            scheduled_date: day.compact(),
            priority: priority_of(new.urgency.unwrap_or(Urgency::Routine)).into(),
            referring_physician: physician.clone(),
            requesting_physician: physician,
            clinician,
            ..OrderDetails::default()
        })
    }

    /// Refuses a form that is sent twice. Only resident ID numbers tell namesakes of one birthday apart.
    fn refuse_duplicate(&self, caller: &Caller, new: &OrderDetails, number: Option<&Identifier>) -> Result<()> {
        let is_twin = |it: &OrderDetails| {
            it.accession != new.accession
                && (&it.procedure_code, &it.scheduled_date) == (&new.procedure_code, &new.scheduled_date)
                && (&it.patient.name, &it.patient.birth_date) == (&new.patient.name, &new.patient.birth_date)
                && (!new.patient.birth_date.is_empty()
                    || (&it.patient.sex, &it.reason) == (&new.patient.sex, &new.reason))
        };
        for twin in self.orders.book.listed(&List::Open(caller.site.clone()), |it| is_twin(&it.details)) {
            if self.resident_id(&twin.patient)?.zip(number).is_none_or(|(one, other)| one == *other) {
                return Err(OrderError::Duplicate.into());
            }
        }
        Ok(())
    }

    /// Registers an examination, or corrects the one with the accession number `corrected`. It is durable on return.
    pub async fn register(&self, caller: &Caller, corrected: Option<&str>, new: NewBooking) -> Result<Booking> {
        let (orders, _changing) = (&self.orders, self.changing.lock().await);
        orders.input.config.site_of(caller)?;
        let before = corrected.map(|it| self.waiting(caller, it)).transpose()?;
        let accession = corrected.map_or_else(|| self.new_accession(caller), |it| Ok(it.to_owned()))?;
        let contacts = Contacts {
            patient_phone: checked_phone("patient_phone", &new.contacts.patient_phone)?,
            phone: checked_phone("phone", &new.contacts.phone)?,
        };
        let patient = self.identify(caller, &new.patient, before.as_deref(), &accession)?;
        let examination = self.examination(caller, &new, &accession)?;
        let history = before.as_ref().map(|order| History::of(&orders.book.store, order)).transpose()?;
        let history = history.unwrap_or_default().edited(Author::of(caller), &new)?;
        let details = OrderDetails { patient: patient.record.clone(), reason: history.text(), ..examination };
        before.iter().try_for_each(|it| referred::require_same_slot(it, &details))?;
        self.refuse_duplicate(caller, &details, patient.number.as_ref())?;
        // First, since the order check looks the patient up under the number.
        self.link(caller, &patient).await?;
        let (change, study_uid, sent) = (OrderChange::New, String::new(), String::new());
        let request = OrderRequest { change, details, study_uid, sent, prefetch_max: PREFETCH_MAX };
        let ticket = {
            let (_updating, mut batch) = (orders.book.lock(), Batch::new());
            let order = match before {
                Some(_) => Arc::unwrap_or_clone(self.waiting(caller, &accession)?),
                None => orders.new_order(caller, &request, patient.local.clone())?,
            };
            let mut order = orders.revised(order, &request, patient.local.clone())?;
            if patient.number != patient.held {
                order.start_over(orders.book.now());
            }
            ORDER_CONTACTS.put(&orders.book.store, &mut batch, &order.id, &contacts);
            history.put(&orders.book.store, &mut batch, &order);
            let detail = match corrected {
                Some(_) => message!("corrected examination {accession}"),
                None => message!("registered examination {accession}"),
            };
            orders.audit.stage(&mut batch, caller, Action::OrderChanged, &about(&order), &detail)?;
            orders.put_orders(vec![order], batch)?
        };
        orders.input.bring_forward(&patient.local);
        let booking = self.find(caller, &accession);
        orders.audit.durable(ticket).await.and(booking)
    }

    /// Takes an examination off the worklist.
    pub async fn cancel(&self, caller: &Caller, accession: &str) -> Result<Booking> {
        let (orders, _changing) = (&self.orders, self.changing.lock().await);
        let ticket = {
            let (_updating, mut batch) = (orders.book.lock(), Batch::new());
            let order = Arc::unwrap_or_clone(self.waiting(caller, accession)?);
            let detail = message!("cancelled examination {accession}");
            orders.audit.stage(&mut batch, caller, Action::OrderChanged, &about(&order), &detail)?;
            orders.put_orders(vec![orders.closed(order, OrderState::Cancelled)], batch)?
        };
        orders.audit.durable(ticket).await?;
        self.find(caller, accession)
    }
}
