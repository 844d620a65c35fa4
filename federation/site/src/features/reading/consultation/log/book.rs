//! Stores the cases. Only the active ones are held in memory: those that are open, or that need somebody's attention.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use event_listener::{Event as Signal, EventListener};
use serde::{Deserialize, Serialize};
use tessera_clinical::consultation::Duty;
use tessera_clinical::consultation::routing::Load;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::{ConsultationId, ledger_site};
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::active::Active;
use super::authenticity;
use super::siblings::SiblingNews;
use super::unread::{UNREAD_REPORTS, Unread};
use crate::catalogue::copies::CopyId;
use crate::features::consultation::meetings::was_restored;
use crate::features::consultation::routing::pool::POOL;
use crate::features::consultation::wire::{Agreement, Digest, Entry, EntryId, Event};
use crate::features::consultation::{Alert, CaseState, Identity};
use crate::features::disclosure::CaseClaim;
use crate::features::validity::Validity;
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Ordered, Store, tables};
use crate::{Caller, Result, SiteError, lock};

/// A site, and a user's name in lower case.
pub(crate) type ExpertKey = (SiteId, String);

pub(super) const ALL: &[u8] = b"all";
/// Covers the difference between the clocks that date two sites' entries.
const OVERLAP_MS: u64 = 5 * 60_000;

pub(super) static BY_RECENCY: Ordered<Record> =
    Ordered { name: "recency", terms: |_| vec![ALL.to_vec()], position: |it| !it.last_request_or_report().0 };

tables! {
    /// Case: its log, with the request and every report.
    pub(crate) CONSULTATIONS: Table<ConsultationId, Record> {
        number: Prefix::Consultations, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen,
        indexes: [BY_RECENCY, super::uses::USES], owner: Case, restore: Recovered, correction: Follows,
        deletion: With(|id: &ConsultationId| [id]),
    }
    /// Case: that it is open, or needs attention.
    pub(super) ACTIVE_CONSULTATIONS: Table<ConsultationId, ConsultationId> {
        number: Prefix::ActiveConsultations, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen,
        indexes: [], owner: Case, restore: Recovered, correction: Impersonal,
        deletion: With(|id: &ConsultationId| [id]),
    }
    /// Case: the alerts that its readers at this node's other sites have not seen.
    pub(super) SIBLING_NEWS: Table<ConsultationId, SiblingNews> {
        number: Prefix::SiblingNews, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Impersonal, deletion: With(|id: &ConsultationId| [id]),
    }
}

/// The key of what one user has in one case.
pub(crate) type Reader = (ConsultationId, ExpertKey);

pub(crate) fn expert_key(site: &SiteId, user: &str) -> ExpertKey {
    (site.clone(), user.trim().to_lowercase())
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub id: ConsultationId,
    pub is_own: bool,
    pub log: Vec<Entry>,
    /// At an expert's site: its steps that have not come back in the log.
    pub pending: Vec<Entry>,
    /// At the owner: how many entries each site was sent.
    pub sent: BTreeMap<SiteId, u32>,
    /// At the owner: the position of the first entry that a site was sent without its content.
    pub withheld: BTreeMap<SiteId, u32>,
    /// The attachments that each site has asked for.
    pub wanted: BTreeSet<(SiteId, Digest)>,
    /// The greatest length of the log. Only release 0.2 reads it.
    pub counted: u32,
    /// What nobody here has seen yet, and since when.
    pub news: BTreeMap<Alert, UnixMillis>,
    /// At an expert's site: the critical findings that it has escalated by itself.
    pub escalated: BTreeSet<EntryId>,
    /// The studies of which an evidence copy is kept.
    pub evidence: BTreeSet<(String, CopyId)>,
    /// Stored apart, because the format of this record is frozen.
    #[serde(skip)]
    pub sibling_news: SiblingNews,
    #[serde(skip)]
    pub unread: Unread,
}

impl Record {
    pub fn new(id: ConsultationId, is_own: bool) -> Self {
        let (log, pending, sent, withheld, wanted, news, escalated, evidence, sibling_news) = Default::default();
        let unread = Unread::new();
        Self {
            id,
            is_own,
            log,
            pending,
            sent,
            withheld,
            wanted,
            counted: 0,
            news,
            escalated,
            evidence,
            sibling_news,
            unread,
        }
    }

    /// Adds the news that is stored apart.
    pub(super) fn load_news(&mut self, store: &Store) -> Result<()> {
        self.sibling_news = SIBLING_NEWS.get(store, &self.id)?.unwrap_or_default();
        self.unread = UNREAD_REPORTS.get(store, &self.id)?.unwrap_or_default();
        Ok(())
    }

    /// When its oldest news that somebody has not seen arrived.
    pub fn unseen_since(&self) -> Option<UnixMillis> {
        self.news.values().chain(self.sibling_news.values()).chain(self.unread.values()).min().copied()
    }

    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.log.iter().chain(&self.pending)
    }

    fn last_request_or_report(&self) -> UnixMillis {
        let steps = self.entries().filter(|it| matches!(it.event, Event::Requested(_) | Event::Reported(_)));
        steps.map(|it| it.at).max().unwrap_or(UnixMillis(0))
    }
}

pub struct Case {
    pub state: CaseState,
    pub(crate) record: Record,
}

impl Case {
    /// A short name for people: the month of the request and the start of the ID, such as `2601-3FA9-07C2`.
    pub fn number(&self) -> String {
        let [a, b, c, d, ..] = *self.id().as_bytes();
        format!("{:04}-{a:02X}{b:02X}-{c:02X}{d:02X}", self.state.request.month % 10_000)
    }

    pub const fn id(&self) -> ConsultationId {
        self.record.id
    }

    /// One of this node's sites requested it.
    pub const fn is_own(&self) -> bool {
        self.record.is_own
    }

    /// Oldest first, with this site's steps that the owner has not confirmed.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.record.entries()
    }

    pub(crate) fn reader(&self, caller: &Caller) -> Reader {
        (self.id(), expert_key(&caller.site, &caller.user))
    }

    pub(crate) fn readers(&self) -> impl Iterator<Item = Reader> {
        self.state.assignments.iter().map(|it| (self.id(), expert_key(&it.offer.expert.site, &it.offer.expert.user)))
    }

    pub(crate) fn claim(&self) -> CaseClaim {
        let request = &self.state.request;
        CaseClaim {
            is_patient_confirmed: self.state.identity == Identity::Confirmed,
            has_signed_form: request.agreement == Agreement::SignedForm,
            is_emergency: request.urgency == tessera_clinical::consultation::Urgency::Emergency,
        }
    }
}

fn by_claim(mut cases: Vec<Arc<Case>>) -> Vec<Arc<Case>> {
    cases.sort_by_cached_key(|it| (it.state.request.urgency, it.state.request.service, it.state.due));
    cases
}

pub struct CaseBook {
    pub(crate) store: Arc<Store>,
    active: Mutex<Active>,
    updating: Mutex<()>,
    changed: Signal,
    pub(crate) pins: crate::features::consultation::pins::PinWork,
}

impl CaseBook {
    /// `revision` should differ from run to run, so that a client notices a restart.
    pub(crate) fn open(store: Arc<Store>, revision: u32) -> Result<Self> {
        let active = Mutex::new(Active { revision, ..Active::default() });
        let this = Self { store, active, updating: Mutex::default(), changed: Signal::new(), pins: Default::default() };
        for id in &ACTIVE_CONSULTATIONS.all(&this.store)? {
            this.get(id)?.inspect(|case| lock(&this.active).replace(case, true));
        }
        Ok(this)
    }

    /// Held from reading a case until its change is submitted.
    pub(crate) fn lock(&self) -> MutexGuard<'_, ()> {
        lock(&self.updating)
    }

    pub fn get(&self, id: &ConsultationId) -> Result<Option<Arc<Case>>> {
        if let Some(case) = lock(&self.active).cases.get(id) {
            return Ok(Some(case.clone()));
        }
        let Some(mut record) = CONSULTATIONS.get(&self.store, id)? else { return Ok(None) };
        record.load_news(&self.store)?;
        let state = CaseState::of(record.entries(), |_, _, _| {});
        let state = state.ok_or_else(|| SiteError::inconsistent("a stored consultation has no request"))?;
        Ok(Some(Arc::new(Case { state, record })))
    }

    /// Visits the cases by their last request or report, the newest first, as long as that is recent. It blocks.
    pub(crate) fn for_recent(
        &self,
        is_recent: impl Fn(UnixMillis) -> bool,
        mut visit: impl FnMut(&CaseState),
    ) -> Result<()> {
        // A case that is reported meanwhile moves to the front, where the second pass finds it.
        let (mut seen, mut newest) = (BTreeSet::new(), None);
        for _ in 0..2 {
            let until = newest.map(|at: UnixMillis| UnixMillis(at.0.saturating_sub(OVERLAP_MS)));
            for found in CONSULTATIONS.ordered(&self.store, &BY_RECENCY, vec![ALL.to_vec()], None)? {
                let (_, record) = found?;
                let at = record.last_request_or_report();
                if !is_recent(at) || Some(at) < until {
                    break;
                }
                newest = newest.max(Some(at));
                if seen.insert(record.id) {
                    CaseState::of(record.entries(), |_, _, _| {}).iter().for_each(&mut visit);
                }
            }
        }
        Ok(())
    }

    pub(crate) fn is_active(&self, id: &ConsultationId) -> bool {
        lock(&self.active).cases.contains_key(id)
    }

    /// The active case with this [`Case::number`], unless there are several.
    pub(crate) fn numbered(&self, number: &str) -> Option<ConsultationId> {
        let active = lock(&self.active);
        let mut ids = active.cases.values().filter(|it| it.number().eq_ignore_ascii_case(number)).map(|it| it.id());
        ids.next().filter(|_| ids.next().is_none())
    }

    /// In the order of their claim on capacity, and then of their deadlines.
    pub fn active(&self) -> Vec<Arc<Case>> {
        let cases = Vec::from_iter(lock(&self.active).cases.values().cloned());
        by_claim(cases)
    }

    /// [`Self::active`] without the closed cases that only wait to be seen.
    pub fn in_progress(&self) -> Vec<Arc<Case>> {
        self.sorted(|active| active.select(&active.in_progress))
    }

    /// Those of [`Self::in_progress`] in which a reader has reserved an assignment, in the same order.
    pub(crate) fn with_reservation(&self) -> Vec<Arc<Case>> {
        self.sorted(|active| active.select(&active.reserved))
    }

    /// The open ones of [`Self::active`], in the same order.
    pub(crate) fn open_cases(&self) -> Vec<Arc<Case>> {
        self.in_progress().into_iter().filter(|it| it.state.is_open).collect()
    }

    /// Those of [`Self::active`] that the caller may have requested or been assigned, in the same order.
    pub(crate) fn concerning(&self, caller: &Caller) -> Vec<Arc<Case>> {
        if !caller.is_confined {
            return self.active();
        }
        let keys = ["", caller.user.as_str()].map(|user| expert_key(&caller.site, user));
        self.sorted(|active| {
            active.select(BTreeSet::from_iter(keys.iter().filter_map(|key| active.parties.get(key)).flatten()))
        })
    }

    /// The active cases in which the caller has an assignment, in the same order.
    pub(crate) fn assigned_to(&self, caller: &Caller) -> Vec<Arc<Case>> {
        let key = expert_key(&caller.site, &caller.user);
        self.sorted(|active| active.select(active.parties.get(&key).into_iter().flatten()))
    }

    /// Sorts a selection without holding the lock.
    fn sorted(&self, select: impl FnOnce(&Active) -> Vec<Arc<Case>>) -> Vec<Arc<Case>> {
        let cases = select(&lock(&self.active));
        by_claim(cases)
    }

    /// The cases whose oldest unseen news has expired, and the next one.
    pub(crate) fn longest_unseen(&self, has_expired: impl Fn(UnixMillis) -> bool) -> Vec<Arc<Case>> {
        let active = lock(&self.active);
        let expired = active.unseen.iter().take_while(|it| has_expired(it.0)).count();
        active.select(active.unseen.iter().take(expired + 1).map(|it| &it.1))
    }

    /// The cases with an untold critical finding, and the emergencies that nobody has accepted.
    pub(crate) fn ringing(&self) -> Vec<Arc<Case>> {
        let active = lock(&self.active);
        active.select(&active.ringing)
    }

    /// The cases in which an expert or a pool has an open assignment.
    pub(crate) fn held_by(&self, key: &ExpertKey) -> Vec<Arc<Case>> {
        let active = lock(&self.active);
        active.select(active.loads.get(key).into_iter().flatten())
    }

    /// The experts' open assignments as far as this node knows them, apart from those in one case.
    /// Only audits count against an audit, so that writing cannot use up the auditors.
    pub(crate) fn loads(&self, apart_from: &ConsultationId, duty: Duty) -> BTreeMap<ExpertKey, Load> {
        let active = lock(&self.active);
        let load = |cases: &BTreeSet<ConsultationId>| {
            let mut load = Load::default();
            let others = cases.iter().filter(|id| *id != apart_from).filter_map(|id| active.cases.get(id));
            others
                .filter(|case| duty != Duty::Audit || case.awaits_audit())
                .for_each(|case| load.add(case.state.request.service));
            load
        };
        active.loads.iter().filter(|(key, _)| key.1 != POOL).map(|(key, cases)| (key.clone(), load(cases))).collect()
    }

    pub fn revision(&self) -> u32 {
        lock(&self.active).revision
    }

    /// Completes after the next change of any case.
    pub fn on_change(&self) -> EventListener {
        self.changed.listen()
    }

    /// Adds a case to a batch. Call [`Self::publish`] once that is submitted.
    pub(crate) fn put(&self, batch: &mut Batch, case: &Case, is_active: bool) {
        let (id, news) = (case.id(), &case.record.sibling_news);
        CONSULTATIONS.put(&self.store, batch, &id, &case.record);
        SIBLING_NEWS.set(&self.store, batch, &id, (!news.is_empty()).then_some(news));
        let unread = &case.record.unread;
        UNREAD_REPORTS.set(&self.store, batch, &id, (!unread.is_empty()).then_some(unread));
        ACTIVE_CONSULTATIONS.set(&self.store, batch, &id, is_active.then_some(&id));
    }

    pub(super) fn publish(&self, case: &Arc<Case>, is_active: bool) {
        lock(&self.active).replace(case, is_active);
        self.changed.notify(usize::MAX);
    }

    /// Wakes those who wait for a change, although no case has changed.
    pub(crate) fn announce(&self, audience: Audience<'_>) {
        self.store.wakeups.announce(audience, &[Topic::Cases, Topic::CaseAlerts]);
        self.advance_revision();
    }

    /// The same without waking a console.
    pub(crate) fn advance_revision(&self) {
        let mut active = lock(&self.active);
        active.revision = active.revision.wrapping_add(1);
        self.changed.notify(usize::MAX);
    }

    /// This owner's case with this ID, if an assignment in it names the request's user and a valid version of its study, and its
    /// grounds hold.
    pub(crate) fn backing(
        &self,
        validity: &Validity,
        id: &ConsultationId,
        request: &RetrievalRequest,
    ) -> Result<Option<CaseClaim>> {
        let (site, user) = (ledger_site(request.user.site()), request.user.user().as_str());
        let is_assigned = |case: &Arc<Case>| {
            case.is_own()
                && request.purpose == Purpose::Consultation
                && !case.record.is_outlined_for(&case.state, &site)
                && case.state.assignment_of(&site, user).is_some_and(|it| it.has_access)
        };
        let Some(case) = self.get(id)?.filter(is_assigned) else { return self.referral_backing(validity, id, request) };
        let (lost, own) =
            (authenticity::lost_steps(&self.store, &validity.ledger, &case)?, case.state.assignment_of(&site, user));
        if own
            .is_some_and(|own| was_restored(&self.store, own) || lost.iter().any(|step| authenticity::ends(step, own)))
        {
            return Ok(None);
        }
        let study = case.state.studies.iter().find(|it| case.state.earlier_versions.names(it, &request.study));
        Ok(study.map_or(Ok(false), |it| self.may_send(validity, &case, it))?.then(|| case.claim()))
    }

    /// Whether a user may still see a working copy that was fetched for a case. Another of their cases may have it too.
    pub(crate) fn opens(&self, id: &ConsultationId, user: (&SiteId, &str), copy: &CopyId, with_earlier: bool) -> bool {
        self.assigns(id, user, |state| {
            state.studies.iter().any(|it| it.copy().as_ref() == Some(copy))
                || (with_earlier && state.earlier_versions.present(&state.studies, copy).is_some())
        })
    }

    pub(crate) fn assigned_ids(&self, site: &SiteId, user: &str) -> Vec<ConsultationId> {
        lock(&self.active).loads.get(&expert_key(site, user)).into_iter().flatten().copied().collect()
    }

    /// Whether this case, or another of the user's, gives the user access and `lists` what is wanted.
    pub(crate) fn assigns(
        &self,
        id: &ConsultationId,
        (site, user): (&SiteId, &str),
        lists: impl Fn(&CaseState) -> bool,
    ) -> bool {
        let opens = |case: &Arc<Case>| {
            case.state.assignment_of(site, user).is_some_and(|it| it.has_access) && lists(&case.state)
        };
        let active = lock(&self.active);
        let others = active.loads.get(&expert_key(site, user)).into_iter().flatten();
        [id].into_iter().chain(others).filter_map(|id| active.cases.get(id)).any(opens)
    }
}
