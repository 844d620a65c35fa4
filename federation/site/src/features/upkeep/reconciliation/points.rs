//! Points: each node keeps, among its own records, how far it has all that it shares with each other node.
//!
//! A node tells another the number of a new period whenever the two have exchanged something. A copy or a backup has
//! the point that was current when it was made, so a restore brings back the right one, and no clocks are compared.

use std::collections::BTreeMap;
use std::time::Duration;

use tessera_consensus::wire::encode;
use tessera_consensus::{NodeId, SiteId};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::Reconciliation;
use super::wire::{POINT, Point, PointKept};
use crate::features::messages::Unanswered;
use crate::retry::retry_on_error;
use crate::store::moving::ARRIVALS;
use crate::store::{Restore, tables};
use crate::{DAY_MS, Result, lock};

const TELLING_PAUSE: Duration = Duration::from_secs(600);
/// A point is renewed at this age even without an exchange, long before its period is pruned.
const RENEWAL_MS: u64 = 30 * DAY_MS;

tables! {
    /// Node: the last point that it has told this one.
    POINTS: Table<NodeId, (NodeId, Point)> {
        number: 928, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal,
        deletion: When("the node finds that its machine was reset to a snapshot"),
    }
}

impl Reconciliation {
    pub(super) async fn run_telling(&self) -> Result<()> {
        loop {
            self.runtime.sleep(TELLING_PAUSE).await;
            retry_on_error(self.tell_points().await, "the points of reconciliation")?;
        }
    }

    /// Changes with whatever leaves this node's exchanges incomplete: its own restore, and the move of a site.
    pub(super) fn basis(&self) -> Result<u64> {
        let mut moves = Vec::new();
        for site in self.ledger.hospitals()? {
            if let Some((_, moved)) = self.ledger.last_move(&site.id)? {
                moves.push((moved.index, moved.returned));
            }
        }
        let restored_at = self.store.restored().map(|restore| restore.at);
        let basis = (self.ledger.node(), restored_at, moves, ARRIVALS.all(&self.store)?);
        Ok(self.store.vault().name_hash(&encode(&basis)))
    }

    /// Begins a period, and tells it to the nodes whose points are outdated.
    pub(crate) async fn tell_points(&self) -> Result<()> {
        let mut sites = self.ledger.present_sites_of(&self.ledger.node())?.into_iter().map(|site| site.id);
        let Some(own) = sites.find(|site| self.config.is_own(site)) else { return Ok(()) };
        if self.ledger.is_observer() {
            return Ok(());
        }
        let basis = self.basis()?;
        let outdated = self.outdated_nodes(basis)?;
        if outdated.is_empty() {
            return Ok(());
        }
        let point = Point { basis, period: self.messages.begin_period()? };
        self.store.sync().await?;
        for (node, other) in outdated {
            let reply = self.messages.ask::<PointKept>((own.clone(), other, POINT), point.to_bytes()).await;
            if matches!(reply, Ok(PointKept(true)) | Err(Unanswered::OldRelease)) {
                lock(&self.told).insert(node, point);
            }
        }
        Ok(())
    }

    /// Each with one of its sites.
    fn outdated_nodes(&self, basis: u64) -> Result<BTreeMap<NodeId, SiteId>> {
        let now = self.clock.lower_bound();
        let mut outdated = BTreeMap::new();
        for other in self.ledger.hospitals()?.into_iter().filter(|site| !self.config.is_own(&site.id)) {
            let Some(node) = self.messages.first_node(&other.id)? else { continue };
            let told = lock(&self.told).get(&node).copied();
            let is_outdated = match told {
                Some(point) if point.basis == basis && now.0.saturating_sub(point.period) < RENEWAL_MS => {
                    self.messages.has_exchanged_since(&other.id, point.period)?
                }
                _ => true,
            };
            if is_outdated {
                outdated.insert(node, other.id);
            }
        }
        Ok(outdated)
    }

    /// Keeps the point of the node that the transport has authenticated.
    pub(crate) fn take_point(&self, from: NodeId, question: &Message) -> Result<PointKept> {
        let point = Point::from_bytes(&question.body)?;
        let _updating = lock(&self.updating);
        if !self.has_all_from(&from)? {
            return Ok(PointKept(false));
        }
        POINTS.write(&self.store, &from, &(from, point))?;
        Ok(PointKept(true))
    }

    /// False while a site's records are yet to arrive, or that node has not answered for each site since the restore.
    /// The earlier point then stays, for this restore and for the next.
    fn has_all_from(&self, node: &NodeId) -> Result<bool> {
        let own_sites = self.ledger.present_sites_of(&self.ledger.node())?;
        for site in &own_sites {
            if self.store.is_arriving(&self.ledger, &site.id)? {
                return Ok(false);
            }
        }
        if self.store.restored().is_none() {
            return Ok(true);
        }
        let Some(awaited) = self.messages.awaited()?.filter(|awaited| awaited.has_asked_all) else { return Ok(false) };
        let its_sites = self.ledger.present_sites_of(node)?;
        let is_complete = |own: &SiteId| {
            let is_open = its_sites.iter().any(|other| awaited.open.contains(&(own.clone(), other.id.clone())));
            awaited.has_asked_for(own) && !is_open
        };
        Ok(own_sites.iter().all(|site| is_complete(&site.id)))
    }

    pub(super) fn point_of(&self, node: &NodeId) -> Result<Option<Point>> {
        Ok(POINTS.get(&self.store, node)?.map(|(_, point)| point))
    }

    /// A machine that was reset to a snapshot has run before it noticed, and may have taken points beyond its loss.
    /// Only a restore that was known at the start says since when records are lost.
    pub(super) fn forget_doubtful_points(&self, restore: &Restore) -> Result<()> {
        if self.recalls.audit.gaps()?.iter().any(|gap| gap.until == restore.at && gap.from.is_some()) {
            return Ok(());
        }
        let mut batch = Batch::new();
        for (node, _) in POINTS.all(&self.store)? {
            POINTS.delete(&self.store, &mut batch, &node);
        }
        self.store.submit(batch).map(drop)
    }
}
