//! What the structures share. A signed part is decoded as `Any` first, which keeps the bytes that its signature covers.

use rasn::prelude::*;
use rasn_pkix::{AlgorithmIdentifier, Extension, Time};

use crate::{Fault, Result, require};

/// The arcs of an object identifier.
pub type Arcs = &'static [u32];

const EXTENSIONS_MAX: usize = 64;
const START_OF_2050: i64 = 2_524_608_000;
const CENTURY_SECONDS: i64 = 36_525 * 86_400;

/// Decodes exactly one value from BER.
pub fn decode<T: Decode>(bytes: &[u8]) -> Result<T> {
    match rasn::ber::decode_with_remainder(bytes) {
        Ok((value, [])) => Ok(value),
        _ => Err(Fault::Malformed),
    }
}

/// The original encoding of a sequence's field.
pub fn field(sequence: &[u8], position: usize) -> Result<Vec<u8>> {
    decode::<Vec<Any>>(sequence)?.into_iter().nth(position).map(Any::into_bytes).ok_or(Fault::Malformed)
}

pub fn is_among(oid: &[u32], known: &[Arcs]) -> bool {
    known.contains(&oid)
}

pub fn unix_seconds(time: Time) -> i64 {
    match time {
        // In RFC 5280 the years 50 to 69 are in the twentieth century; in `rasn` they are not.
        Time::Utc(it) if it.timestamp() >= START_OF_2050 => it.timestamp() - CENTURY_SECONDS,
        Time::Utc(it) => it.timestamp(),
        Time::General(it) => it.timestamp(),
    }
}

pub fn whole_bytes(bits: &BitString) -> Result<&[u8]> {
    require(bits.len().is_multiple_of(8), Fault::Malformed).map(|()| bits.as_raw_slice())
}

/// A certificate or a revocation list.
#[derive(AsnType, Clone, Decode)]
pub struct Signed {
    pub body: Any,
    pub algorithm: AlgorithmIdentifier,
    pub signature: BitString,
}

/// Each occurs at most once.
#[derive(Clone)]
pub struct Extensions(Vec<Extension>);

impl Extensions {
    pub fn new(all: Option<&rasn_pkix::Extensions>) -> Result<Self> {
        let all = all.map_or(&[][..], |it| it.as_slice());
        require(all.len() <= EXTENSIONS_MAX, Fault::Unsupported)?;
        let are_unique = all.iter().enumerate().all(|(at, new)| all[..at].iter().all(|it| it.extn_id != new.extn_id));
        require(are_unique, Fault::Malformed).map(|()| Self(all.to_vec()))
    }

    pub fn get<T: Decode>(&self, oid: Arcs) -> Result<Option<T>> {
        self.0.iter().find(|it| it.extn_id == *oid).map(|it| decode(&it.extn_value)).transpose()
    }

    pub fn is_critical(&self, oid: Arcs) -> bool {
        self.0.iter().any(|it| it.critical && it.extn_id == *oid)
    }

    pub fn are_understood(&self, known: &[Arcs]) -> bool {
        self.0.iter().all(|it| !it.critical || is_among(&it.extn_id, known))
    }
}
