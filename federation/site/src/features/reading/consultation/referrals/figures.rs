//! Counts referrals. Each sender reports its totals to the regulators, after a change and once a day.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use tessera_consensus::wire::v1::Role;
use tessera_consensus::{SiteId, kernel};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::wire::{Counts, Flow, REFERRAL_FIGURES, Referral, SiteFigures};
use super::{Referrals, State};
use crate::store::tables;
use crate::{Caller, DAY_MS, Result, lock};

/// A site's newest rows, which fit a message.
const REPORTED_MAX: usize = 1_500;
/// The rows that a regulator keeps of one site. A report that would exceed it is rejected.
const KEPT_MAX: usize = 100_000;

tables! {
    /// Site: at a regulator, the counts of the referrals that it has sent.
    REPORTED_REFERRALS: Table<SiteId, SiteFigures> {
        number: Prefix::ReferralFigures, scope: Node, key: By(|site| text(site.as_str())), format: Frozen, indexes: [],
        owner: Node, restore: Recovered("Each hospital sends them every day"), correction: Impersonal,
        deletion: Never("there is one for each site"),
    }
}

pub(super) type Totals = BTreeMap<Flow, Counts>;

fn add(totals: &mut Totals, referral: &Referral, change: i32) {
    let it = referral.letter();
    let flow = Flow { month: it.month, from: it.by.site.clone(), to: it.to.clone(), kind: it.kind };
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

/// A full report says nothing about the rows before its oldest, so those stay as they were last reported.
fn with_older(SiteFigures(mut rows): SiteFigures, known: Option<SiteFigures>) -> SiteFigures {
    if let Some(oldest) = rows.iter().map(|it| &it.0).min().filter(|_| rows.len() >= REPORTED_MAX).cloned() {
        rows.extend(known.into_iter().flat_map(|it| it.0).filter(|it| it.0 < oldest));
    }
    SiteFigures(rows)
}

impl Referrals {
    /// Reads all referrals after a start, and again only if one changed meanwhile.
    fn count(&self) -> Result<Totals> {
        if let Some(totals) = &*lock(&self.totals) {
            return Ok(totals.clone());
        }
        let (revision, mut totals) = (self.revision.load(Ordering::SeqCst), Totals::new());
        self.cases.book.for_each_referral(|it| add(&mut totals, &it, 1))?;
        let _updating = lock(&self.updating);
        if self.revision.load(Ordering::SeqCst) == revision {
            *lock(&self.totals) = Some(totals.clone());
        }
        Ok(totals)
    }

    /// Counts a change that was submitted. Hold the lock.
    pub(super) fn recount(&self, before: Option<&Referral>, after: Option<&Referral>) {
        if let Some(totals) = &mut *lock(&self.totals) {
            before.into_iter().for_each(|it| add(totals, it, -1));
            after.into_iter().for_each(|it| add(totals, it, 1));
        }
        self.revision.fetch_add(1, Ordering::SeqCst);
    }

    /// What the caller's site has sent and received, or at a regulator what all sites have reported. It blocks.
    pub fn figures(&self, caller: &Caller) -> Result<BTreeMap<Flow, Counts>> {
        let mut figures = self.count()?;
        figures.retain(|it, _| caller.may_see(it.from.as_str()) || caller.may_see(it.to.as_str()));
        for SiteFigures(rows) in REPORTED_REFERRALS.all(&self.cases.store)? {
            figures.extend(rows);
        }
        Ok(figures)
    }

    /// A regulator that has not taken the last figures gets the new ones in a later round.
    pub(super) fn report_figures(&self) -> Result<()> {
        let cases = &self.cases;
        let stamp = Some((self.revision.load(Ordering::SeqCst), self.clock.now().0 / DAY_MS));
        if *lock(&self.reported) == stamp {
            return Ok(());
        }
        let queued = cases.messages.queued()?.into_iter().filter(|it| it.topic() == REFERRAL_FIGURES);
        let busy = BTreeSet::from_iter(queued.map(|it| it.recipient().clone()));
        let mut nodes = kernel::nodes(cases.ledger.state())?;
        nodes.retain(|it| it.is_active() && it.role == Role::Observer);
        let regulators = BTreeSet::from_iter(nodes.into_iter().flat_map(|it| it.into_sites()).map(|it| it.id));
        if !regulators.is_subset(&busy) {
            let (figures, mut batch) = (self.count()?, Batch::new());
            for site in cases.config.site_ids() {
                let own = figures.iter().rev().filter(|it| it.0.from == site).take(REPORTED_MAX);
                let report = SiteFigures(own.map(|(flow, counts)| (flow.clone(), *counts)).collect());
                for to in regulators.difference(&busy).filter(|_| !report.0.is_empty()) {
                    cases.messages.put(&mut batch, (site.clone(), to.clone(), REFERRAL_FIGURES), [0; 16], &report)?;
                }
            }
            cases.messages.submit(batch)?;
        }
        *lock(&self.reported) = stamp.filter(|_| regulators.is_disjoint(&busy));
        Ok(())
    }

    pub(super) fn take_figures(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        let Ok(report) = SiteFigures::from_bytes(&message.body) else { return Ok(false) };
        if !self.cases.ledger.is_observer() || report.0.iter().any(|it| it.0.from != message.from) {
            return Ok(false);
        }
        let report = with_older(report, REPORTED_REFERRALS.get(&self.cases.store, &message.from)?);
        if report.0.len() > KEPT_MAX {
            return Ok(false);
        }
        REPORTED_REFERRALS.put(&self.cases.store, &mut batch, &message.from, &report);
        self.cases.store.submit(batch).map(|_| true)
    }
}

#[cfg(test)]
mod tests {
    use super::super::wire::Kind;
    use super::*;

    #[test]
    fn a_regulator_keeps_the_rows_beyond_a_reports_limit() {
        let site: SiteId = "county".parse().unwrap();
        let row =
            |month| (Flow { month, from: site.clone(), to: site.clone(), kind: Kind::Treatment }, Counts::default());
        let report = |months: std::ops::Range<u32>| SiteFigures(months.map(row).collect());
        let kept = [100..1_600, 100..200].map(|it| with_older(report(it), Some(report(0..1_500))).0.len());
        assert_eq!(kept, [1_600, 100]);
    }
}
