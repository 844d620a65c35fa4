//! Selects what each pair of sites is sent: what they exchanged since the restored node's point, or all that they share.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::{AssignmentId, ConsultationId, DisclosureId, MessageId};

use super::Reconciliation;
use super::wire::Point;
use crate::Result;
use crate::features::consultation::referrals::Side;
use crate::features::consultation::referrals::wire::Referral;
use crate::features::consultation::wire::Event;
use crate::features::consultation::{CaseBook, CaseRecord};
use crate::features::disclosure::{RECEIVED_DISCLOSURES, Received};
use crate::features::messages::{Exchanged, Parties, Queued};
use crate::features::peer_review::Assignment;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Item {
    Case(ConsultationId),
    Referral(ConsultationId),
    Review(AssignmentId),
    Disclosure(DisclosureId),
}

/// Gives each record to those of its pairs that share it.
struct Selection {
    /// Each with the time of its last change.
    items: BTreeMap<Parties, BTreeSet<(UnixMillis, Item)>>,
    recalls: BTreeMap<MessageId, Queued>,
}

impl Selection {
    fn of(pairs: impl IntoIterator<Item = Parties>) -> Self {
        let items = pairs.into_iter().map(|parties| (parties, BTreeSet::new())).collect();
        Self { items, recalls: BTreeMap::new() }
    }

    fn add(&mut self, own: &SiteId, other: &SiteId, changed: UnixMillis, item: Item) {
        if let Some(items) = self.items.get_mut(&(own.clone(), other.clone())) {
            items.insert((changed, item));
        }
    }

    /// An active case counts as the newest.
    fn add_case(&mut self, book: &CaseBook, case: &CaseRecord) {
        let Some(Event::Requested(request)) = case.log.first().map(|entry| &entry.event) else { return };
        let last = case.entries().last().filter(|_| !book.is_active(&case.id));
        let changed = last.map_or(UnixMillis(u64::MAX), |entry| entry.logged);
        for entry in &case.log {
            let Event::Assigned(offer) = &entry.event else { continue };
            if case.is_own {
                self.add(&request.requester.site, &offer.expert.site, changed, Item::Case(case.id));
            } else {
                self.add(&offer.expert.site, &request.requester.site, changed, Item::Case(case.id));
            }
        }
    }

    fn add_referral(&mut self, referral: &Referral) {
        for side in Side::BOTH {
            let item = Item::Referral(referral.id());
            self.add(referral.site(side), referral.site(side.other()), referral.changed(), item);
        }
    }

    fn add_review(&mut self, review: &Assignment) {
        let (own, other) = review.parties();
        self.add(own, other, review.terms.assigned, Item::Review(review.terms.id));
    }

    fn add_disclosure(&mut self, received: &Received) {
        let request = &received.request;
        self.add(&request.requester_site, &request.study.site, request.created, Item::Disclosure(received.id));
    }

    fn add_recall(&mut self, recall: Queued) {
        if self.items.contains_key(&recall.parties()) {
            self.recalls.insert(recall.id(), recall);
        }
    }
}

impl Reconciliation {
    /// Queues each pair's recalls, and returns its other items, the most pressing last. It may block.
    pub(super) fn select(&self, asked: BTreeMap<Parties, Option<Point>>) -> Result<BTreeMap<Parties, Vec<Item>>> {
        let mut by_site = BTreeMap::<(SiteId, Point), Vec<Parties>>::new();
        let mut without_point = Vec::new();
        for (parties, since) in asked {
            match since {
                Some(point) => by_site.entry((parties.1.clone(), point)).or_default().push(parties),
                None => without_point.push(parties),
            }
        }
        let mut selections = Vec::new();
        for ((other, point), pairs) in by_site {
            match self.exchanged_since(&other, point)? {
                Some(exchanged) => selections.push(self.select_exchanged(pairs, exchanged)?),
                None => without_point.extend(pairs),
            }
        }
        if !without_point.is_empty() {
            selections.push(self.select_all(without_point)?);
        }
        let mut selected = BTreeMap::new();
        for selection in selections {
            self.messages.repeat_recalls(selection.recalls.into_values().collect())?;
            for (parties, items) in selection.items {
                selected.insert(parties, items.into_iter().map(|(_, item)| item).collect());
            }
        }
        Ok(selected)
    }

    /// `None` if the point is void.
    fn exchanged_since(&self, other: &SiteId, point: Point) -> Result<Option<Exchanged>> {
        let Some(node) = self.messages.first_node(other)? else { return Ok(None) };
        if point.basis != self.basis(&node)? {
            return Ok(None);
        }
        self.messages.exchanged_since(other, point.period)
    }

    /// An exchange only says where to look. The record itself shows who shares it.
    fn select_exchanged(&self, pairs: Vec<Parties>, exchanged: Exchanged) -> Result<Selection> {
        let book = &self.consultations.book;
        let mut selection = Selection::of(pairs);
        for (parties, id) in exchanged {
            if !selection.items.contains_key(&parties) {
                continue;
            }
            if let Some(case) = book.get(&ConsultationId::from_bytes(id))? {
                selection.add_case(book, &case.record);
            }
            if let Some(referral) = book.referral(&ConsultationId::from_bytes(id))? {
                selection.add_referral(&referral);
            }
            if let Some(review) = self.reviews.assignments.get(&AssignmentId::from_bytes(id))? {
                selection.add_review(&review);
            }
            if let Some(received) = RECEIVED_DISCLOSURES.get(&self.store, &DisclosureId::from_bytes(id))? {
                selection.add_disclosure(&received);
            }
            if let Some(recall) = self.messages.delivered_recall(&MessageId::from_bytes(id))? {
                selection.add_recall(recall);
            }
        }
        Ok(selection)
    }

    /// Reads each table once, however many pairs there are.
    fn select_all(&self, pairs: Vec<Parties>) -> Result<Selection> {
        let book = &self.consultations.book;
        let mut selection = Selection::of(pairs);
        for case in self.consultations.records() {
            selection.add_case(book, &case?);
        }
        book.for_each_referral(|referral| selection.add_referral(&referral))?;
        for review in self.reviews.assignments.all()? {
            selection.add_review(&review);
        }
        for received in RECEIVED_DISCLOSURES.scan(&self.store) {
            selection.add_disclosure(&received?);
        }
        for recall in self.messages.delivered_recalls() {
            selection.add_recall(recall?);
        }
        Ok(selection)
    }
}
