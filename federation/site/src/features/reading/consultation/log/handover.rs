//! Splits the cases of a site that leaves this node, and merges those of one that arrives.
//!
//! Sites of one node share the owner's record. After a move, each node has the record that it would have had if the
//! parties had always exchanged messages.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::book::{ACTIVE_CONSULTATIONS, CONSULTATIONS, Record, SIBLING_NEWS};
use super::party_view::PartyView;
use crate::features::consultation::figures::CONSULTATION_COUNTS;
use crate::features::consultation::wire::{Event, Person};
use crate::features::consultation::{Case, CaseState, CaseWriter, worklists};
use crate::store::moving::{Packer, Regrouped, moves};
use crate::store::{Store, tables};
use crate::{Result, SiteError, catalogue};

tables! {
    /// Site and case: a moving site's record of the case.
    pub(crate) MOVING_CASES: Table<(SiteId, ConsultationId), (SiteId, Record)> {
        number: 540, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("the site is released or imported"),
    }
}

moves! {
    find [CONSULTATIONS, SIBLING_NEWS] |packer, _: &Regrouped| {
        if !packer.config.is_own(packer.site) {
            packer.each(&CONSULTATIONS, split)?;
        }
    }
    find [MOVING_CASES] |packer, site: &SiteId| {
        packer.each(&MOVING_CASES, |packer, (of, record)| if of == *site { pack(packer, record) } else { Ok(()) })?;
    }
}

/// The sites that have had a case with each other, in both orders.
pub(crate) fn consulting_pairs(store: &Store) -> Result<BTreeSet<(SiteId, SiteId)>> {
    let mut pairs = BTreeSet::new();
    for found in CONSULTATION_COUNTS.scan(store) {
        let (group, _) = found?;
        pairs.extend(group.provider.map(|it| (group.requester, it)));
    }
    for id in ACTIVE_CONSULTATIONS.all(store)? {
        if let Some(Case { state, .. }) = CONSULTATIONS.get(store, &id)?.map(Record::into_case).transpose()? {
            let experts = state.assignments.iter().map(|it| &it.offer.expert.site);
            let sites = experts.chain(state.request.hosting.iter().map(|it| &it.0));
            pairs.extend(sites.map(|it| (state.owner().clone(), it.clone())));
        }
    }
    Ok(pairs.into_iter().flat_map(|(one, other)| [(other.clone(), one.clone()), (one, other)]).collect())
}

impl Record {
    pub(super) fn owner(&self) -> Option<&SiteId> {
        if let Event::Requested(request) = &self.log.first()?.event { Some(&request.requester.site) } else { None }
    }

    fn into_case(self) -> Result<Case> {
        let state = CaseState::of(self.entries(), |_, _, _| {});
        let state = state.ok_or_else(|| SiteError::inconsistent("a stored consultation has no request"))?;
        Ok(Case { state, record: self })
    }

    /// Notes that a site has its view of the log.
    fn mark_sent(&mut self, state: &CaseState, site: &SiteId) {
        let view = PartyView::of(state, |it: &Person| it.site == *site);
        self.sent.insert(site.clone(), view.until as u32);
        self.withheld.extend((view.whole < view.until).then(|| (site.clone(), view.whole as u32)));
    }
}

/// The record of a node that has these experts' sites, and not the owner's.
fn party_record(Case { state, record }: &Case, is_party: impl Fn(&SiteId) -> bool) -> Record {
    let view = PartyView::of(state, |it: &Person| is_party(&it.site));
    let log = Vec::from_iter(record.log.iter().enumerate().take(view.until).map(|(at, it)| view.entry(at, it)));
    let pending = record.pending.iter().filter(|it| it.by.as_ref().is_some_and(|by| is_party(&by.site)));
    let news = record.sibling_news.iter().filter(|((site, _), _)| is_party(site)).map(|((_, it), at)| (*it, *at));
    Record {
        counted: log.len() as u32,
        log,
        pending: pending.cloned().collect(),
        news: if record.is_own { news.collect() } else { record.news.clone() },
        escalated: record.escalated.clone(),
        evidence: record.evidence.clone(),
        ..Record::new(record.id, false)
    }
}

fn split(packer: &mut Packer<'_>, mut record: Record) -> Result<()> {
    let (store, site, config, id) = (packer.store, packer.site, packer.config, record.id);
    record.load_news(store)?;
    let (case, key, batch) = (record.into_case()?, (site.clone(), id), &mut packer.removal);
    let experts = BTreeSet::from_iter(case.state.assignments.iter().map(|it| &it.offer.expert.site));
    let is_owner = case.is_own() && case.state.owner() == site;
    if !(is_owner || experts.contains(site)) || MOVING_CASES.contains(store, &key)? {
        return Ok(());
    }
    // Also a site that has left at the same time, and is split off next.
    let is_here = |it: &SiteId| it != site && config.sites.iter().any(|own| own.id == *it);
    let mut whole = case.record.clone();
    let of_experts = experts.iter().any(|it| is_here(it)).then(|| party_record(&case, is_here));
    let (leaving, staying) = if is_owner {
        experts.iter().filter(|it| is_here(it)).for_each(|it| whole.mark_sent(&case.state, it));
        (whole, of_experts)
    } else if case.is_own() {
        whole.mark_sent(&case.state, site);
        whole.sibling_news.retain(|(of, _), _| of != site);
        (party_record(&case, |it| it == site), Some(whole))
    } else {
        (party_record(&case, |it| it == site), of_experts)
    };
    let lists = case.readers().map(|(_, list)| list).chain([(site.clone(), String::new())]);
    lists.filter(|(of, _)| of == site).for_each(|list| worklists::clear(store, batch, &list));
    MOVING_CASES.put(store, batch, &key, &(site.clone(), leaving));
    CONSULTATIONS.set(store, batch, &id, staying.as_ref());
    SIBLING_NEWS.set(store, batch, &id, staying.as_ref().map(|it| &it.sibling_news).filter(|it| !it.is_empty()));
    let staying = staying.map(Record::into_case).transpose()?;
    if !staying.is_some_and(|it| it.is_active_at(config)) {
        ACTIVE_CONSULTATIONS.delete(store, batch, &id);
    }
    Ok(())
}

fn pack(packer: &mut Packer<'_>, record: Record) -> Result<()> {
    let (site, case) = (packer.site, record.into_case()?);
    packer.take(&MOVING_CASES, &(site.clone(), case.id()))?;
    case.readers().filter(|(_, (of, _))| of == site).try_for_each(|reader| packer.owner(&reader))?;
    if case.is_own() {
        packer.owner(&case.id())?;
    }
    let mut is_shared = CONSULTATIONS.contains(packer.store, &case.id())?;
    for other in packer.config.sites.iter().filter(|it| it.id != *site) {
        is_shared |= MOVING_CASES.contains(packer.store, &(other.id.clone(), case.id()))?;
    }
    packer.sharing(is_shared, |packer| packer.owner(&case))
}

/// Joins the records of two parties that now share a node. The owner's, or else the longer log, prevails.
fn joined(one: Record, other: Record) -> Result<Record> {
    let rank = |it: &Record| (it.is_own, it.log.len());
    let (mut kept, party) = if rank(&one) >= rank(&other) { (one, other) } else { (other, one) };
    kept.evidence.extend(party.evidence.iter().cloned());
    if kept.is_own {
        // The party's pending steps are still queued as messages.
        let Case { state, record } = party.into_case()?;
        for site in state.assignments.last().iter().map(|it| &it.offer.expert.site) {
            kept.sibling_news.extend(record.news.iter().map(|(alert, at)| ((site.clone(), *alert), *at)));
        }
        return Ok(kept);
    }
    for (entry, known) in kept.log.iter_mut().zip(party.log).filter(|(it, known)| it.is_reduced_from(known)) {
        *entry = known;
    }
    let pending = Vec::from_iter(party.pending.into_iter().filter(|it| kept.entries().all(|own| own.id != it.id)));
    kept.pending.extend(pending);
    kept.news.extend(party.news);
    Ok(kept)
}

impl CaseWriter {
    /// Enters an arrived site's cases in the book and the lists, oldest first. Nothing is sent or filed again.
    pub(crate) fn adopt_cases(&self, site: &SiteId) -> Result<()> {
        let mut ids = BTreeSet::new();
        for found in MOVING_CASES.scan(&self.store) {
            let (of, record) = found?;
            ids.extend((of == *site).then(|| (record.log.first().map(|it| it.at), record.id)));
        }
        ids.into_iter().try_for_each(|(_, id)| self.adopt_case(site, id))
    }

    fn adopt_case(&self, site: &SiteId, id: ConsultationId) -> Result<()> {
        let (_updating, mut batch, key) = (self.book.lock(), Batch::new(), (site.clone(), id));
        let Some((_, mut record)) = MOVING_CASES.get(&self.store, &key)? else { return Ok(()) };
        if let Some(known) = self.book.get(&id)? {
            record = joined(record, known.record.clone())?;
        }
        let case = Arc::new(record.into_case()?);
        for list in worklists::keys(&self.config, &case).iter().filter(|(of, _)| of == site) {
            worklists::append(&self.store, &mut batch, list, id)?;
        }
        // The reference to an unregistered study depends on the node's key.
        for study in case.state.studies.iter().filter(|it| case.state.is_open && it.holder == *site) {
            catalogue::mark_changed(&mut batch, study.uid.as_str());
        }
        let is_active = case.is_active_at(&self.config);
        self.count_outcomes(&mut batch, &case)?;
        self.index_report(&mut batch, &case)?;
        self.book.put(&mut batch, &case, is_active);
        MOVING_CASES.delete(&self.store, &mut batch, &key);
        self.store.submit(batch).map(|_| self.book.publish(&case, is_active))
    }
}
