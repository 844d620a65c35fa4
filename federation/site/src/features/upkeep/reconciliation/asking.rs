//! Asks each other node for what a restore has lost, and notes which sites have answered.

use std::collections::{BTreeMap, BTreeSet};

use tessera_consensus::kernel::{self, Standing};
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{NodeId, SiteId};
use tessera_federation::wire::Format;
use tessera_storage::engine::Batch;

use super::wire::{Body, Cause, NodeRequest, PAIRS_MAX};
use super::{Reconciliation, put};
use crate::features::messages::{AWAITED_SITES, Awaited, Messages, NODE_RESTORED, Parties};
use crate::{Result, lock};

/// Replaces a request that its node has refused with one for each pair of sites. Release 0.4 knows only those, and
/// they follow a site that has moved.
pub(super) fn ask_each_pair(messages: &Messages, batch: &mut Batch, refused: &[u8]) -> Result<()> {
    let request = NodeRequest::from_bytes(refused)?;
    // A request from before the latest restore is not awaited any more.
    let Some(awaited) = messages.awaited()?.filter(|awaited| awaited.request == request.id) else { return Ok(()) };
    for parties in request.pairs.iter().filter(|parties| awaited.open.contains(*parties)) {
        put(messages, batch, parties, &request.cause.pair_request(request.id))?;
    }
    Ok(())
}

impl Reconciliation {
    /// After a restore, asks the hospitals that have not been asked. It does not wait for the core.
    pub(crate) fn ask(&self) -> Result<()> {
        let _updating = lock(&self.updating);
        let Some(restore) = self.store.restored() else { return Ok(()) };
        let mut awaited = match self.messages.awaited()? {
            Some(awaited) => awaited,
            None => {
                self.forget_doubtful_points(&restore)?;
                Awaited { restore: restore.at, request: self.runtime.random(), ..Awaited::default() }
            }
        };
        let is_caught_up = self.ledger.progress().caught_up;
        let mut askers = self.config.site_ids();
        if awaited.has_asked_all {
            // The restored configuration may have lacked a site that is back now.
            let admitted = self.ledger.present_sites_of(&self.ledger.node())?;
            askers.retain(|own| admitted.iter().any(|site| site.id == *own) && !awaited.has_asked_for(own));
            if askers.is_empty() || !is_caught_up {
                return Ok(());
            }
        }
        awaited.has_asked_all = is_caught_up;
        let mut nodes = kernel::nodes(self.ledger.state())?;
        nodes.retain(|node| node.standing != Standing::Removed && node.role != Role::Observer);
        nodes.retain(|node| node.join.node_id() != self.ledger.node());
        let mut pairs = Vec::new();
        for other in nodes.iter().flat_map(|node| node.sites()).filter(|site| !self.config.is_own(&site.id)) {
            for parties in askers.iter().map(|own| (own.clone(), other.id.clone())) {
                if !awaited.answered.contains(&parties) && awaited.open.insert(parties.clone()) {
                    pairs.push(parties);
                }
            }
        }
        let mut batch = Batch::new();
        self.put_requests(&mut batch, awaited.request, Cause::Restored, pairs)?;
        AWAITED_SITES.put(&self.store, &mut batch, &(), &awaited);
        self.messages.submit(batch).map(drop)
    }

    /// Adds one request for each node. A pair asks by itself if its messages may not pass between just these two nodes.
    fn put_requests(&self, batch: &mut Batch, id: [u8; 16], cause: Cause, pairs: Vec<Parties>) -> Result<()> {
        let mut only_here = BTreeSet::new();
        for site in self.ledger.present_sites_of(&self.ledger.node())? {
            if !self.ledger.has_other_node(&site.id)? {
                only_here.insert(site.id);
            }
        }
        let mut node_of = BTreeMap::new();
        for other in BTreeSet::from_iter(pairs.iter().map(|(_, other)| other.clone())) {
            if let Some(node) = self.messages.first_node(&other)? {
                node_of.insert(other, node);
            }
        }
        let mut by_node = BTreeMap::<NodeId, Vec<Parties>>::new();
        for parties in pairs {
            match node_of.get(&parties.1) {
                Some(node) if only_here.contains(&parties.0) => by_node.entry(*node).or_default().push(parties),
                _ => put(&self.messages, batch, &parties, &cause.pair_request(id))?,
            }
        }
        for (node, pairs) in by_node {
            let since = self.point_of(&node)?;
            for part in pairs.chunks(PAIRS_MAX) {
                let (own, other) = part[0].clone();
                let request = NodeRequest { id, cause, since, pairs: part.to_vec() };
                self.messages.put(batch, (own, other, NODE_RESTORED), id, &request)?;
            }
        }
        Ok(())
    }

    /// Asks again for those of these pairs that are awaited, since the other node may have lost the request.
    pub(super) fn ask_again(&self, batch: &mut Batch, mut pairs: Vec<Parties>) -> Result<()> {
        let Some(awaited) = self.messages.awaited()? else { return Ok(()) };
        pairs.retain(|parties| awaited.open.contains(parties));
        self.put_requests(batch, awaited.request, Cause::Repeated, pairs)
    }

    /// Takes a site's word that all was sent for these pairs. It speaks only for the sites of its own node.
    pub(super) fn take_done(&self, mut batch: Batch, sender: &SiteId, id: [u8; 16], pairs: Vec<Parties>) -> Result<()> {
        let Some(mut awaited) = self.messages.awaited()? else { return Ok(()) };
        let nodes = self.ledger.nodes_of(sender)?;
        let mut unanswered = Vec::new();
        for parties in pairs {
            // A request from before the latest restore may have overtaken the present one, and replaced it.
            if id == awaited.request && nodes.iter().any(|node| node.represents(&parties.1)) {
                awaited.answered.extend(awaited.open.take(&parties));
            } else {
                unanswered.push(parties);
            }
        }
        self.ask_again(&mut batch, unanswered)?;
        AWAITED_SITES.put(&self.store, &mut batch, &(), &awaited);
        self.messages.submit(batch).map(drop)
    }
}

impl Cause {
    fn pair_request(self, id: [u8; 16]) -> Body {
        match self {
            Self::Restored => Body::Request(id),
            Self::Repeated => Body::Repeated(id),
        }
    }
}
