//! The order of cases in every list. The console's `rankOf` and `byUrgency` merge them with other work by the same rule.

use tessera_clinical::consultation::{Service, Urgency};
use tessera_clinical::internal::Risk;
use tessera_consensus::UnixMillis;

use super::{Alert, Worklists};
use crate::Caller;
use crate::features::consultation::gists::Gravity;
use crate::features::consultation::{Case, Phase};

/// The most pressing first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    Ringing,
    /// A new report whose critical finding was acknowledged.
    CriticalReport,
    Emergency,
    SeriousReport,
    Open,
    /// It was requested as urgent, or has more to tell than a new report.
    UrgentNews,
    News,
    Cancelled,
}

/// The most pressing first. The fields are compared in their order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    tier: Tier,
    gravity: Gravity,
    priority: (Urgency, bool),
    service: Service,
    due: UnixMillis,
}

impl Worklists {
    pub(super) fn rank(&self, caller: &Caller, case: &Case, gravity: Gravity) -> Rank {
        Rank {
            tier: self.tier(caller, case, gravity),
            gravity,
            priority: self.triage.priority(case),
            service: case.state.request.service,
            due: case.state.due,
        }
    }

    fn tier(&self, caller: &Caller, case: &Case, gravity: Gravity) -> Tier {
        let alerts = self.alerts(caller, case);
        let state = &case.state;
        let urgency = state.request.urgency;
        if alerts.first().is_some_and(|alert| *alert <= Alert::Critical) {
            Tier::Ringing
        } else if !gravity.lacks_critical {
            Tier::CriticalReport
        } else if urgency == Urgency::Emergency && (state.is_open || case.has_new_report_for(caller)) {
            Tier::Emergency
        } else if gravity.risk == Risk::Serious {
            Tier::SeriousReport
        } else if state.is_open {
            Tier::Open
        } else if state.phase() == Phase::Cancelled {
            Tier::Cancelled
        } else if urgency != Urgency::Routine || alerts.iter().any(|alert| *alert != Alert::Report) {
            Tier::UrgentNews
        } else {
            Tier::News
        }
    }
}
