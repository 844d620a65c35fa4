//! Periods in which the core certified a false, future time. Each ends with a recovery that returns to the right time.
//!
//! No entry is discarded. One is falsely dated if it precedes such a recovery and is dated after the right time.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{EngineError, KeyBytes};

use super::{StateRead, encode, key};
use crate::ids::{Epoch, LedgerIndex, UnixMillis};
use crate::state::Transaction;

/// The first protocol version under which a recovery may set the time back.
pub const PROTOCOL: u32 = 4;

/// A return to the right time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Rewind {
    /// The recovery's entry.
    pub entry: LedgerIndex,
    /// The epoch that it began.
    pub epoch: Epoch,
    /// The latest time of any entry or certificate before it.
    pub highest: UnixMillis,
    pub right: UnixMillis,
}

fn list_key() -> KeyBytes {
    key(&[b"T"])
}

/// All rewinds, oldest first.
pub fn all(state: &(impl StateRead + ?Sized)) -> Result<Vec<Rewind>, EngineError> {
    Ok(state.value(&list_key())?.unwrap_or_default())
}

/// The latest false time that the ledger ever had; zero if it had none.
pub fn highest(state: &(impl StateRead + ?Sized)) -> Result<UnixMillis, EngineError> {
    Ok(all(state)?.iter().map(|it| it.highest).max().unwrap_or_default())
}

/// The rewind which shows that `time`, stated as the present by the entry at `index`, was false.
pub fn refuting(
    state: &(impl StateRead + ?Sized),
    index: LedgerIndex,
    time: UnixMillis,
) -> Result<Option<Rewind>, EngineError> {
    Ok(all(state)?.into_iter().find(|it| index < it.entry && time > it.right))
}

/// An entry's time or, if that was false, the latest time at which it can really have been written.
pub fn corrected(
    state: &(impl StateRead + ?Sized),
    index: LedgerIndex,
    time: UnixMillis,
) -> Result<UnixMillis, EngineError> {
    Ok(all(state)?.iter().filter(|it| index < it.entry).fold(time, |time, it| time.min(it.right)))
}

pub(super) fn record(rewind: Rewind, state: &mut Transaction<'_>) -> Result<(), EngineError> {
    let mut list = all(state)?;
    list.push(rewind);
    state.put(list_key(), encode(&list));
    Ok(())
}
