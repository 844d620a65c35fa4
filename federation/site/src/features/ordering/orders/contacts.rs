//! Telephone numbers of sites and of registered examinations, and what a request for a reading takes from them.

use serde::{Deserialize, Serialize};
use tessera_clinical::consultation::Urgency;
use tessera_consensus::SiteId;

use super::{Order, OrderError, Orders};
use crate::catalogue::StudyRecord;
use crate::features::audit::{Action, Concerning};
use crate::store::Prefix;
use crate::{Caller, Result};

const PHONE_CHARS_MAX: usize = 32;
const PHONE_DIGITS_MIN: usize = 3;

/// Only an order from the registration page has this record. The order of fields is part of the disk format.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Contacts {
    /// It stays at this site.
    pub patient_phone: String,
    /// For critical findings; empty for the site's.
    pub phone: String,
}

/// What a request for a study starts from.
pub struct Referral {
    pub urgency: Urgency,
    /// Empty unless the examination was registered in the console.
    pub physician: String,
    pub phone: String,
}

/// One number, or nothing.
pub(super) fn checked_phone(field: &'static str, text: &str) -> Result<String> {
    let text = text.trim();
    let is_number = text.chars().all(|it| it.is_ascii_digit() || "+-() 转".contains(it))
        && text.chars().filter(char::is_ascii_digit).count() >= PHONE_DIGITS_MIN
        && text.chars().count() <= PHONE_CHARS_MAX;
    if text.is_empty() || is_number { Ok(text.to_owned()) } else { Err(OrderError::Invalid(field).into()) }
}

pub(super) fn priority_of(urgency: Urgency) -> &'static str {
    match urgency {
        Urgency::Emergency => "STAT",
        Urgency::Urgent => "HIGH",
        Urgency::Routine => "ROUTINE",
    }
}

impl Order {
    pub fn urgency(&self) -> Urgency {
        let is_stated = |it: &Urgency| priority_of(*it) == self.details.priority;
        [Urgency::Emergency, Urgency::Urgent].into_iter().find(is_stated).unwrap_or(Urgency::Routine)
    }
}

impl Orders {
    /// Empty if none was set.
    pub fn site_phone(&self, site: &SiteId) -> Result<String> {
        Ok(self.book.store.get(Prefix::SitePhones, site.as_str().as_bytes())?.unwrap_or_default())
    }

    /// Sets the number of a site, by default the caller's, and returns it. Existing cases keep theirs.
    pub async fn set_site_phone(&self, caller: &Caller, site: Option<SiteId>, phone: &str) -> Result<String> {
        let (site, phone) = (self.input.config.site_managed_by(caller, site)?, checked_phone("phone", phone)?);
        let ticket = self.book.store.write(Prefix::SitePhones, site.as_str().as_bytes(), &phone)?;
        let (recorder, detail) = (Caller { site, ..caller.clone() }, "phone for critical findings".to_owned());
        self.audit.record_change(&recorder, Action::SettingsChanged, Concerning::Nobody, detail).await;
        self.book.store.durable(ticket).await.map(|()| phone)
    }

    pub(super) fn contacts_of(&self, order: &Order) -> Result<Option<Contacts>> {
        self.book.store.get(Prefix::OrderContacts, &order.id)
    }

    pub(crate) fn referral(&self, study: &StudyRecord) -> Result<Referral> {
        let of_site = self.site_phone(&study.site.parse()?)?;
        for order in self.matching_study(study)? {
            if let Some(Contacts { phone, .. }) = self.contacts_of(&order)? {
                let phone = if phone.is_empty() { of_site } else { phone };
                let physician = order.details.requesting_physician.clone();
                return Ok(Referral { urgency: order.urgency(), physician, phone });
            }
        }
        let Some(order) = self.possible_registration(study)? else {
            return Ok(Referral { urgency: Urgency::Routine, physician: String::new(), phone: of_site });
        };
        let phone = self.contacts_of(&order)?.map(|it| it.phone).filter(|it| !it.is_empty()).unwrap_or(of_site);
        Ok(Referral { urgency: order.urgency(), physician: String::new(), phone })
    }
}
