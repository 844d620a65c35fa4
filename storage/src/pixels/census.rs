//! Compares the length of every pack with the index, a page at a time, so that the caller can pace it.

use std::sync::PoisonError;

use crate::pixels::error::{DamageKind, StoreError};
use crate::pixels::record::PACK_HEADER_BYTES;
use crate::pixels::store::PixelStore;
use crate::pixels::survey::Space;
use crate::pixels::{damages, index, restored};

/// One pass over all packs. It notes those that are missing or truncated, and reads no intact one.
pub struct Census {
    /// The packs with a file when the pass began, ascending.
    local: Vec<u64>,
    evicted: Vec<u64>,
    /// The packs with notes of damage when the pass began, ascending.
    noted: Vec<u64>,
    next: u64,
    space: Space,
}

impl Census {
    pub fn begin(store: &PixelStore) -> Result<Self, StoreError> {
        let packs = &store.core.packs;
        store.core.count_totals()?;
        let noted = damages::noted_packs(store.core.engine.as_ref())?;
        Ok(Self { local: packs.list()?, evicted: packs.list_evicted()?, noted, next: 0, space: Space::default() })
    }

    /// Looks at the next packs. After the last it returns the sums, which [`PixelStore::space`] gives from then on.
    ///
    /// First verifies the packs in which a backup has found damage: they must not wait for a long pass to end.
    pub fn step(&mut self, store: &PixelStore) -> Result<Option<Space>, StoreError> {
        for pack in store.core.packs.take_suspects()? {
            store.verify_pack(pack)?;
        }
        let view = store.core.engine.as_ref();
        let page = index::packs_from(view, self.next)?;
        let has_pending = store.has_pending()?;
        for (&pack, &expected) in &page.expected {
            let is_absent = has_pending && !store.core.packs.exists(pack);
            if is_absent && store.is_pending(pack)? {
                continue;
            }
            if self.evicted.binary_search(&pack).is_ok() || (is_absent && store.is_evicted(pack)?) {
                self.space.evicted_packs += 1;
                self.space.evicted_bytes += expected;
                continue;
            }
            let bytes = store.core.packs.file_bytes(pack).unwrap_or(0);
            self.space.local_packs += 1;
            self.space.local_bytes += bytes;
            let is_short = bytes < expected && !index::is_written_off(view, pack, &(bytes..expected))?;
            let was_short = self.noted.binary_search(&pack).is_ok()
                && damages::notes_of(view, pack)?.iter().any(|note| note.what == DamageKind::PackShortened);
            if is_short != was_short {
                store.check_pack(pack, false)?;
            }
            if bytes > expected {
                queue_if_unscanned(store, pack)?;
            }
        }
        let first = self.local.partition_point(|pack| *pack < self.next);
        for &pack in self.local[first..].iter().take_while(|pack| page.next.is_none_or(|next| **pack < next)) {
            if !page.expected.contains_key(&pack) {
                queue_if_unscanned(store, pack)?;
            }
        }
        if let Some(next) = page.next {
            self.next = next;
            return Ok(None);
        }
        *store.core.space.lock().unwrap_or_else(PoisonError::into_inner) = self.space;
        store.core.keep_checkpoint();
        Ok(Some(self.space))
    }
}

/// Has the next start scan a complete pack that holds more than the index knows.
fn queue_if_unscanned(store: &PixelStore, pack: u64) -> Result<(), StoreError> {
    let view = store.core.engine.as_ref();
    if store.is_incomplete(pack) || restored::marked(view, restored::COMPACTING)?.contains(&pack) {
        return Ok(());
    }
    let indexed = index::expected_bytes(view, pack)?.max(PACK_HEADER_BYTES as u64);
    if store.core.packs.file_bytes(pack).unwrap_or(0) > indexed {
        store.core.checkpoints().unscanned.insert(pack);
        store.core.keep_checkpoint();
    }
    Ok(())
}
