//! Keeps the counts of the stored referrals on disk, so that a start need not read the referrals.
//!
//! A count changes in the batch of its referral. The counts are used only while a mark says that they are complete.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use tessera_storage::engine::Batch;

use super::wire::{Counts, Flow, Referral};
use super::{Referrals, State};
use crate::store::{SweepMark, tables};
use crate::{Result, lock};

tables! {
    /// Month, sender, receiver and kind: the counts of the stored referrals.
    REFERRAL_TOTALS: Table<Flow, Total> {
        number: 990, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: When("its last referral is"),
    }
}

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Total {
    flow: Flow,
    counts: Counts,
}

pub(super) type Totals = BTreeMap<Flow, Counts>;

fn flow_of(referral: &Referral) -> Flow {
    let letter = referral.letter();
    Flow { month: letter.month, from: letter.by.site.clone(), to: letter.to.clone(), kind: letter.kind }
}

fn add(totals: &mut Totals, referral: &Referral, change: i32) {
    let flow = flow_of(referral);
    let counts = totals.entry(flow.clone()).or_default();
    let count = match referral.state() {
        State::Waiting => &mut counts.waiting,
        State::Accepted => &mut counts.accepted,
        State::Declined => &mut counts.declined,
        State::Cancelled => &mut counts.cancelled,
        State::Completed => &mut counts.completed,
    };
    *count = count.saturating_add_signed(change);
    if *counts == Counts::default() {
        totals.remove(&flow);
    }
}

fn replace(totals: &mut Totals, before: Option<&Referral>, after: Option<&Referral>) {
    if let Some(referral) = before {
        add(totals, referral, -1);
    }
    if let Some(referral) = after {
        add(totals, referral, 1);
    }
}

impl Referrals {
    /// The counts of all stored referrals. It reads the referrals only after a restore, an upgrade or a site's move.
    pub(super) fn count(&self) -> Result<Totals> {
        if let Some(totals) = &*lock(&self.totals) {
            return Ok(totals.clone());
        }
        let store = &self.cases.store;
        let revision = self.revision.load(Ordering::SeqCst);
        let mark = SweepMark::new(store, "referrals", &());
        // The release of a departed site removes its referrals without counting them. Its departure voids the mark.
        let can_use_stored = store.awaited_release.get() != Some(&true);
        let is_complete = can_use_stored && mark.get::<bool>(store)? == Some(true);
        let mut totals = Totals::new();
        if is_complete {
            totals.extend(REFERRAL_TOTALS.all(store)?.into_iter().map(|total| (total.flow, total.counts)));
        } else {
            self.cases.book.for_each_referral(|referral| add(&mut totals, &referral, 1))?;
        }
        let _updating = lock(&self.updating);
        if self.revision.load(Ordering::SeqCst) == revision {
            if can_use_stored && !is_complete {
                self.store_totals(&totals, &mark)?;
            }
            *lock(&self.totals) = Some(totals.clone());
        }
        Ok(totals)
    }

    /// Replaces the stored counts. Hold the lock. On a full disk, the next start counts again.
    fn store_totals(&self, totals: &Totals, mark: &SweepMark) -> Result<()> {
        let store = &self.cases.store;
        let mut batch = Batch::new();
        for stale in REFERRAL_TOTALS.select(store, |total| !totals.contains_key(&total.flow))? {
            REFERRAL_TOTALS.delete(store, &mut batch, &stale.flow);
        }
        for (flow, counts) in totals {
            REFERRAL_TOTALS.put(store, &mut batch, flow, &Total { flow: flow.clone(), counts: *counts });
        }
        mark.put(store, &mut batch, &true);
        match store.submit(batch) {
            Err(error) if !error.is_disk_full() => Err(error),
            _ => Ok(()),
        }
    }

    /// Adds the counts to the batch that changes a referral. Hold the lock until [`Self::recount`].
    pub(super) fn stage_counts(
        &self,
        batch: &mut Batch,
        before: Option<&Referral>,
        after: Option<&Referral>,
    ) -> Result<()> {
        let store = &self.cases.store;
        let flows = BTreeSet::from_iter(before.into_iter().chain(after).map(flow_of));
        let mut totals = Totals::new();
        for flow in &flows {
            if let Some(total) = REFERRAL_TOTALS.get(store, flow)? {
                totals.insert(total.flow, total.counts);
            }
        }
        replace(&mut totals, before, after);
        for flow in &flows {
            let total = totals.get(flow).map(|counts| Total { flow: flow.clone(), counts: *counts });
            REFERRAL_TOTALS.set(store, batch, flow, total.as_ref());
        }
        Ok(())
    }

    /// Counts a change that was submitted. Hold the lock.
    pub(super) fn recount(&self, before: Option<&Referral>, after: Option<&Referral>) {
        if let Some(totals) = &mut *lock(&self.totals) {
            replace(totals, before, after);
        }
        self.revision.fetch_add(1, Ordering::SeqCst);
    }
}
