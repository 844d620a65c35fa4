//! Decides whether a study may serve research or teaching.

use tessera_federation::{ledger_site, policy_time};
use tessera_policy::{
    Action, ConsentDecision, ConsentTerms, Decision, Purpose, Standing, UserAssertion, VisibilityClass,
};

use super::{CopyError, Usage};
use crate::Result;
use crate::catalogue::StudyRecord;
use crate::features::disclosure::{AccessRequest, Authoriser, Claim, ConsentCache, Grounds, Need, is_lasting};
use crate::features::sensitivity::Class;

impl Authoriser {
    /// The standing grants and denials of research on a study, for any site and whatever their evidence.
    pub(crate) async fn research_terms(&self, study: &StudyRecord, may_ask_core: bool) -> Result<Vec<ConsentTerms>> {
        let evidence =
            self.evidence(&self.held(study)?, Need::Survey { may_ask_core }, &mut ConsentCache::new()).await?;
        let now = policy_time(self.clock.lower_bound());
        let standing = evidence.consents.judged.iter().filter(|it| {
            it.revocation != Some(Standing::Certified)
                && !it.terms.is_expired(now)
                && it.terms.purposes().covers(Purpose::Research)
                && it.terms.studies().covers(&evidence.facts.study)
        });
        Ok(standing.map(|it| it.terms.clone()).collect())
    }

    /// `None` for a refusal. Knowledge that is too old to allow anything is an error.
    ///
    /// Research is decided by the rules. Teaching is no purpose of a consent, so every denial counts against it.
    pub(crate) async fn secondary_use(
        &self,
        study: &StudyRecord,
        user: &UserAssertion,
        usage: Usage,
    ) -> Result<Option<Grounds>> {
        let evidence = self.evidence(&self.held(study)?, Need::SoleDecision, &mut ConsentCache::new()).await?;
        let (now, purpose) = (policy_time(self.clock.lower_bound()), Purpose::Research);
        // Checked here too, so that no change of the rules can override an opt-out.
        let is_denied = evidence.consents.judged.iter().any(|it| {
            it.terms.decision() == ConsentDecision::Deny
                && it.revocation != Some(Standing::Certified)
                && !it.terms.is_expired(now)
                && it.terms.covers_requester(user.site(), purpose)
                && it.terms.studies().covers(&evidence.facts.study)
                && (usage == Usage::Teaching || it.terms.purposes().covers(purpose))
        });
        let is_excluded = usage == Usage::Teaching && self.classifier.classify(study)?.class != Class::default();
        if is_denied || is_excluded || evidence.review.is_some() {
            return Ok(None);
        }
        // A refusal would close the site's copies for good.
        if self.keys.store.has_outgrown_cloud(&self.ledger, &evidence.site)? {
            return Err(CopyError::Undecided.into());
        }
        let (requester, age_ms) = (ledger_site(user.site()), self.clock.freshness_ms());
        let is_fresh = age_ms.is_some_and(|it| it <= self.ledger.domain().freshness_limit_ms);
        let is_own = requester.as_str() == study.site;
        if usage == Usage::Teaching {
            let (holder, now) = (&evidence.site, self.clock.lower_bound());
            if !is_own && self.policy.in_force(holder)?.forbids([holder, &requester], &evidence.facts, now)? {
                return Ok(None);
            }
            let grounds = Grounds { basis: Vec::new(), versions: Vec::new() };
            return if is_fresh || is_own { Ok(Some(grounds)) } else { Err(CopyError::Undecided.into()) };
        }
        let (action, claim) = (Action::FetchDeidentified, Claim::Assignment);
        let verdict =
            self.evaluate(&AccessRequest { user: user.clone(), requester, purpose, action, claim }, &evidence)?;
        match verdict.decision {
            // The rules waive these two checks for the holder's own staff, which is meant for care.
            Decision::Allow { .. } if is_own && evidence.facts.visibility == VisibilityClass::Hidden => Ok(None),
            Decision::Allow { .. } if is_own && !is_fresh => Err(CopyError::Undecided.into()),
            Decision::Allow { basis } => Ok(Some(Grounds { basis, versions: verdict.versions })),
            Decision::Deny { reasons } if age_ms.is_some() && is_lasting(&reasons) => Ok(None),
            Decision::Deny { .. } => Err(CopyError::Undecided.into()),
        }
    }
}
