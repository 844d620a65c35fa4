//! A privacy officer's questions: the audit trail by patient or user, and the site's disclosures.

use std::cmp::Reverse;
use std::sync::Arc;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::retrieve::wire::v1::SignedRequest;
use tessera_policy::{Identifier, Purpose, UserAssertion};

use super::{Audit, Concerning, Event};
use crate::features::disclosure::Grounds;
use crate::store::Prefix;
use crate::{Caller, Result};

/// Records that one call reads. No index is used, because an index could omit a record unnoticed.
const SCANNED_MAX: u64 = 200_000;
const DISCLOSURES_MAX: usize = 200_000;

#[derive(Clone, Debug, Default)]
pub struct AuditFilter {
    /// An identifier as it was typed.
    pub patient: Option<String>,
    pub user: Option<String>,
    /// Only records with a lower number.
    pub before: Option<u64>,
    pub limit: usize,
}

#[derive(Clone, Debug)]
pub struct AuditRecord {
    /// Its position in the chain.
    pub number: u64,
    pub time: UnixMillis,
    /// Empty if nobody was named.
    pub user: String,
    pub patient: Vec<Identifier>,
    pub event: Event,
}

#[derive(Debug)]
pub struct AuditPage {
    /// Newest first. It may be short or empty although older records remain.
    pub records: Vec<AuditRecord>,
    /// The `before` of the next page, if older records remain.
    pub next: Option<u64>,
}

/// One of this node's studies that another site received.
#[derive(Clone, Debug)]
pub struct Disclosed {
    /// By the requester's clock.
    pub requested: UnixMillis,
    pub study: String,
    /// The study's identifiers today.
    pub patient: Vec<Identifier>,
    pub holder: SiteId,
    pub requester: SiteId,
    pub user: UserAssertion,
    pub purpose: Purpose,
    /// `None` for a disclosure by release 8905e2b.
    pub grounds: Option<Grounds>,
}

impl Audit {
    pub async fn search(self: &Arc<Self>, caller: &Caller, filter: AuditFilter) -> Result<AuditPage> {
        let (this, caller) = (self.clone(), caller.clone());
        self.runtime.offload(move || this.scan(&caller, &filter)).await
    }

    fn wanted(&self, patient: Option<&str>) -> Result<Option<Vec<Identifier>>> {
        patient.map(|text| self.input.aliases(&self.input.parse(text)?)).transpose()
    }

    fn scan(&self, caller: &Caller, filter: &AuditFilter) -> Result<AuditPage> {
        let patient = self.wanted(filter.patient.as_deref())?;
        let user = filter.user.as_ref().map(|user| user.trim().to_lowercase());
        let end = self.log.head()?.count.min(filter.before.unwrap_or(u64::MAX));
        let (mut records, mut number) = (Vec::new(), end);
        while number > end.saturating_sub(SCANNED_MAX) && records.len() < filter.limit {
            number -= 1;
            let stored = self.log.record(number)?;
            let event = stored.event(&self.config.default_site().id);
            let is_match = caller.may_see(event.site.as_str())
                && user.as_ref().is_none_or(|user| stored.user.to_lowercase() == *user)
                && patient.as_ref().is_none_or(|wanted| wanted.iter().any(|it| stored.identifiers.contains(it)));
            if is_match {
                let time = UnixMillis(stored.time_ms);
                records.push(AuditRecord { number, time, user: stored.user, patient: stored.identifiers, event });
            }
        }
        Ok(AuditPage { records, next: (number > 0).then_some(number) })
    }

    /// The disclosures of the caller's sites, newest first, and whether the node has more than it lists.
    pub async fn disclosures(
        self: &Arc<Self>,
        caller: &Caller,
        patient: Option<String>,
    ) -> Result<(Vec<Disclosed>, bool)> {
        let (this, caller) = (self.clone(), caller.clone());
        self.runtime.offload(move || this.read_disclosures(&caller, patient.as_deref())).await
    }

    fn read_disclosures(&self, caller: &Caller, patient: Option<&str>) -> Result<(Vec<Disclosed>, bool)> {
        let (wanted, mut found) = (self.wanted(patient)?, Vec::new());
        let all: Vec<SignedRequest> = self.store.all(Prefix::Disclosures, DISCLOSURES_MAX + 1)?;
        let is_truncated = all.len() > DISCLOSURES_MAX;
        for SignedRequest { request, .. } in all.into_iter().filter(|it| caller.may_see(it.request.study.site.as_str()))
        {
            let study = request.study.study_uid.to_string();
            let patient = self.identifiers(&Concerning::Study(study.clone()))?;
            if wanted.as_ref().is_none_or(|wanted| wanted.iter().any(|it| patient.contains(it))) {
                let (holder, requester) = (request.study.site, request.requester_site);
                let (requested, user, purpose) = (request.created, request.user, request.purpose);
                let grounds = self.store.get(Prefix::DisclosureGrounds, request.challenge.as_bytes())?;
                found.push(Disclosed { requested, study, patient, holder, requester, user, purpose, grounds });
            }
        }
        found.sort_by_key(|disclosed| Reverse(disclosed.requested));
        Ok((found, is_truncated))
    }
}
