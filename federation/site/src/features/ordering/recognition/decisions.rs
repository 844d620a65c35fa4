//! Records what the doctor makes of a prompt. It needs neither the core nor the holder.

use std::sync::Arc;

use tessera_clinical::recognition::{Prior, Scheme};
use tessera_federation::blind::StudyKey;
use tessera_federation::wire::v2::{DecisionStatistics, PromptStep};
use tessera_policy::Purpose;
use tessera_storage::engine::{Batch, Ticket};

use super::assumptions::reject_assumption;
use super::check::SAME_PROMPT_MS;
use super::citation::accepted_study;
use super::groups::OrderingSite;
use super::outcome::CORRECTIONS_MAX;
use super::{Alerts, Decision, PriorStudy, Prompt, PromptBook, RecognitionError};
use crate::catalogue::copies::{self, CopyRecord};
use crate::catalogue::feed;
use crate::catalogue::{Catalogue, ObjectRecord, evidence};
use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::assessment::Standards;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::disclosure::{Retrieval, WorkingCopies};
use crate::{Caller, InputError, Result, message};

pub(super) const NOTE_CHARS_MAX: usize = 500;
/// The code under which a repeat is counted if an order entry system reports no reason.
pub const REASON_NOT_STATED: &str = "none";
/// How long after its prompt a study can be accepted without a new check.
const ACCEPT_WITHIN_MS: u64 = 2 * SAME_PROMPT_MS;

#[derive(Clone, Debug, Default)]
pub struct Choice {
    pub is_acceptance: bool,
    /// A candidate's UID or record ID. By default, the first whose images are open, or else the first.
    pub study: Option<String>,
    pub reason: Option<String>,
    pub note: String,
    /// The doctor has already acted in the order entry system, so this only records it and cannot refuse it.
    pub is_reported: bool,
}

pub struct Decisions {
    pub(crate) book: Arc<PromptBook>,
    pub(crate) alerts: Arc<Alerts>,
    pub(crate) results: Arc<dyn super::DecisionOutlet>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) copies: Arc<WorkingCopies>,
    pub(crate) retrieval: Arc<Retrieval>,
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) clock: Arc<Clock>,
}

pub(super) fn about(prompt: &Prompt) -> Concerning {
    Concerning::Identifiers(prompt.identifiers.clone())
}

fn is_named(study: &PriorStudy, name: Option<&str>) -> bool {
    name.map(str::trim)
        .is_none_or(|name| study.uid.as_str() == name || study.record.to_string() == name.replace('-', ""))
}

/// [`Decisions::offered`] for a prompt that this request has not just raised or opened.
pub async fn still_offered(decisions: &Decisions, prompt: &Prompt) -> Result<Vec<PriorStudy>> {
    decisions.alerts.changes.obtain_keys(&[prompt]).await;
    decisions.offered(prompt)
}

impl Decisions {
    pub async fn prompt(&self, caller: &Caller, id: &str) -> Result<Prompt> {
        let prompt = self.book.find(caller, id)?;
        self.audit.log_access(caller, Action::Search, about(&prompt), message!("prompt {}", prompt.id)).await?;
        self.alerts.changes.obtain_keys(&[&prompt]).await;
        Ok(prompt)
    }

    /// Like [`Self::prompt`], for a gateway that shows it to nobody.
    pub fn find(&self, caller: &Caller, id: &str) -> Result<Prompt> {
        self.book.find(caller, id)
    }

    /// The candidates that are unchanged, until the examination is performed or its assumed meaning is rejected.
    pub fn offered(&self, prompt: &Prompt) -> Result<Vec<PriorStudy>> {
        if self.book.performed_on(&prompt.id)?.is_some() || self.book.is_rejected(&prompt.id)? {
            Ok(Vec::new())
        } else {
            self.alerts.changes.unchanged(prompt)
        }
    }

    /// The complete copy of exactly this revision, if the caller may see it for the patient's care.
    pub(super) fn open_copy(&self, caller: &Caller, study: &PriorStudy) -> Result<Option<CopyRecord>> {
        let Some(copy) = copies::copy(self.catalogue.view(), &study.copy())? else { return Ok(None) };
        let is_open = |purpose: &Purpose| matches!(self.copies.why_closed_to(caller, &copy, Some(*purpose)), Ok(None));
        Ok(Purpose::ALL.iter().filter(|purpose| purpose.is_care()).any(is_open).then_some(copy))
    }

    fn chosen(&self, caller: &Caller, prompt: &Prompt, name: Option<&str>) -> Result<(PriorStudy, Option<CopyRecord>)> {
        let named = || prompt.candidates.iter().filter(|it| is_named(it, name));
        for study in named() {
            if let Some(copy) = self.open_copy(caller, study)? {
                return Ok((study.clone(), Some(copy)));
            }
        }
        Ok((named().next().ok_or(RecognitionError::StudyNotOffered)?.clone(), None))
    }

    /// Counts the prompt as viewed, once and only before its decision.
    pub async fn record_view(&self, caller: &Caller, id: &str, study: &str) -> Result<Prompt> {
        let (study, copy) = self.chosen(caller, &self.book.find(caller, id)?, Some(study))?;
        if copy.is_none() && self.copies.incomplete(caller, study.uid.as_str(), |it| *it == study.copy())?.is_none() {
            return Err(RecognitionError::NotViewed.into());
        }
        let (prompt, ticket) = {
            let _updating = self.book.lock();
            let mut prompt = self.book.find(caller, id)?;
            let is_first = prompt.decision.is_none() && !std::mem::replace(&mut prompt.is_viewed, true);
            let steps = Vec::from_iter(is_first.then_some((PromptStep::Viewed, None)));
            let ticket = self.book.submit(&prompt, &steps, Batch::new())?;
            (prompt, ticket)
        };
        self.book.store.durable(ticket).await.map(|()| prompt)
    }

    /// Repeating a decision changes nothing.
    pub async fn decide(&self, caller: &Caller, id: &str, choice: Choice) -> Result<Prompt> {
        self.record(caller, id, choice, false).await
    }

    /// Replaces a mistaken decision, which stays on record. Repeating a correction changes nothing.
    pub async fn correct(&self, caller: &Caller, id: &str, mut choice: Choice) -> Result<Prompt> {
        let decided = self.book.find(caller, id)?.decision;
        choice.study = choice.study.or(decided.map(|it| it.study.record.to_string()));
        self.record(caller, id, Choice { is_reported: false, ..choice }, true).await
    }

    async fn record(&self, caller: &Caller, id: &str, choice: Choice, may_correct: bool) -> Result<Prompt> {
        if caller.user.trim().is_empty() {
            return Err(InputError::UserRequired.into());
        }
        let prompt = self.book.find(caller, id)?;
        let statistics = self.statistics(&prompt, &choice)?;
        let is_passed_over =
            matches!(&statistics, DecisionStatistics::Repeated { reason, .. } if reason == REASON_NOT_STATED);
        if is_passed_over && self.book.assumption(&prompt.id)?.is_some() {
            return reject_assumption(self, caller, id).await.map(|()| prompt);
        }
        self.alerts.changes.obtain_keys(&[&prompt]).await;
        let (study, _) = self.chosen(caller, &prompt, choice.study.as_deref())?;
        let is_correction = may_correct && prompt.decision.is_some();
        let accepts = choice.is_acceptance && (is_correction || prompt.decision.is_none());
        if accepts && !choice.is_reported {
            self.retrieval.require_complete(caller, study.uid.as_str(), |it| *it == study.copy()).await?;
        }
        // The copy must not be evicted while it becomes evidence. Without a complete one, nothing waits for a transfer.
        let is_kept = accepts && self.open_copy(caller, &study)?.is_some();
        let lock = match is_kept {
            true if choice.is_reported => self.retrieval.lock_soon(study.uid.as_str()).await,
            true => Some(self.retrieval.lock_hurrying(study.uid.as_str()).await),
            false => None,
        };
        let keeps_evidence = lock.is_some() || !choice.is_reported;
        let Some((prompt, ticket)) =
            self.store_decision(caller, id, (&choice, may_correct), study, statistics, keeps_evidence)?
        else {
            self.book.store.sync().await?;
            return self.book.find(caller, id);
        };
        self.audit.durable(ticket).await.map(|()| prompt)
    }

    /// `before` is the prompt without this decision.
    fn stage_audit(&self, batch: &mut Batch, caller: &Caller, before: &Prompt, decision: &Decision) -> Result<()> {
        let (item, uid, site) = (&before.item.code, &decision.study.uid, &decision.study.site);
        let detail = match &decision.reason {
            None => message!("{item} accepted: {uid} of {site}"),
            Some(reason) => message!("{item} repeated (reason {reason}): {uid} of {site}"),
        };
        let detail = if before.decision.is_some() { message!("corrected decision: {detail}") } else { detail };
        let decider = Caller { site: before.site.clone(), ..caller.clone() };
        self.audit.stage(batch, &decider, Action::RecognitionDecided, &about(before), &detail)
    }

    /// Validates a choice, and says how it counts.
    fn statistics(&self, prompt: &Prompt, choice: &Choice) -> Result<DecisionStatistics> {
        let (settings, note) = (self.standards.settings()?, choice.note.trim());
        let reason = choice.reason.as_deref().and_then(|code| settings.value.reason(code));
        let lacks_note = !choice.is_reported && note.is_empty() && reason.is_some_and(|it| it.needs_note);
        if note.chars().count() > NOTE_CHARS_MAX || lacks_note {
            return Err(RecognitionError::InvalidNote.into());
        }
        Ok(match (choice.is_acceptance, reason) {
            (true, _) if choice.reason.is_none() => DecisionStatistics::Accepted { price_fen: prompt.item.price_fen },
            (false, Some(it)) => DecisionStatistics::Repeated { reason: it.code.clone(), is_exempt: it.exempt },
            (false, None) if choice.is_reported => {
                DecisionStatistics::Repeated { reason: REASON_NOT_STATED.into(), is_exempt: false }
            }
            _ => {
                let codes: Vec<&str> = settings.value.reasons.iter().map(|it| it.code.as_str()).collect();
                return Err(RecognitionError::InvalidReason(codes.join(", ")).into());
            }
        })
    }

    /// `None` if the prompt has this decision already.
    fn store_decision(
        &self,
        caller: &Caller,
        id: &str,
        (choice, may_correct): (&Choice, bool),
        study: PriorStudy,
        statistics: DecisionStatistics,
        keeps_evidence: bool,
    ) -> Result<Option<(Prompt, Ticket)>> {
        let (_updating, mut batch) = (self.book.lock(), Batch::new());
        let before = self.book.find(caller, id)?;
        let (mut prompt, mut outcome) = (before.clone(), self.book.outcome(&before)?);
        let reason = match &statistics {
            DecisionStatistics::Accepted { .. } => None,
            DecisionStatistics::Repeated { reason, .. } => Some(reason.clone()),
        };
        if let Some(it) = &before.decision {
            let corrects_note = may_correct && reason.is_some() && it.note != choice.note.trim();
            if it.reason == reason && is_named(&it.study, choice.study.as_deref()) && !corrects_note {
                return Ok(None);
            }
            if !may_correct || outcome.corrections.len() == CORRECTIONS_MAX {
                return Err(RecognitionError::AlreadyDecided(it.by.clone()).into());
            }
        }
        accepted_study(&before).map(|it| self.alerts.unwatch(&mut batch, it, prompt.id)).transpose()?;
        let (mut steps, mut kept) = (Vec::new(), None);
        if choice.is_acceptance {
            let copy = self.open_copy(caller, &study)?.filter(|_| keeps_evidence);
            if !choice.is_reported {
                self.require_current(&prompt, &study)?;
                copy.as_ref().ok_or(RecognitionError::NotViewed)?;
            }
            let accession = copy.as_ref().map(|it| it.study.description.accession.clone()).unwrap_or_default();
            self.book.put_citation(&mut batch, prompt.id, self.accounts.shown_name(&caller.user)?, accession)?;
            kept = copy.map(|copy| evidence::keep(self.catalogue.view(), &copy, &mut batch)).transpose()?;
            if kept.is_some() && !std::mem::replace(&mut prompt.is_viewed, true) {
                steps.push((PromptStep::Viewed, None));
            }
            self.alerts.watch(&mut batch, &study, prompt.id)?;
        }
        steps.push((PromptStep::Decided(StudyKey::new(&study.salt).subject()), Some(statistics.clone())));
        let (note, by, at) = (choice.note.trim().to_owned(), caller.user.trim().to_owned(), self.clock.now());
        let decision = prompt.decision.insert(Decision { study, reason, note, by, at, evidence: kept });
        self.stage_audit(&mut batch, caller, &before, decision)?;
        outcome.stated = Some(statistics);
        outcome.corrections.extend(prompt.decision.clone().filter(|_| before.decision.is_some()));
        // A reason decides whether those studies also count against the patient's earlier prompts.
        outcome.performed.keys().for_each(|study| feed::Change::Assessed(study.clone()).note(&mut batch));
        if !choice.is_reported {
            self.results.put_decision(&mut batch, &self.copies.validity, &prompt, outcome.corrections.len())?;
        }
        if !choice.is_acceptance {
            self.results.put_decline(&mut batch, &prompt.id);
        }
        self.alerts.review(&mut batch, prompt.id);
        let ticket = self.book.submit_outcome(&before, (&prompt, &outcome), &steps, batch)?;
        self.results.wake();
        Ok(Some((prompt, ticket)))
    }

    fn require_current(&self, prompt: &Prompt, study: &PriorStudy) -> Result<()> {
        let (catalogue, accreditation) = (self.standards.catalogue()?, self.standards.accreditation()?);
        let scheme =
            Scheme { catalogue: &catalogue.value, accreditation: &accreditation.value, today: self.standards.today()? };
        let (site, assessed) = (study.site.as_str(), study.assessed.as_ref());
        let prior =
            Prior { site, is_own: false, is_on_node: false, date: study.date, modalities: &[], region: "", assessed };
        let ordered = catalogue.value.item(&prompt.item.code).ok_or(RecognitionError::Outdated)?;
        let is_current = self.clock.now().since(prompt.at) < ACCEPT_WITHIN_MS
            && prompt.alerts.is_empty()
            && scheme.judge(ordered, &prior).is_some_and(|it| it.obstacles.is_empty())
            && OrderingSite::now(&self.copies.validity.policy, &prompt.site)?.obstacle(ordered, study)?.is_none()
            && self.offered(prompt)?.contains(study);
        if is_current { Ok(()) } else { Err(RecognitionError::Outdated.into()) }
    }

    /// The objects that an acceptance rested on. They are part of the medical record, so no later revocation closes them.
    pub async fn evidence(&self, caller: &Caller, id: &str) -> Result<Vec<ObjectRecord>> {
        let prompt = self.book.find(caller, id)?;
        let mut decisions = self.book.all_decisions(&prompt.id)?.into_iter();
        let decision = decisions.rfind(|it| it.evidence.is_some()).ok_or(RecognitionError::EvidenceNotFound)?;
        let detail = message!("evidence copy of {} for prompt {}", decision.study.uid, prompt.id);
        self.audit.log_access(caller, Action::Export, about(&prompt), detail).await?;
        let objects = evidence::objects(self.catalogue.view(), decision.study.uid.as_str(), &decision.study.copy())?;
        if objects.is_empty() { Err(RecognitionError::EvidenceNotFound.into()) } else { Ok(objects) }
    }
}
