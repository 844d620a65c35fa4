//! A core node's side of the blind index: it evaluates blinded identifiers for members, within their daily budgets, and
//! passes the founding's keys on to new core nodes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tessera_clinical::Day;
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{NodeId, kernel};
use tessera_federation::blind::{BlindError, Evaluated, Evaluator, KeyShare, OverBudget, OwnShare, SealingKey};
use tessera_federation::machine::index_keys;
use tessera_federation::wire::v1::{BlindAnswer, BlindRefusal, BlindRequest, BlindYear, HpkeSealed};
use tessera_storage::engine::{Batch, Ticket};

use super::{Allowances, KeyError, key_counts};
use crate::clock::{Clock, year_of};
use crate::ledger::Ledger;
use crate::ports::{Peers, Runtime};
use crate::store::{Store, tables};
use crate::{Result, SiteError, lock};

const OBTAIN_PAUSE: Duration = Duration::from_secs(2);

tables! {
    /// The blinding keys that another core node sealed to this one.
    RECEIVED_BLINDING_KEYS: Table<(), HpkeSealed> {
        number: Prefix::Voter, scope: Federation, key: Fixed(b"index key"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// Node: what this core node has evaluated for it today, by year.
    KEYS_EVALUATED: Table<NodeId, Evaluated> {
        number: Prefix::KeysEvaluated, scope: Federation, key: By(|it| it.hash().as_bytes().to_vec()), format: Frozen,
        indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each node"),
    }
    /// Node: what this core node has evaluated for it today with its shares of keys, by year.
    SHARES_EVALUATED: Table<NodeId, Evaluated> {
        number: Prefix::SharesEvaluated, scope: Federation, key: By(|it| it.hash().as_bytes().to_vec()), format: Frozen,
        indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each node"),
    }
    /// Node: its lookup budget as release 8905e2b counted it. Neither read nor written any more.
    BUDGETS: Table<NodeId, ()> {
        number: Prefix::Budgets, scope: Node, key: By(|it| it.hash().as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each node"),
    }
}

/// The date in the federation's time zone, which is a feature's setting.
type Today = Box<dyn Fn() -> Option<Day> + Send + Sync>;

pub struct KeyEvaluator {
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    clock: Arc<Clock>,
    peers: Arc<dyn Peers>,
    runtime: Arc<dyn Runtime>,
    sealing: Arc<SealingKey>,
    /// The founding's keys, on a node that is or was in the core.
    share: OnceLock<OwnShare>,
    /// This node's shares of protected years, as last decrypted from the ledger.
    opened: Mutex<BTreeMap<u16, KeyShare>>,
    allowances: Arc<Allowances>,
    /// Held while a node's count is read and written back.
    charging: Mutex<()>,
    refusals: AtomicU64,
    pub(crate) today: OnceLock<Today>,
}

/// What a request is evaluated with.
enum Keys<'a> {
    Whole(&'a OwnShare),
    Shares(Vec<(&'a BlindYear, KeyShare)>),
}

impl KeyEvaluator {
    pub(crate) fn open(
        store: Arc<Store>,
        ledger: Arc<Ledger>,
        clock: Arc<Clock>,
        peers: Arc<dyn Peers>,
        runtime: Arc<dyn Runtime>,
        sealing: Arc<SealingKey>,
        allowances: Arc<Allowances>,
    ) -> Result<Self> {
        let (domain, node) = (ledger.domain(), ledger.node());
        let received: Option<HpkeSealed> = RECEIVED_BLINDING_KEYS.get(&store, &())?;
        let received = received.and_then(|sealed| {
            // They date from an earlier membership of this hospital; the core will seal them again.
            let warn = |error: &BlindError| tracing::warn!(%error, "the stored blinding keys belong to another node");
            OwnShare::open(domain, &node, &sealing, sealed).inspect_err(warn).ok()
        });
        let share = received.or_else(|| OwnShare::of_founding(domain, &node, &sealing).ok());
        let (opened, charging, refusals, today) = Default::default();
        let share = share.map_or_else(OnceLock::new, OnceLock::from);
        Ok(Self { store, ledger, clock, peers, runtime, sealing, share, opened, allowances, charging, refusals, today })
    }

    /// The requests that this core node has refused as over their node's budget since the process started.
    pub fn refusals(&self) -> u64 {
        self.refusals.load(Ordering::Relaxed)
    }

    pub(crate) fn has_keys(&self) -> bool {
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

    /// `None` if this node has nothing to answer with. The founding's keys never serve a protected year.
    fn keys_for<'a>(&'a self, request: &'a BlindRequest) -> Result<Option<Keys<'a>>> {
        let protected_from = index_keys::protected_from(self.ledger.state())?;
        if protected_from.is_none_or(|first| request.years.iter().all(|asked| asked.year < first)) {
            return Ok(self.share.get().map(Keys::Whole));
        }
        let mut shares = Vec::new();
        for asked in &request.years {
            shares.extend(self.share_of(asked.year)?.map(|share| (asked, share)));
        }
        Ok((!shares.is_empty()).then_some(Keys::Shares(shares)))
    }

    fn share_of(&self, year: u16) -> Result<Option<KeyShare>> {
        let Some(sharing) = index_keys::sharing(self.ledger.state(), year)? else { return Ok(None) };
        let mut opened = lock(&self.opened);
        let current = opened.remove(&year).filter(|share| *share.commitment() == sharing.commitment);
        let share = current.or_else(|| sharing.open(&self.ledger.node(), &self.sealing));
        opened.extend(share.clone().map(|share| (year, share)));
        Ok(share)
    }

    /// Evaluates a request. The charge to the budget is durable before the answer, so a crash gives nothing back.
    pub async fn evaluate(&self, asking: NodeId, request: &BlindRequest) -> Result<BlindAnswer> {
        let Some(keys) = self.keys_for(request)? else { return Ok(BlindAnswer::Refused(BlindRefusal::NoShare)) };
        // Only a node that may write records may find out where a patient's records are.
        let may_ask = |node: kernel::NodeRecord| node.is_active() && node.role != Role::Observer;
        if !kernel::node(self.ledger.state(), &asking)?.is_some_and(may_ask) {
            return Ok(BlindAnswer::Refused(BlindRefusal::Observer));
        }
        let first = self.ledger.domain().founding_year;
        let years = first..=year_of(self.clock.now()).max(super::false_year(&self.ledger)?).max(first);
        // Before the charge, so that a node's count has no more entries than the federation has years.
        if let Some(asked) = request.years.iter().find(|asked| !years.contains(&asked.year)) {
            return Ok(BlindAnswer::Refused(BlindRefusal::NoSuchYear { year: asked.year }));
        }
        match self.charge(asking, request, &keys)? {
            Ok(None) => {}
            Ok(Some(ticket)) => self.store.durable(ticket).await?,
            Err(OverBudget { allowed, used, resets_at }) => {
                self.refusals.fetch_add(1, Ordering::Relaxed);
                return Ok(BlindAnswer::Refused(BlindRefusal::OverBudget { allowed, used, resets_at }));
            }
        }
        let mut rng = self.runtime.rng();
        let answer = match keys {
            Keys::Whole(share) => share.keys.evaluate(request, *years.end(), &mut rng).map(BlindAnswer::Evaluated),
            Keys::Shares(shares) => {
                let each = shares.iter().map(|(asked, share)| share.evaluate(asked, &mut rng));
                each.collect::<Result<Vec<_>, BlindError>>().map(BlindAnswer::Partial)
            }
        };
        Ok(match answer {
            Ok(answer) => answer,
            Err(BlindError::NoSuchYear(year)) => BlindAnswer::Refused(BlindRefusal::NoSuchYear { year }),
            Err(_) => BlindAnswer::Refused(BlindRefusal::Malformed),
        })
    }

    /// Starts every node's count anew, because a false day would not end.
    pub(crate) fn restart_day(&self) -> Result<()> {
        let (_charging, mut batch) = (lock(&self.charging), Batch::new());
        for node in kernel::nodes(self.ledger.state())? {
            KEYS_EVALUATED.delete(&self.store, &mut batch, &node.join.node_id());
            SHARES_EVALUATED.delete(&self.store, &mut batch, &node.join.node_id());
        }
        self.store.submit(batch).map(drop)
    }

    /// Returns the ticket of the charge, unless no budget applies.
    fn charge(
        &self,
        asking: NodeId,
        request: &BlindRequest,
        keys: &Keys<'_>,
    ) -> Result<Result<Option<Ticket>, OverBudget>> {
        let now = self.allowances.now();
        let Some(allowance) = self.allowances.of(&asking, now)? else {
            let _charging = lock(&self.charging);
            // Without a budget, a full disk stops no lookup.
            return match self.store.submit(self.count(&asking, request, keys)?) {
                Err(error) if !error.is_disk_full() => Err(error),
                _ => Ok(Ok(None)),
            };
        };
        // A shared key takes several answers, so each holder grants that many times as much, in a count of its own.
        let (table, answers) = match keys {
            Keys::Whole(_) => (&KEYS_EVALUATED, 1),
            Keys::Shares(shares) => {
                (&SHARES_EVALUATED, shares.iter().map(|(_, it)| it.commitment().threshold()).fold(1, usize::max))
            }
        };
        let seats = kernel::core(self.ledger.state())?.seats.len().max(answers);
        let share = allowance.share(seats).saturating_mul(answers as u64);
        let _charging = lock(&self.charging);
        let mut evaluated: Evaluated = table.get(&self.store, &asking)?.unwrap_or_default();
        if let Err(over) = evaluated.charge(now, request, share) {
            return Ok(Err(over));
        }
        let mut batch = self.count(&asking, request, keys)?;
        table.put(&self.store, &mut batch, &asking, &evaluated);
        Ok(Ok(Some(self.store.submit(batch)?)))
    }

    /// The write that adds a request to the month's count. Hold `charging`.
    fn count(&self, asking: &NodeId, request: &BlindRequest, keys: &Keys<'_>) -> Result<Batch> {
        let answered: Vec<_> = match keys {
            Keys::Whole(_) => request.years.iter().map(|asked| (asked, None)).collect(),
            Keys::Shares(shares) => {
                shares.iter().map(|(asked, it)| (*asked, Some(it.commitment().threshold()))).collect()
            }
        };
        let today = self.today.get().and_then(|today| today()).unwrap_or_else(|| Day::at(self.clock.now().0, 0));
        let (node, mut batch) = (kernel::node(self.ledger.state(), asking)?, Batch::new());
        if let Some(site) = node.and_then(|it| it.all_sites().next().cloned()) {
            key_counts::add(&self.store, &mut batch, (today.month(), site.id), &answered)?;
        }
        Ok(batch)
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
        while self.ledger.domain().has_keys() && !self.has_keys() {
            for node in self.other_key_holders()? {
                let Ok(Some(sealed)) = self.peers.blinding_keys(node).await else { continue };
                match OwnShare::open(self.ledger.domain(), &self.ledger.node(), &self.sealing, sealed) {
                    Ok(share) => {
                        let Ok(ticket) = RECEIVED_BLINDING_KEYS.write(&self.store, &(), &share.sealed) else { break };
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
