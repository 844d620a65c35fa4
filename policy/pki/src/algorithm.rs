//! The accepted hashes and signature algorithms.

use rasn_pkix::{AlgorithmIdentifier, SubjectPublicKeyInfo};
use ring::{digest, signature as rsa};
use sm3::{Digest, Sm3};

use crate::asn1::{Arcs, whole_bytes};
use crate::sm2_value::{self, SM2_CURVE};
use crate::{Fault, Result, require};

const RSA_KEY: Arcs = &[1, 2, 840, 113_549, 1, 1, 1];
const EC_KEY: Arcs = &[1, 2, 840, 10045, 2, 1];
const SM3_WITHOUT_KEY: Arcs = &[1, 2, 156, 10197, 1, 401, 1];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hash {
    Sha256,
    Sha384,
    Sha512,
    Sm3,
}

/// SM2 with SM3, or RSA (PKCS #1 v1.5, 2,048 to 8,192 bits) with SHA-2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Algorithm(pub(crate) Hash);

impl Hash {
    pub const ALL: [Self; 4] = [Self::Sha256, Self::Sha384, Self::Sha512, Self::Sm3];

    pub const fn oid(self) -> Arcs {
        match self {
            Self::Sha256 => &[2, 16, 840, 1, 101, 3, 4, 2, 1],
            Self::Sha384 => &[2, 16, 840, 1, 101, 3, 4, 2, 2],
            Self::Sha512 => &[2, 16, 840, 1, 101, 3, 4, 2, 3],
            Self::Sm3 => &[1, 2, 156, 10197, 1, 401],
        }
    }

    pub fn parse(identifier: &AlgorithmIdentifier) -> Result<Self> {
        if identifier.algorithm == *SM3_WITHOUT_KEY {
            return Ok(Self::Sm3);
        }
        Self::ALL.into_iter().find(|it| identifier.algorithm == *it.oid()).ok_or(Fault::Unsupported)
    }

    pub fn of(self, bytes: &[u8]) -> Vec<u8> {
        let sha = match self {
            Self::Sha256 => &digest::SHA256,
            Self::Sha384 => &digest::SHA384,
            Self::Sha512 => &digest::SHA512,
            Self::Sm3 => return Sm3::digest(bytes).to_vec(),
        };
        digest::digest(sha, bytes).as_ref().to_vec()
    }
}

impl Algorithm {
    pub const fn name(self) -> &'static str {
        if matches!(self.0, Hash::Sm3) { "SM2" } else { "RSA" }
    }

    /// A signer names its `hash` separately, and may then name only the type of its key.
    pub(crate) fn parse(identifier: &AlgorithmIdentifier, hash: Option<Hash>) -> Result<Self> {
        let implied = match &identifier.algorithm[..] {
            [1, 2, 840, 113_549, 1, 1, 11] => Hash::Sha256,
            [1, 2, 840, 113_549, 1, 1, 12] => Hash::Sha384,
            [1, 2, 840, 113_549, 1, 1, 13] => Hash::Sha512,
            [1, 2, 156, 10197, 1, 501] | [1, 2, 156, 10197, 1, 301, 1] | SM2_CURVE => Hash::Sm3,
            EC_KEY if hash == Some(Hash::Sm3) => Hash::Sm3,
            RSA_KEY => hash.filter(|it| *it != Hash::Sm3).ok_or(Fault::Unsupported)?,
            _ => return Err(Fault::Unsupported),
        };
        require(hash.is_none_or(|it| it == implied), Fault::Unsupported).map(|()| Self(implied))
    }

    pub(crate) fn verify(self, key: &SubjectPublicKeyInfo, message: &[u8], signature: &[u8]) -> Result<()> {
        let scheme = match self.0 {
            Hash::Sha256 => &rsa::RSA_PKCS1_2048_8192_SHA256,
            Hash::Sha384 => &rsa::RSA_PKCS1_2048_8192_SHA384,
            Hash::Sha512 => &rsa::RSA_PKCS1_2048_8192_SHA512,
            Hash::Sm3 => return sm2_value::verify(key, message, signature).map(drop),
        };
        let (kind, key) = (&key.algorithm, whole_bytes(&key.subject_public_key)?);
        require(kind.algorithm == *RSA_KEY, Fault::Unsupported)?;
        rsa::UnparsedPublicKey::new(scheme, key).verify(message, signature).map_err(|_| Fault::Mismatch)
    }
}
