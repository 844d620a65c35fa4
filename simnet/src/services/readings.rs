//! The simulator's own record of consultations, and its own reading of a case's log. It does not use the service's fold.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteRequest, Topic};
use tessera_site::features::consultation::wire::{Annotation, Body, CaseMessage, Entry, EntryId, Event, Offer};

use crate::network::Host;

/// One assignment. Positions are those of the case's log.
pub(super) struct Reading {
    pub id: EntryId,
    pub offer: Offer,
    pub at: UnixMillis,
    pub is_accepted: bool,
    pub is_from_pool: bool,
    /// From here on it does not hold its seat.
    pub ended: Option<usize>,
    /// From here on it opens no images. A writer keeps them during the audit.
    pub closed: Option<usize>,
}

#[derive(Default)]
pub(super) struct Readings {
    pub all: Vec<Reading>,
    pub is_closed: bool,
    /// The entry of the report that closed the case.
    pub signed: Option<EntryId>,
    /// A seat was assigned while somebody held it.
    pub has_overlap: bool,
}

impl Reading {
    fn close(&mut self, position: usize) {
        self.ended.get_or_insert(position);
        self.closed.get_or_insert(position);
    }
}

impl Readings {
    /// The workload neither reopens cases nor corrects reports.
    pub fn of<'a>(log: impl IntoIterator<Item = &'a Entry>) -> Self {
        let mut this = Self::default();
        log.into_iter().enumerate().for_each(|(position, entry)| this.apply(position, entry));
        this
    }

    pub fn open(&self) -> impl Iterator<Item = &Reading> {
        self.all.iter().filter(|it| it.ended.is_none())
    }

    fn holding(&mut self, id: EntryId) -> Option<&mut Reading> {
        self.all.iter_mut().find(|it| it.id == id && it.ended.is_none())
    }

    fn apply(&mut self, position: usize, entry: &Entry) {
        match &entry.event {
            Event::Assigned(offer) => {
                let is_pool =
                    |it: &&mut Reading| it.ended.is_none() && it.offer.expert.is_pool() && it.offer.seat == offer.seat;
                let pool = self.all.iter_mut().find(is_pool);
                let is_from_pool = pool.is_some() && !offer.expert.is_pool();
                pool.into_iter().for_each(|it| it.close(position));
                let is_taken = self.open().any(|it| it.offer.seat == offer.seat);
                self.has_overlap |= is_taken || self.is_closed;
                let (id, offer, at) = (entry.id, Offer::clone(offer), entry.at);
                self.all.push(Reading { id, offer, at, is_accepted: false, is_from_pool, ended: None, closed: None });
            }
            Event::Accepted(id) => self.holding(*id).into_iter().for_each(|it| it.is_accepted = true),
            // Without an author, it refuses a claim, and the reading stays in the pool.
            Event::Declined { assignment, .. } if entry.by.is_some() => {
                self.holding(*assignment).into_iter().for_each(|it| it.close(position));
            }
            Event::Annotated(Annotation::Returned(it)) => {
                self.holding(it.assignment).into_iter().for_each(|it| it.close(position));
            }
            Event::Ended(id, _) => self.all.iter_mut().filter(|it| it.id == *id).for_each(|it| it.close(position)),
            Event::Reported(report) => {
                let Some(reading) = self.holding(report.assignment) else { return };
                reading.ended = Some(position);
                if reading.offer.signs {
                    (self.signed, self.is_closed) = (Some(entry.id), true);
                }
            }
            Event::Cancelled { .. } => self.is_closed = true,
            // The logs from before and after a restore were merged here. Each may have filled the seat.
            Event::Note { .. } | Event::Annotated(_) if entry.by.is_none() && !entry.is_opt_out_warning() => {
                self.has_overlap = BTreeSet::from_iter(self.open().map(|it| it.offer.seat)).len() < self.open().count();
            }
            _ => {}
        }
        if self.is_closed {
            self.all.iter_mut().for_each(|it| it.close(position));
        }
    }
}

/// A case's log as its owner has sent it to one hospital.
#[derive(Clone, Default)]
pub(super) struct SentLog {
    pub entries: Vec<Entry>,
    /// How many of them the hospital has confirmed.
    pub delivered: usize,
    /// A restore has left the hospital with another log, until it confirms this one.
    pub is_diverged: bool,
}

impl SentLog {
    /// Whether the hospital has confirmed the entry at this position.
    pub fn is_known(&self, position: Option<usize>) -> bool {
        position.is_some_and(|position| position < self.delivered)
    }
}

/// It survives every crash.
#[derive(Default)]
pub(super) struct CaseRecord {
    /// The studies that a doctor has had an answer about, by hospital and number.
    pub asked: BTreeSet<(Host, u32)>,
    /// The cases that were acknowledged, with their owners.
    pub requested: BTreeMap<ConsultationId, Host>,
    /// The texts of the reports and critical findings that were acknowledged, with their authors' hospitals.
    pub written: BTreeMap<ConsultationId, Vec<(Host, String)>>,
    /// The entries that a hospital's webhook was called for.
    pub announced: BTreeSet<(Host, EntryId)>,
    /// Each filed version, as text or as PDF, with the start of the process that filed it last.
    pub filed: BTreeMap<(Host, ConsultationId, u32, bool), UnixMillis>,
    pub sent: BTreeMap<(Host, ConsultationId), SentLog>,
}

/// The message of a request that carries part of a case's log.
pub(super) fn case_message(request: &mut SiteRequest) -> Option<(&mut Message, CaseMessage)> {
    let SiteRequest::Deliver(message) = request else { return None };
    let body = (message.topic == Topic::CONSULTATION).then(|| CaseMessage::from_bytes(&message.body))?;
    Some((message, body.expect("the site's own message")))
}

impl CaseRecord {
    pub fn restored(&mut self, host: Host) {
        for (_, sent) in self.sent.iter_mut().filter(|((to, _), _)| *to == host) {
            (sent.delivered, sent.is_diverged) = (0, true);
        }
    }

    /// Notes entries that leave for a hospital, and again when it confirms them.
    pub fn observe(&mut self, to: Host, message: &CaseMessage, is_delivered: bool) {
        let Body::Entries { from, entries } = &message.body else { return };
        let (sent, from) = (self.sent.entry((to, message.case)).or_default(), *from as usize);
        // There is a gap only after a restore.
        let Some(known) = sent.entries.get(from..) else { return };
        if let Some(same) =
            known.iter().zip(entries).position(|(known, it)| (known.id, known.logged) != (it.id, it.logged))
        {
            sent.entries.truncate(from + same);
            (sent.delivered, sent.is_diverged) = (sent.delivered.min(from + same), true);
        }
        // The whole log replaces an outline.
        if from == 0 && sent.entries.first().is_some_and(Entry::begins_outline) && !entries[0].begins_outline() {
            sent.entries.iter_mut().zip(entries).for_each(|(known, it)| known.clone_from(it));
        }
        sent.entries.extend(entries.iter().skip(sent.entries.len() - from).cloned());
        if is_delivered && from <= sent.delivered {
            sent.delivered = sent.delivered.max(from + entries.len());
            sent.is_diverged &= sent.delivered < sent.entries.len();
        }
    }
}
