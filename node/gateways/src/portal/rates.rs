//! Rate limits by key (the generic cell rate algorithm), and the client address that they apply to.

use std::hash::{Hash, RandomState};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use hashlink::LruCache;
use tessera_base::locked;

use super::{PortalError, Result};

/// Keys that are remembered. A flood of new ones must not lock everybody out, so the one seen longest ago is evicted.
const KEYS_MAX: usize = 20_000;

/// Admits a burst of requests for each key, and then one in each interval.
pub struct Rate<K> {
    interval: Duration,
    burst: u32,
    /// When each key has its whole burst again.
    restored: Mutex<LruCache<K, Instant, RandomState>>,
}

impl<K: Eq + Hash> Rate<K> {
    pub fn new(interval: Duration, burst: u32) -> Self {
        Self { interval, burst, restored: Mutex::new(LruCache::with_hasher(KEYS_MAX, RandomState::new())) }
    }

    pub fn admit(&self, key: K, now: Instant) -> Result<()> {
        let mut all = locked(&self.restored);
        let next = all.get(&key).map_or(now, |restored| now.max(*restored)) + self.interval;
        if next > now + self.interval * self.burst {
            return Err(PortalError::Busy);
        }
        all.insert(key, next);
        Ok(())
    }
}

/// An IPv6 subscriber has a whole /64.
pub fn subscriber(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderMap;

    use super::*;
    use crate::http::proxy::client_address;

    #[test]
    fn a_burst_is_admitted_and_then_one_request_in_each_interval() {
        let (rate, start) = (Rate::new(Duration::from_secs(10), 2), Instant::now());
        let table =
            [('a', 0, true), ('a', 0, true), ('a', 9, false), ('b', 9, true), ('a', 10, true), ('a', 11, false)];
        for (key, seconds, expected) in table {
            assert_eq!(rate.admit(key, start + Duration::from_secs(seconds)).is_ok(), expected, "{key} {seconds}");
        }
    }

    #[test]
    fn a_flood_of_new_keys_evicts_only_idle_ones() {
        let (rate, now) = (Rate::new(Duration::from_secs(10), 1), Instant::now());
        for key in 0..=KEYS_MAX {
            assert!(rate.admit(key, now).is_ok() && rate.admit(0, now).is_err(), "{key}");
        }
        assert_eq!([2, 1].map(|key| rate.admit(key, now).is_ok()), [false, true]);
    }

    #[test]
    fn only_trusted_proxies_name_the_client() {
        let address = |text: &str| text.parse::<IpAddr>().expect("an address");
        for (peer, forwarded, expected) in [
            ("192.0.2.9", "192.0.2.1", "192.0.2.9"),
            ("10.0.0.1", "192.0.2.7, 192.0.2.1", "192.0.2.1"),
            ("::ffff:10.0.0.1", "192.0.2.1, 10.0.0.2", "192.0.2.1"),
            ("10.0.0.1", "192.0.2.7, unknown", "10.0.0.1"),
            ("10.0.0.1", "2001:db8:1:2:3::4", "2001:db8:1:2::"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", forwarded.parse().expect("a value"));
            let found = client_address(address(peer), &headers, &["10.0.0.1", "10.0.0.2"].map(address));
            assert_eq!(subscriber(found), address(expected), "{peer} {forwarded}");
        }
    }
}
