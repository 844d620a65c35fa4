//! Calls readers to an emergency that nobody has accepted, and tells its requester once that is overdue.

use tessera_clinical::consultation::Urgency;
use tessera_storage::engine::Batch;

use super::Worklists;
use crate::features::consultation::{AssignmentState, CaseState, CaseWriter, Notice, NoticeKind, Summons};
use crate::{Caller, Result};

/// The emergencies that nobody has accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Emergencies {
    /// The user can accept or take them.
    pub to_read: usize,
    /// The user's site has requested them, and they have no expert or have missed a deadline.
    pub unanswered: usize,
}

impl NoticeKind {
    /// Whether the notice is about finding a reader.
    pub const fn seeks_reader(self) -> bool {
        matches!(self, Self::Assigned | Self::Unassigned | Self::Escalated)
    }
}

impl CaseState {
    pub(crate) fn is_waiting_emergency(&self) -> bool {
        self.is_open
            && self.request.urgency == Urgency::Emergency
            && self.in_seat(0).is_none_or(|it| it.state == AssignmentState::Offered)
    }

    /// Whether the present writing or audit has missed a deadline.
    pub(crate) fn was_missed(&self) -> bool {
        self.leads().take_while(|it| it.state != AssignmentState::Done).any(|it| it.escalated.is_some())
    }
}

impl CaseWriter {
    /// Like [`Self::notify`], with an SMS if an emergency needs a reader.
    pub(crate) fn notify_of(&self, batch: &mut Batch, state: &CaseState, notice: &Notice) {
        self.notify(batch, notice);
        if notice.kind.seeks_reader() && state.is_waiting_emergency() {
            self.sms.put(batch, notice);
        }
    }
}

impl Worklists {
    /// What rings for the holder of an alarm ticket. Nothing does if the ticket is not valid.
    pub fn emergencies(&self, ticket: &str) -> Result<Emergencies> {
        let Some(caller) = self.present_holder(ticket)? else { return Ok(Emergencies::default()) };
        let mut cases = self.book.ringing();
        cases.retain(|it| it.state.is_waiting_emergency());
        let requested = cases.iter().filter(|it| it.is_requested_by(&caller));
        let unanswered = requested.filter(|it| it.state.was_missed() || it.state.vacancies.contains_key(&0)).count();
        let offered = cases.iter().filter(|it| is_offered_to(&it.state, &caller)).count();
        Ok(Emergencies { to_read: offered + self.takeable(&caller, cases)?.len(), unanswered })
    }

    /// An offer goes to the reading site's number, and a missed one to the case's.
    pub(super) fn emergency_summons(&self, state: &CaseState, notice: &Notice) -> Result<Option<Summons>> {
        let (lead, is_offer) = (state.in_seat(0), notice.kind == NoticeKind::Assigned);
        if !state.is_waiting_emergency() || (is_offer && lead.is_none_or(|it| it.id != notice.entry)) {
            return Ok(None);
        }
        let phone =
            if is_offer { self.laboratory.orders.site_phone(&notice.site)? } else { state.request.phone.clone() };
        let reader = lead.map_or(state.owner(), |it| &it.offer.expert.site).clone();
        Ok(Some(Summons { phone, requester: state.owner().clone(), reader }))
    }
}

fn is_offered_to(state: &CaseState, caller: &Caller) -> bool {
    state.in_seat(0).is_some_and(|it| it.offer.expert.is(&caller.site, &caller.user))
}
