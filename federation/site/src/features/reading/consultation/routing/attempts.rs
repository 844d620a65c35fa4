//! Remembers which cases found no expert, so that a change of one case does not route every waiting one again.
//!
//! Cases with the same requester, needs, earlier experts and obstacles form a queue. Each round goes down a queue until
//! a few have failed, so a free place still goes to the most pressing case. The others are tried when they change, and
//! after [`TICK_MS`].

use std::collections::BTreeMap;

use tessera_clinical::consultation::Urgency;
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;

use super::TICK_MS;
use crate::features::consultation::Case;

/// Failures in one queue and round.
const FAILURES_MAX: usize = 4;

#[derive(Default)]
pub(crate) struct Attempts {
    /// The length of each case's log at its last failure, and the monotonic time.
    failed: BTreeMap<ConsultationId, (usize, UnixMillis)>,
    /// This round's failures, by queue.
    failures: BTreeMap<Vec<u8>, usize>,
}

fn queue_of(case: &Case) -> Vec<u8> {
    let (state, it) = (&case.state, &case.state.request);
    let needs = (it.service, it.urgency, &it.specialty, &it.named, &it.hosting, it.accepts_associate);
    let obstacles = Vec::from_iter(state.vacancies.values().flat_map(|it| &it.excluded).map(|it| it.0));
    let asked = Vec::from_iter(state.assignments.iter().map(|it| (&it.offer.expert, it.offer.seat, it.is_open())));
    // The access rules refuse one patient's case, which says nothing about the next.
    let refused = state.vacancies.values().any(|it| !it.refusal.is_empty()).then(|| case.id());
    encode(&(state.owner(), needs, &state.study().modalities, state.seats(), obstacles, asked, refused))
}

impl Attempts {
    pub(super) fn begin_round(&mut self, now: UnixMillis) {
        self.failed.retain(|_, (_, at)| now.since(*at) < TICK_MS);
        self.failures.clear();
    }

    pub(crate) fn may_skip(&self, case: &Case) -> bool {
        case.state.request.urgency != Urgency::Emergency
            && case.state.claimant().is_none()
            && self.failed.get(&case.id()).is_some_and(|it| it.0 == case.record.log.len())
            && self.failures.get(&queue_of(case)).is_some_and(|count| *count >= FAILURES_MAX)
    }

    pub(super) fn note_failure(&mut self, case: &Case, now: UnixMillis) {
        self.failed.insert(case.id(), (case.record.log.len(), now));
        *self.failures.entry(queue_of(case)).or_default() += 1;
    }
}
