//! Sealed bodies that are no more: the leaf stays where it is, and with it every proof.
//!
//! The domain decides which body goes and who may say so ([`Verdict::Erases`](super::Verdict)); it stands in the state, so that
//! every node knows why it has none. Bodies whose [`Term`] is over go without an entry, for the nodes of a hospital that is no more
//! write none. An entry that did not take effect needs none either: it may be a record that was written again elsewhere, and would
//! outlive that one's erasure.
//!
//! Not here: who removes them from the disk, and when ([`crate::replica::bodies`]).

use tessera_storage::engine::{EngineError, KeyBytes};

use super::{KERNEL, Outcome, StateRead, key, outcome};
use crate::ids::{LedgerIndex, UnixMillis};
use crate::state::Transaction;
use crate::wire::encode;
use crate::wire::v1::{Kind, Leaf};

/// The keys of entries whose bodies are erased begin so, and those of entries that did not take effect.
pub(crate) const GONE: [[u8; 2]; 2] = [[KERNEL, b'z'], [KERNEL, b'x']];

/// Sealed bodies of these kinds are erased when their entries are so old.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Term {
    pub kinds: &'static [Kind],
    pub kept_ms: u64,
}

impl Term {
    /// When this entry's sealed body goes; `None`: not by its age.
    pub fn ends(&self, leaf: &Leaf) -> Option<UnixMillis> {
        self.kinds.contains(&leaf.command.body.kind).then(|| leaf.time.plus_ms(self.kept_ms))
    }
}

fn erased_key(index: LedgerIndex) -> KeyBytes {
    key(&[b"z", &index.0.to_le_bytes()])
}

pub(super) fn erase(index: LedgerIndex, by: LedgerIndex, state: &mut Transaction<'_>) {
    state.put(erased_key(index), encode(&by));
}

/// The entry that erased this one's sealed body.
pub fn erased_by(state: &(impl StateRead + ?Sized), index: LedgerIndex) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&erased_key(index))
}

/// Whether an entry's sealed body is of no use any more, whatever its age.
pub fn is_gone(state: &(impl StateRead + ?Sized), index: LedgerIndex) -> Result<bool, EngineError> {
    Ok(erased_by(state, index)?.is_some() || outcome(state, index)? != Outcome::Applied)
}

/// The entry whose sealed body is of no use any more, if this key of the state says that of one.
pub(crate) fn entry_of(key: &[u8]) -> Option<LedgerIndex> {
    let index = GONE.iter().find_map(|family| key.strip_prefix(family))?.try_into().ok()?;
    Some(LedgerIndex(u64::from_le_bytes(index)))
}
