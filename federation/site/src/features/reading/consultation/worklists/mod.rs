//! The requester's list of cases, the expert's worklist, and their alerts.
//!
//! What is active is listed from memory. All cases are listed from an index with one numbered slot for each, so that a
//! page costs the same however many there are.

pub(super) mod alarm;
mod audience;
pub(super) mod emergencies;
pub(super) mod filter;
mod paging;
mod pool_order;
mod ranking;
mod taking;
pub(super) mod triage;
pub(super) mod waiting;
pub(super) mod workload;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strum::{EnumString, IntoStaticStr};
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::findings::DirectFindings;
use super::log::book::{ExpertKey, Record, expert_key};
use super::log::party_view::PartyView;
use super::wire::Person;
use super::{
    Assignment, AssignmentState, Case, CaseBook, CaseFilter, CaseState, CaseWriter, Cases, Experts, Routing, Signing,
    Steps, Triage,
};
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::audit::{Audit, Concerning};
use crate::features::laboratory::Laboratory;
use crate::features::messages::Messages;
use crate::ports::Runtime;
use crate::store::{Store, tables};
use crate::{Caller, Result, SiteConfig};

const PAGE: usize = 50;
/// Stored cases that one page of a search reads.
const SCANNED_MAX: u64 = 1_000;

tables! {
    /// Site or reader: the number of cases in their list.
    CONSULTATION_LIST_LENGTHS: Table<ExpertKey, u64> {
        number: Prefix::ConsultationLists, scope: Node, key: By(|list| encoded(&(list, None::<u64>))), format: Frozen,
        indexes: [], owner: Node, restore: Recovered, correction: Impersonal,
        deletion: Never("there is one for each site and reader"),
    }
    /// Site or reader, and a place in their list: the case's ID.
    CONSULTATION_LISTS: Table<(ExpertKey, u64), ConsultationId> {
        number: Prefix::ConsultationLists, scope: Node, key: By(|(list, slot)| encoded(&(list, Some(slot)))),
        format: Frozen, indexes: [], owner: Node, restore: Recovered,
        correction: Impersonal, deletion: Never("lists skip deleted cases"),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum List {
    /// What the caller's site has requested.
    Requested,
    /// What was assigned to the caller.
    Worklist,
    /// What the caller may take from their site's pool.
    Pool,
}

/// The most pressing first. The order is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Alert {
    CriticalEscalated,
    Critical,
    Corrected,
    StudyChanged,
    Overdue,
    Unassigned,
    Material,
    Cancelled,
    Report,
    IdentityInDoubt,
    ReportWithdrawn,
    Undelivered,
    /// The expert must telephone.
    CriticalUndelivered,
    /// The caller can join a meeting.
    Meeting,
    /// An algorithm suspects a critical finding. Only the holder's rows show it.
    Suspected,
    /// The caller's certificate signature has failed or is late.
    SignatureMissing,
    /// A laboratory or pathology result of the case has another value, or is withdrawn.
    ResultCorrected,
}

pub struct CasePage {
    pub cases: Vec<Arc<Case>>,
    pub next: Option<u64>,
}

/// The lists at this node that a case is in. A site's own has an empty user.
pub(super) fn keys(config: &SiteConfig, case: &Case) -> BTreeSet<ExpertKey> {
    let offered = case.state.assignments.iter().filter(|it| it.obstacle.is_none()).map(|it| &it.offer.expert);
    let experts =
        offered.filter(|it| !it.is_pool() && config.is_own(&it.site)).map(|it| expert_key(&it.site, &it.user));
    experts.chain(case.is_own().then(|| expert_key(case.state.owner(), ""))).collect()
}

fn length(store: &Store, key: &ExpertKey) -> Result<u64> {
    Ok(CONSULTATION_LIST_LENGTHS.get(store, key)?.unwrap_or(0))
}

pub(super) fn append(store: &Store, batch: &mut Batch, key: &ExpertKey, case: ConsultationId) -> Result<()> {
    let slot = length(store, key)?;
    CONSULTATION_LISTS.put(store, batch, &(key.clone(), slot), &case);
    CONSULTATION_LIST_LENGTHS.put(store, batch, key, &(slot + 1));
    Ok(())
}

pub(super) fn clear(store: &Store, batch: &mut Batch, key: &ExpertKey) {
    CONSULTATION_LIST_LENGTHS.delete(store, batch, key);
}

impl Case {
    /// Whether the caller acts for the requesting site.
    pub fn is_requested_by(&self, caller: &Caller) -> bool {
        self.is_own() && caller.may_see(self.state.owner().as_str())
    }

    /// The caller's newest assignment. Only somebody who has signed in is an expert.
    pub fn assignment_to(&self, caller: &Caller) -> Option<&Assignment> {
        let own = self.state.assignments.iter().filter(|it| it.offer.expert.is(&caller.site, &caller.user));
        super::meetings::prevailing(own.filter(|it| caller.is_confined && it.obstacle.is_none() && !it.is_pool()))
    }

    /// The case without what came after the caller's part in it. The caller's colleagues may still be taking part.
    pub fn shown_to(self: Arc<Self>, caller: &Caller) -> Arc<Self> {
        let view = PartyView::of(&self.state, |person: &Person| person.is(&caller.site, &caller.user));
        if !caller.is_confined || self.is_requested_by(caller) || view.whole >= self.entries().count() {
            return self.clone();
        }
        let log = Vec::from_iter(self.entries().enumerate().map(|(position, entry)| view.entry(position, entry)));
        let state = CaseState::of(log.iter(), |_, _, _| {}).unwrap_or_else(|| self.state.clone());
        Arc::new(Self { state, record: Record { log, pending: Vec::new(), ..self.record.clone() } })
    }

    /// The patient whom the case shows, for the audit trail.
    pub fn subject(&self) -> Concerning {
        self.state.subject()
    }
}

impl CaseState {
    pub(super) fn subject(&self) -> Concerning {
        let (study, patient) = (self.study(), &self.patient);
        let patient = crate::catalogue::LocalPatient::of(&patient.issuer, &patient.id);
        Concerning::Filed { site: study.holder.clone(), study: study.uid.to_string(), patient }
    }
}

/// Shows people the cases that need them, and lets readers take one.
pub(crate) struct Worklists {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub findings: Arc<DirectFindings>,
    pub routing: Arc<Routing>,
    pub signing: Arc<Signing>,
    pub steps: Arc<Steps>,
    pub triage: Arc<Triage>,
    pub book: Arc<CaseBook>,
    pub writer: Arc<CaseWriter>,
    pub laboratory: Arc<Laboratory>,
    pub standards: Arc<Standards>,
    pub messages: Arc<Messages>,
    pub audit: Arc<Audit>,
    pub store: Arc<Store>,
    pub clock: Arc<Clock>,
    pub runtime: Arc<dyn Runtime>,
}

impl Worklists {
    pub fn alerts(&self, caller: &Caller, case: &Case) -> BTreeSet<Alert> {
        let (state, now, own) = (&case.state, self.clock.now(), case.assignment_to(caller));
        let is_requester = case.is_requested_by(caller);
        if !is_requester && own.is_none() {
            return BTreeSet::new();
        }
        let untold = state
            .critical
            .iter()
            .filter(|it| it.told.is_none() && (is_requester || it.by.is(&caller.site, &caller.user)));
        let critical = untold.map(|it| if now >= it.due { Alert::CriticalEscalated } else { Alert::Critical });
        let derived = [
            (case.may_join(caller), Alert::Meeting),
            (state.is_open && state.identity != super::Identity::Undoubted, Alert::IdentityInDoubt),
            (is_requester && state.is_open && now >= state.due, Alert::Overdue),
            (own.is_some_and(|it| it.is_open() && now >= it.offer.due), Alert::Overdue),
            (is_requester && !state.vacancies.is_empty(), Alert::Unassigned),
            (
                is_requester && state.assignments.iter().any(|it| it.state == AssignmentState::AwaitingMaterial),
                Alert::Material,
            ),
        ];
        let derived = derived.into_iter().filter_map(|(is_so, alert)| is_so.then_some(alert));
        critical.chain(derived).chain(case.news_for(caller)).collect()
    }

    /// The alerts on a case's row. In a pool, a colleague's critical finding is shown too, but does not ring.
    pub fn row_alerts(&self, caller: &Caller, case: &Case) -> BTreeSet<Alert> {
        let (mut alerts, state) = (self.alerts(caller, case), &case.state);
        if alerts.is_empty()
            && state.claimable_pool().is_some_and(|it| it.offer.expert.site == caller.site)
            && state.critical.iter().any(|it| it.told.is_none() && it.by.site == caller.site)
        {
            alerts.insert(Alert::Critical);
        }
        if caller.may_see(state.study().holder.as_str()) && self.triage.is_suspected(case) {
            alerts.insert(Alert::Suspected);
        }
        alerts.extend(self.signing.lacks_signature_of(caller, case).then_some(Alert::SignatureMissing));
        alerts
    }

    /// The caller's active cases that have alerts, the most pressing first.
    pub fn alerting(&self, caller: &Caller) -> Vec<Arc<Case>> {
        let first = |case: Arc<Case>| Some((*self.alerts(caller, &case).first()?, case));
        let mut cases = Vec::from_iter(self.book.concerning(caller).into_iter().filter_map(first));
        cases.retain(|(_, it)| !self.cases.must_wait(caller, it));
        cases.sort_by_key(|(alert, _)| *alert);
        cases.into_iter().map(|(_, case)| case).collect()
    }

    /// The first `limit` of [`Self::alerting`], and every critical finding. Of the other cases, it counts the site's
    /// requests, and then those that are no open assignment of the caller.
    pub fn first_alerting(&self, caller: &Caller, limit: usize) -> (Vec<Arc<Case>>, [u32; 2]) {
        let mut cases = self.alerting(caller);
        let critical = cases.partition_point(|it| self.alerts(caller, it).first() <= Some(&Alert::Critical));
        let unlisted = cases.split_off(critical.max(limit).min(cases.len()));
        let (requested, mut assigned): (Vec<_>, Vec<_>) = unlisted.iter().partition(|it| it.is_requested_by(caller));
        assigned.retain(|it| it.assignment_to(caller).is_none_or(|it| !it.is_open()));
        (cases, [requested.len() as u32, assigned.len() as u32])
    }

    /// The cases of a list that are open or need attention, the most pressing first.
    pub fn pressing(&self, caller: &Caller, list: List) -> Vec<Arc<Case>> {
        let mut cases = match list {
            List::Pool => self.pooled(caller).unwrap_or_default(),
            List::Requested => self.book.concerning(caller),
            List::Worklist => self.book.assigned_to(caller),
        };
        cases.retain(|it| match list {
            List::Pool => true,
            List::Requested => it.is_requested_by(caller) && !self.only_waits_for_colleague(caller, it),
            List::Worklist => it.assignment_to(caller).is_some_and(|own| {
                own.is_open()
                    || it.awaits_correction_by(caller)
                    || (!it.is_requested_by(caller) && !self.alerts(caller, it).is_empty())
            }),
        });
        if list == List::Worklist {
            let unsigned = self.signing.unsigned_cases(caller);
            cases.retain(|it| !unsigned.contains_key(&it.id()));
            cases.extend(unsigned.into_values());
        }
        cases.sort_by_cached_key(|case| self.rank(caller, case, self.cases.gravity(caller, case)));
        cases
    }

    fn only_waits_for_colleague(&self, caller: &Caller, case: &Case) -> bool {
        !case.state.is_open && !case.record.unread.is_empty() && self.alerts(caller, case).is_empty()
    }

    /// One page of a list: of what is pressing, or of everything with the newest first. It may block.
    pub fn page(&self, caller: &Caller, list: List, is_all: bool, cursor: Option<u64>) -> Result<CasePage> {
        self.search(caller, list, is_all, cursor, &CaseFilter::default())
    }

    /// The same, of the cases that match a filter.
    pub fn search(
        &self,
        caller: &Caller,
        list: List,
        is_all: bool,
        cursor: Option<u64>,
        filter: &CaseFilter,
    ) -> Result<CasePage> {
        let is_listed = |it: &Case| {
            filter.matches(self.cases.concealed(caller, it).as_deref().unwrap_or(it))
                && !self.cases.must_wait(caller, it)
        };
        if !is_all || list == List::Pool {
            let cases = if list == List::Pool {
                self.front_of_pool(caller, paging::needed(cursor, PAGE), is_listed)?
            } else {
                Vec::from_iter(self.pressing(caller, list).into_iter().filter(|case| is_listed(case)))
            };
            let (from, next) = paging::page(&Vec::from_iter(cases.iter().map(|it| *it.id().as_bytes())), cursor, PAGE);
            return Ok(CasePage { cases: cases.into_iter().skip(from).take(PAGE).collect(), next });
        }
        let key = expert_key(&caller.site, if list == List::Requested { "" } else { &caller.user });
        let until = length(&self.store, &key)?.min(cursor.unwrap_or(u64::MAX));
        let (mut slot, mut cases) = (until, Vec::<Arc<Case>>::new());
        while slot > until.saturating_sub(SCANNED_MAX) && cases.len() < PAGE {
            slot -= 1;
            let id = CONSULTATION_LISTS.get(&self.store, &(key.clone(), slot))?;
            let case = id.map(|id| self.book.get(&id)).transpose()?.flatten().filter(|it| is_listed(it));
            let is_callers = |it: &Arc<Case>| list == List::Requested || it.assignment_to(caller).is_some();
            let case = case.filter(|it| is_callers(it) && cases.iter().all(|other| other.id() != it.id()));
            cases.extend(case.map(|it| it.shown_to(caller)));
        }
        Ok(CasePage { cases, next: (slot > 0).then_some(slot) })
    }
}
