//! Lists a patient's consents, each with what it does now.
//!
//! A consent that names a study reveals its UID and its holder, so it is listed only to those who may learn of both.

use tessera_consensus::SiteId;
use tessera_consensus::kernel::Rejection;
use tessera_federation::history::FoundConsent;
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_federation::{policy_site, policy_time};
use tessera_policy::{Grantee, PurposeScope, Role, StudyScope, Uid};

use super::records::{PendingConsent, PendingState};
use super::terms::is_denial;
use super::{Consents, RevocationTimes};
use crate::features::audit::Occasion;
use crate::features::persons::Person;
use crate::features::provenance::BlockingDenial;
use crate::features::visibility::{Audience, Extent, SiteView};
use crate::{Caller, Result, catalogue};

#[derive(Debug)]
pub struct ConsentEntry {
    pub details: ConsentDetails,
    pub state: ConsentState,
    /// A denial that overrides this grant, at least in part.
    pub overridden_by: Option<BlockingDenial>,
    /// Of a grant's revocation, or of a denial. A lifted denial has only the time at which it was lifted.
    pub times: RevocationTimes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsentState {
    /// Stored here, and not in the ledger yet.
    Pending,
    RevokedWhilePending,
    Rejected(Rejection),
    Uncertified,
    /// A grant in force, with what it does at each holder that it concerns.
    Grant(Vec<Effect>),
    /// A denial in force.
    Denial,
    /// A grant under an identifier that may be other people's too. This site ignores it.
    Void,
    Expired,
    /// Revoked at this site, and not in the ledger yet.
    RevokedHere,
    RevocationUncertified,
    Revoked,
}

/// A holder counts a grant that it recorded itself, or that its own code confirms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    Authorises(SiteId),
    /// This node's site did not issue the code for these terms, or it was used or had expired.
    CodeInvalid(SiteId),
    /// Only that site can verify the code.
    CodeUnverified(SiteId),
    /// The grantee attested its own grant, which no holder accepts.
    SelfAttested,
}

impl Consents {
    /// The consents of a patient, given by an identifier as it was typed.
    pub async fn list(&self, caller: &Caller, patient: &str) -> Result<Vec<ConsentEntry>> {
        let person = self.persons.look_up(caller, &self.input.parse(patient)?, Occasion::Consents).await?;
        let found = &person.found.consents;
        self.pruned.restore(found.iter().filter_map(|consent| consent.revoked).collect()).await?;
        let confirmed = self.codes.would_confirm(&person.identifiers, found)?;
        let view = self.records.view_from(&caller.site, &person, self.clock.now())?;
        let mut listed = Vec::new();
        for consent in found {
            if self.may_list(caller, &view, &person, &consent.details)? {
                listed.push(consent);
            }
        }
        let mut entries = Vec::new();
        for consent in &listed {
            entries.push(self.entry(&person, consent, &listed, confirmed.contains(&consent.details.consent)).await?);
        }
        let mut pending = self.records.all_pending()?;
        pending.retain(|it| {
            person.identifiers.contains(&it.identifier) && !person.consents_under.contains_key(&it.details.consent)
        });
        pending.sort_by_key(|it| it.details.recorded_at);
        for consent in pending {
            if self.may_list(caller, &view, &person, &consent.details)? {
                entries.push(pending_entry(consent));
            }
        }
        Ok(entries)
    }

    fn may_list(&self, caller: &Caller, view: &SiteView, person: &Person, consent: &ConsentDetails) -> Result<bool> {
        let StudyScope::Studies(studies) = consent.terms.studies() else { return Ok(true) };
        for study in studies {
            let audience = if self.is_party(caller, consent, study)? { Audience::Party } else { Audience::Enquirer };
            let records = person.found.current().into_iter().map(|found| &found.details);
            if view.extent_of_named(audience, study, records) != Extent::Described {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether the caller is the patient, or acts for the study's holder or for a site that the consent names.
    fn is_party(&self, caller: &Caller, consent: &ConsentDetails, study: &Uid) -> Result<bool> {
        let own = catalogue::study(self.catalogue.view(), study.as_str())?;
        if caller.role == Role::Patient
            || own.is_some_and(|own| own.fetched_from.is_none() && caller.may_see(&own.site))
        {
            return Ok(true);
        }
        let custodian = self.ledger.acting_site(&consent.author)?;
        let is_named = |site: &SiteId| {
            *site == consent.author
                || *site == custodian
                || *consent.terms.grantee() == Grantee::Site(policy_site(site))
                || matches!(&consent.proof, EvidenceProof::Code { site: issuer, .. } if issuer == site)
        };
        Ok(self.config.sites.iter().any(|site| caller.may_see(site.id.as_str()) && is_named(&site.id)))
    }

    async fn entry(
        &self,
        person: &Person,
        found: &FoundConsent,
        listed: &[&FoundConsent],
        is_confirmed: bool,
    ) -> Result<ConsentEntry> {
        let (details, denies) = (found.details.clone(), is_denial(&found.details.terms));
        let times = match (found.revoked, denies) {
            (Some(index), false) => self.deadlines.times(&details.consent, index).await?,
            (None, true) => self.deadlines.times(&details.consent, found.place.index).await?,
            (Some(index), true) => RevocationTimes { recorded: self.deadlines.recorded_time(index)?, deadline: None },
            (None, false) => RevocationTimes::default(),
        };
        let under = person.consents_under.get(&details.consent).filter(|_| !denies && found.revoked.is_none());
        if under.map_or(Ok(false), |under| self.input.voids_grants(under))? {
            return Ok(ConsentEntry { details, state: ConsentState::Void, overridden_by: None, times });
        }
        let overridden_by = self.overriding_denial(found, listed).map(BlockingDenial::of);
        Ok(ConsentEntry { details, state: self.state(found, is_confirmed)?, overridden_by, times })
    }

    fn state(&self, found: &FoundConsent, is_confirmed: bool) -> Result<ConsentState> {
        let details = &found.details;
        // An attempt to revoke another site's denial has no effect.
        let may_revoke = !is_denial(&details.terms) || self.config.is_own(&details.author);
        Ok(match found.revoked {
            Some(index) if self.ledger.is_certified(index) => ConsentState::Revoked,
            Some(_) => ConsentState::RevocationUncertified,
            None if may_revoke && self.records.is_revoked_here(&details.consent)? => ConsentState::RevokedHere,
            None if !found.place.certified => ConsentState::Uncertified,
            None if details.terms.is_expired(policy_time(self.clock.now())) => ConsentState::Expired,
            None if is_denial(&details.terms) => ConsentState::Denial,
            None => ConsentState::Grant(self.effects(details, is_confirmed)),
        })
    }

    fn effects(&self, grant: &ConsentDetails, is_confirmed: bool) -> Vec<Effect> {
        let author = &grant.author;
        let is_for_another = *grant.terms.grantee() != Grantee::Site(policy_site(author));
        let by_code = match &grant.proof {
            EvidenceProof::Code { site, .. } if site == author && is_for_another => None,
            EvidenceProof::Code { site, .. } if is_confirmed => Some(Effect::Authorises(site.clone())),
            EvidenceProof::Code { site, .. } if self.config.is_own(site) => Some(Effect::CodeInvalid(site.clone())),
            EvidenceProof::Code { site, .. } => Some(Effect::CodeUnverified(site.clone())),
            _ => (!is_for_another).then_some(Effect::SelfAttested),
        };
        is_for_another.then(|| Effect::Authorises(author.clone())).into_iter().chain(by_code).collect()
    }

    fn overriding_denial<'a>(&self, grant: &FoundConsent, all: &[&'a FoundConsent]) -> Option<&'a FoundConsent> {
        let now = policy_time(self.clock.now());
        let is_in_force = |of: &FoundConsent| of.revoked.is_none() && !of.details.terms.is_expired(now);
        let terms = &grant.details.terms;
        let (Grantee::Site(site), PurposeScope::Only(purposes)) = (terms.grantee(), terms.purposes()) else {
            return None;
        };
        let overrides = |other: &&FoundConsent| {
            let denial = &other.details.terms;
            let covers = |purpose: &_| denial.purposes().covers(*purpose) && denial.covers_requester(site, *purpose);
            is_denial(denial) && is_in_force(other) && purposes.iter().any(covers)
        };
        all.iter().copied().find(overrides).filter(|_| !is_denial(terms) && is_in_force(grant))
    }
}

fn pending_entry(pending: PendingConsent) -> ConsentEntry {
    let state = match pending.state {
        PendingState::Rejected(number) => ConsentState::Rejected(Rejection(number)),
        _ if pending.is_revoked => ConsentState::RevokedWhilePending,
        _ => ConsentState::Pending,
    };
    ConsentEntry { details: pending.details, state, overridden_by: None, times: RevocationTimes::default() }
}
