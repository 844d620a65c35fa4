//! Admits the connections of an HTTP listener: to the general pool, or else to the reserve for alarms.
//!
//! Together they take at most half of the open file limit, so that the databases can always open a file.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustix::process::{Resource, getrlimit};
use tessera_site::message;
use tessera_site::text::Message;

use crate::config::ConnectionsConfig;
use crate::connections::Full;
use crate::exposition::Exposition;
use crate::locked;

const POOLS: [&str; 2] = ["general", "alarm"];
const NEAR_PERCENT: usize = 80;
const REFUSAL_SHOWN: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Limit {
    total: usize,
    per_address: usize,
}

#[derive(Default)]
struct Pool {
    total: usize,
    by_address: BTreeMap<IpAddr, usize>,
    refusals: u64,
    refused_at: Option<Instant>,
}

impl Pool {
    fn take(&mut self, address: IpAddr, limit: Limit) -> Result<(), Full> {
        let full = if self.total >= limit.total {
            Full::InAll(limit.total)
        } else if self.by_address.get(&address).is_some_and(|held| *held >= limit.per_address) {
            Full::OfOne(limit.per_address)
        } else {
            self.total += 1;
            *self.by_address.entry(address).or_default() += 1;
            return Ok(());
        };
        (self.refusals, self.refused_at) = (self.refusals + 1, Some(Instant::now()));
        Err(full)
    }

    fn busiest(&self) -> usize {
        self.by_address.values().copied().max().unwrap_or(0)
    }

    fn has_refused(&self) -> bool {
        self.refused_at.is_some_and(|at| at.elapsed() < REFUSAL_SHOWN)
    }
}

pub struct Capacity {
    config: ConnectionsConfig,
    pools: Mutex<[Pool; 2]>,
}

/// One connection's slot, which is freed when this is dropped.
pub struct Slot {
    capacity: Arc<Capacity>,
    address: IpAddr,
    is_reserved: bool,
}

impl Slot {
    pub const fn is_reserved(&self) -> bool {
        self.is_reserved
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let pool = &mut locked(&self.capacity.pools)[usize::from(self.is_reserved)];
        pool.total -= 1;
        if let Some(held) = pool.by_address.remove(&self.address).filter(|held| *held > 1) {
            pool.by_address.insert(self.address, held - 1);
        }
    }
}

/// It can be changed while the node runs.
fn open_files_max() -> usize {
    getrlimit(Resource::Nofile).current.and_then(|it| it.try_into().ok()).unwrap_or(usize::MAX)
}

impl Capacity {
    pub fn new(config: ConnectionsConfig) -> Arc<Self> {
        Arc::new(Self { config, pools: Mutex::default() })
    }

    /// One address may hold half.
    pub fn without_reserve(http_max: usize) -> Arc<Self> {
        Self::new(ConnectionsConfig { http_max, http_per_address_max: http_max.div_ceil(2), alarm_reserve: 0 })
    }

    const fn files_needed(&self) -> usize {
        self.config.http_max.saturating_add(self.config.alarm_reserve).saturating_mul(2)
    }

    /// With too few files, all limits shrink in proportion.
    fn limits(&self, files: usize) -> [Limit; 2] {
        let ConnectionsConfig { http_max, http_per_address_max, alarm_reserve } = self.config;
        let share = |of: usize, part: usize, whole: usize| {
            if part < whole { of.saturating_mul(part).div_ceil(whole) } else { of }
        };
        let totals = [http_max, alarm_reserve].map(|it| share(it, files, self.files_needed()));
        totals.map(|total| Limit { total, per_address: share(total, http_per_address_max, http_max) })
    }

    pub fn admit(self: &Arc<Self>, peer: IpAddr) -> Result<Slot, Full> {
        // One machine may have a whole /64.
        let address = match peer.to_canonical() {
            IpAddr::V6(it) => IpAddr::V6(Ipv6Addr::from(u128::from(it) & !u128::from(u64::MAX))),
            v4 => v4,
        };
        let ([general, reserve], mut pools) = (self.limits(open_files_max()), locked(&self.pools));
        let taken = pools[0].take(address, general);
        taken.or_else(|full| pools[1].take(address, reserve).or(Err(full)))?;
        Ok(Slot { capacity: self.clone(), address, is_reserved: taken.is_err() })
    }

    pub fn warnings(&self) -> Vec<Message> {
        let (files, needed, mut all) = (open_files_max(), self.files_needed(), Vec::new());
        let [Limit { total, per_address }, _] = self.limits(files);
        let [general, reserve] = &*locked(&self.pools);
        let (open, busiest) = (general.total, general.busiest());
        if open * 100 >= total * NEAR_PERCENT || busiest * 100 >= per_address * NEAR_PERCENT {
            all.push(message!(
                "{open} of {total} HTTP connections are in use, and one address has {busiest} of its {per_address}: \
                 raise the limits in [connections]"
            ));
        }
        if general.has_refused() {
            all.push(message!("the HTTP connection limit was reached recently: raise the limits in [connections]"));
        }
        if reserve.has_refused() {
            all.push(message!("the connections reserved for alarms ran out too, so alarms may have been delayed"));
        }
        if !all.is_empty() && files < needed {
            all.push(message!("the open file limit of {files} lowers the connection limits: raise it to {needed}"));
        }
        all
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let (limits, pools) = (self.limits(open_files_max()), locked(&self.pools));
        let pools = pools.each_ref();
        for (name, help, values) in [
            ("http_connections", "Open HTTP connections.", pools.map(|it| it.total)),
            ("http_connections_max", "Limit on HTTP connections.", limits.map(|it| it.total)),
            ("http_address_connections", "Connections of the busiest address.", pools.map(Pool::busiest)),
            ("http_address_connections_max", "Limit for one address.", limits.map(|it| it.per_address)),
        ] {
            out.by("pool", name, help, POOLS.into_iter().zip(values));
        }
        let refusals = POOLS.into_iter().zip(pools.map(|it| it.refusals));
        out.by("pool", "http_connection_refusals_total", "Connections that found the pool full.", refusals);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_leave_half_of_the_open_files() {
        let capacity = Capacity::new(ConnectionsConfig::default());
        for (files, expected) in [(65_536, [(10_000, 8_000), (2_500, 2_000)]), (1_000, [(400, 320), (100, 80)])] {
            assert_eq!(capacity.limits(files).map(|it| (it.total, it.per_address)), expected);
        }
    }

    #[test]
    fn one_address_is_warned_about_and_cannot_take_a_whole_pool() {
        let capacity = Capacity::new(ConnectionsConfig { http_max: 10, http_per_address_max: 5, alarm_reserve: 2 });
        let (proxy, mut held) = (IpAddr::from([10, 0, 0, 1]), Vec::new());
        for expected in [(false, 0), (false, 0), (false, 0), (false, 1), (false, 1), (true, 2)] {
            let slot = capacity.admit(proxy).expect("a slot");
            assert_eq!((slot.is_reserved(), capacity.warnings().len()), expected);
            held.push(slot);
        }
        assert_eq!((capacity.admit(proxy).err(), capacity.warnings().len()), (Some(Full::OfOne(5)), 3));
        assert!(capacity.admit([10, 0, 0, 2].into()).is_ok_and(|it| !it.is_reserved()));
        held.clear();
        assert!(locked(&capacity.pools).iter().all(|it| it.total == 0 && it.by_address.is_empty()));
    }
}
