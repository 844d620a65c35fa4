//! This node's own count of its lookup budget, which keeps live work, backfill and the reserve apart.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use tessera_consensus::UnixMillis;
use tessera_federation::blind::{Allowance, Pool, Priority, Spent};

use super::need::Demand;
use super::{Allowances, KeyError, Need};
use crate::clock::year_of;
use crate::store::{Store, tables};
use crate::{Result, lock};

tables! {
    /// What this node has used of its lookup budget today.
    KEYS_SPENT: Table<(), Spent> {
        number: Prefix::KeysSpent, scope: Federation, key: Fixed(b"spent"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// Today's keys of one pool, under the yearly key that was used most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PoolUsage {
    pub used: u64,
    pub allowed: u64,
}

impl PoolUsage {
    pub const fn remaining(self) -> u64 {
        self.allowed.saturating_sub(self.used)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BudgetUsage {
    pub live: PoolUsage,
    pub backfill: PoolUsage,
    /// Urgent work may exceed it for as long as the core answers.
    pub reserve: PoolUsage,
    pub resets_at: UnixMillis,
}

pub struct LookupBudget {
    allowances: Arc<Allowances>,
    store: Arc<Store>,
    spent: Mutex<Spent>,
    /// Locked after `spent`.
    demand: Mutex<Demand>,
    refusals: AtomicU64,
}

impl LookupBudget {
    pub(crate) fn open(allowances: Arc<Allowances>, store: Arc<Store>) -> Result<Self> {
        let spent: Spent = KEYS_SPENT.get(&store, &())?.unwrap_or_default();
        let demand = Mutex::new(Demand::resumed(spent.resets_at(), spent.used(Pool::Backfill)));
        Ok(Self { allowances, store, spent: Mutex::new(spent), demand, refusals: AtomicU64::new(0) })
    }

    /// `None` if no budget applies: on a node on its own, and on a regulator's.
    pub fn usage(&self) -> Result<Option<BudgetUsage>> {
        let (now, ledger) = (self.allowances.now(), &self.allowances.ledger);
        let allowance = self.allowances.of(&ledger.node(), now)?.filter(|_| !ledger.is_observer());
        let mut spent = lock(&self.spent);
        spent.roll(now);
        let usage = |pool, allowed| PoolUsage { used: spent.used(pool), allowed };
        Ok(allowance.map(|allowance| BudgetUsage {
            live: usage(Pool::Live, allowance.live),
            backfill: usage(Pool::Backfill, allowance.backfill),
            reserve: usage(Pool::Reserve, allowance.reserve),
            resets_at: spent.resets_at(),
        }))
    }

    /// The live and urgent key requests that failed for lack of budget since the process started.
    pub fn refusals(&self) -> u64 {
        self.refusals.load(Ordering::Relaxed)
    }

    /// Charges one key of each year. Returns the pool that paid, if a budget applies.
    pub(crate) fn charge(&self, years: &[u16], need: impl Into<Need>) -> Result<Option<Pool>> {
        let need: Need = need.into();
        let now = self.allowances.now();
        let Some(allowance) = self.allowances.of(&self.allowances.ledger.node(), now)? else { return Ok(None) };
        let mut spent = lock(&self.spent);
        let mut demand = lock(&self.demand);
        spent.roll(now);
        demand.roll(spent.resets_at());
        let is_contested = years.contains(&year_of(now));
        let backfill = if is_contested { demand.limit(need, allowance.backfill) } else { allowance.backfill };
        let priority = need.priority();
        let pool = match spent.charge(years, priority, Allowance { backfill, ..allowance }) {
            Ok(pool) => pool,
            Err(over) if priority == Priority::Backfill => {
                return Err(KeyError::BackfillPaused { allowed: allowance.backfill, resets_at: over.resets_at }.into());
            }
            Err(over) => {
                let error =
                    KeyError::BudgetExhausted { allowed: over.allowed, resets_at: over.resets_at, retry_in_ms: None };
                return Err(self.refused(priority, error).into());
            }
        };
        if is_contested {
            demand.charge(need);
        }
        self.save(&spent);
        Ok(Some(pool))
    }

    /// Sets whether follow-ups wait for keys, which then go before other background work.
    pub(crate) fn set_follow_ups_waiting(&self, is_any_waiting: bool) {
        let now = self.allowances.now();
        lock(&self.demand).set_waiting(is_any_waiting, now);
    }

    /// Whether follow-ups are renewing their keys today, which leaves other background work fewer than usual.
    pub(crate) fn is_renewing(&self) -> Result<bool> {
        let Some(usage) = self.usage()? else { return Ok(false) };
        let now = self.allowances.now();
        let mut demand = lock(&self.demand);
        demand.roll(usage.resets_at);
        Ok(demand.is_renewing(usage.backfill, now))
    }

    /// Restarts the count, because a false day would not end.
    pub(crate) fn restart_day(&self) {
        let mut spent = lock(&self.spent);
        *spent = Spent::default();
        self.save(&spent);
    }

    pub(super) fn refund(&self, years: &[u16], pool: Pool, need: Need) {
        let this_year = year_of(self.allowances.now());
        let this_years_keys = years.iter().filter(|year| **year == this_year).count();
        let mut spent = lock(&self.spent);
        spent.refund(years, pool);
        lock(&self.demand).refund(need, this_years_keys as u64);
        self.save(&spent);
    }

    pub(super) fn refused(&self, priority: Priority, error: KeyError) -> KeyError {
        self.refusals.fetch_add(u64::from(priority != Priority::Backfill), Ordering::Relaxed);
        error
    }

    /// Neither durable nor required: the core's count is the one that binds, and a full disk must not stop an emergency.
    fn save(&self, spent: &Spent) {
        drop(KEYS_SPENT.write(&self.store, &(), spent));
    }
}
