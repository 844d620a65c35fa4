//! Moves a case up this node's lists when an algorithm suspects a critical finding. Its deadline stays.

use tessera_clinical::consultation::Urgency;

use super::{Case, Consultations};
use crate::catalogue::algorithms;

impl Consultations {
    pub(super) fn is_suspected(&self, case: &Case) -> bool {
        let study = case.state.study();
        case.is_own()
            && case.state.is_open
            && algorithms::is_suspected(self.catalogue.view(), &study.holder, study.uid.as_str()).unwrap_or(false)
    }

    /// Sorts by urgency. A suspicion comes right after what a doctor has called an emergency.
    pub(super) fn priority(&self, case: &Case) -> (Urgency, bool) {
        match (case.state.request.urgency, self.is_suspected(case)) {
            (Urgency::Routine, true) => (Urgency::Urgent, false),
            (urgency, is_suspected) => (urgency, !is_suspected),
        }
    }

    /// Has the open lists fetched again.
    pub(crate) fn reorder(&self) {
        self.book.announce();
    }
}
