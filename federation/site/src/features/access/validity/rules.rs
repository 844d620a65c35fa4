//! Applies the holder's rules in force to whoever looks at a working copy.
//!
//! Only the holder knows the study's marks and which evidence it accepted. So the rules are evaluated for each
//! possibility, and the viewer must be allowed in all those that allow the user whom the holder decided for. Anybody
//! else needs a decision of their own.

use std::collections::BTreeSet;

use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_federation::deciding::{Agreed, Present, Wanted, question};
use tessera_federation::{ledger_site, policy_site};
use tessera_policy::{
    ConsentDecision, ConsentId, ConsentTerms, Duty, EvidenceClass, Grantee, Ground, GroundStanding, KnownConsent,
    PurposeScope, ReleaseState, Request, SensitiveMark, Standing, StudyFacts, StudyScope, Title, UserAssertion,
    VisibilityClass,
};

use super::{Validity, Viewer};
use crate::caller::CARE_ROLES;
use crate::features::policy::InForce;
use crate::features::provenance::Permission;
use crate::{Caller, Result};

const EVIDENCE: [EvidenceClass; 3] =
    [EvidenceClass::PatientConfirmation, EvidenceClass::SignedForm, EvidenceClass::StaffAttestation];

/// The evidence of a consent if there is one, and the study's mark if it has one.
type Possibility = (Option<EvidenceClass>, Option<SensitiveMark>);

fn with_none<T: Copy>(all: &[T]) -> impl Iterator<Item = Option<T>> {
    std::iter::once(None).chain(all.iter().copied().map(Some))
}

impl Permission {
    fn request(&self, user: &UserAssertion, (evidence, mark): Possibility, now: UnixMillis) -> Result<Request> {
        let (holder, purpose) = (policy_site(&self.holder), self.purpose);
        let (studies, purposes) =
            (StudyScope::Studies([self.study.clone()].into()), PurposeScope::Only([purpose].into()));
        let consent = KnownConsent {
            id: ConsentId::from_bytes([0; 16]),
            author: holder.clone(),
            evidence,
            terms: ConsentTerms::new(
                ConsentDecision::Grant,
                Grantee::Site(user.site().clone()),
                studies,
                purposes,
                None,
            )?,
            standing: Standing::Certified,
            revocation: None,
        };
        let study = StudyFacts {
            study: self.study.clone(),
            holder,
            modalities: self.modalities.clone(),
            visibility: VisibilityClass::Open,
            state: ReleaseState::Released,
            marks: BTreeSet::from_iter(mark),
            rejected: None,
        };
        let wanted = Wanted {
            user: user.clone(),
            requester: ledger_site(user.site()),
            purpose,
            agreed: Agreed::default(),
            study,
        };
        // A copy stays open in a partition, so freshness is not in question.
        let present = Present { now, age_ms: Some(0), limit_ms: 1 };
        let (mut request, _) = question(wanted, Vec::from_iter(evidence.map(|_| consent)), present);
        request.circumstances.ground = self.duty.map(|duty| Ground { duty, standing: GroundStanding::Accepted });
        request.circumstances.contract_purposes.extend(self.duty.filter(|it| *it != Duty::Encounter).map(|_| purpose));
        Ok(request)
    }

    fn extends_to(&self, viewer: &UserAssertion, policy: &InForce, now: UnixMillis) -> Result<bool> {
        let is_unchanged = self.versions == policy.versions;
        if is_unchanged && self.user.as_ref() == Some(viewer) {
            return Ok(true);
        }
        // The built-in rules treat all marks alike.
        let marks = if policy.has_default_rules() { &SensitiveMark::ALL[..1] } else { SensitiveMark::ALL };
        let mut is_possible = false;
        for possibility in with_none(&EVIDENCE).flat_map(|it| with_none(marks).map(move |mark| (it, mark))) {
            let allows = |user| Result::<bool>::Ok(policy.ledger_rules_allow(&self.request(user, possibility, now)?));
            if allows(viewer)? {
                is_possible = true;
            } else if self.user.as_ref().map_or(Ok(false), allows)? {
                return Ok(false);
            }
        }
        Ok(is_possible)
    }
}

impl Validity {
    pub(super) fn rules_allow(&self, viewer: Viewer<'_>, permission: &Permission) -> Result<bool> {
        let users = match viewer {
            Viewer::User(caller) if caller.is_confined => vec![caller.assertion()?],
            Viewer::Device(device) => {
                let staff =
                    |title| CARE_ROLES.map(|role| Caller { user: "device".into(), role, title, ..device.clone() });
                with_none(Title::ALL).flat_map(staff).map(|it| it.assertion()).collect::<Result<_>>()?
            }
            // Without a sign-in nothing is known of the viewer.
            Viewer::User(_) | Viewer::Node => Vec::from_iter(permission.user.clone()),
        };
        self.cached(encode(&(u8::MAX, &users, permission)), 0, || {
            let (policy, now) =
                (self.policy.in_force(&permission.holder)?, self.ledger.certified_at().unwrap_or_default());
            // The built-in rules treat all titles alike.
            let mut distinct =
                users.iter().take(if policy.has_default_rules() { CARE_ROLES.len() } else { users.len() });
            distinct.try_fold(true, |all, user| Ok(all && permission.extends_to(user, &policy, now)?))
        })
    }
}
