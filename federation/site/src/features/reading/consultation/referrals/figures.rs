//! Counts referrals. Each sender reports its totals to its regulators, after a change and once a day.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use tessera_consensus::wire::v1::Role;
use tessera_consensus::{SiteId, kernel};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::Referrals;
use super::wire::{Counts, Flow, REFERRAL_FIGURES, SiteFigures};
use crate::store::tables;
use crate::{Caller, DAY_MS, Result, lock};

/// The rows that fit a message.
const REPORTED_MAX: usize = 1_500;
/// The rows that a regulator keeps of one site. A report that would exceed it is rejected.
const KEPT_MAX: usize = 100_000;

tables! {
    /// Site: at a regulator, the counts of the referrals that it has sent.
    REPORTED_REFERRALS: Table<SiteId, SiteFigures> {
        number: Prefix::ReferralFigures, scope: Node, key: By(|site| text(site.as_str())), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is one for each site"),
    }
}

/// Splits ascending rows into pages that overlap by one row. The newest come last.
fn reports(rows: &[(Flow, Counts)], is_in_full: bool) -> Vec<SiteFigures> {
    let older = rows.len().saturating_sub(REPORTED_MAX);
    let starts = (0..older).step_by(REPORTED_MAX - 1).filter(|_| is_in_full);
    let pages = starts.map(|start| rows[start..(start + REPORTED_MAX).min(older + 1)].to_vec());
    let newest = Vec::from_iter(rows[older..].iter().rev().cloned());
    pages.chain([newest]).filter(|it| !it.is_empty()).map(SiteFigures).collect()
}

/// Adds the known rows of which a report says nothing: those outside a page, or before a full report's oldest.
fn merged(SiteFigures(mut rows): SiteFigures, known: Option<SiteFigures>) -> SiteFigures {
    let known = known.into_iter().flat_map(|it| it.0);
    match rows.first().zip(rows.last()).map(|(first, last)| (first.0.clone(), last.0.clone())) {
        Some((first, last)) if first < last => rows.extend(known.filter(|it| it.0 < first || it.0 > last)),
        Some((_, oldest)) if rows.len() >= REPORTED_MAX => rows.extend(known.filter(|it| it.0 < oldest)),
        _ => {}
    }
    SiteFigures(rows)
}

impl Referrals {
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
        let today = self.clock.now().0 / DAY_MS;
        let stamp = Some((self.revision.load(Ordering::SeqCst), today));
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
            let mut last = lock(&self.last_reports).clone();
            for site in cases.config.site_ids() {
                let own = Vec::from_iter(figures.iter().filter(|it| it.0.from == site).map(|it| (it.0.clone(), *it.1)));
                let version = (today, blake3::hash(&tessera_consensus::wire::encode(&own)));
                for to in regulators.difference(&busy) {
                    if !cases.ledger.may_report(&site, to)? {
                        continue;
                    }
                    let before = last.insert((site.clone(), to.clone()), version);
                    if before == Some(version) {
                        continue;
                    }
                    // The day's first report has the older figures too. An earlier release would take a page for all.
                    let is_in_full = before.is_none_or(|(day, _)| day != today) && cases.ledger.has_protocol_4()?;
                    for report in reports(&own, is_in_full) {
                        cases.messages.put(
                            &mut batch,
                            (site.clone(), to.clone(), REFERRAL_FIGURES),
                            [0; 16],
                            &report,
                        )?;
                    }
                }
            }
            cases.messages.submit(batch)?;
            *lock(&self.last_reports) = last;
        }
        *lock(&self.reported) = stamp.filter(|_| regulators.is_disjoint(&busy));
        Ok(())
    }

    pub(super) fn take_figures(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        let Ok(report) = SiteFigures::from_bytes(&message.body) else { return Ok(false) };
        if !self.cases.ledger.is_observer() || report.0.iter().any(|it| it.0.from != message.from) {
            return Ok(false);
        }
        let report = merged(report, REPORTED_REFERRALS.get(&self.cases.store, &message.from)?);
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
    fn a_new_regulator_gets_every_row_and_loses_none_between_pages() {
        let site: SiteId = "county".parse().unwrap();
        let row =
            |month| (Flow { month, from: site.clone(), to: site.clone(), kind: Kind::Treatment }, Counts::default());
        for count in [1, 1_500, 1_501, 2_999, 3_000, 7_200] {
            let rows = Vec::from_iter((0..count).map(row));
            let mut known = reports(&rows, true).into_iter().fold(None, |known, it| Some(merged(it, known)));
            for report in reports(&rows, true) {
                assert!(report.0.len() <= REPORTED_MAX);
                let mut all = merged(report, known);
                all.0.sort_by_key(|it| it.0.month);
                assert!(all.0 == rows, "{count}");
                known = Some(all);
            }
            assert_eq!(reports(&rows, false).len(), 1);
        }
    }

    #[test]
    fn a_regulator_keeps_the_rows_beyond_a_reports_limit() {
        let site: SiteId = "county".parse().unwrap();
        let row =
            |month| (Flow { month, from: site.clone(), to: site.clone(), kind: Kind::Treatment }, Counts::default());
        let report = |months: std::ops::Range<u32>| SiteFigures(months.rev().map(row).collect());
        let kept = [100..1_600, 100..200].map(|it| merged(report(it), Some(report(0..1_500))).0.len());
        assert_eq!(kept, [1_600, 100]);
    }
}
