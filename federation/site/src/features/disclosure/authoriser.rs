//! Decides a request for one of this site's studies. The rules are in [`tessera_federation::deciding`] and the policy
//! crate; this collects the patient's identifiers, consents and codes, and the study's facts.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::deciding::{Agreed, Inquiry, Present, Wanted, Witness, question};
use tessera_federation::{history, policy_site};
use tessera_policy::{
    ConsentDecision, Decision, Defect, Identifier, KnownConsent, Modality, Purpose, ReleaseState, Rules, StudyFacts,
    Uid, UserAssertion, VisibilityClass,
};

use super::DisclosureError;
use crate::catalogue::{self, Catalogue, StudyRecord, holds};
use crate::clock::Clock;
use crate::features::consent::{Codes, ConsentRecords};
use crate::features::history::UnreadableRecords;
use crate::features::identity::{Identities, Links};
use crate::features::registration::{Registration, Registrations};
use crate::ledger::Ledger;
use crate::patient_keys::{Caching, PatientKeys};
use crate::{Result, SiteConfig};

/// Who asks for which study, and why.
pub struct AccessRequest {
    pub user: UserAssertion,
    pub requester: SiteId,
    pub purpose: Purpose,
    pub registration: Registration,
}

pub struct Verdict {
    pub decision: Decision,
    /// When the first of the patient's consents ends, and the request must be decided again.
    pub until: Option<UnixMillis>,
    /// Set if a consent would allow the request, were it not for a doubt about whose the study is.
    pub review: Option<Review>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Review {
    /// No consent authorises the study.
    Paused,
    /// Only a consent that names the study authorises it.
    InDoubt,
}

pub struct Authoriser {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) rules: Arc<Rules>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) links: Arc<Links>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) codes: Arc<Codes>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) unreadable: Arc<UnreadableRecords>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
}

impl Authoriser {
    /// The rules' answer. The caller must treat an error as a refusal.
    pub async fn decide(&self, request: &AccessRequest) -> Result<Verdict> {
        if self.ledger.replica().is_diverged() {
            return Err(DisclosureError::Diverged.into());
        }
        let Registration { study: uid, identifier, .. } = &request.registration;
        let study = catalogue::study(self.catalogue.view(), uid)?;
        let (identifiers, is_in_doubt) = match &study {
            Some(study) => self.identifiers_of(study)?,
            None => (vec![identifier.clone()], false),
        };
        let consents = self.consents_of(identifiers, identifier).await?;
        let (now, age_ms) = self.clock.trusted().unwrap_or_else(|_| (self.clock.wall(), None));
        let present = Present { now, age_ms, limit_ms: self.ledger.domain().freshness_limit_ms };
        let wanted = self.wanted(request, study.as_ref(), now)?;
        let decide = |consents: Vec<KnownConsent>, review| {
            let (request, until) = question(wanted.clone(), consents, present);
            Verdict { decision: self.rules.decide(&request), until, review }
        };
        let is_paused = holds::is_paused(self.catalogue.view(), uid)?;
        let verdict = decide(consents.clone(), None);
        if matches!(verdict.decision, Decision::Deny { .. }) || !(is_paused || is_in_doubt) {
            return Ok(verdict);
        }
        let counts = |known: &KnownConsent| {
            known.terms.decision() == ConsentDecision::Deny
                || (!is_paused && known.terms.studies().names(&wanted.study.study))
        };
        let review = if is_paused { Review::Paused } else { Review::InDoubt };
        Ok(decide(consents.into_iter().filter(counts).collect(), Some(review)))
    }

    /// What standing contracts allow between two sites; nothing if they cannot be read.
    pub(super) fn agreed(&self, holder: &SiteId, requester: &SiteId, purpose: Purpose, now: UnixMillis) -> Agreed {
        Agreed::between(self.ledger.replica(), holder, requester, purpose, now).unwrap_or_default()
    }

    fn wanted(&self, request: &AccessRequest, study: Option<&StudyRecord>, now: UnixMillis) -> Result<Wanted> {
        let AccessRequest { user, requester, purpose, registration } = request;
        let modalities = study.into_iter().flat_map(|study| &study.modalities);
        let is_withdrawn = self.registrations.is_withdrawn(&registration.study)?;
        Ok(Wanted {
            user: user.clone(),
            requester: requester.clone(),
            purpose: *purpose,
            agreed: self.agreed(&registration.site, requester, *purpose, now),
            study: StudyFacts {
                study: Uid::parse(&registration.study)?,
                holder: policy_site(&registration.site),
                modalities: modalities.filter_map(|text| Modality::parse(text).ok()).collect(),
                visibility: VisibilityClass::Open,
                state: if is_withdrawn { ReleaseState::Withdrawn } else { ReleaseState::Released },
                marks: BTreeSet::new(),
                rejected: None,
            },
        })
    }

    /// The study's present identifiers, and whether it may be another person's.
    fn identifiers_of(&self, study: &StudyRecord) -> Result<(Vec<Identifier>, bool)> {
        let resolution = self.identities.resolve(study)?;
        let is_in_doubt = self.identities.is_in_doubt(study, &resolution)?;
        if is_in_doubt {
            // The cause may be the row of another patient ID, whose loading did not look at this study.
            self.identities.update_review_mark(study, &resolution)?;
        }
        Ok((std::iter::once(resolution.local).chain(resolution.linked).collect(), is_in_doubt))
    }

    /// Every consent that concerns the patient with these identifiers, judged by this site's evidence. The study is
    /// registered `under` one.
    async fn consents_of(&self, own: Vec<Identifier>, under: &Identifier) -> Result<Vec<KnownConsent>> {
        let sites = self.config.site_ids();
        let mut visited: BTreeSet<Identifier> = own.iter().cloned().collect();
        let mut inquiry = Inquiry::new(&sites, own, under);
        while let Some(identifier) = inquiry.next() {
            let keys = self.keys.for_reading(&identifier, Caching::Store).await?;
            let mut history = history::look_up(self.ledger.replica(), &keys)?;
            // Release 8905e2b linked placeholders. Their denials count, but their other patients' do not.
            if identifier.defect() == Some(Defect::Placeholder) {
                history.links.retain(|link| link.details.other.as_ref().is_some_and(|other| visited.contains(other)));
            }
            visited.insert(identifier.clone());
            self.unreadable.record(&history.problems);
            inquiry.take(history, self.links.related(&identifier)?).map_err(DisclosureError::ConsentsUnreadable)?;
        }
        let (identifiers, found) = inquiry.finish().map_err(DisclosureError::ConsentsUnreadable)?;
        let certified = self.ledger.replica().certified_size();
        let (confirmed, mut revoked_here) = (self.codes.redeem(&identifiers, &found).await?, BTreeSet::new());
        for consent in found.iter().map(|found| found.details.consent) {
            revoked_here.extend(self.consents.is_revoked_here(&consent)?.then_some(consent));
        }
        let witness = Witness { sites: &sites, certified, confirmed, revoked_here };
        Ok(found.iter().map(|consent| witness.judge(consent)).collect())
    }
}
