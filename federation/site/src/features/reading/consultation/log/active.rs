//! Indexes the active cases in memory. Most are closed and only wait to be seen, so no routine step visits them all.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;

use super::book::{Case, ExpertKey, expert_key};

type Lists = BTreeMap<ExpertKey, BTreeSet<ConsultationId>>;

#[derive(Default)]
pub(super) struct Active {
    pub cases: BTreeMap<ConsultationId, Arc<Case>>,
    pub in_progress: BTreeSet<ConsultationId>,
    /// Those in progress in which a reader has reserved an assignment.
    pub reserved: BTreeSet<ConsultationId>,
    /// The cases in which each expert has an open assignment.
    pub loads: Lists,
    /// The cases in which each expert has any assignment. A site's own requests have an empty user.
    pub parties: Lists,
    /// The cases that can count towards an alarm.
    pub ringing: BTreeSet<ConsultationId>,
    /// By their oldest unseen news.
    pub unseen: BTreeSet<(UnixMillis, ConsultationId)>,
    pub revision: u32,
}

/// Whether it waits for more than to be seen.
fn is_in_progress(case: &Case) -> bool {
    case.state.is_open
        || case.may_ring()
        || case.state.assignments.iter().any(|it| it.is_awaited())
        || case.record.news.keys().any(|it| it.is_about_delivery())
}

fn set<T: Ord>(all: &mut BTreeSet<T>, item: T, is_member: bool) {
    if is_member {
        all.insert(item);
    } else {
        all.remove(&item);
    }
}

fn set_in(lists: &mut Lists, key: &ExpertKey, id: ConsultationId, is_member: bool) {
    let list = lists.entry(key.clone()).or_default();
    set(list, id, is_member);
    if list.is_empty() {
        lists.remove(key);
    }
}

impl Active {
    pub fn replace(&mut self, case: &Arc<Case>, is_active: bool) {
        if let Some(before) = self.cases.remove(&case.id()) {
            self.index(&before, false);
        }
        if is_active {
            self.index(case, true);
            self.cases.insert(case.id(), case.clone());
        }
        self.revision = self.revision.wrapping_add(1);
    }

    /// Adds a case to the indexes, or removes it.
    fn index(&mut self, case: &Case, is_added: bool) {
        let id = case.id();
        set(&mut self.in_progress, id, is_added && is_in_progress(case));
        let has_reservation = case.state.assignments.iter().any(|assignment| assignment.is_reservation());
        set(&mut self.reserved, id, is_added && has_reservation && is_in_progress(case));
        set(&mut self.ringing, id, is_added && case.may_ring());
        if let Some(since) = case.record.unseen_since() {
            set(&mut self.unseen, (since, id), is_added);
        }
        if case.is_own() {
            set_in(&mut self.parties, &expert_key(case.state.owner(), ""), id, is_added);
        }
        for it in &case.state.assignments {
            let key = expert_key(&it.offer.expert.site, &it.offer.expert.user);
            set_in(&mut self.parties, &key, id, is_added);
            if it.is_open() || it.is_kept() {
                set_in(&mut self.loads, &key, id, is_added);
            }
        }
    }

    pub fn select<'a>(&self, ids: impl IntoIterator<Item = &'a ConsultationId>) -> Vec<Arc<Case>> {
        ids.into_iter().filter_map(|id| self.cases.get(id)).cloned().collect()
    }
}
