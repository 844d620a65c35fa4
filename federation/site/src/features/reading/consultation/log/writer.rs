//! Writes a change of a case together with all that follows from it: messages, ledger commands, figures, list entries,
//! news and notices.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::wire::encode;
use tessera_consensus::{Lane, SiteId};
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{self, CaseStep, CaseStepPublic, Topic};
use tessera_federation::{ConsultationId, machine};
use tessera_storage::engine::{Batch, Ticket};

use super::super::result_queue::ResultQueue;
use super::authenticity;
use super::book::Record;
use super::party_view::PartyView;
use super::state::Effect;
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::consultation::figures::{self, tally};
use crate::features::consultation::findings::doctors::Doctors;
use crate::features::consultation::meetings::wire::MeetingEvent;
use crate::features::consultation::wire::{Annotation, Body, CaseMessage, Entry, EntryId, Event, Person};
use crate::features::consultation::{
    Alert, Backlog, Case, CaseBook, CaseState, Filing, Group, Notice, NoticeKind, Remark, invalid, worklists,
};
use crate::features::messages::Messages;
use crate::features::orders::note_for_referrer;
use crate::ledger::{AccessChanges, Ledger};
use crate::ports::Runtime;
use crate::store::Store;
use crate::submission::{CommandContext, Commands};
use crate::{Result, SiteConfig, SiteError};

/// An owner of any release drops an expert's step that is larger.
pub(crate) const ENTRY_BYTES_MAX: usize = 96 * 1024;
/// The entries in one message, together.
const ENTRIES_BYTES_MAX: usize = 192 * 1024;
/// An older entry of a closed case is no news when it returns after a restore.
const RETURNED_NEWS_MS: u64 = 30 * crate::DAY_MS;

/// A clone shares its queues.
#[derive(Clone)]
pub struct CaseWriter {
    pub notices: Backlog<Notice>,
    pub sms: Backlog<Notice>,
    pub filings: Backlog<Filing>,
    pub(crate) results: Arc<ResultQueue>,
    pub(crate) doctors: Arc<Doctors>,
    pub(crate) book: Arc<CaseBook>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) standards: Arc<Standards>,
    pub(crate) messages: Arc<Messages>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// A change of one case in the making. Hold the book's lock until it is committed.
pub(crate) struct Change {
    before: Option<Arc<Case>>,
    pub record: Record,
    pub batch: Batch,
    /// The entries that the figures, the ledger and the notices have had.
    pub counted: BTreeSet<EntryId>,
}

impl Change {
    pub fn of(case: &Arc<Case>) -> Self {
        let counted = case.record.log.iter().map(|it| it.id).collect();
        Self { counted, before: Some(case.clone()), record: case.record.clone(), batch: Batch::new() }
    }

    pub fn new(id: ConsultationId, is_own: bool) -> Self {
        Self { counted: BTreeSet::new(), before: None, record: Record::new(id, is_own), batch: Batch::new() }
    }

    /// Has a site sent the log again from a position, and lets it ask for the attachments again.
    pub fn rewind(&mut self, site: &SiteId, position: u32) {
        self.record.sent.entry(site.clone()).and_modify(|sent| *sent = position.min(*sent));
        self.record.wanted.retain(|(by, _)| by != site);
    }

    pub fn state(&self) -> Option<CaseState> {
        CaseState::of(self.record.entries(), |_, _, _| {})
    }
}

/// Splits entries into runs that fit a message, each with its position.
pub(crate) fn message_parts(entries: &[Entry]) -> impl Iterator<Item = (usize, &[Entry])> {
    let mut next = 0;
    std::iter::from_fn(move || {
        let (from, mut bytes) = (next, 0);
        let fitting = entries.get(from..)?.iter().take_while(|entry| {
            bytes += encode(entry).len();
            bytes <= ENTRIES_BYTES_MAX
        });
        next += fitting.count().max(1);
        Some((from, entries.get(from..next)?))
    })
}

fn public_step(case: ConsultationId, state: &CaseState, entry: &Entry, (step, expert): &Effect) -> CaseStepPublic {
    CaseStepPublic {
        version: v2::VERSION,
        case,
        entry: entry.id,
        requester: state.owner().clone(),
        provider: expert.as_ref().map(|it| it.site.clone()),
        service: state.request.service as u8,
        month: state.request.month,
        at: entry.at,
        step: *step,
        document: authenticity::document(&state.request, entry),
    }
}

/// Whether an entry waits for the continuous copy: reports, signatures, critical findings, and whatever restricts.
fn is_awaited(entry: &Entry) -> bool {
    match entry.event {
        Event::Reported(_) | Event::Critical { .. } | Event::Acknowledged { .. } | Event::Phoned { .. } => true,
        Event::Cancelled { .. } | Event::Ended(..) | Event::Declined { .. } => true,
        Event::Meeting(MeetingEvent::Ended | MeetingEvent::Struck(_)) => true,
        _ => {
            entry.is_dispute()
                || matches!(entry.annotation().as_deref(), Some(Annotation::Signed(_) | Annotation::ReportWithdrawn(_)))
        }
    }
}

impl Case {
    pub(super) fn is_active_at(&self, config: &SiteConfig) -> bool {
        let (state, is_here) = (&self.state, |person: &Person| config.is_own(&person.site));
        (self.is_own() && state.is_open)
            || self.record.unseen_since().is_some()
            || self.awaited_corrector().is_some_and(is_here)
            || state.assignments.iter().any(|it| it.has_access && is_here(&it.offer.expert))
            || state.critical.iter().any(|it| it.told.is_none() && (self.is_own() || is_here(&it.by)))
    }
}

impl CaseWriter {
    pub(crate) fn entry(&self, by: Option<Person>, event: Event) -> Entry {
        let at = self.clock.now();
        Entry { id: u64::from_be_bytes(self.runtime.random()), at, logged: at, by, event }
    }

    /// Appends to the owner's log. At an expert's site, the step is sent to the owner and is pending.
    pub(crate) fn append(&self, change: &mut Change, by: Option<Person>, event: Event) -> Result<()> {
        // A return and a key image join texts that are each within their own limit.
        let is_joined = matches!(event, Event::Annotated(Annotation::Returned(_) | Annotation::KeyImage(_)));
        let entry = self.entry(by, super::notes::for_log(event, self.ledger.has_protocol_4()?));
        if is_joined && encode(&entry).len() > ENTRY_BYTES_MAX {
            return Err(invalid(
                "mark",
                "the text and measurements are too long together; shorten the text or remove measurements",
            ));
        }
        if change.record.is_own {
            self.mark_overdue_before(change, &entry)?;
            let id = authenticity::next_id(&self.store, change.record.id, &change.record.log, &entry);
            change.record.log.push(Entry { id, ..entry });
            return Ok(());
        }
        self.forward(change, entry)
    }

    /// At the owner: a late report must not overtake the mark by which its case counts as late.
    pub(crate) fn mark_overdue_before(&self, change: &mut Change, next: &Entry) -> Result<()> {
        let is_unmarked = |it: CaseState| {
            it.is_open && !it.is_overdue && next.logged > it.due && !self.messages.may_return(it.requested)
        };
        if matches!(next.event, Event::Reported(_)) && change.state().is_some_and(is_unmarked) {
            self.append(change, None, Event::Overdue)?;
        }
        Ok(())
    }

    pub(crate) fn forward(&self, change: &mut Change, entry: Entry) -> Result<()> {
        let (Some(Event::Requested(request)), Some(by)) = (change.record.log.first().map(|it| &it.event), &entry.by)
        else {
            return Err(SiteError::inconsistent("a step in a consultation has no request or no author"));
        };
        let parties = (&by.site, &request.requester.site);
        self.send(&mut change.batch, parties, change.record.id, Body::Step(Box::new(entry.clone())))?;
        if is_awaited(&entry) {
            self.store.mark_awaited(&mut change.batch);
        }
        change.record.pending.push(entry);
        Ok(())
    }

    pub(crate) fn send(
        &self,
        batch: &mut Batch,
        (from, to): (&SiteId, &SiteId),
        case: ConsultationId,
        body: Body,
    ) -> Result<()> {
        let topic = if matches!(body, Body::AttachmentPart { .. }) { Topic::ATTACHMENT } else { Topic::CONSULTATION };
        self.messages.put(batch, (from.clone(), to.clone(), topic), *case.as_bytes(), &CaseMessage { case, body })
    }

    pub(crate) fn commit(&self, change: Change) -> Result<(Arc<Case>, Ticket)> {
        let (Change { before, mut record, mut batch, counted }, mut new) = (change, Vec::new());
        let state = CaseState::of(record.entries(), |position, entry, effect| {
            new.extend((position < record.log.len() && !counted.contains(&entry.id)).then(|| (entry.clone(), effect)));
        });
        let state = state.ok_or_else(|| SiteError::inconsistent("a consultation has no request"))?;
        if !state.critical.is_empty() {
            note_for_referrer(&self.store, &mut batch, state.study().uid.as_str())?;
        }
        record.counted = record.counted.max(record.log.len() as u32);
        if new.iter().any(|(entry, _)| is_awaited(entry)) {
            self.store.mark_awaited(&mut batch);
        }
        let drafts = self.count(&mut batch, &record, &state, &new)?;
        for (entry, effect) in &new {
            if record.is_own {
                self.results.put_entry(&mut batch, record.id, &state, entry);
            }
            self.announce(&mut batch, &mut record, &state, entry, effect.as_ref().map(|(step, _)| *step));
        }
        if record.is_own {
            self.distribute(&mut batch, &mut record, &state)?;
        }
        let new_entries = new.iter().map(|(entry, _)| entry);
        if record.is_own {
            if before.as_ref().is_some_and(|before| before.state.is_moved != state.is_moved) {
                self.readdress_findings(&mut batch, record.id, &state)?;
            } else {
                self.address_findings(&mut batch, record.id, &state, new_entries)?;
            }
        }
        let case = Arc::new(Case { state, record });
        let listed = before.as_ref().map(|it| worklists::keys(&self.config, it)).unwrap_or_default();
        for key in worklists::keys(&self.config, &case).difference(&listed) {
            worklists::append(&self.store, &mut batch, key, case.id())?;
        }
        self.count_outcomes(&mut batch, &case)?;
        self.index_report(&mut batch, &case)?;
        self.queue_disputes(&mut batch, before.as_deref(), &case);
        let is_active = case.is_active_at(&self.config);
        self.book.put(&mut batch, &case, is_active);
        let ticket =
            if drafts.is_empty() { self.store.submit(batch)? } else { self.commands.enqueue(drafts, batch)? };
        self.book.publish(&case, is_active);
        before.iter().chain([&case]).for_each(|it| it.announce(&self.store.wakeups, self.clock.now()));
        // A doctor's list shows a finding once it no longer rings, which any step may bring about.
        if case.record.is_own && !case.state.critical.is_empty() {
            self.announce_recipients(&case.state);
        }
        self.messages.wake();
        let access = |it: &Case| {
            Vec::from_iter(it.state.assignments.iter().filter(|it| it.has_access && !it.is_pool()).map(|it| it.id))
        };
        if before.as_ref().is_some_and(|before| before.state.studies != case.state.studies) {
            self.changes.local_change();
        } else if before.is_some_and(|before| !access(&case).starts_with(&access(&before))) {
            self.changes.local_permission_change();
        }
        Ok((case, ticket))
    }

    /// Adds the new entries to the figures, and returns the owner's commands for the ledger.
    fn count(
        &self,
        batch: &mut Batch,
        record: &Record,
        state: &CaseState,
        new: &[(Entry, Option<Effect>)],
    ) -> Result<Vec<Draft>> {
        if state.request.is_in_house() {
            return Ok(Vec::new());
        }
        let (mut steps, mut findings, mut drafts) = (Vec::new(), Vec::new(), Vec::new());
        for (entry, effect) in new.iter().filter_map(|(entry, effect)| Some((entry, effect.as_ref()?))) {
            let (public, expert) = (public_step(record.id, state, entry, effect), effect.1.as_ref());
            if record.is_own || expert.is_some_and(|it| self.config.is_own(&it.site)) {
                let expert = expert.filter(|it| !it.is_pool()).map(|it| it.user.clone());
                steps.extend(Group::of(&public).map(|group| (Group { expert, ..group }, public.step)));
            }
            // Regulators learn of these from the daily tally.
            if matches!(
                public.step,
                CaseStep::CriticalRaised | CaseStep::CriticalEscalated | CaseStep::CriticalTold { .. }
            ) {
                let finding = Group::of(&public).zip(tally::finding_of(state, entry));
                findings.extend(finding.map(|(group, raised)| (group, raised, public.step)));
                continue;
            }
            let draft = || CommandContext::None.draft(Lane::Bulk, v2::CONSULTATION_STEP, public.to_bytes(), None);
            // A step that returns after a restore is usually in the ledger already.
            let recorded = || {
                machine::applied_at(self.ledger.state(), &self.ledger.node(), v2::CONSULTATION_STEP, &public.to_bytes())
            };
            drafts.extend((record.is_own && (self.store.restored().is_none() || recorded()?.is_none())).then(draft));
        }
        self.count_since_restore(batch, record.id, findings)?;
        figures::add(&self.store, batch, steps).map(|()| drafts)
    }

    /// Makes the news, the notice and the filing that a new entry causes at this node.
    fn announce(
        &self,
        batch: &mut Batch,
        record: &mut Record,
        state: &CaseState,
        entry: &Entry,
        step: Option<CaseStep>,
    ) {
        if record.is_own && step == Some(CaseStep::Reopened) {
            // Filing the report has changed the study's reference.
            let own = state.studies.iter().filter(|it| it.reference().is_some());
            own.for_each(|it| crate::catalogue::mark_changed(batch, it.uid.as_str()));
        }
        let report = state.reports.iter().find(|it| it.id == entry.id);
        if let Some(version) = report.filter(|it| record.is_own && it.signer.is_some()).and_then(|it| it.version) {
            self.filings.put(batch, &Filing { case: record.id, version });
            self.journal_correction(batch, record.id, state, version);
        }
        if self.store.restored().is_some_and(|it| !state.is_open && it.at.since(entry.logged) > RETURNED_NEWS_MS) {
            return;
        }
        self.announce_to_siblings(batch, record, state, entry, step);
        let requester = record.is_own.then_some(&state.request.requester);
        // Only those who took part before are told that something has changed.
        let earlier = record.log.iter().take_while(|it| it.id != entry.id).filter_map(|it| state.assignment(it.id));
        let earlier =
            earlier.filter(|it| !it.is_pool() && !self.config.are_siblings(&it.offer.expert.site, state.owner()));
        let mut earlier = Vec::from_iter(earlier.filter(|it| self.config.is_own(&it.offer.expert.site)));
        // The last one is told, and a reader matters more than a guest.
        earlier.sort_by_key(|it| !it.offer.is_invitation());
        let reader = earlier.iter().find(|it| it.is_open()).map(|it| &it.offer.expert);
        let holder = requester.or(earlier.last().map(|it| &it.offer.expert));
        let holder =
            holder.filter(|it| entry.by.as_ref() != Some(it) && state.reports.iter().any(|it| it.version.is_some()));
        let remark = Remark::of(entry);
        if matches!(remark, Some(Remark::Resolved | Remark::Moved)) {
            record.news.remove(&Alert::IdentityInDoubt);
        }
        // An expert's node learns by this remark that a move is undone. The owner looks at the study itself.
        if remark == Some(Remark::Resolved) && !record.is_own && record.has_news_of_withdrawal(state) {
            record.forget_study_change();
        }
        let (kind, news, to) = match (&entry.event, step) {
            _ if remark == Some(Remark::Doubt) => {
                let to = requester.or(earlier.last().map(|it| &it.offer.expert));
                (Some(NoticeKind::IdentityInDoubt), Some(Alert::IdentityInDoubt), to)
            }
            _ if matches!(remark, Some(Remark::ReportWithdrawn(_))) => {
                (Some(NoticeKind::ReportWithdrawn), Some(Alert::ReportWithdrawn), holder)
            }
            _ if entry.corrects_result(&record.log) => (None, Some(Alert::ResultCorrected), reader.or(holder)),
            (Event::Assigned(_), _) => {
                let offered = state
                    .assignment(entry.id)
                    .filter(|it| it.is_open() && !it.pooling.is_taken)
                    .map(|it| &it.offer.expert);
                (Some(NoticeKind::Assigned), None, offered.filter(|it| self.config.is_own(&it.site)))
            }
            (Event::Unassigned(_), _) => (Some(NoticeKind::Unassigned), None, requester),
            (Event::Escalated(..), _) => (Some(NoticeKind::Escalated), None, requester),
            (Event::Overdue, _) => (Some(NoticeKind::Overdue), None, requester),
            (Event::MaterialRequested { .. }, _) => (Some(NoticeKind::MaterialRequested), None, requester),
            (Event::Cancelled { .. }, _) if entry.by.is_none() => {
                (Some(NoticeKind::Cancelled), Some(Alert::Cancelled), requester)
            }
            (_, Some(CaseStep::CriticalRaised)) => (Some(NoticeKind::CriticalFinding), None, requester),
            (_, Some(CaseStep::CriticalEscalated)) => (Some(NoticeKind::CriticalEscalated), None, requester),
            (_, Some(CaseStep::Corrected { .. })) => (Some(NoticeKind::Corrected), Some(Alert::Corrected), holder),
            (_, Some(CaseStep::StudyChanged)) => {
                (Some(NoticeKind::StudyChanged), Some(Alert::StudyChanged), reader.or(holder))
            }
            (_, Some(CaseStep::Reported { .. })) if state.request.is_in_house() => {
                (Some(NoticeKind::Reported), None, requester)
            }
            (_, Some(CaseStep::Reported { .. })) => (Some(NoticeKind::Reported), Some(Alert::Report), requester),
            (Event::Reported(_), None) if report.is_none_or(|it| it.version.is_none()) => {
                (None, Some(Alert::Report), requester)
            }
            _ => return,
        };
        let Some(to) = to else { return };
        if let Some(news) = news {
            record.news.insert(news, self.clock.now());
            self.address_report(record, state, news);
        }
        if let Some(kind) = kind {
            let (site, user, at) = (to.site.clone(), to.user.clone(), entry.logged);
            self.notify_of(batch, state, &Notice { kind, at, case: record.id, entry: entry.id, site, user });
        }
    }

    /// Sends each site the entries that it may have and lacks.
    fn distribute(&self, batch: &mut Batch, record: &mut Record, state: &CaseState) -> Result<()> {
        let sites = BTreeSet::from_iter(state.assignments.iter().map(|it| &it.offer.expert.site));
        for site in sites.into_iter().filter(|site| !self.config.is_own(site)) {
            // An earlier release would take an outline for the case.
            if !record.sent.contains_key(site) && !state.may_identify_to(site) && self.ledger.has_protocol_4()? {
                record.withheld.insert(site.clone(), 0);
            }
            let is_outline = record.is_outlined_for(state, site);
            let sent = record.sent.entry(site.clone()).or_default();
            let view = PartyView::of(state, |person: &Person| person.site == *site);
            let (whole, horizon) = if is_outline { (0, view.whole) } else { (view.whole, view.until) };
            if let Some(first) = record.withheld.get(site).copied().filter(|first| (*first as usize) < whole) {
                *sent = first.min(*sent);
                record.withheld.remove(site);
            }
            if (*sent as usize).max(whole) < horizon {
                record.withheld.entry(site.clone()).or_insert(whole as u32);
            }
            for (_, part) in message_parts(record.log.get(*sent as usize..horizon).unwrap_or_default()) {
                let numbered = (*sent as usize..).zip(part);
                let entries =
                    numbered.map(|(at, it)| if is_outline { state.outlined(site, it) } else { Ok(view.entry(at, it)) });
                let entries = entries.collect::<Result<Vec<_>>>()?;
                let from = std::mem::replace(sent, *sent + entries.len() as u32);
                self.send(batch, (state.owner(), site), record.id, Body::Entries { from, entries })?;
            }
        }
        Ok(())
    }
}
