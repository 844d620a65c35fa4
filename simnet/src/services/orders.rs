//! A doctor who checks orders and accepts or repeats, and who submits a decision again after a crash, an error or a
//! lost answer.

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use tessera_federation::wire::v2::{DecisionStatistics, PromptStep};
use tessera_policy::Purpose;
use tessera_site::features::disclosure::FetchStudy;
use tessera_site::features::encounters::OpenEncounter;
use tessera_site::features::recognition::{CheckGap, Choice, Decision, PriorStudy, Prompt, RecognitionError};
use tessera_site::{Caller, Result, SiteError};
use tessera_storage::engine::Batch;

use super::Services;
use super::archive::DESCRIPTION;
use super::casebook::{Attempt, Orders, Verdict};
use super::witness::presented_id;
use super::workload::is_changed_later;
use crate::founding::has_old_number;
use crate::images::Examination;
use crate::journal::Promise;
use crate::mutation::Mutation;
use crate::runtime::NodeRuntime;

/// The longest pause between two errands is the workload's, and at least this.
const LONGEST_PAUSE_MS_MIN: u64 = 2_000;
const RETRY_PAUSE: Duration = Duration::from_millis(1_500);
/// The doctor's patients are those of the hospital's first studies.
const STUDIES_SEEN: u32 = 8;
const REASONS: [&str; 3] = ["01", "04", "99"];
const REASON_NO_IMAGES: &str = "98";
/// Given only to contradict a decision.
const REASON_CONTRARY: &str = "05";

pub(super) fn examination(study: &PriorStudy) -> Examination {
    Examination::of_uid(&study.uid).expect("a generated study")
}

impl From<&Decision> for Verdict {
    fn from(decision: &Decision) -> Self {
        Self { study: examination(&decision.study), reason: decision.reason.clone() }
    }
}

impl Attempt {
    fn choice(&self) -> Choice {
        let (study, reason) = (Some(self.verdict.study.study_uid().to_string()), self.verdict.reason.clone());
        Choice { is_acceptance: reason.is_none(), study, reason, note: String::new(), is_reported: self.is_reported }
    }
}

impl Services {
    /// Runs until the hospital's workload is done and the last decision is answered.
    pub(super) async fn run_doctor(&self, mut rng: ChaCha8Rng) {
        if self.with_orders(|orders| orders.pending.is_some()) {
            self.note("decision retried after a crash");
        }
        loop {
            let done = match self.with_orders(|orders| orders.pending.clone()) {
                Some(attempt) => {
                    NodeRuntime::sleep(self.paced(RETRY_PAUSE)).await;
                    self.submit_decision(attempt, &mut rng).await
                }
                None if self.pause_at_work(&mut rng).await => self.order(&mut rng).await,
                None => return,
            };
            done.unwrap_or_else(|error| self.judge(&error));
        }
    }

    /// Waits for the next errand. Returns `false` at once if the hospital's workload is done.
    pub(super) async fn pause_at_work(&self, rng: &mut ChaCha8Rng) -> bool {
        // A false time deletes orders and messages as expired, which their checks would count as lost.
        let is_at_work = self.is_at_work() && !self.witness.certifies_false_time();
        if is_at_work {
            let longest = self.world.plan.pause_ms_max.max(LONGEST_PAUSE_MS_MIN);
            NodeRuntime::sleep(Duration::from_millis(rng.random_range(longest / 8..longest))).await;
        }
        is_at_work
    }

    pub(super) fn with_orders<T>(&self, read_or_change: impl FnOnce(&mut Orders) -> T) -> T {
        read_or_change(self.witness.casebook().orders(self.host))
    }

    /// A radiologist, so that an encounter opens the images.
    pub(super) fn doctor(&self) -> Caller {
        Caller { user: "radiologist-3".into(), ..self.radiologist() }
    }

    async fn order(&self, rng: &mut ChaCha8Rng) -> Result<()> {
        if !self.site.base.ledger.has_protocol_2()? {
            return Ok(());
        }
        let (doctor, number) = (self.doctor(), self.patient(rng.random_range(0..STUDIES_SEEN)));
        let patient = presented_id(number).reveal_command_form();
        let Some(prompt) = self.check_order(&patient).await? else { return Ok(()) };
        if let Some(decision) = &prompt.decision {
            return self.contradict(&prompt, decision).await;
        }
        let (foreign, own): (Vec<_>, Vec<_>) = prompt.candidates.iter().partition(|it| it.site != doctor.site);
        let changing: Vec<_> = foreign.iter().copied().filter(|it| is_changed_later(examination(it).number)).collect();
        let Some(study) = [changing, foreign, own].iter().find_map(|some| some.choose(rng).copied()) else {
            return Ok(());
        };
        let attempt = |reason: Option<&str>, is_reported| {
            let verdict = Verdict { study: examination(study), reason: reason.map(str::to_owned) };
            Attempt { prompt: prompt.id, verdict, is_reported }
        };
        match rng.random_range(0..8) {
            // Ignored, until the next check.
            0 => Ok(()),
            1 => self.submit_decision(attempt(REASONS.choose(rng).copied(), false), rng).await,
            2..7 if study.site != doctor.site && !has_old_number(number) => {
                let request = OpenEncounter { patient: patient.clone(), is_notice_given: true, ..Default::default() };
                let encounter = self.site.access.encounters.open(&doctor, request).await?;
                let reason = match self.view(&prompt, study, patient).await.inspect_err(|error| self.judge(error)) {
                    Ok(()) => REASONS.choose(rng).copied().filter(|_| rng.random_ratio(1, 4)),
                    // An acceptance without images must be refused.
                    Err(_) => rng.random_bool(0.5).then_some(REASON_NO_IMAGES),
                };
                self.submit_decision(attempt(reason, false), rng).await?;
                self.site.access.encounters.close(&doctor, &encounter.id.to_string()).await.map(drop)
            }
            _ => self.submit_decision(attempt(None, true), rng).await,
        }
    }

    async fn check_order(&self, patient: &str) -> Result<Option<Prompt>> {
        let check = self.site.recognition.checks.check(&self.doctor(), patient, DESCRIPTION).await?;
        for gap in &check.gaps {
            if let CheckGap::Failed(error) | CheckGap::PromptNotStored(error) = gap {
                self.judge(error);
            }
        }
        let Some(prompt) = check.prompt else { return Ok(None) };
        self.note("order prompted");
        let acknowledged = self.with_orders(|orders| {
            orders.prompts.insert(prompt.id);
            orders.acknowledged.get(&prompt.id).cloned()
        });
        if acknowledged.is_some() && acknowledged != prompt.decision.as_ref().map(Verdict::from) {
            self.breach(Promise::NothingLost, format!("prompt {} lacks its acknowledged decision", prompt.id));
        }
        Ok(Some(prompt))
    }

    async fn view(&self, prompt: &Prompt, study: &PriorStudy, patient: String) -> Result<()> {
        let (site, doctor, uid) = (&self.site, self.doctor(), study.uid.to_string());
        let (guard, holder) = (site.base.catalogue.lock_study(&uid).await, Some(study.site.to_string()));
        let request = FetchStudy { patient, study: uid, purpose: Purpose::Treatment, holder };
        site.disclosure.retrieval.fetch(&doctor, &request, Arc::new(drop), &guard).await?;
        drop(guard);
        site.recognition.decisions.record_view(&doctor, &prompt.id.to_string(), &request.study).await.map(drop)
    }

    async fn contradict(&self, prompt: &Prompt, decision: &Decision) -> Result<()> {
        let verdict = Verdict { reason: Some(REASON_CONTRARY.into()), ..decision.into() };
        match self.decide(&Attempt { prompt: prompt.id, verdict, is_reported: false }).await {
            Err(SiteError::Recognition(RecognitionError::AlreadyDecided(_))) => self.note("second decision refused"),
            Err(error) => return Err(error),
            Ok(_) => self.breach(Promise::OneHistory, format!("took a second decision on prompt {}", prompt.id)),
        }
        Ok(())
    }

    async fn decide(&self, attempt: &Attempt) -> Result<Prompt> {
        self.site.recognition.decisions.decide(&self.doctor(), &attempt.prompt.to_string(), attempt.choice()).await
    }

    /// After an error, the decision stays pending.
    async fn submit_decision(&self, attempt: Attempt, rng: &mut ChaCha8Rng) -> Result<()> {
        let (id, verdict) = (attempt.prompt, attempt.verdict.clone());
        let is_acknowledged = self.with_orders(|orders| {
            orders.pending = Some(attempt.clone());
            orders.attempted.insert((id, verdict.clone()));
            orders.acknowledged.contains_key(&id)
        });
        if self.world.plan.mutation == Some(Mutation::AcknowledgesDecisionEarly) {
            self.acknowledge(&attempt, false);
            NodeRuntime::sleep(RETRY_PAUSE).await;
        }
        match self.decide(&attempt).await {
            Ok(_) if is_acknowledged => self.note_retry()?,
            Ok(prompt) => self.note_decision(&prompt),
            Err(SiteError::Recognition(refusal)) => {
                self.take_refusal(&attempt, is_acknowledged, &refusal);
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        self.acknowledge(&attempt, rng.random_bool(0.5));
        Ok(())
    }

    fn acknowledge(&self, attempt: &Attempt, is_answer_lost: bool) {
        self.with_orders(|orders| {
            orders.acknowledged.insert(attempt.prompt, attempt.verdict.clone());
            orders.pending = is_answer_lost.then(|| attempt.clone());
        });
    }

    fn take_refusal(&self, attempt: &Attempt, is_acknowledged: bool, refusal: &RecognitionError) {
        let is_restored = self.is_restored();
        let is_expected = match refusal {
            RecognitionError::NotViewed | RecognitionError::Outdated => true,
            RecognitionError::PromptNotFound | RecognitionError::StudyNotOffered => is_restored,
            _ => false,
        };
        if is_acknowledged || !is_expected {
            self.breach(Promise::NothingLost, format!("refuses {attempt:?}: {refusal}"));
        }
        self.note("decision refused");
        self.with_orders(|orders| {
            orders.pending = None;
            // Before a restore, the same decision may have reached the ledger.
            if !is_restored {
                orders.attempted.remove(&(attempt.prompt, attempt.verdict.clone()));
            }
        });
    }

    fn note_decision(&self, prompt: &Prompt) {
        self.note(match &prompt.decision {
            Some(Decision { reason: Some(_), .. }) => "examination repeated",
            Some(Decision { evidence: Some(_), .. }) => "study accepted after viewing",
            _ => "acceptance reported",
        });
        if self.is_cut_off() {
            self.note("decided while cut off");
        }
    }

    fn note_retry(&self) -> Result<()> {
        self.note("decision submitted again");
        if self.world.plan.mutation != Some(Mutation::CountsRetriedDecision) {
            return Ok(());
        }
        let (counts, mut batch) = (&self.site.quality.counts, Batch::new());
        let step = [(PromptStep::Decided([0; 16]), Some(DecisionStatistics::Accepted { price_fen: 0 }))];
        for group in counts.indicators(&self.caller())?.prompts.keys() {
            counts.add_steps(&mut batch, group, &step)?;
        }
        self.site.base.store.submit(batch).map(drop)
    }
}
