//! Builds the terms of grants and denials.

use std::collections::BTreeSet;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::{policy_site, policy_time};
use tessera_policy::{ConsentDecision, ConsentTerms, Grantee, Purpose, PurposeScope, StudyScope, Uid};

use super::ConsentError;
use crate::clock::Clock;
use crate::{DAY_MS, Result};

/// Ten years.
pub(super) const DAYS_MAX: u32 = 3_660;

/// What a patient agrees to.
#[derive(Clone, Debug)]
pub struct GrantScope {
    /// The site that may see the images.
    pub to_site: SiteId,
    pub purpose: Purpose,
    /// One study instead of all.
    pub study: Option<Uid>,
    /// For how long, from the recording of the grant.
    pub days: u32,
}

impl GrantScope {
    /// When a grant that is recorded at `from` ends.
    pub(super) fn end(&self, from: UnixMillis) -> Result<UnixMillis> {
        match (1..=DAYS_MAX).contains(&self.days) {
            true => Ok(from.plus_ms(u64::from(self.days) * DAY_MS)),
            false => Err(ConsentError::InvalidDays.into()),
        }
    }

    pub(crate) fn terms(&self, end: UnixMillis) -> Result<ConsentTerms> {
        let grantee = Grantee::Site(policy_site(&self.to_site));
        let studies = self.study.clone().map_or(StudyScope::All, |study| StudyScope::Studies(BTreeSet::from([study])));
        let purposes = PurposeScope::Only(BTreeSet::from([self.purpose]));
        Ok(ConsentTerms::new(ConsentDecision::Grant, grantee, studies, purposes, Some(policy_time(end)))?)
    }
}

/// The time that a validity period starts from. It fails while the clock is known to be ahead.
pub(crate) fn validity_start(clock: &Clock) -> Result<UnixMillis> {
    clock.ahead_ms().map_or_else(|| Ok(clock.now()), |ahead_ms| Err(ConsentError::ClockAhead { ahead_ms }.into()))
}

/// The denial of exactly what was granted.
pub(super) fn denial_of(grant: &ConsentTerms) -> Result<ConsentTerms> {
    let (grantee, studies, purposes) = (grant.grantee().clone(), grant.studies().clone(), grant.purposes().clone());
    Ok(ConsentTerms::new(ConsentDecision::Deny, grantee, studies, purposes, grant.not_after())?)
}

pub(super) fn is_denial(terms: &ConsentTerms) -> bool {
    terms.decision() == ConsentDecision::Deny
}

/// Whether some request falls under both.
pub(super) fn overlap(one: &ConsentTerms, other: &ConsentTerms) -> bool {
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
pub(super) fn includes(denial: &ConsentTerms, other: &ConsentTerms) -> bool {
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
