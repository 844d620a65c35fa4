//! Compares the number of patients that a hospital has opened in a day with its own earlier days.

use tessera_clinical::Day;
use tessera_consensus::SiteId;

use super::{ALERT_DAYS, Looks};
use crate::features::look_book::WINDOW_DAYS;
use crate::{Caller, Result};

/// Fewer patients are never unusual, so that a township's busy day raises no alert.
const UNUSUAL_PATIENTS: usize = 25;
/// By which a day must exceed the busiest one before it.
const UNUSUAL_FACTOR: usize = 2;

/// A day on which a hospital opened unusually many of a holder's patients.
pub struct HospitalDay {
    pub holder: SiteId,
    pub requester: SiteId,
    pub day: Day,
    pub patients: usize,
    /// Of its busiest day in the two weeks before.
    pub usual_patients: usize,
}

impl Looks {
    pub(super) fn hospital_days(&self, caller: &Caller) -> Result<Vec<HospitalDay>> {
        let today = self.today();
        let holders = self.orders.input.config.site_ids();
        let mut rows = Vec::new();
        for age in 0..=ALERT_DAYS {
            for holder in holders.iter().filter(|holder| caller.may_see(holder.as_str())) {
                rows.extend(self.unusual_on(holder, today.plus(-age))?);
            }
        }
        Ok(rows)
    }

    fn unusual_on(&self, holder: &SiteId, day: Day) -> Result<Vec<HospitalDay>> {
        let volumes = |day| self.orders.audit.patients_disclosed(holder, self.start_of(day), self.book.clock.now());
        let mut rows = Vec::new();
        for (requester, patients) in volumes(day)? {
            if patients < UNUSUAL_PATIENTS {
                continue;
            }
            let mut usual_patients = 0;
            for age in 1..=i32::from(WINDOW_DAYS) {
                usual_patients = usual_patients.max(volumes(day.plus(-age))?.get(&requester).copied().unwrap_or(0));
            }
            if patients > UNUSUAL_FACTOR * usual_patients {
                rows.push(HospitalDay { holder: holder.clone(), requester, day, patients, usual_patients });
            }
        }
        Ok(rows)
    }
}
