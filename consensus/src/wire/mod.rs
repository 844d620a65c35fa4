//! What is signed, hashed and kept: one module per version of the formats, frozen once released.
//!
//! The encoding is postcard, strictly canonical: [`decode`] accepts exactly the bytes that [`encode`] would have
//! written for the value, so one value has one encoding and one hash. Lengths are bounded before anything is
//! allocated, those of sequences of small items too ([`bounded`]): reading what a peer sent takes a small multiple of
//! its bytes, which `federation/tests/hostile_bytes.rs` measures. Golden bytes hold the formats still: checkpoints and
//! Raft's in `consensus/tests/golden`, joins, entries, ids and the state in `federation/tests/golden/ledger_v1.txt`.

pub mod bounded;
pub mod v1;

use std::convert::Infallible;

use postcard::BufferFull;
use postcard::ser_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Room that most values need: they are written byte by byte, and a vector that grows is copied each time.
const ROOM_BYTES: usize = 256;

/// Why bytes are not a value of the format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("{what}: {got} bytes, at most {limit} are accepted")]
    TooLong { what: &'static str, got: usize, limit: usize },
    #[error("{what}: malformed data")]
    Malformed { what: &'static str },
    #[error("{what}: the encoding is not canonical")]
    NotCanonical { what: &'static str },
    #[error("{what}: format version {got} is not known to this node; upgrade it")]
    UnknownVersion { what: &'static str, got: u8 },
    #[error("{what}: {why}")]
    Invalid { what: &'static str, why: &'static str },
}

/// The canonical bytes of `value`.
///
/// # Panics
/// Never for the types of this crate: postcard fails only on types whose length is unknown beforehand.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let bytes = Vec::with_capacity(ROOM_BYTES);
    postcard::serialize_with_flavor(value, Written(bytes)).expect("types of the wire formats have known lengths")
}

/// What `read` makes of the canonical bytes of `value`, which take no memory of their own where they are few.
pub(crate) fn with_encoded<T: Serialize, R>(value: &T, read: impl FnOnce(&[u8]) -> R) -> R {
    match postcard::to_slice(value, &mut [0; 2 * ROOM_BYTES]) {
        Ok(bytes) => read(bytes),
        Err(_) => read(&encode(value)),
    }
}

/// postcard's own way into a vector that is there already copies each byte of a hash as a slice of its own.
struct Written(Vec<u8>);

impl Flavor for Written {
    type Output = Vec<u8>;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> Result<Vec<u8>, Infallible> {
        Ok(self.0)
    }
}

/// Compares what a value is written as with these bytes, and keeps nothing.
struct Compared<'a>(&'a [u8]);

impl Flavor for Compared<'_> {
    /// Whether nothing is left of them.
    type Output = bool;
    type PushError = BufferFull;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), BufferFull> {
        self.try_extend(&[byte])
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), BufferFull> {
        self.0 = self.0.strip_prefix(bytes).ok_or(BufferFull)?;
        Ok(())
    }

    fn finalize(self) -> Result<bool, Infallible> {
        Ok(self.0.is_empty())
    }
}

/// Reads a value of the machine's own state.
///
/// # Panics
/// When this program did not write it: then the state is not what was certified, or is damaged.
pub fn own<T: DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).expect("the state was written by this machine")
}

/// Reads a value from exactly `bytes`, at most `limit` of them, in canonical form only.
pub fn decode<T: Serialize + DeserializeOwned>(
    what: &'static str,
    bytes: &[u8],
    limit: usize,
) -> Result<T, DecodeError> {
    if bytes.len() > limit {
        return Err(DecodeError::TooLong { what, got: bytes.len(), limit });
    }
    let value: T = postcard::from_bytes(bytes).map_err(|_| DecodeError::Malformed { what })?;
    if postcard::serialize_with_flavor(&value, Compared(bytes)) != Ok(true) {
        return Err(DecodeError::NotCanonical { what });
    }
    Ok(value)
}
