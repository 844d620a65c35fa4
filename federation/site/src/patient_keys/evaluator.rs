//! A core node's side of the blind index: it evaluates blinded identifiers for members, within their daily budgets, and
//! passes the blinding keys on to new core nodes.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tessera_consensus::wire::v1::Role;
use tessera_consensus::{NodeId, kernel};
use tessera_federation::blind::budget::OverBudget;
use tessera_federation::blind::{BlindError, Budget, BudgetUse, Evaluator, OwnShare, SealingKey};
use tessera_federation::machine;
use tessera_federation::wire::v1::{BlindAnswer, BlindRefusal, BlindRequest, HpkeSealed};
use tessera_storage::engine::Ticket;

use super::KeyError;
use crate::clock::{Clock, year_of};
use crate::ledger::Ledger;
use crate::ports::{Peers, Runtime};
use crate::store::{Prefix, Store};
use crate::{Result, SiteError, lock};

const RECEIVED_KEYS: &[u8] = b"index key";
const OBTAIN_PAUSE: Duration = Duration::from_secs(2);

pub struct KeyEvaluator {
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    clock: Arc<Clock>,
    peers: Arc<dyn Peers>,
    runtime: Arc<dyn Runtime>,
    sealing: Arc<SealingKey>,
    /// Set on a node that is or was in the core.
    share: OnceLock<OwnShare>,
    budgets: Mutex<Budget>,
}

impl KeyEvaluator {
    pub(crate) fn open(
        store: Arc<Store>,
        ledger: Arc<Ledger>,
        clock: Arc<Clock>,
        peers: Arc<dyn Peers>,
        runtime: Arc<dyn Runtime>,
        sealing: Arc<SealingKey>,
    ) -> Result<Self> {
        let (domain, node) = (ledger.domain(), ledger.node());
        let received: Option<HpkeSealed> = store.get(Prefix::Voter, RECEIVED_KEYS)?;
        let received = received.and_then(|sealed| {
            // They date from an earlier membership of this hospital; the core will seal them again.
            let warn = |error: &BlindError| tracing::warn!(%error, "the stored blinding keys belong to another node");
            OwnShare::open(domain, &node, &sealing, sealed).inspect_err(warn).ok()
        });
        let share = received.or_else(|| OwnShare::of_founding(domain, &node, &sealing).ok());
        let used: Vec<(NodeId, u64, u64)> = store.all(Prefix::Budgets, kernel::NODES_MAX)?;
        let used = used.into_iter().map(|(node, day, elements)| (node, BudgetUse { day, elements }));
        let budgets = Mutex::new(Budget::load(domain.oprf.budget, used));
        let share = share.map_or_else(OnceLock::new, OnceLock::from);
        Ok(Self { store, ledger, clock, peers, runtime, sealing, share, budgets })
    }

    pub(super) fn has_keys(&self) -> bool {
        self.share.get().is_some()
    }

    /// The other nodes with the blinding keys: the core, and active members that received them at the founding.
    pub(super) fn other_key_holders(&self) -> Result<Vec<NodeId>> {
        let mut holders = self.ledger.core_nodes()?;
        for share in &self.ledger.domain().oprf_shares {
            let is_new = share.node != self.ledger.node() && !holders.contains(&share.node);
            if is_new && kernel::node(self.ledger.state(), &share.node)?.is_some_and(|node| node.is_active()) {
                holders.push(share.node);
            }
        }
        Ok(holders)
    }

    /// Evaluates a request. The charge to the budget is durable before the answer, so a crash gives nothing back.
    pub async fn evaluate(&self, asking: NodeId, request: &BlindRequest) -> Result<BlindAnswer> {
        let Some(share) = self.share.get() else { return Ok(BlindAnswer::Refused(BlindRefusal::NoShare)) };
        // Only a node that may write records may find out where a patient's records are.
        let may_ask = |node: kernel::NodeRecord| node.is_active() && node.role != Role::Observer;
        if !kernel::node(self.ledger.state(), &asking)?.is_some_and(may_ask) {
            return Ok(BlindAnswer::Refused(BlindRefusal::Observer));
        }
        match self.charge(asking, request.elements() as u64)? {
            Ok(ticket) => self.store.durable(ticket).await?,
            Err(OverBudget { allowed, used, resets_at }) => {
                return Ok(BlindAnswer::Refused(BlindRefusal::OverBudget { allowed, used, resets_at }));
            }
        }
        let year = year_of(self.clock.now()).max(self.ledger.domain().founding_year);
        Ok(match share.keys.evaluate(request, year, &mut self.runtime.rng()) {
            Ok(reply) => BlindAnswer::Evaluated(reply),
            Err(BlindError::NoSuchYear(year)) => BlindAnswer::Refused(BlindRefusal::NoSuchYear { year }),
            Err(_) => BlindAnswer::Refused(BlindRefusal::Malformed),
        })
    }

    fn charge(&self, asking: NodeId, elements: u64) -> Result<Result<Ticket, OverBudget>> {
        // A jump of the wall clock must neither start a new day nor use one up. Before the first certificate it is the
        // day of the founding.
        let now = self.clock.lower_bound().max(self.ledger.replica().genesis().created);
        let registrations = machine::registrations_per_day(self.ledger.state(), &asking, now)?;
        let mut budgets = lock(&self.budgets);
        budgets.forget_before(now);
        match budgets.charge(now, asking, elements, registrations) {
            Ok(used) => {
                self.store.write(Prefix::Budgets, asking.hash().as_bytes(), &(asking, used.day, used.elements)).map(Ok)
            }
            Err(over) => Ok(Err(over)),
        }
    }

    /// Seals the blinding keys to a core node; `None` if `asking` is not in the core or this node has no keys.
    pub fn seal_keys_for(&self, asking: &NodeId) -> Result<Option<HpkeSealed>> {
        let (Some(share), Some(_)) = (self.share.get(), self.ledger.replica().core()?.member(asking)) else {
            return Ok(None);
        };
        let record = kernel::node(self.ledger.state(), asking)?;
        let recipient = record.ok_or_else(|| SiteError::inconsistent("a core node has no ledger record"))?.keys.sealing;
        tracing::info!(node = self.ledger.node_name(asking), "sending the blinding keys to a new core node");
        let sealed = share.pass_on((&self.ledger.node(), &self.sealing), (asking, &recipient), &mut self.runtime.rng());
        Ok(Some(sealed.map_err(KeyError::from)?))
    }

    /// Asks the other key holders for the blinding keys until this node has them.
    pub async fn obtain_keys(&self) -> Result<()> {
        while !self.has_keys() {
            for node in self.other_key_holders()? {
                let Ok(Some(sealed)) = self.peers.blinding_keys(node).await else { continue };
                match OwnShare::open(self.ledger.domain(), &self.ledger.node(), &self.sealing, sealed) {
                    Ok(share) => {
                        let Ok(ticket) = self.store.write(Prefix::Voter, RECEIVED_KEYS, &share.sealed) else { break };
                        self.store.durable(ticket).await?;
                        tracing::info!(from = self.ledger.node_name(&node), "received the blinding keys");
                        self.share.get_or_init(|| share);
                        return Ok(());
                    }
                    Err(error) => self.peers.report_fault(node, &format_args!("invalid blinding keys: {error}")),
                }
            }
            self.runtime.sleep(OBTAIN_PAUSE).await;
        }
        Ok(())
    }
}
