//! Stores prompts, and reports their steps to the hospital's counts and to the ledger.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};

use futures::future::BoxFuture;
use tessera_clinical::recognition::Assessed;
use tessera_consensus::Lane;
use tessera_consensus::SiteId;
use tessera_federation::RecognitionId;
use tessera_federation::blind::StudyKey;
use tessera_federation::history::FoundStudy;
use tessera_federation::machine::recognition;
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::StudyDetails;
use tessera_federation::wire::v2::{self, DecisionDetails, DecisionStatistics, PromptStep, StepPublic, StepStatistics};
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Ticket};

use super::assumptions::Reported;
use super::outcome::{Outcome, PROMPT_OUTCOMES, ledger_ids};
use super::{Prompt, RecognitionError};
use crate::catalogue::feed;
use crate::features::assessment::{Published, Standards};
use crate::features::history::Gap;
use crate::features::history::recognitions::{Recognitions, RecordedDecision};
use crate::features::indicators::{LocalCounts, two_part_body};
use crate::features::marks::Mark;
use crate::features::patients::patient_term;
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::moving::moves;
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Ordered, Store, tables};
use crate::submission::{CommandContext, Commands};
use crate::{Caller, Result, lock};

pub(crate) type Step = (PromptStep, Option<DecisionStatistics>);

/// Lists the decided prompts by the links and identifiers that led to their studies. A corrected decision may be for
/// any of the candidates.
pub(super) static BY_IDENTITY: Ordered<Prompt> = Ordered {
    name: "identity",
    terms: |it| {
        let Some(decision) = &it.decision else { return Vec::new() };
        let mut terms = BTreeSet::from([patient_term(&it.patient)]);
        for study in it.candidates.iter().chain([&decision.study]) {
            terms.extend(study.links.iter().map(|tag| tag.to_key().to_vec()));
            terms.extend(study.mapped_to.iter().map(patient_term));
        }
        Vec::from_iter(terms)
    },
    position: |_| 0,
};

/// Lists the prompts with an unacknowledged alert by their site.
pub(super) static ALERTING: Ordered<Prompt> = Ordered {
    name: "alerting",
    terms: |it| Vec::from_iter(it.has_open_alert().then(|| it.site.as_str().into())),
    position: |_| 0,
};

tables! {
    /// Prompt: its patient, the offered studies, the first decision and its alerts.
    pub(crate) PROMPTS: Table<RecognitionId, Prompt> {
        number: Prefix::Prompts, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [ALERTING, BY_IDENTITY, super::uses::USES],
        owner: Patient, restore: Backup, correction: Checked, deletion: Never("it belongs to the medical record"),
    }
    /// Identifier: the patient's prompts.
    PATIENT_PROMPTS: Table<Identifier, Vec<RecognitionId>> {
        number: Prefix::PatientPrompts, scope: Node, key: By(|it| it.canonical_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Patient, restore: Backup, correction: Checked,
        deletion: Never("it belongs to the medical record"),
    }
    /// Prompt: that it has an unacknowledged alert.
    pub(super) OPEN_ALERTS: Table<RecognitionId, RecognitionId> {
        number: Prefix::OpenAlerts, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Follows, deletion: When("its alerts are acknowledged"),
    }
}

moves! {
    find [PROMPTS] |packer, _: &SiteId| {
        packer.scan(&PROMPTS, |it| (&it.site, it.id))?;
    }
    find [OPEN_ALERTS] |packer, prompt: &Prompt| {
        packer.take(&OPEN_ALERTS, &prompt.id)?;
        prompt.identifiers.iter().chain([&prompt.patient]).try_for_each(|it| packer.patient(it))?;
    }
    find [PATIENT_PROMPTS] |packer, patient: &Identifier| {
        let store = packer.store;
        packer.take_items(&PATIENT_PROMPTS, patient, |id, site| is_of_site(store, id, site))?;
    }
    adopt PATIENT_PROMPTS |to| {
        to.unite(&PATIENT_PROMPTS, Clone::clone)?;
    }
}

pub(super) fn is_of_site(store: &Store, prompt: &RecognitionId, site: &SiteId) -> Result<bool> {
    Ok(PROMPTS.get(store, prompt)?.is_some_and(|it| it.site == *site))
}

pub struct PromptBook {
    pub(crate) published: Arc<Published>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) counts: Arc<LocalCounts>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) updating: Mutex<()>,
    /// The decisions whose retractions were queued since the start.
    pub(crate) retracting: Mutex<BTreeSet<RecognitionId>>,
}

impl PromptBook {
    /// Held from reading a prompt until its change is submitted.
    pub(crate) fn lock(&self) -> MutexGuard<'_, ()> {
        lock(&self.updating)
    }

    /// With the decision in force.
    pub(crate) fn get(&self, id: &RecognitionId) -> Result<Option<Prompt>> {
        let Some(mut prompt) = PROMPTS.get(&self.store, id)? else { return Ok(None) };
        prompt.decision = self.stored_outcome(id)?.corrections.pop().or(prompt.decision);
        Ok(Some(prompt))
    }

    /// A prompt of the caller's site, by its ID or its citation's reference.
    pub(crate) fn find(&self, caller: &Caller, id: &str) -> Result<Prompt> {
        let found = self.resolve(id)?.map(|id| self.get(&id)).transpose()?.flatten();
        Ok(found.filter(|it| caller.may_see(it.site.as_str())).ok_or(RecognitionError::PromptNotFound)?)
    }

    fn ids_under(&self, identifier: &Identifier) -> Result<Vec<RecognitionId>> {
        Ok(PATIENT_PROMPTS.get(&self.store, identifier)?.unwrap_or_default())
    }

    /// Newest first.
    pub(crate) fn of_patient(&self, identifiers: &[Identifier]) -> Result<Vec<Prompt>> {
        let ids = identifiers.iter().map(|identifier| self.ids_under(identifier)).collect::<Result<Vec<_>>>()?;
        let prompts = BTreeSet::from_iter(ids.concat()).into_iter().filter_map(|id| self.get(&id).transpose());
        let mut prompts = prompts.collect::<Result<Vec<_>>>()?;
        prompts.sort_by_key(|prompt| Reverse(prompt.at));
        Ok(prompts)
    }

    /// It never replaces a stored decision.
    pub(super) fn put(&self, batch: &mut Batch, prompt: &Prompt) -> Result<()> {
        let decision = self.original_decision(&prompt.id)?.or_else(|| prompt.decision.clone());
        PROMPTS.put(&self.store, batch, &prompt.id, &Prompt { decision, ..prompt.clone() });
        OPEN_ALERTS.set(&self.store, batch, &prompt.id, prompt.has_open_alert().then_some(&prompt.id));
        if prompt.decision.is_some() {
            feed::Change::Prompt(prompt.id).note(batch);
        }
        Ok(())
    }

    /// Stores a prompt that has taken these steps, none of which is a decision.
    pub(crate) fn submit(&self, prompt: &Prompt, steps: &[Step], mut batch: Batch) -> Result<Ticket> {
        let Some(Reported { steps, department }) = self.reported(&mut batch, prompt, steps)? else {
            return self.write(prompt, &[], 0, batch);
        };
        if prompt.decision.is_none() {
            let outcome = self.outcome(prompt)?;
            self.recount(&mut batch, &steps, (prompt, &outcome), (prompt, &outcome), department.as_deref())?;
        }
        self.write(prompt, &steps, 0, batch)
    }

    /// Stores a prompt with a new outcome. The caller holds the lock.
    pub(crate) fn submit_outcome(
        &self,
        before: &Prompt,
        (prompt, outcome): (&Prompt, &Outcome),
        steps: &[Step],
        mut batch: Batch,
    ) -> Result<Ticket> {
        PROMPT_OUTCOMES.put(&self.store, &mut batch, &prompt.id, outcome);
        let Some(Reported { steps, department }) = self.reported(&mut batch, prompt, steps)? else {
            return self.write(prompt, &[], 0, batch);
        };
        self.recount(&mut batch, &steps, (before, &self.outcome(before)?), (prompt, outcome), department.as_deref())?;
        self.write(prompt, &steps, outcome.corrections.len(), batch)
    }

    pub(super) fn write(
        &self,
        prompt: &Prompt,
        steps: &[Step],
        corrections: usize,
        mut batch: Batch,
    ) -> Result<Ticket> {
        if !PROMPTS.contains(&self.store, &prompt.id)? {
            for identifier in &prompt.identifiers {
                let ids: Vec<_> = [prompt.id].into_iter().chain(self.ids_under(identifier)?).collect();
                PATIENT_PROMPTS.put(&self.store, &mut batch, identifier, &ids);
            }
        }
        self.put(&mut batch, prompt)?;
        if steps.is_empty() {
            return self.store.submit(batch).inspect(|_| self.announce(prompt));
        }
        let drafts = steps.iter().map(|step| self.draft(&mut batch, prompt, step, corrections));
        self.commands.enqueue(drafts.collect::<Result<_>>()?, batch).inspect(|_| self.announce(prompt))
    }

    /// Wakes the consoles that show a prompt, once its change is submitted.
    pub(super) fn announce(&self, prompt: &Prompt) {
        self.store.wakeups.announce(Audience::User(&prompt.site, &prompt.user), Topic::OF_ORDERS);
        if !prompt.alerts.is_empty() {
            self.store.wakeups.announce(Audience::Site(&prompt.site), &[Topic::Alerts]);
        }
    }

    fn draft(&self, batch: &mut Batch, prompt: &Prompt, (step, decision): &Step, corrections: usize) -> Result<Draft> {
        let (version, kind, mut rng) = (v2::VERSION, v2::RECOGNITION_STEP, self.runtime.rng());
        let id = ledger_ids(prompt.id).nth(corrections).filter(|_| decision.is_some()).unwrap_or(prompt.id);
        let public = StepPublic { version, prompt: id, site: prompt.site.clone(), step: *step }.to_bytes();
        let for_readers = prompt.decision.as_ref().filter(|_| decision.is_some()).map(|it| {
            let details =
                DecisionDetails { version, at: it.at, item: prompt.item.code.clone(), reason: it.reason.clone() };
            StudyKey::new(&it.study.salt).seal(kind, &public, &details, &mut rng)
        });
        let (month, modality) = (prompt.month, prompt.item.modality.clone());
        // Without statistics, no release of a regulator counts a correction as a second decision.
        let decision = decision.clone().filter(|_| corrections == 0);
        let statistics = StepStatistics { version, month, modality, decision };
        let sealed = two_part_body(&self.ledger, &prompt.site, (kind, &public), for_readers, &statistics, &mut rng)?;
        Mark::step(&prompt.site, *step, &statistics).put(&self.store, batch, &public, &sealed);
        Ok(CommandContext::None.draft(Lane::Bulk, kind, public, Some(sealed)))
    }

    pub fn decision_of(&self, prompt: &Prompt) -> Result<Option<RecordedDecision>> {
        self.recorded(prompt, self.stored_outcome(&prompt.id)?.corrections.len())
    }

    /// The decisions that a correction has replaced, oldest first.
    pub fn corrected(&self, prompt: &Prompt) -> Result<Vec<RecordedDecision>> {
        let mut all = self.all_decisions(&prompt.id)?;
        all.pop();
        let versions = all.into_iter().map(|it| Prompt { decision: Some(it), ..prompt.clone() });
        versions.enumerate().filter_map(|(corrections, it)| self.recorded(&it, corrections).transpose()).collect()
    }

    fn recorded(&self, prompt: &Prompt, corrections: usize) -> Result<Option<RecordedDecision>> {
        let Some(decision) = &prompt.decision else { return Ok(None) };
        let written = ledger_ids(prompt.id).nth(corrections).unwrap_or(prompt.id);
        let (id, site, step) = (prompt.id, prompt.site.clone(), PromptStep::Decided([0; 16]));
        let entry =
            recognition::step(self.ledger.state(), &StepPublic { version: v2::VERSION, prompt: written, site, step })?;
        Ok(Some(RecordedDecision {
            id,
            site: prompt.site.clone(),
            at: decision.at,
            item: prompt.item.code.clone(),
            reason: decision.reason.clone(),
            holder: decision.study.site.clone(),
            study: decision.study.uid.clone(),
            is_certified: entry.is_some_and(|index| self.ledger.is_certified(index)),
            prompt: Some(Box::new(prompt.clone())),
        }))
    }
}

/// Whether this revision or a later one was withdrawn, and the study has not returned to this patient as it does after
/// a corrected name. Its decisions may then be another patient's.
fn has_left(study: &StudyDetails, all: &[FoundStudy]) -> bool {
    let of_site = || all.iter().filter(|it| it.details.site == study.site);
    let mut withdrawn = of_site().filter(|it| it.withdrawn.is_some()).map(|it| &it.details);
    let current = of_site().filter(|it| it.ended.or(it.withdrawn).is_none());
    let mut shown = current.filter_map(|it| it.details.shown.as_ref().zip(study.shown.as_ref()));
    withdrawn.any(|it| it.record == study.record && it.revision >= study.revision)
        && !shown.any(|(now, then)| now.study_uid == then.study_uid)
}

impl Recognitions for PromptBook {
    fn restore<'a>(&'a self, studies: &'a [FoundStudy]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.published.restore(studies))
    }

    fn assessment(&self, study: &FoundStudy) -> Result<Option<Assessed>> {
        self.published.assessment(&study.place.tag, &study.details.salt)
    }

    fn omitted(&self, studies: &[FoundStudy]) -> Result<Vec<Gap>> {
        let mut gaps = Vec::new();
        for study in studies.iter().filter(|it| it.details.shown.is_some()) {
            if self.published.has_unread_decisions(&study.details.salt)? && !has_left(&study.details, studies) {
                gaps.push(Gap::of_decisions(study));
            }
        }
        Ok(gaps)
    }

    fn decisions(
        &self,
        caller: &Caller,
        patient: &[Identifier],
        studies: &[FoundStudy],
    ) -> Result<Vec<RecordedDecision>> {
        let own = self.of_patient(patient)?.into_iter().filter(|prompt| caller.may_see(prompt.site.as_str()));
        let mut all = own.filter_map(|prompt| self.decision_of(&prompt).transpose()).collect::<Result<Vec<_>>>()?;
        let mut known = BTreeSet::new();
        for own in &all {
            let written = ledger_ids(own.id).take(1 + self.stored_outcome(&own.id)?.corrections.len());
            known.extend(written.map(|id| (id, own.site.clone())));
        }
        for (details, shown) in studies.iter().filter_map(|it| Some((&it.details, it.details.shown.as_ref()?))) {
            for (index, StepPublic { prompt: id, site, .. }, DecisionDetails { at, item, reason, .. }) in
                self.published.decisions(&details.salt)?
            {
                if known.insert((id, site.clone()))
                    && !has_left(details, studies)
                    && !self.is_retracted(id, &site, &details.salt)?
                {
                    let (holder, study, is_certified) =
                        (details.site.clone(), shown.study_uid.clone(), self.ledger.is_certified(index));
                    all.push(RecordedDecision {
                        id,
                        site,
                        at,
                        item,
                        reason,
                        holder,
                        study,
                        is_certified,
                        prompt: None,
                    });
                }
            }
        }
        let is_corrected =
            |it: &RecordedDecision| ledger_ids(it.id).skip(1).any(|id| known.contains(&(id, it.site.clone())));
        all.retain(|it| it.prompt.is_some() || !is_corrected(it));
        all.sort_by_key(|decision| Reverse(decision.at));
        Ok(all)
    }
}
