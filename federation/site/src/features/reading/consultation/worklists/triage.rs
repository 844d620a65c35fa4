//! Moves a case up the lists when an algorithm suspects a critical finding. Its deadline stays.
//!
//! A provider at another node is told only which of its cases come first. It holds that in memory, and the owner
//! repeats it, so nothing is stored or queued for a node of an older release.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_clinical::consultation::Urgency;
use tessera_consensus::UnixMillis;
use tessera_consensus::wire::DecodeError;
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, Topic};

use super::pool_order::SortedPools;
use crate::catalogue::{Catalogue, algorithms};
use crate::features::consultation::{Case, CaseBook, MINUTE_MS};
use crate::features::messages::{Messages, Parties, Unanswered};
use crate::ports::Runtime;
use crate::retry::run_checks;
use crate::{Result, SiteConfig, lock};

pub(crate) const PRIORITIES: Topic = Topic(14);
const CASES_MAX: usize = 1_000;
const REPEAT_MS: u64 = MINUTE_MS / 2;
/// How long a list counts unless it is repeated.
const KEPT_MS: u64 = 60 * MINUTE_MS;
const ANSWER_WAIT: Duration = Duration::from_secs(5);

/// The cases that come first. It replaces the sender's earlier list, and the answer is an empty one.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Priorities(BTreeSet<ConsultationId>);

impl Format for Priorities {
    const WHAT: &'static str = "priorities";
    const BYTES_MAX: usize = 64 * 1024;

    fn validate(&self) -> std::result::Result<(), DecodeError> {
        Ok(())
    }
}

/// By owner and provider: the newest list, with its monotonic time.
type Lists = Mutex<BTreeMap<Parties, (Priorities, UnixMillis)>>;

/// Knows which cases come first.
pub(crate) struct Triage {
    pub book: Arc<CaseBook>,
    pub config: Arc<SiteConfig>,
    pub messages: Arc<Messages>,
    pub catalogue: Arc<Catalogue>,
    pub runtime: Arc<dyn Runtime>,
    pub sent: Lists,
    pub received: Lists,
    pub pools: SortedPools,
}

impl Triage {
    pub(super) fn is_suspected(&self, case: &Case) -> bool {
        let study = case.state.study();
        case.is_own()
            && case.state.is_open
            && algorithms::is_suspected(self.catalogue.view(), &study.holder, study.uid.as_str()).unwrap_or(false)
    }

    /// Sorts by urgency. A suspicion comes right after what a doctor has called an emergency.
    pub(crate) fn priority(&self, case: &Case) -> (Urgency, bool) {
        match (case.state.request.urgency, self.is_suspected(case) || self.is_prioritised(case)) {
            (Urgency::Routine, true) => (Urgency::Urgent, false),
            (urgency, is_suspected) => (urgency, !is_suspected),
        }
    }

    /// Has the lists with a study's open cases fetched again.
    pub(crate) fn reorder(&self, study: &str) {
        self.announce(|case| case.state.study().uid.as_str() == study);
    }

    fn announce(&self, has_moved: impl Fn(&Case) -> bool) {
        // First, so that no console that is woken gets the pool's former order.
        self.book.advance_revision();
        for case in self.book.open_cases().iter().filter(|it| has_moved(it)) {
            case.announce(&self.book.store.wakeups, self.runtime.clocks().wall);
        }
    }

    /// The owners and providers whose received lists put a case first. An empty list is left out, because nothing
    /// announces it when it replaces an expired one.
    pub(super) fn lists_in_force(&self) -> Vec<Parties> {
        let now = self.runtime.monotonic();
        let received = lock(&self.received);
        let in_force = received.iter().filter(|(_, (list, at))| !list.0.is_empty() && now.since(*at) < KEPT_MS);
        in_force.map(|(parties, _)| parties.clone()).collect()
    }

    /// Whether the case's owner at another node has put it first.
    fn is_prioritised(&self, case: &Case) -> bool {
        case.state.is_open
            && lock(&self.received).iter().any(|((owner, _), (list, at))| {
                owner == case.state.owner()
                    && list.0.contains(&case.id())
                    && self.runtime.monotonic().since(*at) < KEPT_MS
            })
    }

    pub(crate) fn take_priorities(&self, message: &Message) -> Result<Priorities> {
        let (list, parties) = (Priorities::from_bytes(&message.body)?, (message.from.clone(), message.to.clone()));
        let before = lock(&self.received).insert(parties, (list.clone(), self.runtime.monotonic()));
        let before =
            before.filter(|it| self.runtime.monotonic().since(it.1) < KEPT_MS).map(|it| it.0).unwrap_or_default();
        if before != list {
            self.announce(|case| before.0.contains(&case.id()) != list.0.contains(&case.id()));
        }
        Ok(Priorities::default())
    }

    pub(crate) async fn run_priorities(&self) -> Result<()> {
        run_checks(&*self.runtime, |_| vec![self.book.on_change()], || self.send_priorities()).await
    }

    /// The lists that have changed or are to be repeated.
    fn due_priorities(&self) -> BTreeMap<Parties, Priorities> {
        let (sent, now) = (lock(&self.sent), self.runtime.monotonic());
        let mut due = BTreeMap::from_iter(sent.keys().map(|it| (it.clone(), Priorities::default())));
        let providers = |case: &Case| {
            let readers = case.state.assignments.iter().filter(|it| it.is_open() && !it.offer.is_invitation());
            Vec::from_iter(readers.map(|it| &it.offer.expert.site).filter(|it| !self.config.is_own(it)).cloned())
        };
        // A suspicion is read from the disk, so it is asked last.
        let elsewhere = self.book.open_cases().into_iter().filter(|it| !providers(it).is_empty());
        for case in elsewhere.filter(|it| self.is_suspected(it)).take(CASES_MAX) {
            for site in providers(&case) {
                due.entry((case.state.owner().clone(), site)).or_default().0.insert(case.id());
            }
        }
        due.retain(|parties, list| sent.get(parties).is_none_or(|it| it.0 != *list || now.since(it.1) >= REPEAT_MS));
        due
    }

    /// Returns whether anything is to be repeated.
    async fn send_priorities(&self) -> Result<bool> {
        let sending = Vec::from_iter(self.due_priorities().into_iter().map(|it| self.send_priority_list(it.0, it.1)));
        future::join_all(sending).await;
        Ok(!lock(&self.sent).is_empty())
    }

    async fn send_priority_list(&self, parties: Parties, list: Priorities) {
        let lane = (parties.0.clone(), parties.1.clone(), PRIORITIES);
        let answer = self.runtime.timeout(ANSWER_WAIT, self.messages.ask::<Priorities>(lane, list.to_bytes())).await;
        let mut sent = lock(&self.sent);
        if list.0.is_empty() && matches!(answer, Some(Ok(_) | Err(Unanswered::OldRelease))) {
            sent.remove(&parties);
        } else {
            sent.insert(parties, (list, self.runtime.monotonic()));
        }
    }
}
