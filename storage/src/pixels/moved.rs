//! Keeps a start from handing over the records of an interrupted compaction or conversion, or their copies. The
//! catalogue has had them all, and would file withdrawn objects again.
//!
//! A pack's [`COMPACTING`] mark is durable before the first copy is in a pack, and stays until its file is gone.
//!
//! Table [`OBJECTS`]: `'M' receipt 8 -> pack 8`: a copy behind an unsettled record, which holds the watermark back.

use std::collections::BTreeSet;

use crate::engine::{Batch, wait_durable};
use crate::pixels::core::Core;
use crate::pixels::error::StoreError;
use crate::pixels::index::{self, OBJECTS};
use crate::pixels::record::{PACK_HEADER_BYTES, ReceiptId};
use crate::pixels::restored::{COMPACTING, mark, marked};
use crate::pixels::walk::{Step, Walk};

pub(crate) const UNCOVERED: u8 = b'M';
/// Bounds a batch. The next compaction drops the other rows.
const DROPPED_ROWS_MAX: usize = 65_536;

impl Core {
    pub(crate) fn begin_compaction(&self, pack: u64) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.put(OBJECTS, mark(COMPACTING, pack), []);
        Ok(wait_durable(self.engine.as_ref(), self.engine.submit(batch)?)?)
    }

    /// If the pack is removed, drops its mark, and the rows of the copies that a watermark has passed.
    pub(crate) fn end_compaction(&self, pack: u64) -> Result<(), StoreError> {
        let view = self.engine.as_ref();
        if self.packs.path(pack).exists() || index::expected_bytes(view, pack)? > 0 {
            return Ok(());
        }
        self.keep_checkpoint();
        let (_turn, mut batch) = (self.changing_index(), Batch::new());
        for (receipt, holder) in index::offsets(view, &[UNCOVERED])?.into_iter().take(DROPPED_ROWS_MAX) {
            if index::watermark(view, holder)? >= index::expected_bytes(view, holder)? {
                batch.delete(OBJECTS, mark(UNCOVERED, receipt));
            }
        }
        batch.delete(OBJECTS, mark(COMPACTING, pack));
        Ok(self.engine.submit(batch).map(drop)?)
    }

    /// The receipt numbers that a start must not hand over.
    pub(crate) fn moved_receipts(&self) -> Result<BTreeSet<ReceiptId>, StoreError> {
        let view = self.engine.as_ref();
        let mut receipts = BTreeSet::from_iter(marked(view, UNCOVERED)?.into_iter().map(ReceiptId));
        // A later record belongs to another pack, which took this number after the end of a restored log.
        let highest = index::highest_receipt(view)?;
        for pack in marked(view, COMPACTING)? {
            let path = self.packs.path(pack);
            if !path.exists() {
                continue;
            }
            let Some(file) = self.packs.readable(pack)? else { continue };
            let end = self.packs.file_bytes(pack)?;
            let mut walk = Walk { file, pack, offset: PACK_HEADER_BYTES as u64, end, keys: &self.keys };
            while walk.offset < end {
                match walk.next().map_err(|error| StoreError::io("reading a pack", &path, &error))? {
                    Step::Record(it) => receipts.extend((it.header.receipt <= highest).then_some(it.header.receipt)),
                    Step::Damage(_) => {}
                    Step::Newer | Step::Unfinished(_) | Step::End => break,
                }
            }
        }
        Ok(receipts)
    }
}
