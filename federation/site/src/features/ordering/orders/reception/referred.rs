//! Registers the examinations that other sites have booked here.
//!
//! Such an order has no ordering clinician, because the referring doctor's user name may be somebody else's here.

use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::consultation::Urgency;
use tessera_policy::{Demographics, Identifier, IdentifierKind, Sex};
use tessera_storage::engine::Batch;

use super::patient::{ID_PREFIX, Identified};
use super::{CODING_SCHEME, NAME_CHARS_MAX, Reception, StatedPatient, about};
use crate::features::audit::Action;
use crate::features::identity::PatientRecord;
use crate::features::orders::contacts::{ORDER_CONTACTS, checked_phone, priority_of};
use crate::features::orders::service::is_open;
use crate::features::orders::{Contacts, Order, OrderChange, OrderDetails, OrderError, OrderRequest, OrderState};
use crate::{Caller, Result, SiteError, catalogue, message};

/// Places these orders.
pub(crate) const BOOKING_USER: &str = "booking@referral";
/// As much as a referral's reason holds.
const REASON_CHARS_MAX: usize = 4_000;
/// Precedes the order's clinical history, which devices and readers see without the referral.
const UNSUPPORTED: &str = "【转诊随附检查已撤回，以下病史可能不属于该患者，请向转出医院核实】";

/// What a referral says of its patient.
pub(crate) struct Referred<'a> {
    /// Acts for the performing site.
    pub desk: Caller,
    /// The referral's ID, which becomes the placer's order number.
    pub number: String,
    pub identifiers: Vec<&'a Identifier>,
    pub details: &'a Demographics,
    pub urgency: Urgency,
    pub history: &'a str,
    /// An enclosed study was withdrawn, and the history may quote it.
    pub has_lost_study: bool,
    pub physician: &'a str,
    pub phone: &'a str,
    pub has_result: bool,
}

#[derive(Clone, Copy)]
pub(crate) struct Visit<'a> {
    pub accession: &'a str,
    pub item: &'a str,
    pub day: Day,
    pub minute: u16,
    pub station_ae: &'a str,
    pub patient_phone: &'a str,
}

/// What has become of a visit's order.
#[derive(Clone, Copy)]
pub(crate) enum Placement {
    /// Also if none is needed.
    Waiting,
    Performed,
    Cancelled,
    /// This site's records contradict the referral's patient.
    Disputed,
}

/// Another site's text as one DICOM value.
fn value(text: &str, chars_max: usize) -> String {
    text.replace(char::is_control, " ").replace('\\', "/").trim().chars().take(chars_max).collect()
}

fn unless_disputed<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(SiteError::Order(_) | SiteError::Identity(_)) => Ok(None),
        result => result.map(Some),
    }
}

fn change_to(details: OrderDetails) -> OrderRequest {
    OrderRequest { change: OrderChange::New, details, study_uid: String::new(), sent: String::new(), prefetch_max: 0 }
}

impl Order {
    /// Whether it comes from another site's referral.
    pub(crate) fn is_referred(&self) -> bool {
        self.placed_by == BOOKING_USER
    }
}

impl Referred<'_> {
    /// Adds or removes the warning before an order's history. The rest stays, because a doctor here may have edited it.
    fn annotate(&self, mut details: OrderDetails) -> OrderDetails {
        let history = details.reason.strip_prefix(UNSUPPORTED).unwrap_or(&details.reason);
        details.reason = if self.has_lost_study {
            UNSUPPORTED.chars().chain(history.chars()).take(REASON_CHARS_MAX).collect()
        } else {
            history.to_owned()
        };
        details
    }
}

impl Visit<'_> {
    fn schedule(&self, details: OrderDetails) -> OrderDetails {
        let scheduled_time = format!("{:02}{:02}00", self.minute / 60, self.minute % 60);
        OrderDetails {
            scheduled_date: self.day.compact(),
            scheduled_time,
            station_ae: self.station_ae.into(),
            ..details
        }
    }
}

impl Reception {
    /// Only a resident ID number selects one of this site's patients. Anybody else is new here.
    fn identify_referred(&self, it: &Referred<'_>, accession: &str) -> Result<Identified> {
        let name = value(it.details.name().ok_or(OrderError::Invalid("name"))?.reveal(), NAME_CHARS_MAX);
        let sex = String::from(it.details.sex().map_or("", |sex| match sex {
            Sex::Male => "M",
            Sex::Female => "F",
            Sex::Other => "O",
        }));
        let born = it.details.birth_date().and_then(|date| Day::parse(&date.reveal().to_string()));
        let birth_date = born.map(Day::compact).unwrap_or_default();
        let mut numbers = it.identifiers.iter().filter(|id| id.kind() == IdentifierKind::Resident);
        if let Some(number) = numbers.next() {
            if numbers.any(|other| other.unified() != number.unified()) {
                return Err(OrderError::NumberDisputed.into());
            }
            let resident_id = number.reveal().to_owned();
            let stated = StatedPatient { chosen: String::new(), resident_id, name, sex, birth_date };
            return self.identify(&it.desk, &stated, None, accession);
        }
        let (input, patient_id) = (&self.orders.input, format!("{ID_PREFIX}{accession}"));
        let issuer = input.config.site_or_default(it.desk.site.as_str()).issuer.clone();
        let local = input.local_patient(&it.desk.site, &issuer, &patient_id)?;
        let record = PatientRecord { issuer, patient_id, name, sex, birth_date };
        Ok(Identified { record, local, number: None, held: None })
    }

    /// A new accession number, with the new ID of a patient who has no resident ID number. `None` if this site's records
    /// contradict the patient. It changes nothing.
    pub(crate) fn admit(&self, it: &Referred<'_>) -> Result<Option<(String, Option<Identifier>)>> {
        let accession = self.new_accession(&it.desk)?;
        let patient = unless_disputed(self.identify_referred(it, &accession))?;
        Ok(patient.map(|patient| (accession, patient.number.is_none().then_some(patient.local))))
    }

    /// Makes the visit the referral's only open order. Repeating it changes nothing.
    pub(crate) async fn place(&self, it: &Referred<'_>, visit: Option<Visit<'_>>) -> Result<Placement> {
        let (orders, _changing) = (&self.orders, self.changing.lock().await);
        let found = self.revise_referred(it, visit)?;
        let today = orders.standards.today()?;
        let Some(visit) = visit.filter(|visit| found.is_none() && visit.day >= today) else {
            return Ok(found.unwrap_or(Placement::Waiting));
        };
        let Some(patient) = unless_disputed(self.identify_referred(it, visit.accession))? else {
            return Ok(Placement::Disputed);
        };
        // Another site's spelling replaces only a row on which nothing depends, such as a cancelled booking's.
        let needs_row = patient.number != patient.held || !self.is_established(&patient.local, visit.accession)?;
        if needs_row && unless_disputed(self.link(&it.desk, &patient).await)?.is_none() {
            return Ok(Placement::Disputed);
        }
        self.add_referred(it, visit, &patient)
    }

    /// Moves the visit's order, and cancels the referral's others. `None` if the visit has no order.
    fn revise_referred(&self, it: &Referred<'_>, visit: Option<Visit<'_>>) -> Result<Option<Placement>> {
        let (orders, _updating, mut found) = (&self.orders, self.orders.book.lock(), None);
        let numbered = orders.book.with_numbers(std::iter::once(&it.number));
        for order in numbered.into_iter().filter(|order| order.site == it.desk.site && order.is_referred()) {
            let (accession, mut batch) = (order.details.accession.clone(), Batch::new());
            let visit = visit.filter(|visit| visit.accession == accession);
            let placement = self.placement(&order)?;
            found = found.or(visit.map(|_| placement));
            let (changed, detail) = match (placement, visit) {
                (Placement::Waiting, None) if it.has_result => (
                    orders.closed(Arc::unwrap_or_clone(order), OrderState::Completed),
                    message!("completed examination {accession}"),
                ),
                (Placement::Waiting, None) => (
                    orders.closed(Arc::unwrap_or_clone(order), OrderState::Cancelled),
                    message!("cancelled examination {accession}"),
                ),
                (Placement::Waiting, Some(visit)) if visit.schedule(order.details.clone()) != order.details => {
                    let contacts = orders.contacts_of(&order)?.unwrap_or_default();
                    let contacts = Contacts { patient_phone: visit.patient_phone.into(), ..contacts };
                    ORDER_CONTACTS.put(&orders.book.store, &mut batch, &order.id, &contacts);
                    let (details, patient) = (visit.schedule(order.details.clone()), order.patient.clone());
                    let moved = Order { details: details.clone(), ..Arc::unwrap_or_clone(order) };
                    (
                        orders.revised(moved, &change_to(details), patient)?,
                        message!("corrected examination {accession}"),
                    )
                }
                (Placement::Waiting, Some(_)) if it.annotate(order.details.clone()) != order.details => {
                    let details = it.annotate(order.details.clone());
                    (Order { details, ..Arc::unwrap_or_clone(order) }, message!("corrected examination {accession}"))
                }
                _ => continue,
            };
            orders.audit.stage(&mut batch, &it.desk, Action::OrderChanged, &about(&changed), &detail)?;
            orders.put_orders(vec![changed], batch)?;
        }
        Ok(found)
    }

    fn placement(&self, order: &Order) -> Result<Placement> {
        Ok(match order.state {
            _ if catalogue::study(self.orders.catalogue.view(), &order.study_uid)?.is_some() => Placement::Performed,
            _ if is_open(order) => Placement::Waiting,
            OrderState::Cancelled => Placement::Cancelled,
            _ => Placement::Performed,
        })
    }

    fn add_referred(&self, it: &Referred<'_>, visit: Visit<'_>, patient: &Identified) -> Result<Placement> {
        let (orders, items, accession) = (&self.orders, self.orders.standards.catalogue()?, visit.accession);
        let Some(item) = items.value.item(visit.item) else { return Ok(Placement::Cancelled) };
        let request = change_to(it.annotate(visit.schedule(OrderDetails {
            patient: patient.record.clone(),
            placer_number: it.number.clone(),
            accession: accession.to_owned(),
            procedure_code: item.code.clone(),
            procedure_scheme: CODING_SCHEME.into(),
            procedure_text: value(&item.name, NAME_CHARS_MAX),
            modality: item.modality.clone(),
            priority: priority_of(it.urgency).into(),
            reason: value(it.history, REASON_CHARS_MAX),
            referring_physician: value(it.physician, NAME_CHARS_MAX),
            requesting_physician: value(it.physician, NAME_CHARS_MAX),
            ..OrderDetails::default()
        })));
        let phone = checked_phone("phone", it.phone).unwrap_or_default();
        let contacts = Contacts { patient_phone: visit.patient_phone.into(), phone };
        let (_updating, mut batch) = (orders.book.lock(), Batch::new());
        let order = orders.new_order(&it.desk, &request, patient.local.clone())?;
        let order = orders.revised(order, &request, patient.local.clone())?;
        ORDER_CONTACTS.put(&orders.book.store, &mut batch, &order.id, &contacts);
        let detail = message!("registered examination {accession}");
        orders.audit.stage(&mut batch, &it.desk, Action::OrderChanged, &about(&order), &detail)?;
        orders.put_orders(vec![order], batch).map(|_| Placement::Waiting)
    }
}

/// Refuses a correction at the desk that would leave the slot and the other hospital behind.
pub(super) fn require_same_slot(before: &Order, new: &OrderDetails) -> Result<()> {
    let old = &before.details;
    let is_same = (&old.procedure_code, &old.scheduled_date) == (&new.procedure_code, &new.scheduled_date);
    if is_same || !before.is_referred() { Ok(()) } else { Err(OrderError::Booked.into()) }
}
