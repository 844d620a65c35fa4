//! Reads compressed records: only the blocks of the groups that are asked for are decrypted and decoded.

use std::ops::Range;

use tessera_codec::{decompress, decompress_into, decompress_leading};

use crate::pixels::compression::STORED_BLOCK;
use crate::pixels::error::{DamageKind, StoreError};
use crate::pixels::hash::{GROUP_BYTES, group_bytes, group_count};
use crate::pixels::read::OpenRecord;
use crate::pixels::seal::SEGMENT_BYTES;

const TABLE_ENTRY_BYTES: u64 = 8;
/// A read that goes further into an object is taken to need its pixels.
const LEADING_BYTES_MAX: u64 = GROUP_BYTES / 4;

impl OpenRecord {
    /// Where the blocks of `groups` lie in the stored body.
    fn block_spans(&self, groups: Range<u64>) -> Result<Vec<Range<u64>>, StoreError> {
        let (entries, damaged) = (group_count(self.header.body_bytes) - 1, || self.damage(DamageKind::Body));
        let table = self.header.stored_bytes().checked_sub(entries * TABLE_ENTRY_BYTES).ok_or_else(damaged)?;
        let mut bounds = Vec::from_iter((groups.start == 0).then_some(0));
        if entries > 0 {
            let at = |entry: u64| table + entry.min(entries) * TABLE_ENTRY_BYTES;
            let listed = self.stored(at(groups.start.saturating_sub(1))..at(groups.end))?;
            bounds.extend(listed.as_chunks().0.iter().copied().map(u64::from_le_bytes));
        }
        bounds.extend((groups.end > entries).then_some(table));
        let is_valid = |it: &Range<u64>| it.start < it.end && it.end <= table && it.end - it.start <= GROUP_BYTES + 1;
        bounds.windows(2).map(|it| Some(it[0]..it[1]).filter(is_valid).ok_or_else(damaged)).collect()
    }

    fn block_span(&self, group: u64) -> Result<Range<u64>, StoreError> {
        self.block_spans(group..group + 1)?.pop().ok_or_else(|| self.damage(DamageKind::Body))
    }

    /// A group of either kind of record, and its block if that is compressed.
    pub(crate) fn group_with_block(&self, group: u64) -> Result<(Vec<u8>, Option<Vec<u8>>), StoreError> {
        let (offset, object_bytes) = (group.saturating_mul(GROUP_BYTES), self.header.body_bytes);
        let beyond = StoreError::OutOfRange { offset, end: offset.saturating_add(GROUP_BYTES), object_bytes };
        let bytes = group_bytes(group, object_bytes).ok_or(beyond)?;
        if !self.header.is_compressed() {
            return Ok((self.stored(offset..offset + bytes)?, None));
        }
        let block = self.stored(self.block_span(group)?)?;
        let decoded = decompress(&block, bytes as usize).map_err(|_| self.damage(DamageKind::Body))?;
        Ok((decoded, (block.first() != Some(&STORED_BLOCK)).then_some(block)))
    }

    pub(crate) fn group(&self, group: u64) -> Result<Vec<u8>, StoreError> {
        Ok(self.group_with_block(group)?.0)
    }

    /// Decodes at least `range`, which is not empty and within the object. Returns where the bytes begin, and them.
    pub(crate) fn decode(&self, range: Range<u64>) -> Result<(u64, Vec<u8>), StoreError> {
        let (groups, object_bytes) = (range.start / GROUP_BYTES..group_count(range.end), self.header.body_bytes);
        let (start, spans) = (groups.start * GROUP_BYTES, self.block_spans(groups.clone())?);
        let size = (object_bytes.min(groups.end * GROUP_BYTES) - start) as usize;
        if range.end <= LEADING_BYTES_MAX && range.end < object_bytes {
            // The bytes before the pixels are compressed apart, and nearly always lie in the first segment.
            let head = self.stored(0..spans[0].end.min(SEGMENT_BYTES as u64))?;
            if let Some(leading) = decompress_leading(&head, size).ok().filter(|it| it.len() as u64 >= range.end) {
                return Ok((0, leading));
            }
        }
        let mut decoded = vec![0; size];
        for (span, out) in spans.into_iter().zip(decoded.chunks_mut(GROUP_BYTES as usize)) {
            decompress_into(&self.stored(span)?, out).map_err(|_| self.damage(DamageKind::Body))?;
        }
        Ok((start, decoded))
    }
}
