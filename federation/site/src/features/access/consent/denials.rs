//! Explains denials: which ones block a request, and what access remains after one is lifted.

use std::collections::BTreeSet;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::history::FoundConsent;
use tessera_federation::wire::v1::{ConsentDetails, EvidenceProof};
use tessera_federation::{policy_site, policy_time};
use tessera_policy::{ConsentId, ConsentTerms, Grantee, Purpose, Uid};

use super::records::CONSENTS;
use super::terms::{includes, is_denial, overlap};
use super::{ConsentError, ConsentRecords, Consents, RevokeConsent};
use crate::features::audit::Occasion;
use crate::features::persons::Person;
use crate::features::provenance::BlockingDenial;
use crate::features::visibility::{SiteView, is_general_opt_out};
use crate::ledger::Ledger;
use crate::{Caller, Result};

/// The access within the scope of a lifted denial.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessAfterLifting {
    /// Another denial covers all of it.
    Closed(BlockingDenial),
    /// `grants` apply again, and may be none. `others` still close a part.
    Unblocked { grants: Vec<ConsentId>, others: Vec<BlockingDenial> },
}

/// A denial applies until it expires or its revocation is certified.
fn in_force<'a>(ledger: &'a Ledger, person: &'a Person, now: UnixMillis) -> impl Iterator<Item = &'a FoundConsent> {
    person.found.consents.iter().filter(move |found| {
        let is_lifted = found.revoked.is_some_and(|index| ledger.is_certified(index));
        is_denial(&found.details.terms) && !is_lifted && !found.details.terms.is_expired(policy_time(now))
    })
}

/// The denials that refuse `requester` a study.
pub(crate) fn blocking_denials(
    ledger: &Ledger,
    person: &Person,
    now: UnixMillis,
    requester: &SiteId,
    study: &Uid,
    purpose: Purpose,
) -> Vec<BlockingDenial> {
    let site = policy_site(requester);
    let blocks = |terms: &ConsentTerms| {
        terms.covers_requester(&site, purpose) && terms.purposes().covers(purpose) && terms.studies().covers(study)
    };
    in_force(ledger, person, now).filter(|denial| blocks(&denial.details.terms)).map(BlockingDenial::of).collect()
}

pub(crate) fn general_opt_outs(ledger: &Ledger, person: &Person, now: UnixMillis) -> Vec<BlockingDenial> {
    let general = in_force(ledger, person, now).filter(|denial| is_general_opt_out(&denial.details.terms));
    general.map(BlockingDenial::of).collect()
}

impl ConsentRecords {
    /// How a site sees a person's records under the denials in force, including those that still wait here.
    pub(crate) fn view_from(&self, site: &SiteId, person: &Person, now: UnixMillis) -> Result<SiteView> {
        let pending = self.pending_denials_under(&person.identifiers)?;
        let recorded = in_force(&self.ledger, person, now).map(|denial| &denial.details);
        Ok(SiteView::new(site, recorded.chain(&pending).map(|denial| &denial.terms), *self.ledger.privacy()?))
    }

    /// Whether any denial in force covers the study, including those that still wait here.
    pub(crate) fn has_denial_for(&self, person: &Person, study: &Uid, now: UnixMillis) -> Result<bool> {
        let pending = self.pending_denials_under(&person.identifiers)?;
        let recorded = in_force(&self.ledger, person, now).map(|denial| &denial.details);
        Ok(recorded.chain(&pending).any(|denial| denial.terms.studies().covers(study)))
    }
}

impl Consents {
    pub(super) async fn access_after_lifting(
        &self,
        caller: &Caller,
        request: &RevokeConsent,
    ) -> Result<AccessAfterLifting> {
        let identifier = match CONSENTS.get(&self.store, &request.consent)? {
            Some(identifier) => identifier,
            None => self.input.parse(request.patient.as_ref().ok_or(ConsentError::PatientRequired)?)?,
        };
        let person = self.persons.look_up(caller, &identifier, Occasion::Revocation).await?;
        if person.is_partial() || (self.ledger.is_pruned() && !person.gaps.is_empty()) {
            return Err(ConsentError::RecordsUnavailable.into());
        }
        let lifted = person.found.consents.iter().find(|found| found.details.consent == request.consent);
        let scope = &lifted.ok_or(ConsentError::NoSuchDenial)?.details.terms;
        let others: Vec<&FoundConsent> =
            in_force(&self.ledger, &person, self.clock.now()).filter(|it| overlap(&it.details.terms, scope)).collect();
        if let Some(other) = others.iter().find(|other| includes(&other.details.terms, scope)) {
            return Ok(AccessAfterLifting::Closed(BlockingDenial::of(other)));
        }
        let is_open =
            |grant: &&ConsentDetails| !others.iter().any(|other| includes(&other.details.terms, &grant.terms));
        let grants = self.usable_grants(scope, &person)?.into_iter().filter(is_open).map(|it| it.consent).collect();
        Ok(AccessAfterLifting::Unblocked { grants, others: others.into_iter().map(BlockingDenial::of).collect() })
    }

    /// The grants in force that overlap `scope` and that some holder would honour.
    fn usable_grants<'a>(&self, scope: &ConsentTerms, person: &'a Person) -> Result<Vec<&'a ConsentDetails>> {
        let confirmed = self.codes.would_confirm(&person.identifiers, &person.found.consents)?;
        let (now, mut usable) = (policy_time(self.clock.now()), Vec::new());
        for FoundConsent { place, details, revoked, .. } in &person.found.consents {
            let terms = &details.terms;
            let is_in_force = !is_denial(terms) && place.certified && revoked.is_none() && !terms.is_expired(now);
            if is_in_force && overlap(scope, terms) && self.has_holder(details, &confirmed)? {
                usable.push(details);
            }
        }
        Ok(usable)
    }

    /// Whether a holder counts the grant's evidence. A grant withdrawn here stays void for this site, both as a holder
    /// and as the requester.
    fn has_holder(&self, grant: &ConsentDetails, confirmed: &BTreeSet<ConsentId>) -> Result<bool> {
        let is_grantee = |site: &SiteId| *grant.terms.grantee() == Grantee::Site(policy_site(site));
        let is_void_here = self.records.is_revoked_here(&grant.consent)?;
        if is_void_here && self.config.sites.iter().any(|own| is_grantee(&own.id)) {
            return Ok(false);
        }
        let issuer = match &grant.proof {
            EvidenceProof::Code { site, .. } if !self.config.is_own(site) || confirmed.contains(&grant.consent) => {
                Some(site)
            }
            _ => None,
        };
        let mut holders = issuer.into_iter().chain([&grant.author]);
        Ok(holders.any(|site| !(is_grantee(site) || is_void_here && self.config.is_own(site))))
    }
}
