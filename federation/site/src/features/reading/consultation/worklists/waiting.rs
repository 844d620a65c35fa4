//! The cases on a user's home page.

use std::sync::Arc;

use super::{Alert, List, PAGE, Worklists};
use crate::Caller;
use crate::features::consultation::Case;

/// Readers take from the front of a pool.
const POOLED_MAX: usize = 10;

#[non_exhaustive]
pub struct WaitingCases {
    /// The caller's assignments, the caller's requests that have an alert, and the site's critical findings.
    pub own: Vec<Arc<Case>>,
    pub pooled: Vec<Arc<Case>>,
    /// Assigned or pooled cases that are not listed. `None` if the pool cannot be read.
    pub more_to_read: Option<usize>,
    /// The site's other requests that have an alert.
    pub more_requested: usize,
}

impl Worklists {
    /// Colleagues' requests are only counted, or each report would be listed and audited for every clinician.
    pub fn waiting_for(&self, caller: &Caller) -> WaitingCases {
        let mut own = self.pressing(caller, List::Worklist);
        own.retain(|it| !self.cases.must_wait(caller, it));
        let more_assigned = own.len().saturating_sub(PAGE);
        own.truncate(PAGE);

        let mut alerting = self.alerting(caller);
        alerting.retain(|it| it.is_requested_by(caller) && own.iter().all(|listed| listed.id() != it.id()));
        let (alerted, assigned) = (alerting.len(), own.len());
        let is_callers = |it: &Arc<Case>| {
            it.state.request.requester.is(&caller.site, &caller.user)
                || !it.unread_by(caller).is_empty()
                || it.assignment_to(caller).is_some_and(|own| own.is_awaited())
                || it.state.critical.iter().any(|finding| finding.told.is_none())
                || (it.state.meeting.is_open && self.alerts(caller, it).contains(&Alert::Meeting))
        };
        alerting.retain(is_callers);
        // It only chooses the page, whose rows the console merges with other work by what they show.
        let gravity = self.cases.rough_gravity(caller);
        alerting.sort_by_cached_key(|case| self.rank(caller, case, gravity(case)));
        own.extend(alerting.into_iter().take(PAGE));
        let more_requested = alerted - (own.len() - assigned);

        // A roster that cannot be loaded must not hide the alerts.
        let mut pool = self.pooled(caller).ok();
        pool.iter_mut().for_each(|cases| cases.retain(|it| !self.cases.must_wait(caller, it)));
        let more_to_read = pool.as_ref().map(|it| it.len().saturating_sub(POOLED_MAX) + more_assigned);
        let pooled = pool.into_iter().flatten().take(POOLED_MAX).collect();
        WaitingCases { own, pooled, more_to_read, more_requested }
    }
}
