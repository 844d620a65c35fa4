//! Verifies detached RSA and SM2 signatures (RFC 5652, GB/T 35275) with their certificate chains and revocation lists
//! (RFC 5280) and their time stamps (RFC 3161). It does no I/O, reads no clock and holds no private key.

mod algorithm;
mod asn1;
mod certificate;
mod cms;
mod constraints;
mod export;
mod revocation;
mod sm2_value;
#[cfg(test)]
mod tests;
pub mod timestamp;

pub use algorithm::Algorithm;
pub use certificate::{Summary, identify, parse_root, summarise};
pub use revocation::RevocationList;

use algorithm::Hash;
use certificate::{Certificate, Purpose};
use cms::SignedData;

/// Why a signature is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Malformed,
    /// An algorithm or a critical extension.
    Unsupported,
    /// It is not a signature of this content.
    Mismatch,
    ForeignRoot,
    /// Or not valid yet.
    Expired,
    Revoked,
    /// A certificate was not issued for what it was used for.
    WrongUsage,
    BadTimestamp,
}

impl Fault {
    pub const fn code(self) -> &'static str {
        match self {
            Self::Malformed => "malformed",
            Self::Unsupported => "unsupported",
            Self::Mismatch => "mismatch",
            Self::ForeignRoot => "foreign-root",
            Self::Expired => "expired",
            Self::Revoked => "revoked",
            Self::WrongUsage => "wrong-usage",
            Self::BadTimestamp => "bad-timestamp",
        }
    }
}

type Result<T> = std::result::Result<T, Fault>;

#[derive(Clone, Default)]
pub struct Signature {
    /// `SignedData` with one signer, its certificate and the intermediate ones.
    pub container: Vec<u8>,
    pub revocation_lists: Vec<Vec<u8>>,
    /// A token over the whole container.
    pub timestamp: Option<Vec<u8>>,
}

/// A valid signature. The caller must still check whose certificate it has.
#[derive(Clone)]
pub struct Verified {
    pub content: Vec<u8>,
    pub signature: Signature,
    pub algorithm: Algorithm,
    /// The common names in the signer's certificate.
    pub subject: String,
    pub issuer: String,
    /// That certificate's SHA-256 hash, in lower-case hexadecimal.
    pub fingerprint: String,
    /// When the chain was valid, in Unix seconds: the time stamp's time, if there is one.
    pub valid_at: i64,
    /// A revocation list that was current then covers the signer's certificate.
    pub is_revocation_checked: bool,
    /// From the signer to the root.
    chain: Vec<Vec<u8>>,
    stamp: Option<timestamp::Stamp>,
}

impl Verified {
    /// Applies lists that did not come with the signature. A revocation after [`Self::valid_at`] does not undo it.
    pub fn checked_against(mut self, lists: &[std::sync::Arc<RevocationList>]) -> Result<Self> {
        for list in lists {
            let chain = self.chain.iter().map(|it| Certificate::parse(it)).collect::<Result<Vec<_>>>()?;
            self.is_revocation_checked |= list.check(&chain, self.valid_at)?;
            if let Some(stamp) = &self.stamp {
                list.check(&stamp.chain, stamp.time).map_err(|_| Fault::BadTimestamp)?;
            }
        }
        Ok(self)
    }

    /// The roots that it rests on.
    pub fn roots(&self) -> Vec<Vec<u8>> {
        self.chain.last().into_iter().chain(self.stamp.as_ref().map(|it| &it.root)).cloned().collect()
    }
}

impl Signature {
    /// Without a time stamp, the certificates must be valid at `received`, in Unix seconds. The time that a signer
    /// claims is never used.
    pub fn verify(&self, content: &[u8], roots: &[Vec<u8>], received: i64) -> Result<Verified> {
        let roots = roots.iter().map(|it| Certificate::parse(it)).collect::<Result<Vec<_>>>()?;
        let data = SignedData::parse(&self.container)?;
        require(data.is_data(), Fault::Unsupported)?;
        data.verify(content)?;
        let stamp = self.timestamp.as_ref().map(|it| timestamp::verify(it, self, &roots));
        let stamp = stamp.transpose().map_err(|_| Fault::BadTimestamp)?;
        let valid_at = stamp.as_ref().map_or(received, |it| it.time);
        let chain = data.signer.chain(Purpose::Reports, &data.certificates, &roots, valid_at)?;
        let lists = Vec::from_iter(self.revocation_lists.iter().chain(&data.lists));
        Ok(Verified {
            is_revocation_checked: revocation::check(&lists, &chain, valid_at)?,
            content: content.to_vec(),
            signature: self.clone(),
            algorithm: data.algorithm,
            subject: certificate::common_name(&data.signer.body.subject).unwrap_or_default(),
            issuer: certificate::common_name(&data.signer.body.issuer).unwrap_or_default(),
            fingerprint: data_encoding::HEXLOWER.encode(&Hash::Sha256.of(&data.signer.encoded)),
            valid_at,
            chain: chain.into_iter().map(|it| it.encoded).collect(),
            stamp,
        })
    }
}

/// For fuzzing: applies a certificate's constraints to itself. In a chain, a mutated one fails before they are read.
#[doc(hidden)]
pub fn exercise_constraints(encoded: &[u8]) {
    if let Ok(it) = Certificate::parse(encoded) {
        let _ = constraints::check(&[it.clone(), it]);
    }
}

const fn require(holds: bool, fault: Fault) -> Result<()> {
    if holds { Ok(()) } else { Err(fault) }
}
