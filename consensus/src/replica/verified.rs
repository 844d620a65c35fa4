//! The signatures that a replica found good of late: a command is judged when it comes and again when it is applied.
//!
//! A fingerprint has its place by its own first bytes, and pushes the oldest one there out. What is forgotten too soon is verified
//! again, which costs time and changes no answer; nothing is taken for verified but the very fingerprint.

use std::sync::Mutex;

use super::lock;
use crate::ids::Hash;
use crate::kernel::Verified;

/// With [`IN_A_PLACE`] some 500 kB. Of two full batches one signature in ten thousand is forgotten too soon, or fewer.
const PLACES: usize = 2048;
const IN_A_PLACE: usize = 8;

/// The newest of each place first. Empty until one is verified: a program may have many replicas that never do.
#[derive(Default)]
pub(super) struct VerifiedSignatures(Mutex<Vec<[Option<Hash>; IN_A_PLACE]>>);

fn place(fingerprint: &Hash) -> usize {
    let [one, other, ..] = *fingerprint.as_bytes();
    usize::from(u16::from_le_bytes([one, other])) % PLACES
}

impl Verified for VerifiedSignatures {
    fn contains(&self, fingerprint: &Hash) -> bool {
        lock(&self.0).get(place(fingerprint)).is_some_and(|place| place.contains(&Some(*fingerprint)))
    }

    fn insert(&self, fingerprint: Hash) {
        let mut places = lock(&self.0);
        places.resize(PLACES, [None; IN_A_PLACE]);
        let place = &mut places[place(&fingerprint)];
        place.copy_within(..IN_A_PLACE - 1, 1);
        place[0] = Some(fingerprint);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_are_known_and_never_one_that_was_not_verified() {
        let (verified, of) = (VerifiedSignatures::default(), |number: u32| Hash::blake3(&[&number.to_be_bytes()]));
        let known = |numbers: std::ops::Range<u32>| numbers.filter(|number| verified.contains(&of(*number))).count();
        assert_eq!(known(0..100), 0);
        (0..100_000).for_each(|number| verified.insert(of(number)));
        assert_eq!([known(0..2_000), known(98_000..100_000), known(100_000..200_000)], [0, 2_000, 0]);
    }
}
