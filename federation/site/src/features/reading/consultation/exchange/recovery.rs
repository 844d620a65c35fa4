//! Brings a case back to a restored site.
//!
//! An expert's site is sent the log again. An owner is sent the parties' logs, and merges them with its own by time, so
//! that a report that was signed before the restore prevails over a reassignment after it. Reports keep their version
//! numbers: nothing is inserted before one.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::{CaseExchange, is_within_limits};
use crate::Result;
use crate::catalogue::{self, LocalPatient};
use crate::features::consultation::Case;
use crate::features::consultation::cases::grounds::STUDY_CONSULTATIONS;
use crate::features::consultation::log::authenticity;
use crate::features::consultation::log::book::{CONSULTATIONS, Record};
use crate::features::consultation::log::writer::{Change, message_parts};
use crate::features::consultation::wire::{Annotation, Body, Ending, Entry, Event};
use crate::features::consultation::{CaseBook, CaseState, ReportStatus};
use crate::features::disclosure::DisclosureError;
use crate::features::messages::Parties;
use crate::store::moving::moves;
use crate::store::tables;

/// Replaced logs that an expert's site keeps of one case.
const BRANCHES_MAX: usize = 8;
const BRANCHES_BYTES_MAX: usize = 28 << 20;
/// Why an offer is cancelled that its owner has lost.
const OFFER_LOST: &str = "申请医院的服务器恢复后已无此派单记录。请电话通知申请医院核对，必要时重新申请。";

tables! {
    /// Case: the logs that its restored requester has replaced.
    CASE_BRANCHES: Table<ConsultationId, Vec<Vec<Entry>>> {
        number: Prefix::CaseBranches, scope: Federation, key: By(|id| id.as_bytes().into()), format: Frozen,
        indexes: [], owner: Case, restore: Backup, correction: Kept, deletion: With(|id: &ConsultationId| [id]),
    }
    /// Two sites: the first parts of a long log that one is returning to the other after a restore.
    RETURNED_LOGS: Table<Parties, (ConsultationId, Vec<Entry>)> {
        number: Prefix::ReturnedLogs, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Backup, correction: Kept, deletion: When("the last part arrives"),
    }
}

moves! {
    find [CASE_BRANCHES] |packer, case: &Case| {
        packer.take(&CASE_BRANCHES, &case.id())?;
    }
}

fn fold(log: &[Entry]) -> Option<CaseState> {
    CaseState::of(log.iter(), |_, _, _| {})
}

fn takes_part(log: &[Entry], site: &SiteId) -> bool {
    log.iter().any(|it| matches!(&it.event, Event::Assigned(offer) if offer.expert.site == *site))
}

/// Ends all but one assignment of each seat. The first expert keeps it, under their newest assignment.
fn surplus(state: &CaseState) -> Vec<Event> {
    let open = || state.assignments.iter().filter(|it| it.is_open());
    let kept = |seat| {
        let first = &state.in_seat(seat)?.offer.expert;
        open().rfind(|it| it.offer.seat == seat && it.offer.expert.is(&first.site, &first.user)).map(|it| it.id)
    };
    open().filter(|it| kept(it.offer.seat) != Some(it.id)).map(|it| Event::Ended(it.id, Ending::Unreachable)).collect()
}

impl CaseBook {
    /// Deletes another node's case in one write with `batch`, unless it is active or has changed. The IDs of its entries
    /// stay as an empty branch, so that none counts twice if the case is offered again.
    pub(crate) fn forget(&self, case: &Case, mut batch: Batch) -> Result<()> {
        let (_updating, id) = (self.lock(), case.id());
        if self.is_active(&id) || self.get(&id)?.is_none_or(|it| it.entries().ne(case.entries())) {
            return Ok(());
        }
        self.store.delete_owned(&mut batch, case)?;
        self.store.delete_owned(&mut batch, &id)?;
        self.store.submit(batch)?;
        let emptied = case.record.log.iter().map(|it| Entry { by: None, event: Event::Withheld, ..*it });
        CASE_BRANCHES.write(&self.store, &id, &vec![Vec::from_iter(emptied)]).map(drop)
    }
}

impl CaseExchange {
    /// Every stored case, in no meaningful order. It blocks.
    pub(crate) fn records(&self) -> impl Iterator<Item = Result<Record>> {
        CONSULTATIONS.scan(&self.store)
    }

    /// At the owner: sends a party the log from its beginning.
    pub(crate) fn resend(&self, id: &ConsultationId, to: &SiteId) -> Result<()> {
        let _updating = self.book.lock();
        let Some(case) = self.book.get(id)?.filter(|it| it.is_own()) else { return Ok(()) };
        let mut change = Change::of(&case);
        change.rewind(to, 0);
        self.writer.commit(change).map(drop)
    }

    /// At an expert's site: the logs that a restored owner has replaced, oldest first.
    pub(super) fn branches(&self, id: &ConsultationId) -> Result<Vec<Vec<Entry>>> {
        Ok(CASE_BRANCHES.get(&self.store, id)?.unwrap_or_default())
    }

    /// Keeps a log that is about to be replaced, since this may be its only copy.
    pub(super) fn keep_branch(&self, change: &mut Change) -> Result<()> {
        let mut branches = self.branches(&change.record.id)?;
        branches.push(change.record.log.clone());
        while branches.len() > BRANCHES_MAX || encode(&branches).len() > BRANCHES_BYTES_MAX {
            branches.remove(0);
        }
        CASE_BRANCHES.put(&self.store, &mut change.batch, &change.record.id, &branches);
        Ok(())
    }

    /// At an expert's site: all that it has of a case.
    pub(crate) fn logs_to_return(&self, id: &ConsultationId) -> Result<Vec<Vec<Entry>>> {
        let _updating = self.book.lock();
        let Some(case) = self.book.get(id)?.filter(|it| !it.is_own()) else { return Ok(Vec::new()) };
        let branches = self.branches(id)?.into_iter().filter(|log| log.iter().any(|it| it.event != Event::Withheld));
        let branches = branches.filter(|log| !log[0].begins_outline());
        Ok(branches.chain([case.entries().cloned().collect()]).collect())
    }

    /// At the owner: collects the parts of a party's log, and merges it once it is whole.
    pub(crate) fn take_returned(
        &self,
        mut batch: Batch,
        parties: &Parties,
        (id, from): (ConsultationId, u32),
        entries: Vec<Entry>,
        is_last: bool,
    ) -> Result<bool> {
        let mut log = match RETURNED_LOGS.get(&self.store, parties)? {
            _ if from == 0 => Vec::new(),
            Some((case, log)) if case == id && log.len() == from as usize => log,
            // Another restore took the beginning, and the answer to that one brings it all.
            _ => return Ok(true),
        };
        log.extend(entries);
        if !is_within_limits(&log) {
            return Ok(false);
        }
        if !is_last {
            RETURNED_LOGS.put(&self.store, &mut batch, parties, &(id, log));
            return self.store.submit(batch).map(|_| true);
        }
        RETURNED_LOGS.delete(&self.store, &mut batch, parties);
        self.recover(batch, parties, id, &log)
    }

    fn recover(&self, batch: Batch, (own, other): &Parties, id: ConsultationId, returned: &[Entry]) -> Result<bool> {
        let (_updating, known) = (self.book.lock(), self.book.get(&id)?);
        let Some(Event::Requested(request)) = returned.first().map(|it| &it.event) else { return Ok(false) };
        if request.is_outline() {
            let is_ours = known
                .as_ref()
                .is_none_or(|it| it.is_own() && it.state.owner() == own && it.record.log[0].id == returned[0].id);
            if !is_ours || request.requester.site != *own {
                return Ok(false);
            }
            return self.recover_outline(batch, (own, other), id, returned).map(|()| true);
        }
        let verified = authenticity::verify(&self.store, &self.ledger, id, request, returned)?;
        // Only the ledger vouches for a case of release 0.2.
        if !verified[0] && !self.ledger.progress().caught_up {
            return Err(DisclosureError::NotCaughtUp.into());
        }
        let is_ours = known.as_ref().map_or(verified[0], |it| it.is_own() && it.record.log[0] == returned[0]);
        if !is_ours || request.requester.site != *own {
            return Ok(false);
        }
        let mut change = known.as_ref().map_or_else(|| Change::new(id, true), Change::of);
        change.batch = batch;
        self.merge(&mut change, other, returned, &verified)?;
        let log = &change.record.log;
        let Some(state) = fold(log).filter(|_| takes_part(log, other) && is_within_limits(log)) else {
            return Ok(false);
        };
        if known.is_none_or(|it| it.record.log != *log) {
            let note = Event::Annotated(Annotation::LogMerged);
            surplus(&state).into_iter().chain([note]).try_for_each(|it| self.writer.append(&mut change, None, it))?;
            change.record.sent.clone().keys().for_each(|site| change.rewind(site, 0));
            change.record.withheld.retain(|_, first| *first == 0);
            self.watch_again(&mut change, &state)?;
        }
        // The party has shown that it has the patient, even if its acceptance is lost.
        if !change.record.sent.contains_key(other) || change.record.withheld.get(other) == Some(&0) {
            change.record.withheld.remove(other);
            change.record.sent.insert(other.clone(), 0);
        }
        self.cases.want_lost_attachments(&mut change, &state, other)?;
        self.signing.verify_arrived(&self.writer.commit(change)?.0, 0).map(|()| true)
    }

    /// An outline brings back only its site's own steps. The offers that this owner has lost are cancelled there.
    fn recover_outline(
        &self,
        mut batch: Batch,
        (own, other): (&SiteId, &SiteId),
        id: ConsultationId,
        returned: &[Entry],
    ) -> Result<()> {
        let known = self.book.get(&id)?;
        let is_lost = |offer| known.as_ref().is_none_or(|it| it.state.assignment(offer).is_none());
        let offers = fold(returned).map(|it| it.assignments).unwrap_or_default();
        let open = Vec::from_iter(offers.iter().filter(|it| it.is_open()).map(|it| it.id));
        if open.iter().copied().any(is_lost) {
            let mut log = returned.to_vec();
            log.push(self.writer.entry(None, Event::Cancelled { reason: OFFER_LOST.into() }));
            for (from, part) in message_parts(&log) {
                let body = Body::Entries { from: from as u32, entries: part.to_vec() };
                self.writer.send(&mut batch, (own, other), id, body)?;
            }
        }
        let Some(case) = known else { return self.messages.submit(batch).map(drop) };
        let mut change = Change::of(&case);
        change.batch = batch;
        change.rewind(other, 0);
        // An acceptance that came too late stays without effect, even if the offer's end is lost.
        let counts = |it: &&Entry| match &it.event {
            Event::Accepted(offer) => open.contains(offer),
            other => matches!(other, Event::Declined { .. }),
        };
        for entry in returned.iter().filter(counts) {
            self.take_step(&mut change, &case.state, other, entry.clone())?;
        }
        if is_within_limits(&change.record.log) { self.writer.commit(change).map(drop) } else { Ok(()) }
    }

    /// Whether a message accepts or declines an offer that is still missing after its sender has returned its logs.
    /// Rejecting it would have it repeated for ever.
    pub(super) fn answers_lost_offer(&self, message: &Message, known: Option<&Case>, body: &Body) -> Result<bool> {
        let Body::Step(entry) = body else { return Ok(false) };
        let (Event::Accepted(offer) | Event::Declined { assignment: offer, .. }) = &entry.event else {
            return Ok(false);
        };
        let parties = (message.to.clone(), message.from.clone());
        Ok(known.is_none_or(|it| it.is_own() && it.state.assignment(*offer).is_none())
            && self.messages.awaited()?.is_some_and(|it| it.answered.contains(&parties)))
    }

    /// Inserts the entries that are verified, and the steps that the party could take anyway.
    fn merge(&self, change: &mut Change, from: &SiteId, returned: &[Entry], verified: &[bool]) -> Result<()> {
        let (log, ids) = (&mut change.record.log, BTreeSet::from_iter(returned.iter().map(|it| it.id)));
        let reports = fold(log).map(|it| it.reports).unwrap_or_default();
        let mut at = reports.iter().rfind(|it| it.version.is_some()).map_or(0, |it| it.position + 1);
        for (entry, is_verified) in returned.iter().zip(verified).filter(|(it, _)| it.event != Event::Withheld) {
            if let Some(known) = log.iter().position(|it| it.id == entry.id) {
                // A step that overtook its log returns to its place, where a report may no longer be late.
                let is_theirs = log[known].by.as_ref().is_some_and(|by| by.site == *from);
                let logged = entry.logged.max(log[known].at);
                let earlier = log[..known].iter().rposition(|it| it.logged <= logged).map_or(at, |it| at.max(it + 1));
                if is_theirs && earlier < known {
                    log[known].logged = logged;
                    log[earlier..=known].rotate_right(1);
                    if reports.iter().any(|it| it.id == entry.id && it.status == ReportStatus::Late) {
                        change.counted.remove(&entry.id);
                    }
                    at = earlier + 1;
                } else {
                    at = at.max(known + 1);
                }
                continue;
            }
            at += log[at..].iter().take_while(|it| it.logged < entry.logged && !ids.contains(&it.id)).count();
            let mut placed = is_verified.then(|| (at, entry.clone()));
            // By a slow clock, a pending step seems older than its assignment.
            for position in [at, log.len()] {
                if placed.is_none()
                    && let Some(state) = fold(&log[..position])
                {
                    let logged = entry.logged.max(log[position - 1].logged).min(self.clock.now());
                    placed = self.checked_step(&state, from, entry.clone(), logged)?.map(|it| (position, it));
                }
            }
            if let Some((position, entry)) = placed {
                log.insert(position, entry);
                at = position + 1;
            }
        }
        Ok(())
    }

    /// Ties the studies to the patient whom the case names, since the backup may be older than a correction.
    fn watch_again(&self, change: &mut Change, state: &CaseState) -> Result<()> {
        let (id, named) = (change.record.id, LocalPatient::of(&state.patient.issuer, &state.patient.id));
        for uid in state.studies.iter().filter(|it| it.holder == *state.owner()).map(|it| it.uid.as_str()) {
            let mut watchers = self.book.watchers(uid)?;
            if watchers.iter().all(|(case, _)| *case != id) {
                let prior = catalogue::study(self.catalogue.view(), uid)?.filter(|_| uid != state.study().uid.as_str());
                watchers.push((id, prior.map_or_else(|| named.clone(), |it| it.patient)));
                STUDY_CONSULTATIONS.put(&self.store, &mut change.batch, uid, &watchers);
            }
            catalogue::mark_changed(&mut change.batch, uid);
        }
        Ok(())
    }
}
