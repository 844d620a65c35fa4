//! Receives the messages of consultations: the log at an expert's site, and the experts' steps at the owner.

mod recovery;
mod undelivered;

use std::sync::Arc;

use tessera_clinical::consultation::routing::Obstacle;
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::log::book::expert_key;
use super::log::writer::{Change, ENTRY_BYTES_MAX};
use super::meetings::wire::MeetingEvent;
use super::priors::PriorEvent;
use super::wire::{Annotation, Body, CaseMessage, Entry, Event, Offer, Person};
use super::{Case, CaseBook, CaseState, CaseWriter, Cases, Experts, MINUTE_MS, Signing};
use crate::catalogue::Catalogue;
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::messages::{MessageHandler, Messages};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::Store;
use crate::{Result, SiteConfig};

/// Far above what honest sites write, whose users are stopped at `ENTRIES_MAX`.
const LOG_BYTES_MAX: usize = 24 << 20;
const LOG_ENTRIES_MAX: usize = 5_000;

pub(super) fn is_within_limits(log: &[Entry]) -> bool {
    log.len() <= LOG_ENTRIES_MAX && encode(&log).len() <= LOG_BYTES_MAX
}

/// Keeps a case's log the same at all nodes that take part.
pub(crate) struct CaseExchange {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub signing: Arc<Signing>,
    pub book: Arc<CaseBook>,
    pub writer: Arc<CaseWriter>,
    pub config: Arc<SiteConfig>,
    pub standards: Arc<Standards>,
    pub messages: Arc<Messages>,
    pub catalogue: Arc<Catalogue>,
    pub store: Arc<Store>,
    pub ledger: Arc<Ledger>,
    pub clock: Arc<Clock>,
    pub runtime: Arc<dyn Runtime>,
}

impl MessageHandler for CaseExchange {
    fn receive(&self, message: &Message, batch: Batch) -> Result<bool> {
        let Ok(CaseMessage { case: id, body }) = CaseMessage::from_bytes(&message.body) else { return Ok(false) };
        let (_updating, (from, to)) = (self.book.lock(), (&message.from, &message.to));
        let known = self.book.get(&id)?;
        if self.answers_lost_offer(message, known.as_deref(), &body)? {
            return self.messages.submit(batch).map(|_| true);
        }
        // The entries that are here for good. Those of an outline are yet to be replaced.
        let had = known.as_ref().filter(|it| !it.state.request.is_outline()).map_or(0, |it| it.record.log.len());
        let is_from_owner = match body {
            Body::Entries { .. } => true,
            Body::Step(_) | Body::Resend(_) => false,
            // A restored owner asks for its attachments too.
            Body::WantAttachment(_) | Body::AttachmentPart { .. } => known.as_ref().is_some_and(|it| !it.is_own()),
        };
        let has_parties = |it: &Arc<Case>| match is_from_owner {
            true => !it.is_own() && it.state.owner() == from,
            false => it.is_own() && it.state.owner() == to && it.record.sent.contains_key(from),
        };
        let mut change = match (&known, &body) {
            (Some(case), _) if !has_parties(case) => return Ok(false),
            (Some(case), Body::AttachmentPart { hash, part, bytes }) => {
                return self.cases.take_part(batch, case, (*hash, *part), bytes);
            }
            (Some(case), _) => Change::of(case),
            (None, Body::Entries { .. }) => Change::new(id, false),
            (None, _) => return Ok(false),
        };
        change.batch = batch;
        // The owner is back, so the cancellation for its departure no longer applies.
        change.record.pending.retain(|it| it.by.is_some());
        let is_valid = match (body, &known) {
            (Body::Entries { from: position, .. }, _) if position as usize > change.record.log.len() => {
                let body = Body::Resend(had as u32);
                self.writer.send(&mut change.batch, (to, from), id, body)?;
                return self.messages.submit(change.batch).map(|_| true);
            }
            (Body::Entries { from: position, entries }, _) => {
                self.take_entries(&mut change, message, position, entries)?
            }
            (Body::Step(entry), Some(case)) => self.take_step(&mut change, &case.state, from, *entry)?,
            (Body::Resend(position), _) => {
                change.rewind(from, position);
                true
            }
            (Body::WantAttachment(hash), Some(case)) => {
                self.cases.send_attachment(&mut change, &case.state, (to, from), hash).map(|()| true)?
            }
            _ => false,
        };
        if !is_valid || !is_within_limits(&change.record.log) {
            return Ok(false);
        }
        self.signing.verify_arrived(&self.writer.commit(change)?.0, had).map(|()| true)
    }
}

impl CaseExchange {
    fn take_entries(&self, change: &mut Change, message: &Message, position: u32, entries: Vec<Entry>) -> Result<bool> {
        let (mut offers, mut lost) = (Vec::new(), Vec::new());
        change.counted.extend(self.branches(&change.record.id)?.iter().flatten().map(|it| it.id));
        if position == 0 {
            // After a restore of either site, a request for an attachment may be lost.
            change.record.wanted.clear();
        }
        for (position, entry) in (position as usize..).zip(entries) {
            let is_whole = entry.event != Event::Withheld;
            change.record.pending.retain(|it| it.id != entry.id || !is_whole);
            if let Some(known) =
                change.record.log.get_mut(position).filter(|known| (known.id, known.logged) == (entry.id, entry.logged))
            {
                // A site that takes part again gets what was withheld.
                if known.is_reduced_from(&entry) {
                    *known = entry;
                }
                continue;
            }
            // The owner was restored from a backup if it has another entry here. It then lacks this site's later steps.
            if position < change.record.log.len() {
                self.keep_branch(change)?;
                lost.extend(change.record.log.drain(position..));
            }
            offers.extend(
                (matches!(entry.event, Event::Assigned(_)) && !change.counted.contains(&entry.id)).then_some(entry.id),
            );
            change.record.log.push(entry);
        }
        let Some(state) = change.state().filter(|it| *it.owner() == message.from) else { return Ok(false) };
        lost.retain(|lost| change.record.entries().all(|it| it.id != lost.id));
        for entry in lost.into_iter().filter(|it| it.by.as_ref().is_some_and(|by| self.config.is_own(&by.site))) {
            self.writer.forward(change, entry)?;
        }
        let offered = state.assignments.iter().filter(|it| it.is_awaited() && offers.contains(&it.id));
        for it in offered.filter(|it| self.config.is_own(&it.offer.expert.site)) {
            if let obstacle @ Some(_) = self.local_obstacle(change.record.id, &state, &it.offer)? {
                let declined = Event::Declined { assignment: it.id, obstacle, reason: String::new() };
                self.writer.append(change, Some(it.offer.expert.clone()), declined)?;
            }
        }
        self.cases.want_attachments(change, &change.state().unwrap_or(state), &message.to).map(|()| true)
    }

    /// Why the expert's own site turns an offer down. Only it knows the expert's account and whole load.
    fn local_obstacle(&self, case: ConsultationId, state: &CaseState, offer: &Offer) -> Result<Option<Obstacle>> {
        let (site, user) = (&offer.expert.site, &offer.expert.user);
        if !self.experts.partners(site)?.contains(state.owner()) {
            return Ok(Some(Obstacle::NoContract));
        }
        if offer.is_invitation() {
            return self.guest_obstacle(&offer.expert);
        }
        if offer.expert.is_pool() {
            return Ok(None);
        }
        if let obstacle @ Some(_) = self.experts.disqualification(state, offer)? {
            return Ok(obstacle);
        }
        if state.has_handled(&offer.expert, offer.duty) {
            return Ok(None);
        }
        let capacity = self.standards.roster(site)?.value.expert(user).map_or(0, |it| it.capacity);
        let load = self.book.loads(&case, offer.duty).remove(&expert_key(site, user)).unwrap_or_default();
        Ok(load.obstacle(capacity, state.request.service, state.request.urgency))
    }

    /// Appends an expert's step, if it is that expert's to take.
    fn take_step(&self, change: &mut Change, state: &CaseState, from: &SiteId, entry: Entry) -> Result<bool> {
        if change.record.log.iter().any(|it| it.id == entry.id) {
            return Ok(true);
        }
        // A correction must not overtake the report that it corrects, which a restored owner is about to get back.
        if matches!(&entry.event, Event::Reported(it) if !it.reason.is_empty())
            && self.messages.may_return(state.requested)
        {
            return Ok(false);
        }
        let Some(entry) = self.checked_step(state, from, entry, self.clock.now())? else { return Ok(false) };
        // A report from before the restore may be the lost one itself.
        if matches!(entry.event, Event::Reported(_)) && self.store.restored().is_some_and(|it| it.at < entry.at) {
            self.cases.skip_lost_versions(state, change)?;
        }
        self.writer.mark_overdue_before(change, &entry)?;
        change.record.log.push(entry);
        Ok(true)
    }

    /// A step as the owner logs it at the time `now`; `None` unless it is that expert's to take.
    pub(super) fn checked_step(
        &self,
        state: &CaseState,
        from: &SiteId,
        mut entry: Entry,
        now: UnixMillis,
    ) -> Result<Option<Entry>> {
        let Some(by) = entry.by.as_ref().filter(|by| by.site == *from) else { return Ok(None) };
        if state.is_claim(&entry, from) {
            let is_small = encode(&entry).len() <= ENTRY_BYTES_MAX;
            return Ok(is_small.then_some(Entry { at: entry.at.max(state.requested).min(now), logged: now, ..entry }));
        }
        let own = match &entry.event {
            Event::Accepted(assignment)
            | Event::Declined { assignment, .. }
            | Event::MaterialRequested { assignment, .. } => state.assignment(*assignment),
            Event::Reported(report) => state.assignment(report.assignment).filter(|it| !it.offer.is_invitation()),
            Event::Meeting(MeetingEvent::Planned(_) | MeetingEvent::Ended) => None,
            Event::Meeting(_) | Event::Priors(PriorEvent::Wanted(_)) => state.assignment_of(from, &by.user),
            Event::Reopened { .. } => state
                .reports
                .iter()
                .rfind(|it| it.signer.as_ref().is_some_and(|it| it.is(from, &by.user)))
                .and_then(|it| state.assignment(it.report.assignment)),
            Event::Annotated(Annotation::Returned(_)) => {
                state.return_of(&entry.event).and_then(|it| state.assignment(it.assignment))
            }
            Event::Annotated(_) => entry.annotation().and(state.assignment_of(from, &by.user)),
            Event::Note { .. } | Event::Critical { .. } | Event::Phoned { .. } => state.assignment_of(from, &by.user),
            _ => None,
        };
        let own = own.filter(|it| it.offer.expert.is(from, &by.user) && encode(&entry).len() <= ENTRY_BYTES_MAX);
        let Some(own) = own else { return Ok(None) };
        // The expert's clock must not postpone a deadline, nor date a step before the assignment.
        let settings = self.standards.consultation_settings()?;
        (entry.by, entry.at, entry.logged) = (Some(own.offer.expert.clone()), entry.at.max(own.at).min(now), now);
        match &mut entry.event {
            Event::Critical { due, .. } => {
                *due = entry.at.plus_ms(u64::from(settings.value.critical_minutes) * MINUTE_MS)
            }
            Event::Reopened { due, .. } => *due = now.plus_ms(self.experts.time_allowed_ms(&state.request)?),
            _ => {}
        }
        Ok(Some(entry))
    }

    /// Why one of this node's users cannot be invited.
    fn guest_obstacle(&self, guest: &Person) -> Result<Option<Obstacle>> {
        Ok(self.experts.reading_role(&guest.site, &guest.user)?.is_none().then_some(Obstacle::NoAccount))
    }
}
