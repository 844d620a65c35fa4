//! Searches the audit trail by patient or user.

use std::sync::Arc;

use tessera_consensus::UnixMillis;
use tessera_policy::Identifier;

use super::{Action, Audit, Event};
use crate::{Caller, Result};

/// Records that one call reads. No index is used, because an index could omit a record unnoticed.
const SCANNED_MAX: u64 = 200_000;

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
    /// Records under the patient's IDs at other hospitals may be missing, because those could not be looked up.
    pub is_incomplete: bool,
}

impl Audit {
    pub async fn search(self: &Arc<Self>, caller: &Caller, filter: AuditFilter) -> Result<AuditPage> {
        let scan = |elsewhere| {
            let (this, caller, filter) = (self.clone(), caller.clone(), filter.clone());
            self.runtime.offload(move || this.scan(&caller, &filter, elsewhere))
        };
        let page = scan(Vec::new()).await?;
        let Some(patient) = filter.patient.as_deref().filter(|_| page.is_incomplete) else { return Ok(page) };
        match self.input.filed_elsewhere(patient, &self.runtime).await {
            Ok(elsewhere) if elsewhere.is_empty() => Ok(AuditPage { is_incomplete: false, ..page }),
            Ok(elsewhere) => Ok(AuditPage { is_incomplete: false, ..scan(elsewhere).await? }),
            Err(error) => {
                tracing::warn!(%error, "an audit search could not look up the patient's IDs at other hospitals");
                Ok(page)
            }
        }
    }

    /// The page is incomplete if it omits a record that names a patient only by another hospital's ID.
    fn scan(&self, caller: &Caller, filter: &AuditFilter, mut wanted: Vec<Identifier>) -> Result<AuditPage> {
        let patient = filter.patient.as_deref();
        if let Some(text) = patient {
            wanted.extend(self.input.aliases(&self.input.parse(text)?)?);
        }
        let is_typed = patient.map(|text| self.input.outside_matcher(text)).transpose()?;
        let is_wanted = |it: &Identifier| is_typed.as_ref().is_none_or(|is_typed| wanted.contains(it) || is_typed(it));
        let user = filter.user.as_ref().map(|user| user.trim().to_lowercase());
        let end = self.log.head()?.count.min(filter.before.unwrap_or(u64::MAX));
        let (mut records, mut number, mut is_incomplete) = (Vec::new(), end, false);
        while number > end.saturating_sub(SCANNED_MAX) && records.len() < filter.limit {
            number -= 1;
            let stored = self.log.record(number)?;
            let (event, mut named) = (stored.event(&self.config.default_site().id), stored.identifiers);
            if !caller.may_see(event.site.as_str()) || user.as_ref().is_some_and(|it| stored.user.to_lowercase() != *it)
            {
                continue;
            }
            let is_list = event.action == Action::Listed;
            if patient.is_none() || named.iter().any(is_wanted) || (is_list && named.is_empty()) {
                named.retain(|it| !is_list || is_wanted(it));
                let time = UnixMillis(stored.time_ms);
                records.push(AuditRecord { number, time, user: stored.user, patient: named, event });
            } else if !is_incomplete && (is_list || named.len() == 1) {
                is_incomplete = named.iter().any(|it| self.input.may_be_outside(it));
            }
        }
        Ok(AuditPage { records, next: (number > 0).then_some(number), is_incomplete })
    }
}
