//! Notes a look at another hospital's patient, and refuses one that stricter privacy does not allow.

use tessera_federation::wire::v1::EvidenceProof;
use tessera_federation::{policy_site, policy_time};
use tessera_policy::{ConsentDecision, Grantee, Identifier};

use super::{Person, Persons};
use crate::features::audit::Occasion;
use crate::features::policy::{CodedGrant, Objection};
use crate::{Caller, Result};

/// The newest grants whose issuers are asked. Each may cost a timeout.
const GRANTS_ASKED_MAX: usize = 3;

impl Persons {
    pub(super) async fn admit_look(&self, caller: &Caller, typed: &Identifier, person: &Person) -> Result<()> {
        match self.gate.note_look(caller, typed, &person.identifiers).await? {
            Some(objection) => self.require_code(caller, typed, person, objection).await,
            None => Ok(()),
        }
    }

    /// The same for a question to a holder, which needs the index only to find the patient's code.
    pub(crate) async fn admit_direct_look(
        &self,
        caller: &Caller,
        typed: &Identifier,
        known_as: &[Identifier],
    ) -> Result<()> {
        let Some(objection) = self.gate.note_look(caller, typed, known_as).await? else { return Ok(()) };
        let person = Box::pin(self.look_up(caller, typed, Occasion::Consents)).await?;
        self.require_code(caller, typed, &person, objection).await
    }

    /// A confirmed code shows that the patient has come, so it is a reason for the whole site.
    async fn require_code(
        &self,
        caller: &Caller,
        typed: &Identifier,
        person: &Person,
        objection: Objection,
    ) -> Result<()> {
        for grant in self.coded_grants(caller, person) {
            if self.gate.judge()?.is_confirmed(caller.site.clone(), grant).await {
                self.gate.looks.note_attendance(&caller.site, typed);
                return Ok(());
            }
        }
        self.gate.refuse(caller, typed, objection.into_error()).await
    }

    /// Those to the caller's site, newest first.
    fn coded_grants(&self, caller: &Caller, person: &Person) -> Vec<CodedGrant> {
        let grantee = Grantee::Site(policy_site(&caller.site));
        let now = policy_time(self.gate.clock.now());
        let mut found = Vec::from_iter(person.found.consents.iter().filter(|found| found.revoked.is_none()));
        found.sort_by_key(|found| found.place.index);
        let grants = found.into_iter().rev().filter_map(|found| {
            let details = &found.details;
            let EvidenceProof::Code { site: issuer, .. } = &details.proof else { return None };
            let terms = &details.terms;
            if terms.decision() != ConsentDecision::Grant || *terms.grantee() != grantee || terms.is_expired(now) {
                return None;
            }
            let patient = person.consents_under.get(&details.consent)?.clone();
            Some(CodedGrant { issuer: issuer.clone(), patient, details: details.clone() })
        });
        grants.take(GRANTS_ASKED_MAX).collect()
    }
}
