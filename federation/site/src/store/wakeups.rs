//! Counts, for each user with a console, the changes that concern them.
//!
//! Announce a change after it is submitted, so that whoever is woken reads it. Counts start at random, so that a console
//! notices a restart. Only authenticated users get an entry.

use std::collections::BTreeMap;
use std::sync::Mutex;

use event_listener::{Event, EventListener};
use strum::{IntoStaticStr, VariantArray};
use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};

use crate::{Caller, lock};

/// Something that a console shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Topic {
    /// The counts of critical findings and emergencies.
    Alarm,
    /// The lists of cases, and each case.
    Cases,
    /// The cases with alerts, and the numbers of cases that wait.
    CaseAlerts,
    /// Today's patients.
    Patients,
    /// Undecided prompts.
    Prompts,
    /// Alerts about accepted studies.
    Alerts,
    Recalls,
    Referrals,
    /// Break-glass cases that await review.
    Reviews,
    /// Requests for bulk exports.
    Exports,
    /// Other hospitals' research projects that await a decision.
    Applications,
    /// Recalled copies of the site's research projects.
    Projects,
    /// Critical findings without a case.
    Findings,
}

impl Topic {
    /// What follows a clinician's own orders.
    pub(crate) const OF_ORDERS: &[Self] = &[Self::Patients, Self::Prompts];
}

#[derive(Clone, Copy)]
pub(crate) enum Audience<'a> {
    Everybody,
    Site(&'a SiteId),
    /// Those on the site's roster.
    Readers(&'a SiteId),
    User(&'a SiteId, &'a str),
}

#[derive(Default)]
pub(crate) struct Watcher {
    topics: [(u32, Event); Topic::VARIANTS.len()],
    pub is_reader: bool,
    /// When all topics were last refreshed, and on which day.
    pub refreshed: Option<(UnixMillis, Option<Day>)>,
    /// When the count of access changes was last taken, and its value.
    pub access: Option<(UnixMillis, u64)>,
    /// The count of changed facts at that time.
    pub facts: u64,
    /// Whether today's patients have looked for a name in a working copy since an access change last woke them.
    pub has_name_from_copy: bool,
}

impl Watcher {
    pub fn advance(&mut self, topics: &[Topic], by: u32) {
        for topic in topics {
            let (count, changed) = &mut self.topics[*topic as usize];
            *count = count.wrapping_add(by);
            changed.notify(usize::MAX);
        }
    }

    /// Advances those of the topics that an access change can concern. A permission alone concerns today's patients
    /// only through a name from a working copy.
    pub fn follow_access_change(&mut self, topics: &[Topic], facts: u64) {
        let concerns_patients = self.has_name_from_copy || self.facts != facts;
        self.facts = facts;
        for &topic in topics {
            if topic != Topic::Patients {
                self.advance(&[topic], 1);
            } else if concerns_patients {
                self.has_name_from_copy = false;
                self.advance(&[topic], 1);
            }
        }
    }

    pub fn watch(&self, topic: Topic) -> (u32, EventListener) {
        let (count, changed) = &self.topics[topic as usize];
        (*count, changed.listen())
    }
}

#[derive(Default)]
pub(crate) struct Wakeups {
    watchers: Mutex<BTreeMap<SiteId, BTreeMap<String, Watcher>>>,
    /// Deadlines up to this time have been announced.
    pub announced_until: Mutex<Option<UnixMillis>>,
}

fn key(user: &str) -> String {
    user.trim().to_lowercase()
}

impl Wakeups {
    pub fn announce(&self, audience: Audience<'_>, topics: &[Topic]) {
        let (mut sites, wake) = (lock(&self.watchers), |it: &mut Watcher| it.advance(topics, 1));
        match audience {
            Audience::Everybody => sites.values_mut().flat_map(BTreeMap::values_mut).for_each(wake),
            Audience::Site(site) | Audience::Readers(site) => {
                let users = sites.get_mut(site).into_iter().flat_map(BTreeMap::values_mut);
                users.filter(|it| it.is_reader || matches!(audience, Audience::Site(_))).for_each(wake);
            }
            Audience::User(site, user) => {
                sites.get_mut(site).and_then(|it| it.get_mut(&key(user))).into_iter().for_each(wake);
            }
        }
    }

    pub fn with<T>(&self, caller: &Caller, work: impl FnOnce(&mut Watcher) -> T) -> T {
        work(lock(&self.watchers).entry(caller.site.clone()).or_default().entry(key(&caller.user)).or_default())
    }
}
