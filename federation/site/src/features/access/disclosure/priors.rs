//! Access to a case's prior at a third hospital, which knows nothing of the case.
//!
//! If the federation has approved it, the requester's claim of an assignment counts like its claim of an encounter.

use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;
use tessera_federation::retrieve::wire::v1::Basis;
use tessera_policy::{Decision, Purpose, Reason, ReasonCode, VisibilityClass};

use super::authoriser::Evidence;
use super::{AccessRequest, Authoriser, Claim, Verdict};
use crate::Result;
use crate::features::validity::CaseClaim;

const CHOSEN: &str = "prior:";
const AUTOMATIC: &str = "automatic-prior:";

/// The case for which an assigned reader fetches a prior.
#[derive(Clone, Copy)]
pub(crate) struct PriorOf<'a> {
    pub case: ConsultationId,
    pub owner: &'a SiteId,
    /// Nobody at the requesting site chose it.
    pub is_automatic: bool,
}

/// The basis of a reader who has a case's prior by their assignment.
pub(super) fn in_prior(case: ConsultationId) -> Basis {
    Basis { encounter: Some(format!("{CHOSEN}{case}")), ..Basis::default() }
}

impl PriorOf<'_> {
    /// It names the case only if the fetch may rest on the assignment. An older holder ignores it.
    pub(super) fn basis(&self, rests_on_assignment: bool) -> Basis {
        let kind = if self.is_automatic { AUTOMATIC } else { CHOSEN };
        let reference = if rests_on_assignment { format!("{kind}{}", self.case) } else { kind.to_owned() };
        Basis { encounter: Some(reference), ..Basis::default() }
    }
}

impl Authoriser {
    /// Like [`Self::evaluate`], for a retrieval whose basis may say that the study is a prior.
    pub(super) fn evaluate_retrieval(
        &self,
        basis: &Basis,
        request: &AccessRequest,
        evidence: &Evidence,
    ) -> Result<Verdict> {
        let (plain, reference) = (self.evaluate(request, evidence)?, basis.encounter.as_deref().unwrap_or_default());
        let Some(case) = reference.strip_prefix(AUTOMATIC).or(reference.strip_prefix(CHOSEN)) else { return Ok(plain) };
        // Only the holder knows a study's marks, so it is the holder that keeps them out of automatic fetches.
        let is_ordinary = evidence.facts.marks.is_empty() && evidence.facts.visibility == VisibilityClass::Open;
        if reference.starts_with(AUTOMATIC) && !is_ordinary {
            let decision = Decision::Deny { reasons: vec![Reason::of(ReasonCode::NoBasis)] };
            return Ok(Verdict { decision, review: None, ..plain });
        }
        let is_assigned = request.purpose == Purpose::Consultation
            && case.parse::<ConsultationId>().is_ok()
            && self.policy.in_force(&evidence.site)?.assignment_priors
            && self.encounter_ground(request, evidence, true)?.is_some();
        if plain.decision.is_allowed() || !is_assigned || !is_ordinary {
            return Ok(plain);
        }
        // It must pass both as a consultation and as an encounter, so that a rule or a denial against either counts.
        let claim = CaseClaim { has_signed_form: false, is_emergency: false, is_patient_confirmed: false };
        let reading = AccessRequest { claim: Claim::Consultation(claim), ..request.clone() };
        let as_reading = self.evaluate_with(&reading, evidence, true)?;
        if !as_reading.decision.is_allowed() {
            return Ok(as_reading);
        }
        let encounter = AccessRequest { purpose: Purpose::Treatment, claim: Claim::Encounter, ..reading };
        self.evaluate_with(&encounter, evidence, true)
    }
}
