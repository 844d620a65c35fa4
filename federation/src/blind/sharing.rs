//! Verifiable secret sharing of a year's index key (Feldman's scheme, from `frost-ristretto255`).
//!
//! A sharing is the Lagrange combination of several dealings. If the dealers dealt random secrets, it shares a new key
//! that none of them knows. If they dealt their shares of a key, it shares that key again.

use std::fmt;
use std::iter::Sum;
use std::ops::Mul;

use frost_ristretto255::keys::{IdentifierList, SecretShare, SigningShare, VerifiableSecretSharingCommitment, split};
use frost_ristretto255::{Identifier, Signature, SigningKey, VerifyingKey, rand_core};
use rand::CryptoRng;
use tessera_consensus::keys::PublicKey;
use voprf::{Group, Ristretto255, VoprfServer};
use zeroize::Zeroizing;

use super::envelope::{Envelope, SealingKey, open_sealed, seal_to};
use super::oprf::{BlindError, evaluate_year};
use crate::wire::v1::BlindYear;
use crate::wire::v3::{Commitment, Dealing, PartialEvaluation};

pub(super) type Point = <Ristretto255 as Group>::Elem;
type Scalar = <Ristretto255 as Group>::Scalar;

/// The shares that a key of so many holders needs: more than the liars that such a core tolerates, and at least two.
pub fn key_threshold(holders: usize) -> usize {
    holders.div_ceil(3).max(2)
}

fn coordinate(position: u8) -> Scalar {
    Scalar::from(u64::from(position) + 1)
}

fn identifier(position: u8) -> Option<Identifier> {
    Identifier::try_from(u16::from(position) + 1).ok()
}

/// The value at zero of the polynomial through these values, whose positions must differ.
pub(super) fn interpolate<T: Copy + Mul<Scalar, Output = T> + Sum>(values: &[(u8, T)]) -> T {
    let weight = |own: u8| -> Scalar {
        let others = values.iter().filter(|(other, _)| *other != own).map(|(other, _)| coordinate(*other));
        others.map(|other| other * (other - coordinate(own)).invert()).product()
    };
    values.iter().map(|(position, value)| *value * weight(*position)).sum()
}

pub(super) fn point(bytes: &[u8; 32]) -> Option<Point> {
    Ristretto255::deserialize_elem(bytes).ok()
}

pub(super) fn point_bytes(point: Point) -> [u8; 32] {
    Ristretto255::serialize_elem(point).into()
}

impl Commitment {
    pub fn threshold(&self) -> usize {
        self.0.len()
    }

    /// The public key of the shared secret.
    pub fn public_key(&self) -> Option<[u8; 32]> {
        self.0.first().copied()
    }

    /// The public key of one share; `None` if the commitment is malformed.
    pub fn public_share(&self, position: u8) -> Option<[u8; 32]> {
        let mut sum = Ristretto255::identity_elem();
        for coefficient in self.0.iter().rev() {
            sum = sum * coordinate(position) + point(coefficient)?;
        }
        Some(point_bytes(sum))
    }

    /// Combines commitments by their dealers' positions; `None` if a coefficient cancels out.
    pub fn combine(dealt: &[(u8, &Self)]) -> Option<Self> {
        let coefficient = |degree: usize| {
            let terms = dealt.iter().map(|(dealer, it)| Some((*dealer, point(it.0.get(degree)?)?)));
            let sum: Point = interpolate(&terms.collect::<Option<Vec<_>>>()?);
            (sum != Ristretto255::identity_elem()).then(|| point_bytes(sum))
        };
        (0..dealt.first()?.1.threshold()).map(coefficient).collect::<Option<Vec<_>>>().map(Self)
    }
}

/// One holder's share of a secret. Zeroed on drop, never printed.
#[derive(Clone)]
pub struct KeyShare {
    pub(super) commitment: Commitment,
    pub(super) position: u8,
    pub(super) secret: Zeroizing<Scalar>,
}

impl KeyShare {
    /// Combines one holder's shares of several dealings, by their dealers' positions.
    pub fn combine(dealt: &[(u8, Self)]) -> Option<Self> {
        let commitments: Vec<_> = dealt.iter().map(|(dealer, it)| (*dealer, &it.commitment)).collect();
        let secrets: Zeroizing<Vec<(u8, Scalar)>> =
            Zeroizing::new(dealt.iter().map(|(dealer, it)| (*dealer, *it.secret)).collect());
        Some(Self {
            commitment: Commitment::combine(&commitments)?,
            position: dealt.first()?.1.position,
            secret: Zeroizing::new(interpolate(secrets.as_slice())),
        })
    }

    pub fn commitment(&self) -> &Commitment {
        &self.commitment
    }

    /// Evaluates as RFC 9497 does, with the share as the key.
    pub fn evaluate(&self, asked: &BlindYear, rng: &mut dyn CryptoRng) -> Result<PartialEvaluation, BlindError> {
        let key = VoprfServer::<Ristretto255>::new_with_key(self.secret.as_bytes()).map_err(|_| BlindError::NoShare)?;
        Ok(PartialEvaluation {
            year: asked.year,
            commitment: self.commitment.clone(),
            position: self.position,
            evaluated: evaluate_year(&key, &asked.elements, 0, rng)?,
        })
    }
}

impl fmt::Debug for KeyShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "key share {} (secret)", self.position)
    }
}

impl Dealing {
    /// Splits `share`, or else a random secret, among these sealing keys; `None` if there are fewer than two.
    /// `context` names the round and the dealer, so that the dealing is valid for no other.
    pub fn deal(
        share: Option<&KeyShare>,
        holders: &[PublicKey],
        context: &[u8],
        rng: &mut dyn CryptoRng,
    ) -> Option<Self> {
        let secret = match share {
            Some(share) => SigningKey::deserialize(share.secret.as_bytes()).ok()?,
            None => SigningKey::new(&mut Randomness(rng)),
        };
        let (count, threshold) = (u8::try_from(holders.len()).ok()?, key_threshold(holders.len()) as u16);
        let (parts, _) = split(&secret, count.into(), threshold, IdentifierList::Default, &mut Randomness(rng)).ok()?;
        let mut shares = Vec::new();
        for (position, holder) in (0..count).zip(holders) {
            let bytes = Zeroizing::new(parts.get(&identifier(position)?)?.signing_share().serialize());
            shares.push(seal_to(holder, Envelope::KeyShare, context, &bytes, rng).ok());
        }
        let coefficients = parts.values().next()?.commitment().serialize().ok()?;
        let coefficients = coefficients.into_iter().map(|bytes| <[u8; 32]>::try_from(bytes).ok());
        let commitment = Commitment(coefficients.collect::<Option<_>>()?);
        Some(Self { commitment, proof: secret.sign(Randomness(rng), context).serialize().ok()?, shares })
    }

    /// Checks what anybody can: the sizes, the commitment's points, and that the dealer knows the secret.
    pub fn is_well_formed(&self, holders: usize, context: &[u8]) -> bool {
        let key = self.commitment.public_key().and_then(|key| VerifyingKey::deserialize(&key).ok());
        let signed = key.zip(Signature::deserialize(&self.proof).ok());
        self.shares.len() == holders
            && self.commitment.threshold() == key_threshold(holders)
            && self.commitment.0.iter().all(|coefficient| point(coefficient).is_some())
            && signed.is_some_and(|(key, proof)| key.verify(context, &proof).is_ok())
    }

    /// One holder's share, if it decrypts and matches the commitment.
    pub fn open(&self, position: u8, sealing: &SealingKey, context: &[u8]) -> Option<KeyShare> {
        let sealed = self.shares.get(usize::from(position))?.as_ref()?;
        let bytes = open_sealed(sealing, Envelope::KeyShare, context, sealed).ok()?;
        let secret = Zeroizing::new(Ristretto255::deserialize_scalar(&bytes).ok()?);
        let commitment = VerifiableSecretSharingCommitment::deserialize(&self.commitment.0).ok()?;
        SecretShare::new(identifier(position)?, SigningShare::deserialize(&bytes).ok()?, commitment).verify().ok()?;
        Some(KeyShare { commitment: self.commitment.clone(), position, secret })
    }
}

/// Adapts the caller's generator to the version of `rand_core` that `frost-ristretto255` uses.
struct Randomness<'a>(&'a mut dyn CryptoRng);

impl rand_core::RngCore for Randomness<'_> {
    fn next_u32(&mut self) -> u32 {
        self.0.next_u32()
    }

    fn next_u64(&mut self) -> u64 {
        self.0.next_u64()
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        self.0.fill_bytes(bytes);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand_core::Error> {
        self.0.fill_bytes(bytes);
        Ok(())
    }
}

impl rand_core::CryptoRng for Randomness<'_> {}
