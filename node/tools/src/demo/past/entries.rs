//! The ledger entries behind a generated hospital's counts. They have statistics, but no patients or images.

use std::iter::repeat_n;

use anyhow::Context;
use tessera_clinical::Outcome;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{Hash, Lane, UnixMillis};
use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{Binding, Chain, IdentifierKey, Part, StudyKey, seal_to};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{
    self, BreakGlassPublic, HpkeSealed, OprfSuite, StudyPublic, StudySealed, StudyStatistics,
};
use tessera_federation::wire::v2::{
    self, AssessmentPublic, AssessmentStatistics, BreakGlassReviewPublic, CaseStep, CaseStepPublic, DecisionStatistics,
    PromptStep, StepPublic, StepStatistics, TwoPartBody,
};
use tessera_federation::{BreakGlassId, ConsultationId, RecognitionId};
use tessera_policy::Modality;
use tessera_site::clock::year_of;
use tessera_site::features::consultation::generated_findings_tally;
use zeroize::Zeroizing;

use super::counts::{Counts, PRICE_FEN};
use super::writer::{Author, Writer};
use super::{HOUR_MS, Month};

const MODALITY: &str = "CT";
const REPEAT_REASON: &str = "08";
const HOSTED_READING: u8 = 2;
const FEE_FEN: u64 = 5_000;
const REPORT_DUE_MS: u64 = 2 * HOUR_MS;

impl Writer {
    pub(super) fn studies(&mut self, author: &Author, month: Month, counts: &Counts) -> anyhow::Result<()> {
        let site = author.site();
        // No identifier gives this key, so no lookup finds the records or opens their part for the patient.
        let key =
            IdentifierKey::new(OprfSuite::Ristretto255Sha512, year_of(month.time), Zeroizing::new(rand::random()));
        let study = StudyStatistics {
            version: v1::VERSION,
            site: site.clone(),
            month: month.number,
            modalities: vec![Modality::parse(MODALITY)?],
            objects: 60,
            bytes: 30 << 20,
            grade: None,
            device: None,
            marks: Vec::new(),
        };
        for number in 0..counts.studies {
            let tag = key.tag(Chain::Site { site: &site, kind: v1::STUDY }, number);
            let public = StudyPublic { version: v1::VERSION, tag, presence: None, supersedes: None };
            let sealed = StudySealed {
                version: v1::VERSION,
                for_patient: key.seal_format(Binding::tag(v1::STUDY, Part::Details, &tag), &study, &mut rand::rng()),
                for_regulators: self.seal(&Binding::tag(v1::STUDY, Part::Statistics, &tag).bytes(), &study)?,
            };
            self.write(author, Lane::Bulk, v1::STUDY, public.to_bytes(), Some(sealed.to_bytes()))?;
            let result = if number < counts.failed { Outcome::Fail } else { Outcome::Pass };
            let assessment = AssessmentStatistics {
                version: v2::VERSION,
                site: site.clone(),
                month: month.number,
                modality: MODALITY.into(),
                device: "模拟设备".into(),
                result: Some(result as u8),
                grade: None,
            };
            let public = AssessmentPublic { version: v2::VERSION, of: tag, number: 1 };
            self.with_statistics(author, v2::ASSESSMENT, public.to_bytes(), &assessment)?;
        }
        Ok(())
    }

    pub(super) fn prompts(&mut self, author: &Author, month: Month, counts: &Counts) -> anyhow::Result<()> {
        let decisions = [
            (Some(DecisionStatistics::Accepted { price_fen: PRICE_FEN }), counts.accepted),
            (Some(DecisionStatistics::Repeated { reason: REPEAT_REASON.into(), is_exempt: false }), counts.with_reason),
            (None, counts.ignored),
        ];
        for decision in decisions.into_iter().flat_map(|(decision, count)| repeat_n(decision, count as usize)) {
            let (version, prompt) = (v2::VERSION, RecognitionId::from_bytes(rand::random()));
            let mut steps = vec![(PromptStep::Prompted, None)];
            if decision.is_some() {
                steps.extend([(PromptStep::Viewed, None), (PromptStep::Decided(rand::random()), decision)]);
            }
            for (step, decision) in steps {
                let public = StepPublic { version, prompt, site: author.site(), step };
                let statistics = StepStatistics { version, month: month.number, modality: MODALITY.into(), decision };
                self.with_statistics(author, v2::RECOGNITION_STEP, public.to_bytes(), &statistics)?;
            }
        }
        Ok(())
    }

    pub(super) fn reports(
        &mut self,
        [requester, reader]: [&Author; 2],
        month: Month,
        counts: &Counts,
    ) -> anyhow::Result<()> {
        for number in 0..counts.reports {
            let (case, is_in_time) = (ConsultationId::from_bytes(rand::random()), number >= counts.late_reports);
            let taken_ms = if is_in_time { REPORT_DUE_MS / 3 } else { 2 * REPORT_DUE_MS };
            let (requested, seconds) = (UnixMillis(month.time.0 - taken_ms), u32::try_from(taken_ms / 1_000)?);
            let steps = [
                (requested, None, CaseStep::Requested { due: requested.plus_ms(REPORT_DUE_MS) }),
                (month.time, Some(reader.site()), CaseStep::Reported { fee_fen: FEE_FEN, seconds, is_in_time }),
            ];
            for (entry, (at, provider, step)) in (1..).zip(steps) {
                let public = CaseStepPublic {
                    version: v2::VERSION,
                    case,
                    entry,
                    requester: requester.site(),
                    provider,
                    service: HOSTED_READING,
                    month: month.number,
                    at,
                    step,
                    document: Hash::blake3(&[case.as_bytes()]),
                };
                self.write(requester, Lane::Bulk, v2::CONSULTATION_STEP, public.to_bytes(), None)?;
            }
        }
        Ok(())
    }

    /// The Indicators page reads these from a tally of their own.
    pub(super) fn critical_findings(
        &mut self,
        [requester, reader]: [&Author; 2],
        month: Month,
        counts: &Counts,
    ) -> anyhow::Result<()> {
        if counts.critical == 0 {
            return Ok(());
        }
        let (group, findings) =
            ((month.number, requester.site(), reader.site()), (counts.critical, counts.late_critical));
        let tally = generated_findings_tally((&requester.node, &self.regulator), group, findings, &mut rand::rng());
        let tally = tally.context("the regulator's key is invalid")?;
        self.write(requester, tally.lane, tally.kind, tally.public, tally.sealed)
    }

    pub(super) fn emergencies(
        &mut self,
        [requester, holder]: [&Author; 2],
        month: Month,
        counts: &Counts,
    ) -> anyhow::Result<()> {
        for _ in 0..counts.emergencies {
            let (break_glass, site, at) = (BreakGlassId::from_bytes(rand::random()), requester.site(), month.time);
            let notice = BreakGlassPublic { version: v1::VERSION, break_glass, site, holder: holder.site(), at };
            self.write(requester, Lane::Urgent, v1::BREAK_GLASS, notice.to_bytes(), None)?;
            for reviewer in [holder].into_iter().chain((!counts.skips_reviews).then_some(requester)) {
                let review = BreakGlassReviewPublic {
                    version: v2::VERSION,
                    break_glass,
                    requester: requester.site(),
                    holder: holder.site(),
                    opened: at,
                    is_by_holder: reviewer.node == holder.node,
                    is_justified: true,
                };
                self.write(reviewer, Lane::Bulk, v2::BREAK_GLASS_REVIEW, review.to_bytes(), None)?;
            }
        }
        Ok(())
    }

    fn with_statistics(
        &mut self,
        author: &Author,
        kind: Kind,
        public: Vec<u8>,
        statistics: &impl Format,
    ) -> anyhow::Result<()> {
        let for_regulators = self.seal(&StudyKey::binding(kind, &public), statistics)?;
        let sealed = TwoPartBody { version: v2::VERSION, for_readers: None, for_regulators };
        self.write(author, Lane::Bulk, kind, public, Some(sealed.to_bytes()))
    }

    fn seal(&self, binding: &[u8], statistics: &impl Format) -> anyhow::Result<Vec<HpkeSealed>> {
        Ok(vec![seal_to(&self.regulator, Envelope::Statistics, binding, &statistics.to_bytes(), &mut rand::rng())?])
    }
}
