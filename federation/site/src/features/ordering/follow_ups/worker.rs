//! Follows the catalogue and the ledger, and makes the searches that are due. Other patients' entries cause none.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::future;
use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::rewinds;
use tessera_consensus::wire::encode;
use tessera_consensus::wire::v1::CommandBody;
use tessera_consensus::{LedgerSize, SiteId, UnixMillis};
use tessera_federation::history;
use tessera_federation::wire::{Format, v1};

use super::record::{CHECKS, FOLLOW_UPS, WATCHING};
use super::{FollowUp, FollowUps};
use crate::catalogue::feed::{Change, Follower};
use crate::features::patients::patient_term;
use crate::features::recognition::{links_named, record_named};
use crate::retry::{RETRY_PAUSE_MAX, ROUND_PAUSE, Round, retry_on_error};
use crate::store::{Cursor, tables};
use crate::{Result, lock};

/// Searches before the change feed has its turn again.
pub(super) const PAGE: usize = 64;
/// A restart reads at most about so many entries again.
const UNSAVED_MAX: u64 = 4_096;
/// Ends [`Progress::basis`] once the follow-ups were searched for renewals that release 0.4 has missed.
const RENEWALS_CHECKED: &[u8] = &[1];

/// The order of fields is part of the disk format.
#[derive(Default, Serialize, Deserialize)]
struct Progress {
    read: u64,
    /// The federation, its protocol and its rewinds. If they change, every search is repeated.
    basis: Vec<u8>,
    /// A site that moves here brings follow-ups that have missed entries.
    sites: Vec<SiteId>,
}

tables! {
    /// How far the ledger was searched for news about follow-ups.
    FOLLOW_UP_PROGRESS: Table<(), Progress> {
        number: 728, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// The terms of [`WATCHING`] that an entry concerns.
fn terms_of(body: &CommandBody) -> Vec<Vec<u8>> {
    if body.kind == v1::REVOCATION {
        return Vec::from_iter(
            v1::RevocationPublic::from_bytes(&body.public).ok().map(|it| it.consent.as_bytes().to_vec()),
        );
    }
    let tags = history::places(body.kind, &body.public).into_iter().chain(record_named(body));
    tags.map(|tag| tag.to_key().to_vec()).chain(links_named(body)).collect()
}

impl FollowUps {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        loop {
            let (changed, grew) = (self.catalogue.feed.on_growth(), self.ledger.on_growth());
            let round = self.round().await.or_else(|error| retry_on_error(Err(error), "a check"))?;
            if round == Round::Retry {
                self.assessor.runtime.sleep(RETRY_PAUSE_MAX).await;
            } else if self.is_unused().unwrap_or(false) {
                changed.await;
            } else {
                self.assessor.runtime.pace(ROUND_PAUSE).await;
                let due =
                    future::select(Box::pin(self.edited.fired()), Box::pin(self.ledger.wait_for(|| self.due_by())));
                future::select(future::select(changed, grew), due).await;
            }
        }
    }

    pub(crate) async fn round(self: &Arc<Self>) -> Result<Round> {
        let follow = |change: Change| self.follow(change);
        let mut round = self.catalogue.feed.catch_up(Follower::FollowUps, &*self.assessor.runtime, follow).await?;
        if self.is_unused()? || !self.ledger.progress().caught_up {
            return Ok(round);
        }
        self.offload(Self::read_entries).await?;
        let Some(now) = self.due_by() else { return Ok(round) };
        let due = self.offload(move |this| this.due(now)).await?;
        let is_last_page = due.len() < PAGE;
        for follow_up in due {
            round = round.and(retry_on_error(self.check_or_enqueue(follow_up, now).await, "a check")?);
        }
        // The queue's order holds only once all that are due have joined it.
        if is_last_page {
            round = round.and(self.check_queued(now).await?);
        }
        Ok(round)
    }

    async fn check_or_enqueue(self: &Arc<Self>, follow_up: FollowUp, now: UnixMillis) -> Result<()> {
        if self.has_keys(&follow_up)? {
            return self.check(follow_up, now).await;
        }
        self.offload(move |this| this.enqueue(&follow_up)).await
    }

    /// The certified time, if a search may be due by then. So a node that is cut off needs no timer.
    fn due_by(&self) -> Option<UnixMillis> {
        let certified = self.ledger.certified_at().filter(|_| self.ledger.progress().caught_up);
        certified.filter(|now| self.next_check_ms.load(Ordering::SeqCst) <= now.0 || self.is_queue_due(*now))
    }

    fn due(&self, now: UnixMillis) -> Result<Vec<FollowUp>> {
        let _changing = lock(&self.changing);
        let after = self.next_check_ms.load(Ordering::SeqCst).checked_sub(1).map(|it| Cursor::new(it, u64::MAX));
        let first = FOLLOW_UPS.ordered(&self.store, &CHECKS, vec![Vec::new()], after)?.take(PAGE);
        let mut first = first.map(|found| found.map(|it| it.1)).collect::<Result<Vec<_>>>()?;
        let next = first.first().and_then(FollowUp::next_check);
        self.next_check_ms.store(next.map_or(u64::MAX, |it| it.0), Ordering::SeqCst);
        first.retain(|it| it.next_check() <= Some(now));
        Ok(first)
    }

    async fn follow(self: &Arc<Self>, change: Change) -> Result<()> {
        if self.is_unused()? {
            return Ok(());
        }
        self.offload(move |this| this.on_change(change)).await
    }

    fn on_change(&self, change: Change) -> Result<()> {
        let change = if let Change::Assessed(uid) = change { Change::Study(uid) } else { change };
        let mut terms = Vec::from_iter(self.assessor.identities.affected_by(&change)?.iter().map(patient_term));
        terms.extend(change.study().map(|uid| uid.as_bytes().to_vec()));
        self.watching(terms)?.iter().try_for_each(|it| self.wake(it, true))?;
        change.study().map_or(Ok(()), |uid| self.update_study(uid))
    }

    fn watching(&self, terms: Vec<Vec<u8>>) -> Result<Vec<FollowUp>> {
        if terms.is_empty() {
            return Ok(Vec::new());
        }
        FOLLOW_UPS.ordered(&self.store, &WATCHING, terms, None)?.map(|found| found.map(|it| it.1)).collect()
    }

    fn wake(&self, it: &FollowUp, is_certain: bool) -> Result<()> {
        if is_certain || self.has_news(&it.check)? { self.update(it, |it, _| self.schedule(it)) } else { Ok(()) }
    }

    fn read_entries(&self) -> Result<()> {
        let (replica, saved) = (self.ledger.replica(), FOLLOW_UP_PROGRESS.get(&self.store, &())?.unwrap_or_default());
        let (until, rewinds) = (replica.certified_size().min(replica.size()), rewinds::all(self.ledger.state())?.len());
        let basis = encode(&(replica.federation(), self.ledger.has_protocol_4()?, rewinds));
        let present = Progress {
            read: until.0,
            basis: [basis.as_slice(), RENEWALS_CHECKED].concat(),
            sites: self.persons.config.sites.iter().map(|it| it.id.clone()).collect(),
        };
        let mut from = LedgerSize(self.read.load(Ordering::SeqCst).max(saved.read));
        // A recovery of the core shortens the ledger.
        let is_other = !saved.basis.starts_with(&basis) || from > until;
        let has_other_rows = saved.basis != present.basis || saved.sites != present.sites;
        let needs_all = is_other || has_other_rows || from < replica.kept().entries;
        if needs_all {
            for found in FOLLOW_UPS.scan(&self.store) {
                let follow_up = found?;
                self.wake(&follow_up, is_other || self.has_missed_renewal(&follow_up)?)?;
            }
        }
        while from < until && !needs_all {
            let leaves = replica.leaves_here(from, until)?;
            for (_, leaf) in &leaves {
                self.watching(terms_of(&leaf.command.body))?.iter().try_for_each(|it| self.wake(it, false))?;
            }
            from = leaves.last().map_or(until, |(last, _)| LedgerSize(last.0 + 1));
        }
        if needs_all || until.0 >= saved.read + UNSAVED_MAX {
            FOLLOW_UP_PROGRESS.write(&self.store, &(), &present)?;
        }
        self.read.store(until.0, Ordering::SeqCst);
        Ok(())
    }
}

#[cfg(test)]
impl FollowUps {
    /// Stores what release 0.4 did after a search that came before the year's first ledger entry.
    pub(crate) fn miss_renewal(&self, seen: &FollowUp) -> Result<()> {
        self.update(seen, |follow_up, _| {
            follow_up.check.next = Some(self.certified().plus_ms(350 * crate::DAY_MS));
            Ok(())
        })?;
        let mut progress = FOLLOW_UP_PROGRESS.get(&self.store, &())?.unwrap_or_default();
        progress.basis.pop();
        FOLLOW_UP_PROGRESS.write(&self.store, &(), &progress)?;
        Ok(())
    }
}
