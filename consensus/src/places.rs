//! Places for what others open or ask: bounded in all and for each of them, so that no single one holds those of the others.
//!
//! Strangers count by their address, of IPv6 by its /64, which one machine may have for itself; who has proved a key, by that.
//! Not for who may come in at all: that is negotiated.

use core::net::{IpAddr, Ipv6Addr};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The prefix of an IPv6 address that one machine may have for itself.
const NETWORK_MASK: u128 = !(u64::MAX as u128);

#[derive(Debug)]
pub struct Places<K: Ord + Copy = IpAddr> {
    in_all_max: usize,
    of_one_max: usize,
    taken: Mutex<BTreeMap<K, usize>>,
}

/// Why there is no place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Full {
    #[error("all {0} slots are in use")]
    InAll(usize),
    #[error("the client already uses {0} slots")]
    OfOne(usize),
}

/// One place, given back when dropped.
#[derive(Debug)]
pub struct Place<K: Ord + Copy = IpAddr> {
    places: Arc<Places<K>>,
    holder: K,
}

impl Places {
    /// For a stranger at this address.
    pub fn take(self: &Arc<Self>, peer: IpAddr) -> Result<Place, Full> {
        self.take_for(holder(peer))
    }
}

impl<K: Ord + Copy> Places<K> {
    pub fn new(in_all_max: usize, of_one_max: usize) -> Arc<Self> {
        Arc::new(Self { in_all_max, of_one_max, taken: Mutex::default() })
    }

    pub fn take_for(self: &Arc<Self>, holder: K) -> Result<Place<K>, Full> {
        let mut taken = self.taken();
        if taken.get(&holder).is_some_and(|count| *count >= self.of_one_max) {
            return Err(Full::OfOne(self.of_one_max));
        }
        // As many holders at most as there are places.
        if taken.values().sum::<usize>() >= self.in_all_max {
            return Err(Full::InAll(self.in_all_max));
        }
        *taken.entry(holder).or_default() += 1;
        Ok(Place { places: self.clone(), holder })
    }

    fn taken(&self) -> MutexGuard<'_, BTreeMap<K, usize>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord + Copy> Drop for Place<K> {
    fn drop(&mut self) {
        let mut taken = self.places.taken();
        if let Some(count) = taken.get_mut(&self.holder) {
            *count -= 1;
            if *count == 0 {
                taken.remove(&self.holder);
            }
        }
    }
}

fn holder(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from(u128::from(address) & NETWORK_MASK)),
        v4 => v4,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_bounded_in_all_and_for_each_address() {
        let places = Places::new(4, 2);
        let take = |peer: &str| places.take(peer.parse().expect("an address"));
        let first = take("10.0.0.1").expect("free");
        let _mapped = take("::ffff:10.0.0.1").expect("the second of the same address");
        assert_eq!(take("10.0.0.1").err(), Some(Full::OfOne(2)));
        let _others = [take("2001:db8::1").expect("free"), take("2001:db8::2").expect("free")];
        assert_eq!(take("2001:db8::3").err(), Some(Full::OfOne(2)), "one machine has a whole /64");
        assert_eq!(take("2001:db8:0:1::1").err(), Some(Full::InAll(4)));
        drop(first);
        let again = take("2001:db8:0:1::1").expect("one was given back");
        drop(again);
        assert_eq!(places.taken().len(), 2, "addresses without places are forgotten");
    }
}
