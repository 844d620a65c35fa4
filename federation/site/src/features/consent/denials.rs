//! Explains denials: which ones block a request, how the patient lifts them, and what access remains afterwards.

use std::collections::BTreeSet;

use anyhow::Context;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{Lane, SiteId};
use tessera_federation::history::FoundConsent;
use tessera_federation::machine;
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_federation::{policy_site, policy_time};
use tessera_policy::{
    ConsentDecision, ConsentId, ConsentTerms, Grantee, Identifier, Purpose, PurposeScope, StudyScope, Uid,
};

use super::history::Person;
use super::lookups::{Asked, Occasion};
use super::vault::Shelf;
use super::{Member, locked};
use crate::control::wire::{ConsentDone, ConsentRevokeCall};

impl Member {
    /// One sentence for each denial that refuses this site the study, with the way to lift it.
    pub(super) fn denial_advice(&self, person: &Person, study: &Uid, purpose: Purpose) -> anyhow::Result<Vec<String>> {
        let site = policy_site(&self.config.default_site().id);
        let blocks = |denial: &&FoundConsent| {
            let terms = &denial.details.terms;
            terms.covers_requester(&site, purpose) && terms.purposes().covers(purpose) && terms.studies().covers(study)
        };
        self.denials_in_force(&person.found.consents).filter(blocks).map(|denial| self.how_to_lift(denial)).collect()
    }

    fn how_to_lift(&self, denial: &FoundConsent) -> anyhow::Result<String> {
        let ConsentDetails { consent, author, .. } = &denial.details;
        if denial.revoked.is_some() {
            return Ok(format!("denial {consent} applies until its revocation is certified; retry in a moment"));
        }
        let author = self.site_name(author)?;
        Ok(format!(
            "the patient withdrew consent at {author}, and denial {consent} overrides every consent, including new \
             ones. To lift it, the patient must ask {author} to run `tessera consent revoke {consent}`"
        ))
    }

    /// A denial applies until it expires or its revocation is certified.
    fn denials_in_force<'a>(&self, found: &'a [FoundConsent]) -> impl Iterator<Item = &'a FoundConsent> {
        let now = policy_time(self.recorded_now());
        found.iter().filter(move |found| {
            let is_lifted = found.revoked.is_some_and(|index| self.is_certified(index));
            is_denial(found) && !is_lifted && !found.details.terms.is_expired(now)
        })
    }

    /// Whether a consent was submitted as a denial. Its terms are sealed, but only denials use the urgent lane. This
    /// selects wording and decides no access, because the author chooses the lane.
    pub(super) async fn looks_like_denial(&self, consent: &ConsentId) -> anyhow::Result<bool> {
        if let Some(sent) = self.sent_consent(consent)? {
            return Ok(sent.details.terms.decision() == ConsentDecision::Deny);
        }
        let Some(record) = machine::consent(self.replica.view(), consent)? else { return Ok(false) };
        self.bring_entries([record.index]).await?;
        let Some(entry) = self.replica.kept_entry(record.index)? else { return Ok(false) };
        Ok(Leaf::from_bytes(&entry.leaf)?.command.body.stream.lane == Lane::Urgent)
    }

    /// Completes the answer to the revocation of a denial.
    pub(super) async fn lifted(&self, denial: ConsentId, call: &ConsentRevokeCall, done: ConsentDone) -> ConsentDone {
        // The revocation itself has succeeded, whatever the lookup does.
        let access = self.look_up_access(denial, call, done.certified).await.unwrap_or_else(|error| {
            format!(
                "access is open again where a consent is in force and no other denial applies; check with `tessera \
                 consent list` (this node could not tell: {error:#})"
            )
        });
        ConsentDone { denied: true, effective_at_latest: None, access: Some(access), ..done }
    }

    async fn look_up_access(
        &self,
        denial: ConsentId,
        call: &ConsentRevokeCall,
        certified: bool,
    ) -> anyhow::Result<String> {
        anyhow::ensure!(certified, "the revocation is not certified yet");
        let stored: Option<Identifier> =
            self.vault.get(&**self.archive.engine(), Shelf::Consents, denial.as_bytes())?;
        let identifier = match stored {
            Some(identifier) => identifier,
            None => self.parse_patient(call.id.as_ref().context("no patient was specified with --id")?)?,
        };
        let person = self.person(&identifier, Asked { occasion: Occasion::Revocation, user: &call.user }).await?;
        let lacks_pruned = self.lacks_old_entries() && !person.missing.is_empty();
        anyhow::ensure!(!person.is_partial && !lacks_pruned, "some of the patient's records are unavailable");
        let lifted = person.found.consents.iter().find(|found| found.details.consent == denial);
        self.access_after(&lifted.context("the patient has no such denial")?.details.terms, &person)
    }

    /// What access there is to the scope of a lifted denial.
    fn access_after(&self, lifted: &ConsentTerms, person: &Person) -> anyhow::Result<String> {
        let others: Vec<&FoundConsent> = self
            .denials_in_force(&person.found.consents)
            .filter(|other| overlap(&other.details.terms, lifted))
            .collect();
        if let Some(other) = others.iter().find(|other| includes(&other.details.terms, lifted)) {
            return Ok(format!("access stays closed, because another denial applies: {}", self.how_to_lift(other)?));
        }
        let grants = self.usable_grants(lifted, person)?;
        let is_open = |grant: &&FoundConsent| !others.iter().any(|o| includes(&o.details.terms, &grant.details.terms));
        let open: Vec<String> = grants.into_iter().filter(is_open).map(|g| g.details.consent.to_string()).collect();
        let mut text = match open.is_empty() {
            false => format!("access is open again under consent {}", open.join(", ")),
            true => "the denial no longer blocks access, but no usable consent remains (a consent withdrawn at this \
                     hospital stays void here): access is open again as soon as the patient gives a new consent"
                .to_owned(),
        };
        for other in others {
            text += &format!("; part of it stays closed: {}", self.how_to_lift(other)?);
        }
        Ok(text)
    }

    /// The grants in force that overlap `scope` and that some holder would honour.
    fn usable_grants<'a>(&self, scope: &ConsentTerms, person: &'a Person) -> anyhow::Result<Vec<&'a FoundConsent>> {
        let confirmed = {
            let _codes = locked(&self.codes);
            self.would_confirm(&person.identifiers, &person.found.consents)?.0
        };
        let now = policy_time(self.recorded_now());
        let mut usable = Vec::new();
        for grant in person.found.consents.iter().filter(|found| !is_denial(found)) {
            let terms = &grant.details.terms;
            let is_in_force = grant.place.certified && grant.revoked.is_none() && !terms.is_expired(now);
            if is_in_force && overlap(scope, terms) && self.has_holder(&grant.details, &confirmed)? {
                usable.push(grant);
            }
        }
        Ok(usable)
    }

    /// Whether a holder counts the grant's evidence. A grant withdrawn here stays void for this site, both as a holder
    /// and as the requester.
    fn has_holder(&self, grant: &ConsentDetails, confirmed: &BTreeSet<ConsentId>) -> anyhow::Result<bool> {
        let is_grantee = |site: &SiteId| *grant.terms.grantee() == Grantee::Site(policy_site(site));
        let is_void_here = self.is_revoked_here(&grant.consent)?;
        if is_void_here && self.config.site.iter().any(|own| is_grantee(&own.id)) {
            return Ok(false);
        }
        let issuer = match &grant.proof {
            EvidenceProof::Code { site, .. } if !self.is_own(site) || confirmed.contains(&grant.consent) => Some(site),
            _ => None,
        };
        let mut holders = issuer.into_iter().chain([&grant.author]);
        Ok(holders.any(|site| !(is_grantee(site) || is_void_here && self.is_own(site))))
    }
}

fn is_denial(found: &FoundConsent) -> bool {
    found.details.terms.decision() == ConsentDecision::Deny
}

/// Whether some request falls under both.
fn overlap(one: &ConsentTerms, other: &ConsentTerms) -> bool {
    let grantees = match (one.grantee(), other.grantee()) {
        (Grantee::Site(one), Grantee::Site(other)) => one == other,
        _ => true,
    };
    let purposes = match (one.purposes(), other.purposes()) {
        (PurposeScope::Only(one), PurposeScope::Only(other)) => !one.is_disjoint(other),
        _ => true,
    };
    let studies = match (one.studies(), other.studies()) {
        (StudyScope::Studies(one), StudyScope::Studies(other)) => !one.is_disjoint(other),
        _ => true,
    };
    grantees && purposes && studies
}

/// Whether `denial` covers every request that falls under `other`.
fn includes(denial: &ConsentTerms, other: &ConsentTerms) -> bool {
    let grantees = *denial.grantee() == Grantee::AllTreatingSites || denial.grantee() == other.grantee();
    let purposes = match other.purposes() {
        PurposeScope::Any => *denial.purposes() == PurposeScope::Any,
        PurposeScope::Only(purposes) => purposes.iter().all(|purpose| denial.purposes().covers(*purpose)),
    };
    let studies = match other.studies() {
        StudyScope::All => *denial.studies() == StudyScope::All,
        StudyScope::Studies(studies) => studies.iter().all(|study| denial.studies().covers(study)),
    };
    grantees && purposes && studies
}
