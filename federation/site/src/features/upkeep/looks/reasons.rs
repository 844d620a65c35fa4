//! Searches a site's records for the reason of one look.
//!
//! A reason counts for all of the site's users, because nurses, technologists and colleagues on duty take part in care
//! without being named. Only a registration does not count for the user who made it, until the patient is examined.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Identifier, Role};

use super::Looks;
use crate::catalogue::{LocalPatient, StudyRecord};
use crate::features::look_book::{Look, WINDOW_DAYS, WINDOW_MS};
use crate::features::orders::{Order, OrderState};
use crate::{Caller, Result};

/// How many days after a look its examination may still be awaited. Otherwise a distant date would hide the look.
const AWAITED_DAYS_MAX: i32 = 7;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Supported,
    /// It rests on the user's own registration, whose examination is not overdue.
    Awaited,
    /// From this day on, which follows the look's own if an examination was registered.
    SelfDeclared(Day),
}

/// The user whose looks are judged.
pub(super) struct Looker<'a> {
    site: &'a SiteId,
    user: &'a str,
    /// The patients of the site's own active cases, and of those that are assigned to the user.
    case_patients: BTreeSet<Identifier>,
}

impl Looks {
    pub(super) fn looker<'a>(&self, site: &'a SiteId, user: &'a str) -> Looker<'a> {
        let reader = Caller { is_confined: true, ..Caller::operator(site.clone(), user, Role::Physician) };
        let mut case_patients = BTreeSet::new();
        for case in self.cases.concerning(&reader) {
            let state = &case.state;
            let patient = LocalPatient::of(&state.patient.issuer, &state.patient.id);
            case_patients.extend(self.orders.input.filed_as(state.owner().as_str(), &patient));
        }
        Looker { site, user, case_patients }
    }

    pub(super) fn standing(&self, looker: &Looker<'_>, look: &Look) -> Result<Standing> {
        let identifiers = self.present_identifiers(look)?;
        if self.book.is_attending(looker.site, &identifiers, look.at)?
            || identifiers.iter().any(|identifier| looker.case_patients.contains(identifier))
            || self.is_referred(looker.site, &identifiers, look.at)?
            || self.has_accepted_study(looker.site, &identifiers, look.at)?
        {
            return Ok(Standing::Supported);
        }
        let looked_on = self.day_of(look.at);
        let studies = self.orders.studies_of(looker.site, &identifiers)?;
        let orders = self.orders.of_patient_at(looker.site, &identifiers);
        let is_recent = |study: &StudyRecord| {
            Day::parse(&study.description.study_date).is_some_and(|date| looked_on.since(date) <= WINDOW_DAYS.into())
        };
        if studies.iter().any(is_recent)
            || orders.iter().any(|order| !order.is_placed_by(looker.user) || is_examined(order, &studies))
        {
            return Ok(Standing::Supported);
        }
        let overdue_on = |order: &Order| {
            let scheduled = Day::parse(&order.details.scheduled_date).unwrap_or(looked_on);
            scheduled.clamp(looked_on, looked_on.plus(AWAITED_DAYS_MAX)).plus(1)
        };
        if orders.iter().any(|order| order.state == OrderState::Scheduled && self.today() < overdue_on(order)) {
            return Ok(Standing::Awaited);
        }
        Ok(Standing::SelfDeclared(orders.iter().map(|order| overdue_on(order)).max().unwrap_or(looked_on)))
    }

    /// A registration after the look gives the patient a new ID.
    fn present_identifiers(&self, look: &Look) -> Result<Vec<Identifier>> {
        let mut all = BTreeSet::new();
        for identifier in &look.identifiers {
            all.extend(self.orders.input.aliases(identifier)?);
        }
        Ok(all.into_iter().filter(|identifier| identifier.defect().is_none() || *identifier == look.patient).collect())
    }

    fn is_referred(&self, site: &SiteId, identifiers: &[Identifier], at: UnixMillis) -> Result<bool> {
        let referrals = self.cases.referrals_of(identifiers)?;
        let mut own = referrals.iter().filter(|referral| referral.side_of(site).is_some());
        Ok(own.any(|referral| referral.is_open() || at.since(referral.changed()) <= WINDOW_MS))
    }

    /// An accepted study takes the place of the examination.
    fn has_accepted_study(&self, site: &SiteId, identifiers: &[Identifier], at: UnixMillis) -> Result<bool> {
        let prompts = self.prompts.of_patient(identifiers)?;
        let own = prompts.iter().filter(|prompt| prompt.site == *site);
        let mut decisions = own.filter_map(|prompt| prompt.decision.as_ref());
        Ok(decisions.any(|decision| decision.reason.is_none() && at.since(decision.at) <= WINDOW_MS))
    }
}

/// It goes by the arrival, because a scanner's date may be wrong.
fn is_examined(order: &Order, studies: &[StudyRecord]) -> bool {
    matches!(order.state, OrderState::Performed | OrderState::Completed)
        || studies.iter().any(|study| study.first_received_ms >= order.placed.0)
}
