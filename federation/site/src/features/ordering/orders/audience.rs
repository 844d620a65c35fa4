//! Decides which of a clinician's topics a change concerns.

use super::book::List;
use super::service::is_open;
use super::{Order, Orders};
use crate::Caller;
use crate::store::wakeups::{Audience, Topic, Wakeups};

impl Order {
    /// Whether today's patients show no difference. A nameless patient may be named by a prefetched copy.
    fn is_listed_like(&self, other: &Self) -> bool {
        let progress = |it: &Self| (it.state, it.placed, it.expires, it.prompt, it.is_tombstone());
        (&self.patient, &self.details, progress(self)) == (&other.patient, &other.details, progress(other))
            && !self.details.patient.name.is_empty()
    }

    /// Wakes its clinician, and the one whom it had before this change.
    pub(super) fn announce(&self, before: Option<&Self>, wakeups: &Wakeups) {
        let patients = before.is_none_or(|it| !it.is_listed_like(self)).then_some(Topic::Patients);
        for it in before.into_iter().chain([self]) {
            let topics = Vec::from_iter(patients.into_iter().chain(it.prompt.map(|_| Topic::Prompts)));
            wakeups.announce(Audience::User(&it.site, &it.details.clinician), &topics);
        }
    }
}

impl Orders {
    /// The caller's topics that may show a patient. No correction or consent changes the others.
    pub(crate) fn topics_with_patients(&self, caller: &Caller) -> &'static [Topic] {
        let orders = self.book.listed(&List::of_clinician(caller), |_| true);
        if orders.iter().any(|it| it.prompt.is_some() && is_open(it)) {
            Topic::OF_ORDERS
        } else if orders.is_empty() && self.encounters.of_clinician(caller).is_empty() {
            &[]
        } else {
            &[Topic::Patients]
        }
    }
}
