//! The index's rows, sorted by key and stored by column in small blocks, so that a search reads contiguous memory.

use std::collections::BTreeMap;
use std::ops::{Bound, Range};

use memchr::{memchr, memchr_iter};

use super::filter::{COLUMNS, Cells, Filter, Term};

/// A set of a block's rows.
type Mask = u128;
const BLOCK_ROWS_MAX: usize = Mask::BITS as usize;
/// The most blocks that one search step reads, which bounds how long it delays a writer.
const STEP_BLOCKS_MAX: usize = 1024;
const CELL_END: u8 = b'\n';

/// Keys consist almost only of these bytes, which are stored in four bits each.
const KEY_ALPHABET: &[u8; 12] = b"0123456789.\0";
const PADDING: u8 = 14;
/// Precedes the two halves of any other byte.
const ESCAPE: u8 = 15;

fn pack(key: &[u8]) -> Vec<u8> {
    let mut halves = Vec::with_capacity(key.len() + 1);
    for byte in key {
        match KEY_ALPHABET.iter().position(|known| known == byte) {
            Some(code) => halves.push(code as u8),
            None => halves.extend([ESCAPE, byte >> 4, byte & 15]),
        }
    }
    halves.chunks(2).map(|pair| pair[0] << 4 | pair.get(1).unwrap_or(&PADDING)).collect()
}

fn unpack(packed: &[u8]) -> impl Iterator<Item = u8> {
    let mut halves = packed.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    std::iter::from_fn(move || match halves.next()? {
        ESCAPE => Some(halves.next()? << 4 | halves.next()?),
        code => KEY_ALPHABET.get(usize::from(code)).copied(),
    })
}

/// Replaces a range without leaving spare capacity, which would nearly double the index.
fn splice(bytes: &mut Vec<u8>, range: Range<usize>, new: &[u8]) {
    bytes.reserve_exact(new.len().saturating_sub(range.len()));
    bytes.splice(range, new.iter().copied());
}

/// Copies both halves, because the allocator does not shrink memory in place.
fn split_off<T: Clone>(items: &mut Vec<T>, at: usize) -> Vec<T> {
    let (head, tail) = (items[..at].to_vec(), items[at..].to_vec());
    *items = head;
    tail
}

/// Where a row's cell begins in a column.
fn cell_start(column: &[u8], row: usize) -> usize {
    let end_of = |previous| memchr_iter(CELL_END, column).nth(previous).map_or(column.len(), |end| end + 1);
    row.checked_sub(1).map_or(0, end_of)
}

/// Where the cell that covers `offset` ends, including its terminator.
fn cell_end(column: &[u8], offset: usize) -> usize {
    memchr(CELL_END, &column[offset..]).map_or(column.len(), |end| offset + end + 1)
}

#[derive(Default)]
struct Block {
    keys: Vec<u8>,
    key_ends: Vec<u32>,
    columns: [Vec<u8>; COLUMNS],
}

impl Block {
    fn len(&self) -> usize {
        self.key_ends.len()
    }

    fn key_start(&self, row: usize) -> usize {
        row.checked_sub(1).map_or(0, |previous| self.key_ends[previous] as usize)
    }

    fn key(&self, row: usize) -> impl Iterator<Item = u8> {
        unpack(&self.keys[self.key_start(row)..self.key_start(row + 1)])
    }

    /// The row that has a key, or else the one where it belongs.
    fn position(&self, key: &[u8]) -> Result<usize, usize> {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low.midpoint(high);
            match self.key(middle).cmp(key.iter().copied()) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Ok(middle),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    fn put(&mut self, key: &[u8], cells: &Cells) {
        let position = self.position(key);
        let (Ok(row) | Err(row)) = position;
        if position.is_err() {
            let (start, packed) = (self.key_start(row), pack(key));
            splice(&mut self.keys, start..start, &packed);
            self.key_ends.reserve_exact(1);
            self.key_ends.insert(row, start as u32);
            self.key_ends[row..].iter_mut().for_each(|end| *end += packed.len() as u32);
        }
        for (column, cell) in self.columns.iter_mut().zip(cells) {
            let start = cell_start(column, row);
            let end = if position.is_ok() { cell_end(column, start) } else { start };
            splice(column, start..end, &[cell.as_bytes(), &[CELL_END]].concat());
        }
    }

    fn remove(&mut self, row: usize) {
        let bytes = self.keys.drain(self.key_start(row)..self.key_start(row + 1)).len();
        self.key_ends.remove(row);
        self.key_ends[row..].iter_mut().for_each(|end| *end -= bytes as u32);
        for column in &mut self.columns {
            let start = cell_start(column, row);
            column.drain(start..cell_end(column, start));
        }
    }

    fn split_off(&mut self, row: usize) -> Self {
        let start = self.key_start(row);
        let mut key_ends = split_off(&mut self.key_ends, row);
        key_ends.iter_mut().for_each(|end| *end -= start as u32);
        let columns = self.columns.each_mut().map(|column| {
            let start = cell_start(column, row);
            split_off(column, start)
        });
        Self { keys: split_off(&mut self.keys, start), key_ends, columns }
    }

    fn rows_with(&self, term: &Term) -> Mask {
        let (column, mut rows) = (&self.columns[term.column], 0);
        for needle in &term.needles {
            let (mut offset, mut row) = (0, 0);
            while let Some(skipped) = needle.find(&column[offset..]) {
                row += memchr_iter(CELL_END, &column[offset..offset + skipped]).count();
                rows |= 1 << row;
                (offset, row) = (cell_end(column, offset + skipped), row + 1);
            }
        }
        rows
    }

    /// The rows that pass a filter, last first.
    fn find(&self, filter: &Filter) -> impl Iterator<Item = usize> + use<> {
        let mut rows = Mask::MAX;
        for term in &filter.0 {
            rows = if rows == 0 { 0 } else { rows & self.rows_with(term) };
        }
        (0..if rows == 0 { 0 } else { self.len() }).rev().filter(move |row| rows >> row & 1 == 1)
    }
}

/// Blocks by their lower bound. No block is empty.
#[derive(Default)]
pub struct Rows(BTreeMap<Vec<u8>, Block>);

impl Rows {
    fn block_of(&mut self, key: &[u8]) -> Option<(&Vec<u8>, &mut Block)> {
        self.0.range_mut::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back()
    }

    /// Inserts or replaces a row.
    pub fn put(&mut self, key: &[u8], cells: &Cells) {
        let block = match self.block_of(key) {
            Some((_, block)) => block,
            None => self.0.entry(Vec::new()).or_default(),
        };
        block.put(key, cells);
        if block.len() > BLOCK_ROWS_MAX {
            let upper = block.split_off(BLOCK_ROWS_MAX / 2);
            let bound = upper.key(0).collect();
            self.0.insert(bound, upper);
        }
    }

    pub fn remove(&mut self, key: &[u8]) {
        let Some((bound, block)) = self.block_of(key) else { return };
        if let Ok(row) = block.position(key) {
            block.remove(row);
        }
        if block.len() == 0 {
            let bound = bound.clone();
            self.0.remove(&bound);
        }
    }

    /// Returns the last keys in `range` whose rows pass the filter, in descending order, and shortens the range to what
    /// remains to be searched. It may return none although more remain.
    pub fn take_last(&self, filter: &Filter, range: &mut Range<Vec<u8>>) -> Vec<Vec<u8>> {
        let mut keys = Vec::new();
        let mut blocks = self.0.range::<Vec<u8>, _>(..&range.end).rev().enumerate();
        let end = loop {
            let Some((number, (bound, block))) = blocks.next() else { break Vec::new() };
            keys.extend(block.find(filter).map(|row| block.key(row).collect()).filter(|key| range.contains(key)));
            if *bound <= range.start || keys.len() >= BLOCK_ROWS_MAX || number == STEP_BLOCKS_MAX {
                break bound.clone();
            }
        };
        range.end = end;
        keys
    }
}
