//! This node as a holder: what the rules say to a request for its own examinations.
//!
//! What counts and what does not is decided in `federation` (`deciding`); here the patient's numbers, keys and codes and
//! the catalogue's facts are fetched for it.

use std::collections::BTreeSet;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::deciding::{Inquiry, Present, Wanted, Witness, question};
use tessera_federation::history::{self, FoundConsent};
use tessera_federation::policy_site;
use tessera_policy::{
    ConsentDecision, ConsentId, Decision, Defect, Identifier, KnownConsent, Modality, Purpose, ReleaseState,
    StudyFacts, Uid, UserAssertion, VisibilityClass,
};
use tessera_site::catalogue::{self, holds};

use super::Member;
use super::registrar::Registration;

const PAUSED: &str =
    "the holder is reviewing whose study this is, and does not disclose it meanwhile; contact the holder";
const IN_DOUBT: &str = "the patient data in this study conflict with the holder's other records, so a patient-wide consent \
    does not cover it; ask the holder to resolve the conflict, or obtain a consent for this study alone";

/// The rules' answer, and until when it can stand at the latest.
pub struct Decided {
    pub decision: Decision,
    /// When the first of the patient's consents ends: then it is decided again.
    pub until: Option<UnixMillis>,
    /// Set when a consent would allow the request, were it not for a doubt about whose the study is.
    pub under_review: Option<&'static str>,
}

/// Who asks for what.
pub struct Question {
    pub user: UserAssertion,
    pub requester: SiteId,
    pub purpose: Purpose,
    pub registration: Registration,
}

impl Member {
    /// The numbers that this node gives the patient of a registration now, and whether the examination may be another
    /// person's, who was examined with the patient's papers.
    fn own_identifiers(&self, registration: &Registration) -> anyhow::Result<(Vec<Identifier>, bool)> {
        let Some(study) = catalogue::study(&**self.archive.engine(), &registration.study)? else {
            return Ok((vec![registration.identifier.clone()], false));
        };
        let resolution = self.resolve(&study)?;
        let may_be_anothers = self.is_in_doubt(&study, &resolution)?;
        if may_be_anothers {
            // The cause may be the row of another patient ID, whose loading did not look at this study.
            self.list_for_review(&study, &resolution)?;
        }
        Ok((std::iter::once(resolution.local).chain(resolution.linked).collect(), may_be_anothers))
    }

    /// The sites for which this node speaks.
    pub(super) fn own_sites(&self) -> Vec<SiteId> {
        self.config.site.iter().map(|own| own.id.clone()).collect()
    }

    pub(super) fn is_own(&self, site: &SiteId) -> bool {
        self.config.site.iter().any(|own| own.id == *site)
    }

    /// Every consent that concerns the patient, who has these numbers here, judged by this node; the examination was
    /// registered `under` one.
    pub(super) async fn known_consents(
        &self,
        own: Vec<Identifier>,
        under: &Identifier,
    ) -> anyhow::Result<Vec<KnownConsent>> {
        let sites = self.own_sites();
        let mut visited: BTreeSet<Identifier> = own.iter().cloned().collect();
        let mut inquiry = Inquiry::new(&sites, own, under);
        while let Some(identifier) = inquiry.next() {
            let keys = self.keys_of(&identifier, true).await?;
            let mut history = history::look_up(&self.replica, &keys)?;
            // Release 8905e2b linked placeholders. Their denials count, but their other patients' do not.
            if identifier.defect() == Some(Defect::Placeholder) {
                history.links.retain(|link| link.details.other.as_ref().is_some_and(|other| visited.contains(other)));
            }
            visited.insert(identifier.clone());
            self.note_unreadable(&history.problems);
            inquiry.take(history, self.beside(&identifier)?)?;
        }
        let (identifiers, found) = inquiry.finish()?;
        let certified = self.replica.certified_size();
        let confirmed = self.confirmed_consents(&identifiers, &found)?;
        let witness = Witness { sites: &sites, certified, confirmed, revoked_here: self.revoked_here(&found)? };
        Ok(found.iter().map(|consent| witness.judge(consent)).collect())
    }

    fn revoked_here(&self, found: &[FoundConsent]) -> anyhow::Result<BTreeSet<ConsentId>> {
        let mut revoked = BTreeSet::new();
        for FoundConsent { details, .. } in found {
            if self.is_revoked_here(&details.consent)? {
                revoked.insert(details.consent);
            }
        }
        Ok(revoked)
    }

    /// The rules' answer. Refusing is the default: an error is a refusal too, for the caller.
    pub async fn decide(&self, asked: &Question) -> anyhow::Result<Decided> {
        anyhow::ensure!(!self.replica.is_diverged(), "this node's ledger diverges from the federation's");
        let Registration { study, site, .. } = &asked.registration;
        let record = catalogue::study(&**self.archive.engine(), study)?;
        let modalities = record.map(|record| record.modalities).unwrap_or_default();
        let (identifiers, may_be_anothers) = self.own_identifiers(&asked.registration)?;
        let consents = self.known_consents(identifiers, &asked.registration.identifier).await?;
        let (now, age_ms) = match self.trusted() {
            Ok((now, age)) => (now, age),
            Err(_) => (UnixMillis(crate::archive::ingest::now_ms()), None),
        };
        let is_taken_out = self.is_taken_out(study)?;
        let wanted = Wanted {
            user: asked.user.clone(),
            requester: asked.requester.clone(),
            purpose: asked.purpose,
            agreed: self.agreed(site, &asked.requester, asked.purpose, now),
            study: StudyFacts {
                study: Uid::parse(study)?,
                holder: policy_site(site),
                modalities: modalities.iter().filter_map(|text| Modality::parse(text).ok()).collect(),
                visibility: VisibilityClass::Open,
                state: if is_taken_out { ReleaseState::Withdrawn } else { ReleaseState::Released },
                marks: BTreeSet::new(),
                rejected: None,
            },
        };
        let present = Present { now, age_ms, limit_ms: self.domain.freshness_limit_ms };
        let decide = |consents: Vec<KnownConsent>| {
            let (request, until) = question(wanted.clone(), consents, present);
            Decided { decision: self.rules.decide(&request), until, under_review: None }
        };
        let is_paused = holds::is_paused(&**self.archive.engine(), study)?;
        let decided = decide(consents.clone());
        if matches!(decided.decision, Decision::Deny { .. }) || !(is_paused || may_be_anothers) {
            return Ok(decided);
        }
        // Whoever's consent it is, it must name this very study; while the study is paused, not even that is enough.
        let counts = |known: &KnownConsent| {
            known.terms.decision() == ConsentDecision::Deny
                || (!is_paused && known.terms.studies().names(&wanted.study.study))
        };
        let under_review = Some(if is_paused { PAUSED } else { IN_DOUBT });
        Ok(Decided { under_review, ..decide(consents.into_iter().filter(counts).collect()) })
    }
}
