//! Explains who may see one of this site's studies, by putting each other site's request to the real decision.

use tessera_consensus::SiteId;
use tessera_federation::policy_site;
use tessera_federation::wire::v2::DocumentVersion;
use tessera_policy::{
    Action, BreakGlass, BreakGlassReason, Confirmation, Decision, Purpose, Role, Title, UserAssertion, UserId,
};

use super::authoriser::{ConsentCache, Need};
use super::{AccessRequest, Claim, Offers};
use crate::catalogue::StudyRecord;
use crate::features::audit::{self, Concerning};
use crate::features::emergencies::BreakGlassError;
use crate::{Caller, Result};

/// The user that each site is supposed to ask for.
#[derive(Clone, Copy, Debug)]
pub struct SupposedUser {
    pub role: Role,
    pub title: Option<Title>,
    pub purpose: Purpose,
}

#[derive(Debug)]
pub struct Explanation {
    pub has_identity_conflict: bool,
    pub versions: Vec<DocumentVersion>,
    pub sites: Vec<SiteAccess>,
}

#[derive(Debug)]
pub struct SiteAccess {
    pub site: SiteId,
    pub ordinary: Decision,
    pub with_encounter: Decision,
    pub with_break_glass: Decision,
}

impl Offers {
    /// The caller must be allowed to see `study`.
    pub async fn explain(&self, caller: &Caller, study: &StudyRecord, asking: SupposedUser) -> Result<Explanation> {
        let held = self.authoriser.held(study)?;
        let about = Concerning::Study(held.uid.clone());
        self.audit.record_access(caller, audit::Action::AccessExplained, about, String::new()).await?;
        let evidence = self.authoriser.evidence(&held, Need::Explanation, &mut ConsentCache::new()).await?;
        let (policy, unreviewed) = (self.authoriser.policy.in_force(&held.site)?, self.cases.unreviewed()?);
        let mut sites = Vec::new();
        for site in self.ledger.hospitals()?.into_iter().map(|it| it.id).filter(|site| *site != held.site) {
            let user = UserAssertion::new(policy_site(&site), UserId::parse("anybody")?, asking.role, asking.title);
            let decide = |purpose, claim| {
                let request = AccessRequest {
                    user: user.clone(),
                    requester: site.clone(),
                    purpose,
                    action: Action::Fetch,
                    claim,
                };
                self.authoriser.evaluate(&request, &evidence).map(|verdict| verdict.decision)
            };
            let break_glass = BreakGlass {
                reason: BreakGlassReason::parse("any emergency").map_err(BreakGlassError::InvalidReason)?,
                confirmation: Some(Confirmation::SecondFactor),
                unreviewed_cases: super::offers::count_cases(&unreviewed, &site, &held.site),
                unreviewed_cases_max: policy.settings.break_glass_budget,
            };
            sites.push(SiteAccess {
                ordinary: decide(asking.purpose, Claim::None)?,
                with_encounter: decide(asking.purpose, Claim::Encounter)?,
                with_break_glass: decide(Purpose::Emergency, Claim::BreakGlass(break_glass))?,
                site,
            });
        }
        Ok(Explanation { has_identity_conflict: evidence.review.is_some(), versions: policy.versions.clone(), sites })
    }
}
