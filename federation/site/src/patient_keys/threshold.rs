//! Obtains the keys of protected years, which takes the answers of several holders.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use rand::seq::SliceRandom;
use tessera_consensus::NodeId;
use tessera_federation::blind::{Combiner, IdentifierKey, KeyAsk, blind};
use tessera_federation::machine::index_keys::{self, Sharing};
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest};

use super::{Failures, KeyError, NoKeys, PatientKeys, Priority};
use crate::Result;

/// After this long without an answer one more holder is asked, so that a silent one does not cost a timeout.
const HEDGE_DELAY: Duration = Duration::from_millis(750);

pub(super) type Sharings = BTreeMap<u16, Sharing>;

impl PatientKeys {
    /// The sharings of the protected years in `wanted`. Drops the years that have no key yet, and so no records.
    pub(super) fn sharings_for(&self, wanted: &mut Vec<KeyAsk>) -> Result<Sharings> {
        let (state, mut sharings) = (self.ledger.state(), Sharings::new());
        let Some(first) = index_keys::protected_from(state)? else { return Ok(sharings) };
        for year in wanted.iter().map(|ask| ask.year).filter(|year| *year >= first) {
            match index_keys::sharing(state, year)? {
                Some(sharing) if self.ledger.is_certified(sharing.created) => {
                    sharings.insert(year, sharing);
                }
                None if year > first => {}
                _ => return Err(KeyError::not_generated().into()),
            }
        }
        wanted.retain(|ask| ask.year < first || sharings.contains_key(&ask.year));
        Ok(sharings)
    }

    /// This node first, then the connected ones. Otherwise the order is random, so that their budgets drain evenly.
    fn holders_in_order(&self, sharings: &Sharings) -> Result<Vec<NodeId>> {
        let known: BTreeSet<NodeId> = sharings.values().flat_map(|it| it.round.holders()).map(|it| it.0).collect();
        // A new core may already hold the keys, although this replica does not show it yet.
        let mut holders: Vec<NodeId> = self.ledger.core_nodes()?.into_iter().filter(|it| !known.contains(it)).collect();
        holders.extend(&known);
        holders.shuffle(&mut self.runtime.rng());
        let connected = self.peers.connected();
        holders.sort_by_key(|node| (!known.contains(node), *node != self.ledger.node(), !connected.contains(node)));
        Ok(holders)
    }

    /// Asks as many holders at once as the keys need, and replaces each that fails or lies.
    pub(super) async fn ask_holders(
        &self,
        wanted: Vec<KeyAsk>,
        sharings: &Sharings,
        priority: Priority,
    ) -> Result<Vec<IdentifierKey>> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let (request, blinding) = blind(wanted, &mut self.runtime.rng()).map_err(KeyError::from)?;
        let mut combiner = Combiner::new(&blinding, |year| sharings.get(&year).map(|it| it.commitment.clone()))
            .map_err(KeyError::from)?;
        let (mut holders, mut asking) = (self.holders_in_order(sharings)?.into_iter(), FuturesUnordered::new());
        let (mut failures, mut slow) = (Failures::default(), 0);
        while combiner.missing() > 0 {
            for node in holders.by_ref().take((combiner.missing() + slow).saturating_sub(asking.len())) {
                asking.push(self.ask_holder(node, &request, priority));
            }
            match self.runtime.timeout(HEDGE_DELAY, asking.next()).await {
                None => slow += 1,
                Some(None) => break,
                Some(Some((node, answer))) => {
                    if let Err(why) = answer.and_then(|answer| self.combine(&mut combiner, node, &answer)) {
                        failures.add(&self.ledger, &node, why);
                    }
                }
            }
        }
        combiner.keys().ok_or_else(|| self.error_of(failures, priority))
    }

    async fn ask_holder(
        &self,
        node: NodeId,
        request: &BlindRequest,
        priority: Priority,
    ) -> (NodeId, Result<BlindAnswer, NoKeys>) {
        (node, self.request_from(node, request, priority, &self.share_cooldowns).await)
    }

    fn combine(&self, combiner: &mut Combiner, node: NodeId, answer: &BlindAnswer) -> Result<(), NoKeys> {
        let (BlindAnswer::Partial(years), before) = (answer, combiner.missing()) else {
            return Err(NoKeys::out_of_step());
        };
        combiner.add(years).map_err(|error| self.accuse(node, &error))?;
        if combiner.missing() < before { Ok(()) } else { Err(NoKeys::out_of_step()) }
    }
}
