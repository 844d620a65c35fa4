//! The accepted hashes and signature algorithms.

use rasn::prelude::*;
use rasn_pkix::{AlgorithmIdentifier, SubjectPublicKeyInfo};
use ring::{digest, signature as rsa};
use sm2::dsa::signature::Verifier;
use sm3::{Digest, Sm3};

use crate::asn1::{Arcs, decode, whole_bytes};
use crate::{Fault, Result, require};

const RSA_KEY: Arcs = &[1, 2, 840, 113_549, 1, 1, 1];
const SM2_CURVE: Arcs = &[1, 2, 156, 10197, 1, 301];
/// The default signer's identifier of GB/T 35276.
const SM2_ID: &str = "1234567812345678";
const SCALAR_BYTES: usize = 32;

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
    pub const fn oid(self) -> Arcs {
        match self {
            Self::Sha256 => &[2, 16, 840, 1, 101, 3, 4, 2, 1],
            Self::Sha384 => &[2, 16, 840, 1, 101, 3, 4, 2, 2],
            Self::Sha512 => &[2, 16, 840, 1, 101, 3, 4, 2, 3],
            Self::Sm3 => &[1, 2, 156, 10197, 1, 401],
        }
    }

    pub fn parse(identifier: &AlgorithmIdentifier) -> Result<Self> {
        let all = [Self::Sha256, Self::Sha384, Self::Sha512, Self::Sm3];
        all.into_iter().find(|it| identifier.algorithm == *it.oid()).ok_or(Fault::Unsupported)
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
            RSA_KEY => hash.filter(|it| *it != Hash::Sm3).ok_or(Fault::Unsupported)?,
            _ => return Err(Fault::Unsupported),
        };
        require(hash.is_none_or(|it| it == implied), Fault::Unsupported).map(|()| Self(implied))
    }

    pub(crate) fn verify(self, key: &SubjectPublicKeyInfo, message: &[u8], signature: &[u8]) -> Result<()> {
        let (kind, key) = (&key.algorithm, whole_bytes(&key.subject_public_key)?);
        let scheme = match self.0 {
            Hash::Sha256 => &rsa::RSA_PKCS1_2048_8192_SHA256,
            Hash::Sha384 => &rsa::RSA_PKCS1_2048_8192_SHA384,
            Hash::Sha512 => &rsa::RSA_PKCS1_2048_8192_SHA512,
            Hash::Sm3 => {
                let curve = kind.parameters.as_ref().and_then(|it| decode::<ObjectIdentifier>(it.as_bytes()).ok());
                require(curve.is_some_and(|it| it == *SM2_CURVE), Fault::Unsupported)?;
                let key = sm2::dsa::VerifyingKey::from_sec1_bytes(SM2_ID, key).map_err(|_| Fault::Malformed)?;
                let signature = sm2::dsa::Signature::from_slice(&sm2_scalars(signature)?);
                return signature.and_then(|it| key.verify(message, &it)).map_err(|_| Fault::Mismatch);
            }
        };
        require(kind.algorithm == *RSA_KEY, Fault::Unsupported)?;
        rsa::UnparsedPublicKey::new(scheme, key).verify(message, signature).map_err(|_| Fault::Mismatch)
    }
}

/// Its integers are read as bytes, which tolerates a missing sign byte.
#[derive(AsnType, Decode)]
struct Sm2Signature {
    #[rasn(tag(universal, 2))]
    r: OctetString,
    #[rasn(tag(universal, 2))]
    s: OctetString,
}

/// The two numbers of an SM2 signature, each padded to its full length.
fn sm2_scalars(signature: &[u8]) -> Result<Vec<u8>> {
    let mut scalars = Vec::new();
    let Sm2Signature { r, s } = decode(signature)?;
    for number in [&r[..], &s[..]] {
        let digits = number.strip_prefix(&[0]).unwrap_or(number);
        scalars.extend(std::iter::repeat_n(0, SCALAR_BYTES.checked_sub(digits.len()).ok_or(Fault::Malformed)?));
        scalars.extend_from_slice(digits);
    }
    Ok(scalars)
}
