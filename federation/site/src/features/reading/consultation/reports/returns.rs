//! An auditor returns a preliminary report to its author, and gets the revised one.

use tessera_clinical::consultation::Duty;

use super::{CaseReports, checked_text};
use crate::features::consultation::log::notes;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Annotation, Event, Person, Return};
use crate::features::consultation::{Assignment, AssignmentState, Case, CaseState, ConsultationError, required};
use crate::{Caller, Result};

const COMMENT_CHARS_MAX: usize = 2_000;

impl CaseState {
    /// The findings, impression and advice, each if the auditor edited it. `None` unless the event returns a report.
    pub fn return_edits(&self, event: &Event) -> Option<[Option<String>; 3]> {
        self.return_of(event).map(|it| it.edits)
    }

    /// The auditor's comment, if the event returns a report. Before protocol 4, the edits and measurements follow it.
    pub fn return_comment<'a>(&self, event: &'a Event) -> Option<&'a str> {
        notes::return_text(event).filter(|_| self.return_of(event).is_some())
    }

    /// Only an audit can end with a return.
    pub(crate) fn return_of(&self, event: &Event) -> Option<Return> {
        let Annotation::Returned(it) = &*event.annotation()? else { return None };
        (self.assignment(it.assignment)?.offer.duty == Duty::Audit).then(|| (**it).clone())
    }

    /// This round's writers and auditors, the newest first.
    pub(crate) fn leads(&self) -> impl Iterator<Item = &Assignment> {
        self.assignments.iter().rev().filter(|it| it.offer.seat == 0 && it.round == self.round)
    }

    /// The preliminary report was returned, and has not been revised yet.
    pub fn is_returned(&self) -> bool {
        let last = self.leads().find(|it| it.offer.duty == Duty::Audit || it.state == AssignmentState::Done);
        last.is_some_and(|it| it.state == AssignmentState::Returned)
    }

    /// Whether an assignment ended with a return, or before one. Its expert can be asked again.
    pub(crate) fn precedes_return(&self, assignment: &Assignment) -> bool {
        self.leads().skip_while(|it| it.state != AssignmentState::Returned).any(|it| it.id == assignment.id)
    }

    /// Whether an expert has written or returned this round's report. Taking it back is no new reading.
    pub(crate) fn has_handled(&self, expert: &Person, duty: Duty) -> bool {
        let mut own = self.leads().filter(|it| it.offer.duty == duty && it.offer.expert.is(&expert.site, &expert.user));
        own.any(|it| matches!(it.state, AssignmentState::Done | AssignmentState::Returned))
    }

    /// Whose turn it is: the author's just after a return, and that auditor's just after the revision.
    pub(crate) fn turn(&self) -> Option<&Assignment> {
        let wanted = match self.leads().next()?.state {
            AssignmentState::Returned => AssignmentState::Done,
            AssignmentState::Done => AssignmentState::Returned,
            _ => return None,
        };
        self.leads().find(|it| it.state == wanted)
    }
}

impl CaseReports {
    /// The auditor's edits and measurements move into the return, so that they do not hide the revised report.
    pub(crate) fn return_event(
        &self,
        caller: &Caller,
        case: &Case,
        change: &mut Change,
        comment: &str,
    ) -> Result<Event> {
        let (own, written) =
            case.assignment_to(caller).zip(case.state.preliminary()).ok_or(ConsultationError::NotAllowed("return"))?;
        let (comment, mut edits) = (required("comment", comment, COMMENT_CHARS_MAX)?, [None, None, None]);
        if let Some(draft) = self.draft(caller, case)? {
            let (old, new) = (&written.report.text, checked_text(&draft.text)?);
            let sections =
                [(&old.findings, &new.findings), (&old.impression, &new.impression), (&old.advice, &new.advice)];
            edits = sections.map(|(old, new)| (old != new).then(|| new.clone()));
            self.delete_draft(&mut change.batch, caller, case);
        }
        let measurements = self.return_marks(caller, case, change)?;
        let returned = Return { assignment: own.id, comment, edits, measurements };
        Ok(Event::Annotated(Annotation::Returned(Box::new(returned))))
    }
}
