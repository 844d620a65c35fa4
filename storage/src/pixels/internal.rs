//! What the node needs beyond the public interface. It may change in any release.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use crate::engine::{Batch, Engine};
use crate::pixels::blanking::SPARSE;
pub use crate::pixels::census::Census;
use crate::pixels::restored::{mark, marked};
use crate::pixels::scope::Depth;
use crate::pixels::{
    ColdTier, OnRecovered, PixelStore, RecoveryReport, ScrubCursor, SiteKey, StoreError, StoreOptions, index,
};

/// [`newest_packs`] covers between one and two times so many pack numbers.
const NEWEST_NUMBERS: u64 = 256;
/// The pages of packs that [`has_savings`] counts, so that a small store always has its sums.
const COUNTED_PAGES_MAX: usize = 2;

/// As [`PixelStore::open_with_tier`], but it opens no finished pack. The report may therefore lack packs that are
/// missing or truncated; a [`Census`] finds them.
pub fn open_unfinished(
    directory: &Path,
    site_key: SiteKey,
    engine: Arc<dyn Engine>,
    options: StoreOptions,
    tier: Option<Arc<dyn ColdTier>>,
    on_recovered: OnRecovered<'_>,
) -> Result<(PixelStore, RecoveryReport), StoreError> {
    PixelStore::open_to(Depth::Unfinished, directory, site_key, engine, options, tier, on_recovered)
}

/// The latest pack numbers, whether or not they have a file. The range's beginning moves only now and then.
pub fn newest_packs(store: &PixelStore) -> std::ops::RangeInclusive<u64> {
    let highest = store.core.highest_pack();
    (highest / NEWEST_NUMBERS).saturating_sub(1) * NEWEST_NUMBERS..=highest
}

/// The packs that were blanked, until they are compacted or found mostly live.
pub fn sparse_packs(store: &PixelStore) -> Result<BTreeSet<u64>, StoreError> {
    Ok(marked(store.core.engine.as_ref(), SPARSE)?)
}

/// Takes a pack off the list of [`sparse_packs`].
pub fn note_mostly_live(store: &PixelStore, pack: u64) -> Result<(), StoreError> {
    let key = mark(SPARSE, pack);
    if store.core.engine.get(index::OBJECTS, &key)?.is_some() {
        let mut batch = Batch::new();
        batch.delete(index::OBJECTS, key);
        store.core.engine.submit(batch)?;
    }
    Ok(())
}

/// Whether [`PixelStore::complete_packs`] would list the pack.
pub fn is_complete(store: &PixelStore, pack: u64) -> bool {
    store.core.packs.has_file(pack) && !store.is_incomplete(pack)
}

/// The bytes of the packs that are not evicted, from the cursor's pack on. It reads only the index.
pub fn bytes_from(store: &PixelStore, cursor: ScrubCursor) -> Result<u64, StoreError> {
    let mut bytes = 0;
    let mut next = Some(cursor.pack);
    while let Some(from) = next {
        let page = index::packs_from(store.core.engine.as_ref(), from)?;
        for (pack, expected) in page.expected {
            if !store.core.has_stub(pack)? {
                bytes += expected;
            }
        }
        next = page.next;
    }
    Ok(bytes)
}

/// Whether [`PixelStore::savings`] would return at once. After a start, that takes until all packs are counted.
pub fn has_savings(store: &PixelStore) -> bool {
    // The census reports an index that cannot be read.
    store.core.count_pages(COUNTED_PAGES_MAX) == Ok(true)
}
