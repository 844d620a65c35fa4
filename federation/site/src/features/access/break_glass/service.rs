//! The requester's side of a break-glass case, and the review at both sides.

use std::cmp::Reverse;
use std::sync::Arc;

use tessera_consensus::kernel::KIND_NOTHING;
use tessera_consensus::{Lane, SiteId};
use tessera_federation::BreakGlassId;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, BreakGlassPublic};
use tessera_federation::wire::v2::{self, Emergency};
use tessera_policy::{BreakGlassReason, Confirmation, Purpose, ReasonCode, Role};
use tessera_storage::engine::Batch;

use crate::catalogue::StudyGuard;
use crate::clock::Clock;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::disclosure::{DirectLookups, Fetched, PinStage, Question, Retrieval};
use crate::features::emergencies::{Answer, BreakGlassError, Case, Cases, NOTE_CHARS_MAX, Review};
use crate::features::provenance::DisclosureError;
use crate::features::staff_names::introduce;
use crate::ledger::{AccessChanges, Ledger};
use crate::ports::{OnProgress, Runtime};
use crate::store::{Page, Paging};
use crate::submission::{CommandContext, Commands};
use crate::{Caller, InputError, Result, SiteError, message};

/// Precedes a case's notice in a no-op, by which the requester says that the holder refused or never answered.
pub(crate) const UNSERVED: &[u8] = b"tessera/unserved/1\0";

/// Two Chinese characters, such as 昏迷, are a reason. The released wire format needs four, so they are quoted.
fn parse_reason(text: &str) -> Result<BreakGlassReason, BreakGlassError> {
    let is_chinese = text.chars().any(|it| ('\u{4e00}'..='\u{9fff}').contains(&it));
    let quoted = BreakGlassReason::parse(&format!("“{}”", text.trim())).ok().filter(|_| is_chinese);
    BreakGlassReason::parse(text).or_else(|error| quoted.ok_or(BreakGlassError::InvalidReason(error)))
}

#[derive(Clone, Debug)]
pub struct OpenCase {
    /// An identifier as it was typed.
    pub patient: String,
    pub holder: SiteId,
    pub reason: String,
}

#[derive(Clone)]
pub struct BreakGlass {
    pub cases: Arc<Cases>,
    pub(crate) direct: Arc<DirectLookups>,
    pub(crate) retrieval: Arc<Retrieval>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

fn about(case: &Case) -> Concerning {
    case.patient.first().map_or(Concerning::Nobody, |patient| Concerning::Patient(patient.reveal_command_form()))
}

impl BreakGlass {
    /// Records a case and asks the holder. `confirmation` is awaited only if the request is valid, so a mistake in it
    /// uses up no one-time code.
    pub async fn open(
        &self,
        caller: &Caller,
        request: OpenCase,
        confirmation: impl Future<Output = Result<Confirmation>>,
    ) -> Result<Case> {
        if !caller.is_confined || !matches!(caller.role, Role::Physician | Role::Radiologist) {
            return Err(BreakGlassError::NotAClinician.into());
        }
        let mut patient = self.direct.identifiers(&request.patient).await?;
        // A holder ties a case to one question. Document numbers come first.
        patient.truncate(v2::LOOKUP_IDENTIFIERS_MAX);
        self.direct.node_of(&caller.site, &request.holder)?;
        let reason = parse_reason(&request.reason)?;
        let id = BreakGlassId::from_bytes(self.runtime.random());
        let case = Case {
            user: caller.assertion()?,
            emergency: Emergency { case: id, reason, confirmation: confirmation.await? },
            is_incoming: false,
            requester: caller.site.clone(),
            holder: request.holder,
            patient,
            opened: self.clock.now(),
            unreviewed_before: 0,
            answer: Answer::None,
            review: None,
        };
        let detail = message!("case {id} at {}: {}", case.holder, case.emergency.reason.reveal());
        let mut batch = self.audit.batch_about(caller, Action::BreakGlass, &about(&case), &detail)?;
        self.cases.put(&mut batch, &case);
        let draft = CommandContext::None.draft(Lane::Urgent, v1::BREAK_GLASS, notice(&case), None);
        let ticket = self.commands.enqueue(vec![draft], batch)?;
        introduce(&self.audit.store, &case.holder, &caller.user);
        if let Confirmation::SecondPerson(second) = &case.emergency.confirmation {
            introduce(&self.audit.store, &case.holder, second.as_str());
        }
        self.cases.announce(&case);
        self.audit.durable(ticket).await?;
        self.ask_holder(case).await
    }

    /// Asks the holder again, which costs no further budget.
    pub async fn repeat_lookup(&self, caller: &Caller, id: &str) -> Result<Case> {
        let case = self.active_case(caller, id)?;
        let detail = message!("case {} at {}: lookup repeated", case.id(), case.holder);
        self.audit.log_access(caller, Action::BreakGlass, about(&case), detail).await?;
        self.ask_holder(case).await
    }

    async fn ask_holder(&self, case: Case) -> Result<Case> {
        let question = Question {
            holder: case.holder.clone(),
            user: case.user.clone(),
            purpose: Purpose::Emergency,
            patient: case.patient.clone(),
            has_encounter: false,
            emergency: Some(case.emergency.clone()),
        };
        let answer = match self.direct.ask(question).await {
            Ok((studies, withheld)) => Answer::Offered { studies, withheld },
            Err(SiteError::Disclosure(DisclosureError::Refused { code: RefusalCode::DENIED, reasons, .. })) => {
                let code = |reason: &String| reason.split(':').next()?.parse::<ReasonCode>().ok();
                Answer::Refused(reasons.iter().filter_map(code).collect())
            }
            Err(SiteError::Disclosure(error)) => {
                tracing::warn!(%error, "the holder did not answer a break-glass lookup");
                return Ok(case);
            }
            Err(error) => return Err(error),
        };
        self.cases.set_answer(&case, answer).await
    }

    /// Fetches the study whose lock the caller holds.
    pub async fn fetch(&self, caller: &Caller, id: &str, progress: OnProgress, lock: &StudyGuard) -> Result<Fetched> {
        let case = self.active_case(caller, id)?;
        match self.retrieval.fetch_in_emergency(caller, &case, progress.clone(), lock).await {
            // In an emergency, images often still arrive at the holder after it has offered the study, also from its PACS.
            Err(SiteError::Disclosure(DisclosureError::Refused { code, reasons, .. }))
                if PinStage::of(&reasons).map_or(code == RefusalCode::NOT_HERE, |it| it == PinStage::PacsRetrieved) =>
            {
                self.retrieval.fetch_in_emergency(caller, &self.ask_holder(case).await?, progress, lock).await
            }
            fetched => fetched,
        }
    }

    fn case(&self, caller: &Caller, id: &str) -> Result<Case> {
        let found = id.trim().parse().ok().map(|id| self.cases.sides(&id)).transpose()?.unwrap_or_default();
        let visible = found.into_iter().filter(|case| caller.may_see(case.own_site().as_str()));
        // The operator of a shared node sees both sides, and reviews one after the other.
        Ok(visible.min_by_key(|case| case.review.is_some()).ok_or(BreakGlassError::NotFound)?)
    }

    /// One of the caller's own cases, which still opens images.
    pub fn active_case(&self, caller: &Caller, id: &str) -> Result<Case> {
        match self.case(caller, id)? {
            case if !case.is_opened_by(caller) => Err(BreakGlassError::NotFound.into()),
            case if !self.cases.is_active(&case) => Err(BreakGlassError::Ended.into()),
            case => Ok(case),
        }
    }

    /// The caller's own cases that still open images, newest first.
    pub fn active_cases(&self, caller: &Caller) -> Result<Vec<Case>> {
        let has_expired = |case: &Case| case.expires() <= self.clock.wall();
        let recent = self.cases.reviewed()?.take_while(|found| !found.as_ref().is_ok_and(has_expired));
        let mut cases = [self.cases.unreviewed()?, recent.collect::<Result<_>>()?].concat();
        cases.retain(|case| case.is_opened_by(caller) && self.cases.is_active(case));
        cases.sort_by_key(|case| Reverse(case.opened));
        Ok(cases)
    }

    /// The unreviewed cases, oldest first, and then if wanted the reviewed ones, newest first.
    pub async fn queue(&self, caller: &Caller, with_reviewed: bool) -> Result<Vec<Case>> {
        Ok(self.queue_page(caller, with_reviewed, Paging::ALL).await?.items)
    }

    /// A page of [`Self::queue`].
    pub async fn queue_page(&self, caller: &Caller, with_reviewed: bool, paging: Paging) -> Result<Page<Case>> {
        let page = self.cases.page(caller, with_reviewed, paging)?;
        if !page.items.is_empty() {
            self.audit.record_access(caller, Action::BreakGlassQueue, Concerning::Nobody, String::new()).await?;
            let patient = |it: &Case| Some(Concerning::Local(it.own_site().clone(), it.patient.first()?.clone()));
            self.audit.record_listed(caller, "emergencies", page.items.iter().filter_map(patient).collect()).await?;
        }
        Ok(page)
    }

    /// A case that is found unjustified ends at once.
    pub async fn review(&self, caller: &Caller, id: &str, is_justified: bool, note: &str) -> Result<Case> {
        let note = note.trim();
        if caller.user.trim().is_empty() {
            return Err(InputError::UserRequired.into());
        }
        if note.chars().count() > NOTE_CHARS_MAX || (note.is_empty() && !is_justified) {
            return Err(BreakGlassError::InvalidNote.into());
        }
        let (case, ticket) = {
            let (_updating, mut batch) = (self.cases.lock(), Batch::new());
            let review = Review { by: caller.user.clone(), time: self.clock.now(), is_justified, note: note.into() };
            let case = Case { review: Some(review), ..self.reviewable(caller, id)? };
            self.cases.put(&mut batch, &case);
            let remark = format!(" {note}");
            let detail = match is_justified {
                true => message!("case {}: justified{}", case.id(), remark.trim_end()),
                false => message!("case {}: unjustified{}", case.id(), remark.trim_end()),
            };
            let reviewer = Caller { site: case.own_site().clone(), ..caller.clone() };
            self.audit.stage(&mut batch, &reviewer, Action::BreakGlassReviewed, &about(&case), detail)?;
            let public = case.verdict(case.is_incoming, is_justified);
            // This verdict closes the requester's copies, so it must not wait behind a backlog.
            let lane = if case.is_incoming && !is_justified { Lane::Urgent } else { Lane::Bulk };
            let draft = CommandContext::None.draft(lane, v2::BREAK_GLASS_REVIEW, public.to_bytes(), None);
            let mut drafts = Vec::from_iter(self.ledger.has_protocol_2()?.then_some(draft));
            if !case.is_incoming && !matches!(case.answer, Answer::Offered { .. }) && self.ledger.has_protocol_4()? {
                // In the notice's lane, so that it follows the notice.
                let public = [UNSERVED, notice(&case).as_slice()].concat();
                drafts.push(CommandContext::None.draft(Lane::Urgent, KIND_NOTHING, public, None));
            }
            (case, self.commands.enqueue(drafts, batch)?)
        };
        self.changes.local_change();
        self.cases.announce(&case);
        self.audit.durable(ticket).await.map(|()| case)
    }

    fn reviewable(&self, caller: &Caller, id: &str) -> Result<Case> {
        let case = self.case(caller, id)?;
        let is_caller = |user: &str| !case.is_incoming && user.to_lowercase() == caller.user.trim().to_lowercase();
        let has_confirmed =
            matches!(&case.emergency.confirmation, Confirmation::SecondPerson(it) if is_caller(it.as_str()));
        match &case.review {
            Some(review) => Err(BreakGlassError::AlreadyReviewed(review.by.clone()).into()),
            None if has_confirmed || is_caller(case.user.user().as_str()) => Err(BreakGlassError::OwnCase.into()),
            None => Ok(case),
        }
    }
}

fn notice(case: &Case) -> Vec<u8> {
    let (site, holder) = (case.requester.clone(), case.holder.clone());
    BreakGlassPublic { version: v1::VERSION, break_glass: case.id(), site, holder, at: case.opened }.to_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_chinese_characters_are_a_reason() {
        let cases = [
            (" 昏迷 ", Some("“昏迷”")),
            ("脑出血", Some("“脑出血”")),
            ("车祸昏迷", Some("车祸昏迷")),
            ("coma", Some("coma")),
            ("急", None),
            ("ok", None),
            ("。。", None),
        ];
        for (text, expected) in cases {
            assert_eq!(parse_reason(text).ok().as_ref().map(BreakGlassReason::reveal), expected, "{text}");
        }
    }
}
