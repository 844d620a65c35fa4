//! What people say about a reading afterwards: a rating, a fee waiver or a dispute.
//!
//! Any site in the case can send one, so its author decides whether it counts.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_policy::Role;

use super::Steps;
use crate::features::consultation::cases::ENTRIES_MAX;
use crate::features::consultation::wire::{Annotation, Entry, Event, Person};
use crate::features::consultation::{AssignmentState, Case, IssuedReport, checked, invalid, required};
use crate::{Caller, Result};

pub(crate) const STARS_MAX: u8 = 5;
pub(crate) const COMMENT_CHARS_MAX: usize = 500;

/// The order of variants is part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Appraisal {
    /// Stars, for the signer.
    Rating(u8),
    /// Per cent of the fee.
    Waiver(u8),
    Dispute,
}

impl Entry {
    /// With its author, and its comment or reason.
    pub(crate) fn appraisal(&self) -> Option<(Appraisal, &Person, String)> {
        let Annotation::Appraised(appraisal, comment) = &*self.annotation()? else { return None };
        Some((*appraisal, self.by.as_ref()?, comment.clone()))
    }

    pub(crate) fn is_dispute(&self) -> bool {
        matches!(self.appraisal(), Some((Appraisal::Dispute, ..)))
    }
}

impl Case {
    /// Those of `rate`, `waive` and `dispute` that are open to the caller.
    pub fn appraisals_open_to(&self, caller: &Caller) -> Vec<&'static str> {
        let (state, has_room) = (&self.state, self.state.entries < ENTRIES_MAX);
        let is_requester = self.is_requested_by(caller) && (!caller.is_confined || caller.role != Role::Service);
        let own = self.assignment_to(caller).filter(|_| matches!(caller.role, Role::Physician | Role::Radiologist));
        let has_read = own.is_some_and(|it| it.state == AssignmentState::Done && it.ended.is_none());
        let is_charged = caller.site != *state.owner()
            && state.assignments.iter().any(|it| it.offer.expert.site == caller.site && it.offer.fee_fen > 0);
        let signer = state.signed().and_then(|it| it.signer.as_ref());
        let steps = [
            ("rate", has_room && is_requester && signer.is_some_and(|it| it.site != *state.owner())),
            ("waive", has_room && has_read && is_charged),
            ("dispute", (is_requester || has_read) && (state.is_overdue || !state.is_open || state.round > 0)),
        ];
        steps.into_iter().filter_map(|(name, is_open)| is_open.then_some(name)).collect()
    }

    /// The requesting site's last rating, and the signer of the report that it had then.
    pub(crate) fn rating(&self) -> Option<(&Person, u8)> {
        self.record.log.iter().enumerate().rev().find_map(|(position, entry)| {
            let (Appraisal::Rating(stars), by, _) = entry.appraisal()? else { return None };
            let is_rated = |it: &&IssuedReport| it.signer.is_some() && it.position < position;
            let signer = self.state.reports.iter().rfind(is_rated)?.signer.as_ref()?;
            (by.site == *self.state.owner() && by.site != signer.site).then_some((signer, stars))
        })
    }

    /// The last waiver after the reading at this position: its reader's, or that of a signer at the reader's hospital.
    /// The reader cannot go below the signer's.
    pub(crate) fn waiver(&self, position: usize, reader: &Person) -> Option<(u8, &Person)> {
        let mut waivers = self.record.log.get(position..)?.iter().rev().filter_map(|entry| {
            let (Appraisal::Waiver(percent), by, _) = entry.appraisal()? else { return None };
            let mut signers = self.state.reports.iter().filter_map(|it| it.signer.as_ref());
            let is_signer = signers.any(|it| it.is(&by.site, &by.user));
            (by.is(&reader.site, &reader.user) || (is_signer && by.site == reader.site)).then_some((percent, by))
        });
        let last = waivers.next()?;
        let overriding = std::iter::once(last).chain(waivers).find(|it| !it.1.is(&reader.site, &reader.user));
        Some(overriding.filter(|it| it.0 > last.0).unwrap_or(last))
    }
}

impl Steps {
    /// A later rating or waiver replaces an earlier one.
    pub async fn appraise(&self, caller: &Caller, id: &str, appraisal: Appraisal, text: &str) -> Result<Arc<Case>> {
        let (step, comment) = match appraisal {
            Appraisal::Rating(1..=STARS_MAX) => ("rate", checked("comment", text, COMMENT_CHARS_MAX)?),
            Appraisal::Rating(_) => return Err(invalid("stars", "give 1 to 5 stars")),
            Appraisal::Waiver(0..=100) => ("waive", required("reason", text, COMMENT_CHARS_MAX)?),
            Appraisal::Waiver(_) => return Err(invalid("percent", "waive 0 to 100 per cent")),
            Appraisal::Dispute => ("dispute", required("reason", text, COMMENT_CHARS_MAX)?),
        };
        let event = Event::Annotated(Annotation::Appraised(appraisal, comment));
        self.cases.change(caller, id, step, |_, _| Ok(Some(event))).await
    }
}
