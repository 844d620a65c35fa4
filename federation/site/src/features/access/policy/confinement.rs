//! Tells whether a holder's rules keep a study from a hospital, whatever its patient allows.

use std::collections::BTreeSet;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::deciding::{Agreed, Present, Wanted, question};
use tessera_federation::policy_site;
use tessera_policy::{
    ConsentDecision, ConsentId, ConsentTerms, Duty, EvidenceClass, Grantee, Ground, GroundStanding, KnownConsent,
    Modality, Purpose, PurposeScope, ReleaseState, Request, Role, Standing, StudyFacts, StudyScope, Title, Uid,
    VisibilityClass,
};

use super::{InForce, Policy};
use crate::ledger::Directory;
use crate::{Caller, Result};

const PURPOSES: [Purpose; 2] = [Purpose::Treatment, Purpose::Recognition];

impl Policy {
    /// Whether the holder's published rules keep a study from the requester. Only the holder's answer is binding.
    pub fn is_confined(&self, [holder, requester]: [&SiteId; 2], study: &Uid, modalities: &[Modality]) -> Result<bool> {
        let (policy, directory) = (self.in_force(holder)?, self.documents.ledger.directory()?);
        policy.confines(&directory, [holder, requester], study, BTreeSet::from_iter(modalities.to_owned()))
    }
}

impl InForce {
    /// Whether the holder's published rules, which these must be, keep a study from the whole requesting hospital.
    /// Always false for rules without groups.
    pub(crate) fn confines(
        &self,
        directory: &Directory,
        [holder, requester]: [&SiteId; 2],
        study: &Uid,
        modalities: BTreeSet<Modality>,
    ) -> Result<bool> {
        if !self.has_group_rules() || holder == requester {
            return Ok(false);
        }
        refuses_everyone([holder, requester], study, modalities, UnixMillis::default(), |it| {
            self.allows_under(directory, it)
        })
    }

    /// At the holder: whether any of its rules, including the local ones, keep a study from the whole requesting hospital.
    pub(crate) fn forbids(&self, sites: [&SiteId; 2], study: &StudyFacts, now: UnixMillis) -> Result<bool> {
        refuses_everyone(sites, &study.study, study.modalities.clone(), now, |it| self.decide(it).is_allowed())
    }
}

/// Whether even a chief physician with an encounter and the patient's consent is refused.
fn refuses_everyone(
    [holder, requester]: [&SiteId; 2],
    study: &Uid,
    modalities: BTreeSet<Modality>,
    now: UnixMillis,
    allows: impl Fn(&Request) -> bool,
) -> Result<bool> {
    let doctor = Caller::operator(requester.clone(), "doctor", Role::Physician);
    let user = Caller { title: Some(Title::Chief), ..doctor }.assertion()?;
    let (grantee, studies) = (Grantee::Site(policy_site(requester)), StudyScope::Studies([study.clone()].into()));
    let terms = ConsentTerms::new(ConsentDecision::Grant, grantee, studies, PurposeScope::Only(PURPOSES.into()), None)?;
    let consents = [EvidenceClass::PatientConfirmation, EvidenceClass::SignedForm].map(|evidence| KnownConsent {
        id: ConsentId::from_bytes([0; 16]),
        author: policy_site(holder),
        evidence: Some(evidence),
        terms: terms.clone(),
        standing: Standing::Certified,
        revocation: None,
    });
    let study = StudyFacts {
        study: study.clone(),
        holder: policy_site(holder),
        modalities,
        visibility: VisibilityClass::Open,
        state: ReleaseState::Released,
        marks: BTreeSet::new(),
        rejected: None,
    };
    let present = Present { now, age_ms: Some(0), limit_ms: 1 };
    Ok(!PURPOSES.into_iter().any(|purpose| {
        let (user, requester, study) = (user.clone(), requester.clone(), study.clone());
        let wanted = Wanted { user, requester, purpose, agreed: Agreed::default(), study };
        let (mut request, _) = question(wanted, consents.to_vec(), present);
        request.circumstances.ground = Some(Ground { duty: Duty::Encounter, standing: GroundStanding::Accepted });
        allows(&request)
    }))
}
