//! The cases that go on in restricted mode: emergencies and critical findings.

use tessera_clinical::consultation::Urgency;
use tessera_consensus::{SiteId, UnixMillis};

use super::Cases;
use crate::features::accounts::Work;
use crate::features::consultation::Case;
use crate::features::consultation::wire::Request;
use crate::{Caller, DAY_MS, Result};

impl Case {
    /// One that is over counts for another day, so that its report can be read and corrected.
    pub(crate) fn is_emergency(&self, now: UnixMillis) -> bool {
        let state = &self.state;
        (state.request.urgency == Urgency::Emergency || !state.critical.is_empty())
            && (state.is_open
                || state.critical.iter().any(|it| it.told.is_none())
                || self.entries().any(|it| now.since(it.at) < DAY_MS))
    }
}

impl Cases {
    /// Whether restricted mode keeps a case from the caller.
    pub(crate) fn must_wait(&self, caller: &Caller, case: &Case) -> bool {
        caller.is_confined && self.accounts.is_restricted() && !case.is_emergency(self.holder.clock.now())
    }

    /// Refuses a case that must wait, and flags the caller for one that need not. A gateway asks before any use of a case.
    pub fn admit(&self, caller: &Caller, id: &str) -> Result<()> {
        if !self.accounts.is_restricted() {
            return Ok(());
        }
        self.admit_if(caller, self.named(id)?.is_some_and(|it| !self.must_wait(caller, &it)))
    }

    pub(crate) fn admit_request(&self, caller: &Caller, request: &Request) -> Result<()> {
        self.admit_if(caller, request.urgency == Urgency::Emergency)
    }

    fn admit_if(&self, caller: &Caller, is_emergency: bool) -> Result<()> {
        let work = if is_emergency { Work::Emergency } else { Work::Other };
        if caller.is_confined { self.accounts.admit(Some(caller), work) } else { Ok(()) }
    }

    /// Whether a case is offered to a site although the restored ledger is too old to disclose its images. The expert then
    /// fetches them by break-glass.
    pub(crate) fn is_offered_when_stale(&self, case: &Case, site: &SiteId) -> bool {
        self.accounts.is_restricted() && case.state.request.urgency == Urgency::Emergency && self.config.is_own(site)
    }
}
