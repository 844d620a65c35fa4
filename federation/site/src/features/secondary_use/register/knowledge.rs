//! Builds a snapshot, and decides which counts are complete. An incomplete count is partial or unknown.

use std::collections::{BTreeMap, BTreeSet};

use strum::VariantArray;
use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::wire::v2;

use super::book::{Book, COMPARED, Period, Shard, StoredCell};
use super::{Cell, Checkpoint, NodeState, Snapshot, Statement, months};
use crate::features::measures::{Measure, Measures, Source};
use crate::{DAY_MS, Result};

const SEALED: [Measure; 5] =
    [Measure::Registered, Measure::QualityChecked, Measure::QualityFailed, Measure::Prompts, Measure::Decisions];
const OF_PROTOCOL_1: [Measure; 3] = [Measure::Registered, Measure::RecordsWritten, Measure::Emergencies];
/// A core node's key counts are incomplete if its last tally is older than this.
const TALLY_AGE_MS_MAX: u64 = 2 * DAY_MS;

struct Month<'a> {
    month: u32,
    period: &'a Period,
    cells: &'a Shard,
    has_silent_core: bool,
}

fn has(counts: &Measures, measure: Measure) -> bool {
    counts.get(measure).is_some_and(|it| it > 0)
}

/// Whether an incomplete count says anything. A rate's numerator is known with its denominator.
fn is_partly_known(counts: &Measures, measure: Measure) -> bool {
    match measure {
        Measure::QualityFailed => has(counts, Measure::QualityChecked),
        Measure::ReportsLate => has(counts, Measure::ReportsDue),
        // It is no lower bound, since reviews may be what is missing.
        Measure::EmergenciesUnreviewed => false,
        _ => has(counts, measure),
    }
}

impl Cell {
    /// What is known while entries of the site's node may be outstanding.
    pub(crate) fn incomplete(&self) -> Self {
        let is_written = |it: &Measure| it.source() == Source::Ledger;
        let known = self.measures.iter().filter(|it| !is_written(&it.0) || is_partly_known(&self.measures, it.0));
        let measures = Measures::from_iter(known);
        let partial = measures.iter().map(|it| it.0).filter(|it| is_written(it) || self.partial.contains(it)).collect();
        Self { measures, partial, statement: self.statement.clone() }
    }
}

impl Month<'_> {
    /// `nodes` are those that represented the site in this month.
    fn cell(&self, site: &SiteId, nodes: &[&NodeState]) -> Cell {
        let empty = StoredCell::default();
        let stored = self.cells.get(site).unwrap_or(&empty);
        let firsts = Vec::from_iter(nodes.iter().filter_map(|it| Some((*it, self.cells.get(it.sites.first()?)?))));
        let mut cell = Cell { measures: stored.stated.measures(), ..Cell::default() };
        cell.measures.extend(stored.counts.iter().filter(|it| it.0.source() != Source::Ledger));
        for measure in Measure::VARIANTS.iter().copied().filter(|it| it.source() == Source::Ledger) {
            let is_complete = !nodes.is_empty()
                && !has(&stored.unreadable, measure)
                && self.is_recorded(measure)
                && (!SEALED.contains(&measure) || self.is_readable(site, &firsts, measure));
            if is_complete || is_partly_known(&stored.counts, measure) {
                cell.measures.set(measure, stored.counts.get(measure).unwrap_or(0));
                cell.partial.extend((!is_complete).then_some(measure));
            }
        }
        // A node's key requests count at its first site, so its other sites have none.
        let mut counters = [stored].into_iter().chain(firsts.iter().map(|it| it.1)).map(|it| &it.stated);
        if let Some(stated) = counters.find(|it| it.key_holders() > 0) {
            cell.measures.add(Measure::KeyRequests, 0);
            let is_partial = self.has_silent_core || !self.period.core.iter().all(|it| stated.has_keys_from(it));
            cell.partial.extend(is_partial.then_some(Measure::KeyRequests));
        }
        let known = |counts: &Measures| counts.iter().filter(|it| cell.measures.get(it.0).is_some()).collect();
        let statement = stored.statement.as_ref().map(|it| Statement {
            ledger_then: known(&it.ledger_then),
            ledger_on_arrival: known(&it.ledger_on_arrival),
            ..*it
        });
        Cell { statement, ..cell }
    }

    fn is_recorded(&self, measure: Measure) -> bool {
        !self.period.has_gap && (self.period.protocol >= v2::PROTOCOL || OF_PROTOCOL_1.contains(&measure))
    }

    /// `firsts` are the site's nodes, with the cells of their first sites.
    fn is_readable(&self, site: &SiteId, firsts: &[(&NodeState, &StoredCell)], measure: Measure) -> bool {
        let Period { admitted: Some(admitted), outside, .. } = self.period else { return false };
        let has_missed = |(node, first): &(&NodeState, &StoredCell)| {
            // A shared node rightly seals nothing to this regulator for its sites in other counties.
            let is_explained = || *admitted < self.month && node.sites.iter().any(|it| outside.contains(it));
            has(&first.unreadable, measure) || (has(&first.unaddressed, measure) && !is_explained())
        };
        !outside.contains(site) && !firsts.iter().any(has_missed)
    }
}

impl Book {
    /// The book must stand at the checkpoint.
    pub fn snapshot(&self, checkpoint: Checkpoint, months: &BTreeSet<u32>) -> Result<Snapshot> {
        let (utc_offset_hours, changed) = (self.head.zone(LedgerIndex(checkpoint.size.0)), self.head.changed.clone());
        let (cells, nodes, highest_price_fen) = (BTreeMap::new(), BTreeMap::new(), self.head.highest_price_fen);
        let mut snapshot = Snapshot { checkpoint, utc_offset_hours, highest_price_fen, cells, nodes, changed };
        for month in months.range(..=snapshot.month()) {
            self.add_month(&mut snapshot, *month)?;
        }
        Ok(snapshot)
    }

    fn add_month(&self, snapshot: &mut Snapshot, month: u32) -> Result<()> {
        let (period, cells) = (self.period(month)?.unwrap_or_default(), self.cells(month)?);
        let (start, end) = (months::start(month, snapshot.utc_offset_hours), snapshot.as_of(month));
        let nodes = Vec::from_iter(period.nodes.values().filter(|it| it.left.is_none_or(|at| at >= start)).cloned());
        let mut sites = BTreeMap::from_iter(cells.keys().map(|site| (site, Vec::new())));
        for node in &nodes {
            node.sites.iter().for_each(|site| sites.entry(site).or_default().push(node));
        }
        let mut last_tallies = period.core.iter().map(|id| self.head.period.nodes.get(id)?.last_tally);
        let has_silent_core = last_tallies.any(|last| last.is_none_or(|it| end.since(it.made) > TALLY_AGE_MS_MAX));
        let known = Month { month, period: &period, cells: &cells, has_silent_core };
        for (site, nodes) in sites {
            let cell = known.cell(site, &nodes);
            if !nodes.is_empty() || cell != Cell::default() {
                snapshot.cells.insert((month, site.clone()), cell);
            }
        }
        snapshot.nodes.extend((!nodes.is_empty()).then_some((month, nodes)));
        Ok(())
    }
}

impl Snapshot {
    /// Adds what a hospital would state now.
    pub(super) fn state(&mut self, stated: impl Iterator<Item = ((u32, SiteId), Measures)>) {
        let (Checkpoint { size, time: at, .. }, newest) = (self.checkpoint, self.month());
        for (key, measures) in stated.filter(|((month, _), _)| *month <= newest) {
            let cell = self.cells.entry(key).or_default();
            let counts = Measures::from_iter(cell.measures.iter().filter(|it| COMPARED.contains(&it.0)));
            let statement = Statement { at, size, ledger_then: counts.clone(), ledger_on_arrival: counts };
            cell.statement = measures.get(Measure::NoneExisted).map(|_| statement);
            cell.measures.extend(measures.iter());
        }
    }
}
