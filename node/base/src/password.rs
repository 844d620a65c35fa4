//! Generated passwords.

use rand::seq::IndexedRandom;

/// 80 bits, in characters that are not mistaken for each other.
pub fn random_password() -> String {
    const ALPHABET: &[u8] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let group = || (0..4).filter_map(|_| ALPHABET.choose(&mut rand::rng())).map(|byte| char::from(*byte)).collect();
    std::array::from_fn::<String, 4, _>(|_| group()).join("-")
}
