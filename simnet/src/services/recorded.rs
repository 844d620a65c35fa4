//! The prompts' steps and the assessed studies in a run's final ledger, read from its entries rather than its indexes.

use std::collections::BTreeMap;

use tessera_consensus::kernel::Outcome;
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{CommandBody, Leaf};
use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{SealingKey, StudyKey, open_sealed};
use tessera_federation::machine::recognition::newest_assessment;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{STUDY, StudyPublic, Tag};
use tessera_federation::wire::v2::{
    DecisionStatistics, PromptStep, RECOGNITION_STEP, StepPublic, StepStatistics, TwoPartBody,
};
use tessera_federation::{RecognitionId, machine};
use tessera_site::Result;
use tessera_site::features::indicators::Indicators;

use crate::founding::Founding;
use crate::network::Host;

/// A prompt's step, as it is counted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Prompted,
    Viewed,
    Accepted { price_fen: u64 },
    Repeated { reason: String },
}

impl Step {
    /// For a decision, the reason for repeating if there is one.
    pub fn decision(&self) -> Option<Option<&String>> {
        match self {
            Self::Prompted | Self::Viewed => None,
            Self::Accepted { .. } => Some(None),
            Self::Repeated { reason } => Some(Some(reason)),
        }
    }
}

/// One site's recognition figures, by name. None is zero.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Tally(BTreeMap<String, u64>);

impl Tally {
    fn add(&mut self, figures: &[(&str, u64)]) {
        for (name, count) in figures.iter().filter(|(_, count)| *count > 0) {
            *self.0.entry((*name).to_owned()).or_default() += count;
        }
    }

    pub fn of_steps(steps: &[(RecognitionId, Step)]) -> Self {
        let mut tally = Self::default();
        for (_, step) in steps {
            match step {
                Step::Prompted => tally.add(&[("prompted", 1)]),
                Step::Viewed => tally.add(&[("viewed", 1)]),
                Step::Accepted { price_fen } => tally.add(&[("accepted", 1), ("fen", *price_fen)]),
                Step::Repeated { reason } => tally.add(&[("repeated", 1), (reason, 1)]),
            }
        }
        tally
    }

    pub fn shown(indicators: &Indicators, site: &SiteId) -> Self {
        let mut tally = Self::default();
        for (_, it) in indicators.prompts.iter().filter(|(group, _)| group.site == *site) {
            tally.add(&[("prompted", it.prompted), ("viewed", it.viewed), ("accepted", it.accepted)]);
            tally.add(&[("repeated", it.repeated), ("fen", it.cost_avoided_fen)]);
            it.reasons.iter().for_each(|(reason, count)| tally.add(&[(reason, *count)]));
        }
        tally
    }
}

/// What one hospital has in the ledger.
#[derive(Default)]
pub(super) struct Recorded {
    /// Sorted.
    pub steps: Vec<(RecognitionId, Step)>,
    /// Entries of steps whose statistics the regulator cannot open.
    pub unreadable: Vec<LedgerIndex>,
    /// Its current study records that have an assessment.
    pub assessed: u64,
}

/// A retraction opens, but is no step that counts.
fn open_step(body: &CommandBody, sealed: &[u8], regulator: &SealingKey) -> Option<(RecognitionId, Option<Step>)> {
    let (public, parts) = (StepPublic::from_bytes(&body.public).ok()?, TwoPartBody::from_bytes(sealed).ok()?);
    let binding = StudyKey::binding(body.kind, &body.public);
    let opened = open_sealed(regulator, Envelope::Statistics, &binding, parts.for_regulators.first()?).ok()?;
    let step = match (public.step, StepStatistics::from_bytes(&opened).ok()?.decision) {
        (PromptStep::Prompted, None) => Step::Prompted,
        (PromptStep::Viewed, None) => Step::Viewed,
        (PromptStep::Decided(_), Some(DecisionStatistics::Accepted { price_fen })) => Step::Accepted { price_fen },
        (PromptStep::Decided(_), Some(DecisionStatistics::Repeated { reason, .. })) => Step::Repeated { reason },
        (PromptStep::Decided(subject), None) if subject == *public.prompt.as_bytes() => {
            return Some((public.prompt, None));
        }
        _ => return None,
    };
    Some((public.prompt, Some(step)))
}

/// Reads the entries that took effect, for every hospital. The `excepted` studies are those of a second site.
pub(super) fn read(
    replica: &Replica,
    founding: &Founding,
    regulator: &SealingKey,
    excepted: &[Tag],
) -> Result<BTreeMap<Host, Recorded>> {
    let mut all: BTreeMap<_, _> = founding.size.hosts().map(|host| (host, Recorded::default())).collect();
    for index in (0..replica.size().0).map(LedgerIndex) {
        let entry = replica.entry(index)?.expect("the oracle has read every entry");
        let body = Leaf::from_bytes(&entry.leaf)?.command.body;
        let placed = replica.placed(&body.stream, body.sequence)?;
        let is_applied = placed.is_some_and(|it| it.index == index && it.outcome == Outcome::Applied);
        let author = founding.host_of(&body.stream.node).filter(|_| is_applied);
        let Some(recorded) = author.and_then(|host| all.get_mut(&host)) else { continue };
        if body.kind == RECOGNITION_STEP {
            match entry.sealed.and_then(|sealed| open_step(&body, &sealed, regulator)) {
                Some((id, step)) => recorded.steps.extend(step.map(|it| (id, it))),
                None => recorded.unreadable.push(index),
            }
        } else if body.kind == STUDY {
            let (state, tag) = (replica.view(), StudyPublic::from_bytes(&body.public)?.tag);
            let is_current = machine::tag(state, &tag)?.is_some_and(|it| it.ended.or(it.withdrawn).is_none());
            recorded.assessed +=
                u64::from(is_current && !excepted.contains(&tag) && newest_assessment(state, &tag)?.is_some());
        }
    }
    all.values_mut().for_each(|recorded| recorded.steps.sort());
    Ok(all)
}
