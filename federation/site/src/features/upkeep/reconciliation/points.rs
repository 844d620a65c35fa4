//! Points: each node keeps, among its own records, how far it has all that it shares with each other node.
//!
//! A node tells each other node the number of a new period once, and then whenever the two have exchanged something. A
//! copy or a backup has the point that was current when it was made, so a restore brings back the right one, and no
//! clocks are compared. A point that does not arrive is not repeated: the earlier one only asks for more.
//!
//! A node keeps a point only while its continuous copy is current. Without the copy, it cannot tell whether its machine
//! was reset to a snapshot, and so whether it still has all that came before the point.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{NodeId, SiteId};
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use super::Reconciliation;
use super::wire::{NextPoint, POINT, Point, PointKept};
use crate::features::messages::Parties;
use crate::retry::{Round, retry_on_error};
use crate::store::moving::ARRIVALS;
use crate::store::{Restore, tables};
use crate::{Result, lock};

/// How long exchanges gather before points are told. It doubles, so that a node that never runs for long tells some.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LAST_PAUSE: Duration = Duration::from_secs(600);

/// The points between this node and another. The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Points {
    node: NodeId,
    /// The last one that this node has kept.
    received: Option<Point>,
    /// The last one that this node has sent, whether or not it arrived.
    sent: Option<Point>,
    /// The period of the last one that the other node has kept, unless it has been restored since.
    confirmed: Option<u64>,
}

/// A node that is due to be told a point.
struct Due {
    /// One of its sites.
    site: SiteId,
    basis: u64,
    confirmed: Option<u64>,
}

tables! {
    /// Node: the last points that it and this one have told each other.
    POINTS: Table<NodeId, Points> {
        number: 928, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal,
        deletion: When("the node finds that its machine was reset to a snapshot"),
    }
}

impl Reconciliation {
    pub(super) async fn run_telling(&self) -> Result<()> {
        self.ledger.caught_up().await;
        let mut pause = FIRST_PAUSE;
        loop {
            self.runtime.sleep(pause).await;
            if retry_on_error(self.tell_points().await, "the points of reconciliation")? == Round::Done {
                self.store.exchanged.fired().await;
            }
            pause = LAST_PAUSE.min(pause * 2);
        }
    }

    fn points_with(&self, node: &NodeId) -> Result<Points> {
        let stored = POINTS.get(&self.store, node)?;
        Ok(stored.unwrap_or(Points { node: *node, received: None, sent: None, confirmed: None }))
    }

    /// Changes with whatever leaves this node's notes of exchanges with another incomplete: its own restore, and the
    /// move of a site to either of the two.
    pub(super) fn basis(&self, other: &NodeId) -> Result<u64> {
        let mut moves = Vec::new();
        for node in [self.ledger.node(), *other] {
            for site in self.ledger.present_sites_of(&node)? {
                if let Some((_, moved)) = self.ledger.last_move(&site.id)? {
                    moves.push((moved.index, moved.returned));
                }
            }
        }
        let restored_at = self.store.restored().map(|restore| restore.at);
        let basis = (self.ledger.node(), restored_at, moves, ARRIVALS.all(&self.store)?);
        Ok(self.store.vault().name_hash(&encode(&basis)))
    }

    /// Begins a period, and tells it to the nodes that are due. If none is, it writes and sends nothing.
    pub(crate) async fn tell_points(&self) -> Result<()> {
        let mut sites = self.ledger.present_sites_of(&self.ledger.node())?.into_iter().map(|site| site.id);
        let Some(own) = sites.find(|site| self.config.is_own(site)) else { return Ok(()) };
        if self.ledger.is_observer() {
            return Ok(());
        }
        let nodes = self.due_nodes()?;
        if nodes.is_empty() {
            return Ok(());
        }
        let period = self.messages.begin_period()?;
        self.store.sync().await?;
        for (node, due) in nodes {
            let point = Point { basis: due.basis, period };
            let question = NextPoint { point, follows: due.confirmed };
            let reply = self.messages.ask::<PointKept>((own.clone(), due.site, POINT), question.to_bytes()).await;
            self.note_sent(&node, point, matches!(reply, Ok(PointKept(true))))?;
        }
        Ok(())
    }

    fn note_sent(&self, node: &NodeId, point: Point, is_kept: bool) -> Result<()> {
        let _updating = lock(&self.updating);
        let mut points = self.points_with(node)?;
        points.sent = Some(point);
        if is_kept {
            points.confirmed = Some(point.period);
        }
        POINTS.write(&self.store, node, &points).map(drop)
    }

    fn due_nodes(&self) -> Result<BTreeMap<NodeId, Due>> {
        let first_nodes = self.ledger.first_nodes()?;
        let mut due = BTreeMap::new();
        for other in self.ledger.hospitals()?.into_iter().filter(|site| !self.config.is_own(&site.id)) {
            let Some(node) = first_nodes.get(&other.id).filter(|node| **node != self.ledger.node()) else { continue };
            let basis = self.basis(node)?;
            let points = self.points_with(node)?;
            let is_due = match points.sent {
                Some(sent) if sent.basis == basis => self.messages.has_exchanged_since(&other.id, sent.period)?,
                _ => true,
            };
            if is_due {
                due.insert(*node, Due { site: other.id, basis, confirmed: points.confirmed });
            }
        }
        Ok(due)
    }

    /// Keeps the point of the node that the transport has authenticated.
    pub(crate) async fn take_point(&self, from: NodeId, question: &Message) -> Result<PointKept> {
        let next = NextPoint::from_bytes(&question.body)?;
        if !self.store.is_copy_current().await {
            return Ok(PointKept(false));
        }
        let kept = self.keep_point(from, &next)?;
        // A confirmed point that a power failure took would pass for a reset of the machine.
        self.store.sync().await?;
        Ok(kept)
    }

    fn keep_point(&self, from: NodeId, next: &NextPoint) -> Result<PointKept> {
        let _updating = lock(&self.updating);
        let mut points = self.points_with(&from)?;
        // This node has forgotten a point, so its machine was reset. Its next restore must ask from before that.
        let has_forgotten = points.received.map(|point| point.period) < next.follows;
        if has_forgotten || !self.has_all_from(&from)? {
            return Ok(PointKept(false));
        }
        points.received = Some(next.point);
        if points.confirmed.is_none() {
            // The sender may have been down or on release 0.4 when it was told, so it is due again.
            points.sent = None;
            self.store.exchanged.fire();
        }
        POINTS.write(&self.store, &from, &points)?;
        Ok(PointKept(true))
    }

    /// Lets the restored nodes of these pairs keep the next point, though they have lost the last. Hold `updating`.
    pub(super) fn forget_confirmations(&self, batch: &mut Batch, pairs: &[Parties]) -> Result<()> {
        let first_nodes = self.ledger.first_nodes()?;
        for node in BTreeSet::from_iter(pairs.iter().filter_map(|(_, restored)| first_nodes.get(restored))) {
            if let Some(points) = POINTS.get(&self.store, node)? {
                POINTS.put(&self.store, batch, node, &Points { confirmed: None, ..points });
            }
        }
        Ok(())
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

    pub(crate) fn point_of(&self, node: &NodeId) -> Result<Option<Point>> {
        Ok(self.points_with(node)?.received)
    }

    /// A machine that was reset to a snapshot has run before it noticed, and may have taken points beyond its loss.
    /// Only a restore that was known at the start says since when records are lost.
    pub(super) fn forget_doubtful_points(&self, restore: &Restore) -> Result<()> {
        if self.recalls.audit.gaps()?.iter().any(|gap| gap.until == restore.at && gap.from.is_some()) {
            return Ok(());
        }
        let mut batch = Batch::new();
        for points in POINTS.all(&self.store)? {
            POINTS.delete(&self.store, &mut batch, &points.node);
        }
        self.store.submit(batch).map(drop)
    }
}
