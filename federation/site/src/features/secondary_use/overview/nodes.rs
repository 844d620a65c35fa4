//! Tells which nodes are silent or behind. Ages end at the checkpoint, so a stale replica blames nobody.

use std::collections::BTreeMap;

use tessera_consensus::{NodeId, SiteId, UnixMillis};

use super::findings::Evidence;
use super::period::{Inputs, Period};
use super::{Condition, DAY_MS, Finding, FindingKind, HOUR_MS, STALE_MS};
use crate::features::liveness::{GRACE_MS, SILENT_AFTER_MS};
use crate::features::register::{Cell, NodeState, Snapshot};
use crate::message;

/// An older release sends no tally, and may write nothing over a long holiday.
const WITHOUT_ENTRY_MS: u64 = 14 * DAY_MS;

/// A node at the end of the month, or at the checkpoint if that is earlier.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeRow {
    pub node: NodeId,
    pub name: String,
    /// Its sites in the area.
    pub sites: Vec<SiteId>,
    pub condition: Condition,
    /// The time of its last entry.
    pub heard_ms: Option<u64>,
}

/// A finding about a node names its first site in the area.
pub(super) fn judge(inputs: &Inputs, period: &Period) -> (Vec<NodeRow>, Vec<Finding>) {
    let (mut rows, mut findings) = (Vec::new(), Vec::new());
    for node in inputs.nodes(period.month).iter().filter(|_| inputs.scope.is_some()) {
        let sites = Vec::from_iter(node.sites.iter().filter(|it| period.sites.contains_key(it)).cloned());
        let Some(first) = sites.first() else { continue };
        let (condition, evidence) = match node.left {
            Some(_) => (Condition::Departed, None),
            None if node.sites.iter().all(|it| inputs.is_out_of_scope(it)) => (Condition::OutOfScope, None),
            None => condition(node, period.end),
        };
        let kind = if condition == Condition::Silent { FindingKind::Silent } else { FindingKind::Behind };
        findings.extend(evidence.map(|it| Finding::new(inputs, first, kind, it)));
        let heard_ms = node.last_entry.map(|it| it.0);
        rows.push(NodeRow { node: node.id, name: node.name.clone(), sites, condition, heard_ms });
    }
    rows.sort_by(|one, other| (one.condition, &one.name).cmp(&(other.condition, &other.name)));
    (rows, findings)
}

/// The cells to show for the sites whose node fell silent, and has not stated the month since.
pub(crate) fn silent_cells(snapshot: &Snapshot, month: u32) -> BTreeMap<&SiteId, Cell> {
    let end = snapshot.as_of(month);
    let silent = snapshot.nodes.get(&month).into_iter().flatten().filter(|node| {
        let until = node.left.unwrap_or(end);
        // A node that only sends no tallies still writes its entries.
        until.since(node.last_entry.unwrap_or(node.joined)) >= SILENT_AFTER_MS
            && condition(node, until).0 == Condition::Silent
    });
    let cells = silent.flat_map(|it| &it.sites).filter_map(|site| {
        let cell = snapshot.cells.get(&(month, site.clone()))?;
        cell.statement.as_ref().is_none_or(|it| it.at < end).then(|| (site, cell.incomplete()))
    });
    cells.collect()
}

fn condition(node: &NodeState, now: UnixMillis) -> (Condition, Option<Evidence>) {
    if now.since(node.joined) <= STALE_MS && node.last_tally.is_none_or(|it| it.lag_ms > HOUR_MS) {
        return (Condition::New, None);
    }
    let (heard, limit) = match node.last_tally {
        Some(tally) => (tally.at, STALE_MS),
        None => (node.last_entry.unwrap_or(node.joined), WITHOUT_ENTRY_MS),
    };
    if now.since(heard) > limit {
        let days = now.since(heard) / DAY_MS;
        let text = message!("Its node has not reported for {days} days");
        return (Condition::Silent, Some((days, limit / DAY_MS, text)));
    }
    let quiet_ms = now.since(node.last_entry.unwrap_or(node.joined));
    if quiet_ms >= SILENT_AFTER_MS && node.missed_sign.is_some_and(|at| now.since(at) >= GRACE_MS) {
        let hours = quiet_ms / HOUR_MS;
        let text = message!("Its node has given no sign of life for {hours} hours");
        return (Condition::Silent, Some((hours, SILENT_AFTER_MS / HOUR_MS, text)));
    }
    match node.last_tally.map(|it| it.lag_ms.max(it.at.since(it.made))) {
        Some(lag) if lag > HOUR_MS => {
            let hours = lag / HOUR_MS;
            (Condition::Behind, Some((hours, 1, message!("Its node was {hours} h behind at its last tally"))))
        }
        Some(_) => (Condition::Current, None),
        None => (Condition::NotReported, None),
    }
}
