//! What must hold of prompts, decisions and assessments at the end of a run: each is counted exactly once by its
//! hospital, in the ledger and by the regulator.

use std::collections::BTreeMap;

use tessera_clinical::Outcome;
use tessera_consensus::SiteId;
use tessera_federation::RecognitionId;
use tessera_federation::history;
use tessera_federation::machine::recognition::newest_assessment;
use tessera_site::features::indicators::Indicators;
use tessera_site::features::recognition::{AlertKind, PriorStudy, Prompt};
use tessera_site::store::Prefix;
use tessera_site::{Result, catalogue};

use super::archive::is_blank;
use super::casebook::Verdict;
use super::orders::examination;
use super::recorded::{self, Recorded, Step, Tally};
use super::workload::{is_erased_after, studies_after};
use super::{Services, patient_of};
use crate::drill::township;
use crate::founding::has_old_number;
use crate::journal::Promise;
use crate::network::Host;

/// Studies with a technical result.
#[derive(Debug, Default, PartialEq, Eq)]
struct Assessed {
    all: u64,
    failed: u64,
}

impl Assessed {
    fn of(studies: impl Iterator<Item = u32>) -> Self {
        let add = |sum: Self, study| Self { all: sum.all + 1, failed: sum.failed + u64::from(is_blank(study)) };
        studies.fold(Self::default(), add)
    }

    fn shown(indicators: &Indicators, site: &SiteId) -> Self {
        let results = || indicators.quality.iter().filter(|(group, _)| group.site == *site).map(|(_, it)| it.results);
        Self { all: results().flatten().sum(), failed: results().map(|it| it[Outcome::Fail as usize]).sum() }
    }
}

fn steps_of(prompt: &Prompt) -> impl Iterator<Item = (RecognitionId, Step)> {
    let decided = prompt.decision.as_ref().map(|it| match it.reason.clone() {
        Some(reason) => Step::Repeated { reason },
        None => Step::Accepted { price_fen: prompt.item.price_fen },
    });
    let steps = [Some(Step::Prompted), prompt.is_viewed.then_some(Step::Viewed), decided];
    steps.into_iter().flatten().map(|step| (prompt.id, step))
}

fn accepted(prompt: &Prompt) -> Option<&PriorStudy> {
    prompt.decision.as_ref().filter(|it| it.reason.is_none()).map(|it| &it.study)
}

fn decisions_on(id: RecognitionId, recorded: &Recorded) -> Vec<Option<&String>> {
    recorded.steps.iter().filter(|(prompt, _)| *prompt == id).filter_map(|(_, step)| step.decision()).collect()
}

impl Services {
    fn prompts(&self) -> Result<Vec<Prompt>> {
        self.site.base.store.all(Prefix::Prompts, usize::MAX)
    }

    /// The studies of a hospital whose assessments the ledger must end with.
    fn published_studies(&self, host: Host) -> Result<impl Iterator<Item = u32>> {
        let has_protocol_2 = self.site.base.ledger.has_protocol_2()?;
        let steps = if has_protocol_2 { self.world.plan.commands } else { 0 };
        let kept = studies_after(steps).map(|(study, _)| study).filter(move |study| !is_erased_after(steps, *study));
        let scripted = self.script().studies(host).filter(move |study| !self.script().erases(host, *study));
        Ok(kept.chain(scripted.chain(self.pinned_studies(host)).filter(move |_| has_protocol_2)))
    }

    /// How many studies the site has yet to assess, or to publish the assessment of.
    pub(super) fn unassessed(&self) -> Result<usize> {
        let (base, registrations) = (&self.site.base, &self.site.registration.registrations);
        let mut count = catalogue::changed_after(base.catalogue.view(), "", usize::MAX)?.len();
        for study in self.published_studies(self.host)? {
            if let Some(registration) = registrations.get(self.study(study).study_uid().as_str())? {
                count += usize::from(newest_assessment(base.ledger.state(), &registration.tag)?.is_none());
            }
        }
        Ok(count)
    }

    /// The alert that the ledger calls for, read with the patient's true keys.
    fn alert_due(&self, study: &PriorStudy) -> Result<Option<AlertKind>> {
        let keys = self.witness.keys_of(patient_of(self.world.plan.size, examination(study)));
        let found = history::look_up(self.site.base.ledger.replica(), &keys)?;
        let current = found.current().into_iter().map(|it| &it.details).find(|it| it.record == study.record);
        Ok(match current {
            None => Some(AlertKind::Withdrawn),
            Some(current) => (current.revision != study.revision).then_some(AlertKind::Revised),
        })
    }

    /// How many accepted studies were revised, corrected or erased, and have no alert yet.
    pub(super) fn unalerted(&self) -> Result<usize> {
        let mut count = 0;
        for prompt in self.prompts()? {
            let due = accepted(&prompt).map(|study| self.alert_due(study)).transpose()?.flatten();
            count += usize::from(due.is_some_and(|kind| prompt.alerts.iter().all(|alert| alert.kind != kind)));
        }
        Ok(count)
    }

    pub(super) fn check_orders(&self) -> Result<()> {
        // All ledgers are equal by now, so the first site reads its own for all.
        let all = match self.witness.recorded.get() {
            Some(all) => all,
            None => {
                let (replica, key) = (self.site.base.ledger.replica(), &self.witness.regulator_key);
                let all = recorded::read(replica, &self.world.founding, key, &self.township_tags()?)?;
                all.iter().for_each(|(host, recorded)| self.check_attempted(*host, recorded));
                self.witness.recorded.get_or_init(|| all)
            }
        };
        let prompts = self.prompts()?;
        self.check_acknowledged(&prompts, &all[&self.host]);
        self.check_own_counts(&prompts, &all[&self.host])?;
        self.check_alerts(&prompts)?;
        self.regulator.iter().try_for_each(|regulator| self.check_regulator(&regulator.indicators(), all))
    }

    /// The ledger has at most one decision on a prompt, and only one that a doctor attempted.
    fn check_attempted(&self, host: Host, recorded: &Recorded) {
        let breach = |what| self.world.journal.breach(Promise::OneHistory, format!("{host}: {what}"));
        let attempted = self.witness.casebook().orders(host).attempted.clone();
        for (id, reason) in recorded.steps.iter().filter_map(|(id, step)| Some((*id, step.decision()?))) {
            if !attempted.iter().any(|(prompt, verdict)| *prompt == id && verdict.reason.as_ref() == reason) {
                breach(format!("the ledger has a decision on prompt {id} that nobody made"));
            }
            if decisions_on(id, recorded).len() > 1 {
                breach(format!("the ledger has several decisions on prompt {id}"));
            }
        }
        if let Some(pair) = recorded.steps.windows(2).find(|pair| pair[0] == pair[1]) {
            breach(format!("the ledger has {:?} twice", pair[0]));
        }
        if let Some(index) = recorded.unreadable.first() {
            breach(format!("the regulator cannot read the step in entry {}", index.0));
        }
    }

    fn check_acknowledged(&self, prompts: &[Prompt], recorded: &Recorded) {
        let orders = self.with_orders(|orders| orders.clone());
        let stored: BTreeMap<_, _> =
            prompts.iter().map(|it| (it.id, it.decision.as_ref().map(Verdict::from))).collect();
        for id in orders.prompts.iter().filter(|id| !stored.contains_key(id)) {
            self.breach(Promise::NothingLost, format!("lost prompt {id} after showing it"));
        }
        for (id, verdict) in &orders.acknowledged {
            // After a restore, the ledger may already have another decision on the prompt, which stands.
            let is_recorded =
                decisions_on(*id, recorded).iter().any(|it| *it == verdict.reason.as_ref() || self.is_restored());
            if !is_recorded || stored.get(id).and_then(Option::as_ref) != Some(verdict) {
                self.breach(Promise::NothingLost, format!("lost {verdict:?} on prompt {id} after acknowledging it"));
            }
        }
    }

    /// A hospital counts an examination that it has performed as a repeat, whatever was decided.
    fn counted_steps(&self, prompts: &[Prompt]) -> Result<Vec<(RecognitionId, Step)>> {
        let mut steps = Vec::new();
        for prompt in prompts {
            let lacks_reason = prompt.decision.as_ref().is_none_or(|it| it.reason.is_none());
            let is_repeat = lacks_reason && self.site.recognition.book.performed_on(&prompt.id)?.is_some();
            let reason = if prompt.decision.is_some() { "after-acceptance" } else { "none" };
            steps.extend(steps_of(prompt).filter(|(_, step)| !is_repeat || step.decision().is_none()));
            let is_counted = is_repeat && self.site.recognition.book.has_counted_study(&prompt.id)?;
            steps.extend(is_counted.then(|| (prompt.id, Step::Repeated { reason: reason.into() })));
        }
        Ok(steps)
    }

    fn check_own_counts(&self, prompts: &[Prompt], recorded: &Recorded) -> Result<()> {
        let (caller, mut steps) = (self.caller(), Vec::from_iter(prompts.iter().flat_map(steps_of)));
        let indicators = self.site.quality.counts.indicators(&caller)?;
        steps.sort();
        let (shown, stored) = (Tally::shown(&indicators, &caller.site), Tally::of_steps(&self.counted_steps(prompts)?));
        if shown != stored {
            self.breach(Promise::OneHistory, format!("counts {shown:?}, and its prompts make {stored:?}"));
        }
        // The ledger keeps the steps that a restore has lost.
        let is_recorded = |(id, step): &(RecognitionId, Step)| match step.decision() {
            Some(_) => !decisions_on(*id, recorded).is_empty(),
            None => recorded.steps.contains(&(*id, step.clone())),
        };
        if !steps.iter().all(is_recorded) || (!self.is_restored() && steps != recorded.steps) {
            self.breach(Promise::NothingLost, format!("has the steps {steps:?}, and the ledger {:?}", recorded.steps));
        }
        let received =
            self.own_studies(self.steps_done()?).map(|(study, _)| study).chain(self.pinned_studies(self.host));
        let moved = self.township_studies().into_iter().filter(|_| caller.site == township());
        let received = Assessed::of(received.chain(moved));
        let shown = Assessed::shown(&indicators, &caller.site);
        if shown != received {
            self.breach(Promise::OneHistory, format!("counts {shown:?}, and has received {received:?}"));
        }
        Ok(())
    }

    /// A missing alert keeps the run from ending; see [`Self::unalerted`].
    fn check_alerts(&self, prompts: &[Prompt]) -> Result<()> {
        // The workload removes crosswalk rows only of patients with an old number.
        let is_linked = |study: &PriorStudy| has_old_number(patient_of(self.world.plan.size, examination(study)));
        let is_unlinked = |prompt: &Prompt| {
            accepted(prompt).is_some_and(is_linked) && prompt.alerts.iter().all(|it| it.kind == AlertKind::Unlinked)
        };
        for prompt in prompts.iter().filter(|prompt| !prompt.alerts.is_empty()) {
            match accepted(prompt).map(|study| self.alert_due(study)).transpose()?.flatten() {
                Some(AlertKind::Withdrawn) => self.note("accepted study withdrawn"),
                Some(_) => self.note("accepted study revised"),
                None if is_unlinked(prompt) => self.note("accepted study unlinked"),
                None => self.breach(Promise::OneHistory, format!("has false alerts {:?}", prompt.alerts)),
            }
        }
        Ok(())
    }

    fn check_regulator(&self, indicators: &Indicators, all: &BTreeMap<Host, Recorded>) -> Result<()> {
        for (host, recorded) in all.iter().filter(|(host, _)| self.world.founding.identity(**host).site != township()) {
            let (truth, published) = (&self.world.truth, Assessed::of(self.published_studies(*host)?));
            let site = &self.world.founding.identity(*host).site;
            let breach = |what| self.breach(Promise::OneHistory, format!("for {host}, its regulator counts {what}"));
            let (shown, steps) = (Tally::shown(indicators, site), Tally::of_steps(&recorded.steps));
            if shown != steps {
                breach(format!("{shown:?}, and the ledger has {steps:?}"));
            }
            let shown = Assessed::shown(indicators, site);
            if shown.all != recorded.assessed {
                breach(format!("{shown:?}, and the ledger has {} assessed studies", recorded.assessed));
            }
            if shown != published && !truth.is_expelled(*host) {
                breach(format!("{shown:?}, and the workload makes {published:?}"));
            }
        }
        let (shown, made) = (Assessed::shown(indicators, &township()), self.township_studies());
        if shown != Assessed::of(made.iter().copied()) {
            self.breach(Promise::OneHistory, format!("its regulator counts {shown:?} of the township's {made:?}"));
        }
        Ok(())
    }
}
