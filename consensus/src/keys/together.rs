//! Many signatures verified at once, which takes half the time that each alone takes, and less where one key made many.
//!
//! The equation is ZIP 215's for batches, `[8](Σ z·R + Σ z·k·A − (Σ z·S)·B) = 0`, with a factor z of 128 bits for each
//! signature; the arithmetic is curve25519-dalek's. It is written out here because a federation has few keys, which sign again
//! and again: libraries find each key's point anew for each batch, a sixth of the work.
//!
//! Not here: which one is bad. Whoever needs to know verifies each ([`PublicKey::verify`], by a library), and gets the same answer.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use curve25519_dalek::constants::{ED25519_BASEPOINT_POINT, EIGHT_TORSION};
use curve25519_dalek::edwards::CompressedEdwardsY;
use curve25519_dalek::traits::VartimeMultiscalarMul;
use curve25519_dalek::{EdwardsPoint, Scalar};
use sha2::{Digest, Sha512};

use super::remembered::{self, Fingerprint};
use super::{Context, KeyAlgorithm, PublicKey, Signature};

/// Keys whose points a thread keeps, 200 bytes each. When there are more, all go.
const POINTS_MAX: usize = 2048;

/// What a key is said to have signed: hashed, so that a large message is not kept for it.
#[derive(Clone, Debug)]
pub struct Signed {
    /// `None` where it can't be good.
    terms: Option<Terms>,
    fingerprint: Fingerprint,
}

/// A, R, S and k of RFC 8032, 5.1.7.
#[derive(Clone, Debug)]
struct Terms {
    key: [u8; 32],
    nonce: CompressedEdwardsY,
    sum: Scalar,
    challenge: Scalar,
}

impl Signed {
    pub fn new(key: &PublicKey, context: &Context, message: &[u8], signature: &Signature) -> Self {
        let bytes = context.prefix(message);
        Self { terms: Terms::of(key, &bytes, signature), fingerprint: remembered::fingerprint(key, &bytes, signature) }
    }
}

impl Terms {
    fn of(key: &PublicKey, bytes: &[u8], signature: &Signature) -> Option<Self> {
        if [key.algorithm, signature.algorithm] != [KeyAlgorithm::Ed25519; 2] || is_weak(&key.bytes) {
            return None;
        }
        let nonce = CompressedEdwardsY(*signature.bytes.first_chunk()?);
        let sum = Option::from(Scalar::from_canonical_bytes(*signature.bytes.last_chunk()?))?;
        let hashed = Sha512::new().chain_update(nonce.0).chain_update(key.bytes).chain_update(bytes).finalize();
        Some(Self { key: key.bytes, nonce, sum, challenge: Scalar::from_bytes_mod_order_wide(&hashed.into()) })
    }
}

/// Whether every one of these signatures is good.
pub fn all_good(signed: &[Signed]) -> bool {
    let unknown: Vec<&Signed> = signed.iter().filter(|signed| !remembered::is_known(&signed.fingerprint)).collect();
    let is_good = unknown.is_empty() || added_up(&unknown).is_some_and(|rest| rest.is_small_order());
    if is_good {
        unknown.iter().for_each(|signed| remembered::keep(signed.fingerprint));
    }
    is_good
}

/// What stands in the equation's brackets; `None` where something is not a point or a scalar.
fn added_up(signed: &[&Signed]) -> Option<EdwardsPoint> {
    let (mut of_base, mut of_keys) = (Scalar::ZERO, BTreeMap::<&[u8; 32], Scalar>::new());
    let mut products = Vec::with_capacity(2 * signed.len() + 1);
    for (one, factor) in signed.iter().zip(factors(signed)) {
        let Terms { key, nonce, sum, challenge } = one.terms.as_ref()?;
        products.push((factor, nonce.decompress()?));
        *of_keys.entry(key).or_default() += factor * challenge;
        of_base -= factor * sum;
    }
    for (key, factor) in of_keys {
        products.push((factor, point_of(key)?));
    }
    products.push((of_base, ED25519_BASEPOINT_POINT));
    let (scalars, points) = (products.iter().map(|(scalar, _)| scalar), products.iter().map(|(_, point)| point));
    Some(EdwardsPoint::vartime_multiscalar_mul(scalars, points))
}

/// The factors by which the signatures are added up. They follow from all of them, so nobody can choose signatures that cancel each
/// other out but by trying, some 2^128 times, and no source of randomness is needed.
fn factors(signed: &[&Signed]) -> impl Iterator<Item = Scalar> {
    let mut all = blake3::Hasher::new();
    for one in signed {
        all.update(&one.fingerprint);
    }
    let mut stream = all.finalize_xof();
    std::iter::repeat_with(move || {
        let mut bytes = [0; 16];
        stream.fill(&mut bytes);
        Scalar::from(u128::from_le_bytes(bytes))
    })
}

fn point_of(key: &[u8; 32]) -> Option<EdwardsPoint> {
    thread_local! {
        static POINTS: RefCell<BTreeMap<[u8; 32], Option<EdwardsPoint>>> = const { RefCell::new(BTreeMap::new()) };
    }
    POINTS.with_borrow_mut(|points| {
        if points.len() > POINTS_MAX {
            points.clear();
        }
        *points.entry(*key).or_insert_with(|| CompressedEdwardsY(*key).decompress())
    })
}

/// Whether a key is a point of small order, under which anybody can sign anything, or written as no key is (RFC 8032, 5.1.3).
pub(super) fn is_weak(key: &[u8; 32]) -> bool {
    static WEAK: LazyLock<[[u8; 32]; 8]> = LazyLock::new(|| EIGHT_TORSION.map(|point| point.compress().to_bytes()));
    let is_beyond_the_field = key[31] & 0x7f == 0x7f && key[1..31].iter().all(|byte| *byte == 0xff) && key[0] >= 0xed;
    is_beyond_the_field || WEAK.iter().any(|weak| weak[..31] == key[..31] && (weak[31] ^ key[31]) & 0x7f == 0)
}

#[cfg(test)]
mod tests {
    use super::super::SigningKey;
    use super::*;

    const CONTEXT: Context = Context::Join;

    /// A signature in all its parts, to be spoilt.
    #[derive(Clone, Copy)]
    struct Made {
        key: PublicKey,
        message: [u8; 4],
        signature: Signature,
    }

    impl Made {
        fn by(seed: u8, message: [u8; 4]) -> Self {
            let key = SigningKey::from_seed([seed; 32]);
            Self { key: key.public(), message, signature: key.sign(&CONTEXT, &message) }
        }

        fn is_good_alone(&self) -> bool {
            self.key.verify(&CONTEXT, &self.message, &self.signature).is_ok()
        }

        /// With another S.
        fn with_sum(mut self, change: impl FnOnce(Scalar) -> Scalar) -> Self {
            let sum = Scalar::from_bytes_mod_order(self.signature.bytes[32..].try_into().unwrap());
            self.signature.bytes[32..].copy_from_slice(&change(sum).to_bytes());
            self
        }
    }

    fn are_good(all: &[Made]) -> bool {
        let signed = |made: &Made| Signed::new(&made.key, &CONTEXT, &made.message, &made.signature);
        all_good(&all.iter().map(signed).collect::<Vec<_>>())
    }

    #[test]
    fn one_bad_signature_among_many_spoils_them_all() {
        let all: Vec<Made> = (0..40).map(|number| Made::by(number % 7, [number; 4])).collect();
        assert!(are_good(&all) && are_good(&all[..1]) && are_good(&[]));
        for place in [0, 17, 39] {
            let spoilt = |spoil: &dyn Fn(&mut Made)| {
                let mut all = all.clone();
                spoil(&mut all[place]);
                assert!(!all[place].is_good_alone());
                are_good(&all)
            };
            assert!(!spoilt(&|made| made.message[0] ^= 1), "other bytes at {place}");
            assert!(!spoilt(&|made| made.key = all[(place + 1) % 40].key), "another key at {place}");
            assert!(!spoilt(&|made| made.signature.algorithm = KeyAlgorithm::X25519), "another algorithm at {place}");
        }
    }

    /// Half of these keys and nonces are no points at all.
    #[test]
    fn every_bit_of_a_key_and_of_a_signature_counts() {
        let honest = Made::by(1, [1; 4]);
        assert!(are_good(&[honest, honest]));
        for bit in 0..96 * 8 {
            let mut spoilt = honest;
            *spoilt.key.bytes.iter_mut().chain(&mut spoilt.signature.bytes).nth(bit / 8).unwrap() ^= 1 << (bit % 8);
            assert!(!spoilt.is_good_alone() && !are_good(&[honest, spoilt]), "bit {bit}");
        }
    }

    #[test]
    fn a_key_with_a_part_of_small_order_gets_the_same_answer_together_and_alone() {
        let (honest, secret, once) = (Made::by(1, [1; 4]), Scalar::from(77_u8), Scalar::from(99_u8));
        for torsion in EIGHT_TORSION {
            let (mut mixed, nonce) = (honest, EdwardsPoint::mul_base(&once).compress().0);
            mixed.key.bytes = (EdwardsPoint::mul_base(&secret) + torsion).compress().0;
            mixed.signature.bytes[..32].copy_from_slice(&nonce);
            let terms = Terms::of(&mixed.key, &CONTEXT.prefix(&mixed.message), &mixed.signature).unwrap();
            let mixed = mixed.with_sum(|_| once + terms.challenge * secret);
            assert!(mixed.is_good_alone() && are_good(&[honest, mixed]) && are_good(&[mixed, mixed]));
        }
    }

    #[test]
    fn errors_do_not_cancel_each_other_out() {
        let (one, other) = (Made::by(1, [1; 4]), Made::by(1, [2; 4]));
        let cancelling = [one.with_sum(|sum| sum + Scalar::ONE), other.with_sum(|sum| sum - Scalar::ONE)];
        assert!(are_good(&[one, other]) && !are_good(&cancelling));
    }

    #[test]
    fn a_sum_is_written_in_one_way_only() {
        let honest = Made::by(1, [1; 4]);
        let order = (Scalar::ZERO - Scalar::ONE).to_bytes();
        let (mut again, mut carry) = (honest, 1_u16);
        for (byte, more) in again.signature.bytes[32..].iter_mut().zip(order) {
            carry += u16::from(*byte) + u16::from(more);
            *byte = carry as u8;
            carry >>= 8;
        }
        assert!(again.signature != honest.signature && carry == 0);
        assert!(!again.is_good_alone() && !are_good(&[honest, again]), "S beyond the order");
    }

    /// Where a signature holds but for a point of small order libraries disagree, and so would nodes that verify in groups of
    /// other sizes.
    #[test]
    fn together_and_alone_the_answer_is_the_same_at_the_edges() {
        let honest = Made::by(1, [1; 4]);
        for torsion in EIGHT_TORSION {
            // Only who has the secret key can make it: R is of small order, and S what is left without it.
            let (nonce, secret) = (torsion.compress().to_bytes(), Sha512::digest([1; 32]));
            let mut clamped = <[u8; 32]>::try_from(&secret[..32]).unwrap();
            (clamped[0], clamped[31]) = (clamped[0] & 248, clamped[31] & 127 | 64);
            let hashed = Sha512::new().chain_update(nonce).chain_update(honest.key.bytes);
            let challenge = hashed.chain_update(CONTEXT.prefix(&honest.message)).finalize();
            let challenge = Scalar::from_bytes_mod_order_wide(&challenge.into());
            let mut edge = honest;
            edge.signature.bytes[..32].copy_from_slice(&nonce);
            let edge = edge.with_sum(|_| challenge * Scalar::from_bytes_mod_order(clamped));
            assert!(edge.is_good_alone(), "good but for torsion");
            for others in 0..20 {
                let all: Vec<Made> = std::iter::repeat_n(honest, others).chain([edge]).collect();
                assert!(are_good(&all), "beside {others} others");
            }
        }
    }

    /// The equation holds for every message.
    #[test]
    fn nothing_is_signed_by_a_key_of_small_order() {
        let mut empty = Made::by(1, [1; 4]).with_sum(|_| Scalar::ZERO);
        empty.signature.bytes[..32].copy_from_slice(&EIGHT_TORSION[0].compress().to_bytes());
        let beyond_the_field = |low: u8| {
            let mut bytes = [0xff; 32];
            (bytes[0], bytes[31]) = (low, 0x7f);
            bytes
        };
        let keys = EIGHT_TORSION.iter().map(|point| point.compress().to_bytes());
        for key in keys.chain([beyond_the_field(0xed), beyond_the_field(0xee)]) {
            let forged = Made { key: PublicKey::from_parts(KeyAlgorithm::Ed25519, key), ..empty };
            assert!(!forged.is_good_alone() && !are_good(&[forged]), "{key:02x?}");
        }
    }
}
