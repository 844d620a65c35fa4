//! The index's rows on disk: sorted by key, in blocks, by column, so that a search decrypts only the columns it tests.
//!
//! Each block has a Bloom filter of its tokens: whole accession numbers, patient IDs and names, and fragments of names.
//! No token may be part of a key. Keys are readable on a stolen disk, where even a hash's frequency would reveal a name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;

use memchr::memchr_iter;
use serde::{Deserialize, Serialize};
use tessera_site::catalogue::{self, CATALOGUE};
use tessera_storage::engine::{Batch, EngineError, Pairs, View};

use super::filter::{COLUMNS, Cells, EXACT_COLUMNS, Filter, NAMES, Term, fragments};

pub const BLOCK_ROWS_MAX: usize = if cfg!(test) { 16 } else { 1024 };
/// Ends each cell. It does not occur in UTF-8.
const END: u8 = 0xFF;
/// The column of the rows' keys.
const KEYS: usize = COLUMNS;
/// The kind of token for a fragment of a name. The other kinds are columns.
const FRAGMENT: usize = KEYS + 1;
/// With eight distinct tokens in a row, a search reads about one block in 300 needlessly.
const BLOOM_BYTES_PER_ROW: usize = 12;
const BLOOM_BYTES_MIN: usize = 1024;

const HEADER: &[u8] = b"Ih";
/// Followed by a block's lower bound. The value is its Bloom filter, which releases 0.3 and 0.4 left empty.
const BOUND: &[u8] = b"Ib";
/// Followed by the column's number and the block's lower bound.
const COLUMN: &[u8] = b"Ic";
/// The range of keys in which releases 0.3 and 0.4 stored tokens.
const LEGACY_TOKENS: [&[u8]; 2] = [b"It", b"Iu"];

pub type Rows = BTreeMap<Vec<u8>, Cells>;
/// A hash that selects eight bits of a Bloom filter.
type Token = [u8; 32];

#[derive(Clone, Serialize, Deserialize)]
pub struct Header {
    token_key: [u8; 32],
    /// The key from which older studies remain to be indexed; `None` when all are.
    pub unbuilt: Option<Vec<u8>>,
}

pub struct Blocks {
    pub header: Header,
    /// Each block's lower bound, with its Bloom filter. The first bound is empty.
    pub bounds: BTreeMap<Vec<u8>, Vec<u8>>,
}

pub fn damaged<E>(_: E) -> EngineError {
    EngineError::Corrupt { detail: "a part of the search index is missing or invalid".into() }
}

fn column_key(column: usize, bound: &[u8]) -> Vec<u8> {
    [COLUMN, &[column as u8], bound].concat()
}

fn read_column(view: &dyn View, column: usize, bound: &[u8]) -> Result<Vec<u8>, EngineError> {
    view.get(CATALOGUE, &column_key(column, bound))?.ok_or_else(|| damaged(()))
}

fn cells_of(column: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    memchr_iter(END, column).map(move |end| &column[std::mem::replace(&mut start, end + 1)..end])
}

/// The offset and mask of each of a token's bits, in a Bloom filter of this length.
fn bits(token: &Token, bytes: usize) -> impl Iterator<Item = (usize, u8)> {
    token.as_chunks::<4>().0.iter().map(move |word| {
        let bit = u32::from_le_bytes(*word) as usize;
        ((bit / 8) % bytes, 1u8 << (bit % 8))
    })
}

fn may_contain(bloom: &[u8], token: &Token) -> bool {
    bloom.is_empty() || bits(token, bloom.len()).all(|(offset, mask)| (bloom[offset] & mask) != 0)
}

pub fn delete_legacy_tokens(view: &dyn View, batch: &mut Batch) -> Result<(), EngineError> {
    let [from, to] = LEGACY_TOKENS;
    if !view.scan(CATALOGUE, from, Some(to), 1)?.is_empty() {
        batch.delete_range(CATALOGUE, from, to);
    }
    Ok(())
}

fn rows_with(column: &[u8], term: &Term) -> BTreeSet<usize> {
    let mut rows = BTreeSet::new();
    for needle in &term.needles {
        let (mut offset, mut row) = (0, 0);
        for found in needle.find_iter(column) {
            row += memchr_iter(END, &column[offset..found]).count();
            rows.insert(row);
            offset = found;
        }
    }
    rows
}

/// The keys of a block's rows that pass a filter with at least one term.
pub fn find(view: &dyn View, bound: &[u8], filter: &Filter) -> Result<Vec<Vec<u8>>, EngineError> {
    let mut rows = BTreeSet::new();
    for (number, term) in filter.0.iter().enumerate() {
        let found = rows_with(&read_column(view, term.column, bound)?, term);
        rows = if number == 0 { found } else { &rows & &found };
        if rows.is_empty() {
            return Ok(Vec::new());
        }
    }
    let column = read_column(view, KEYS, bound)?;
    let keys = Vec::from_iter(cells_of(&column));
    rows.into_iter().map(|row| keys.get(row).map(|key| key.to_vec()).ok_or_else(|| damaged(()))).collect()
}

fn read_block(view: &dyn View, bound: &[u8]) -> Result<Rows, EngineError> {
    let mut rows: Rows =
        cells_of(&read_column(view, KEYS, bound)?).map(|key| (key.to_vec(), Cells::default())).collect();
    for column in 0..COLUMNS {
        for (cells, cell) in rows.values_mut().zip(cells_of(&read_column(view, column, bound)?)) {
            cells[column] = String::from_utf8_lossy(cell).into_owned();
        }
    }
    Ok(rows)
}

fn put_columns(batch: &mut Batch, bound: &[u8], rows: &[(Vec<u8>, Cells)]) {
    for column in 0..=KEYS {
        let mut bytes = Vec::new();
        for (key, cells) in rows {
            bytes.extend_from_slice(cells.get(column).map_or(key.as_slice(), String::as_bytes));
            bytes.push(END);
        }
        batch.put(CATALOGUE, column_key(column, bound), bytes);
    }
}

impl Header {
    pub fn put(&self, batch: &mut Batch) {
        catalogue::store(batch, HEADER.to_vec(), self);
    }

    fn token(&self, kind: usize, bytes: &[u8]) -> Token {
        *blake3::keyed_hash(&self.token_key, &[&[kind as u8], bytes].concat()).as_bytes()
    }

    /// Stores and returns a block's Bloom filter. Its length depends only on the number of rows.
    fn put_bloom(&self, batch: &mut Batch, bound: &[u8], rows: &[(Vec<u8>, Cells)]) -> Vec<u8> {
        let bytes = (rows.len() * BLOOM_BYTES_PER_ROW).max(BLOOM_BYTES_MIN);
        let mut bloom = vec![0u8; bytes];
        for (_, cells) in rows {
            let whole = (0..EXACT_COLUMNS).flat_map(|column| cells[column].split('=').map(move |it| (column, it)));
            let parts = fragments(&cells[NAMES]).map(|it| (FRAGMENT, it));
            for (kind, value) in whole.filter(|(_, value)| !value.is_empty()).chain(parts) {
                bits(&self.token(kind, value.as_bytes()), bytes).for_each(|(offset, mask)| bloom[offset] |= mask);
            }
        }
        batch.put(CATALOGUE, [BOUND, bound].concat(), &bloom);
        bloom
    }
}

impl Blocks {
    pub fn open(view: &dyn View) -> Result<Self, EngineError> {
        let header = match view.get(CATALOGUE, HEADER)? {
            Some(stored) => catalogue::load(&stored).map_err(damaged)?,
            None => Header { token_key: rand::random(), unbuilt: Some(Vec::new()) },
        };
        let bounds = view.scan_prefix(CATALOGUE, BOUND, usize::MAX)?;
        Ok(Self {
            header,
            bounds: bounds.into_iter().map(|(key, bloom)| (key[BOUND.len()..].to_vec(), bloom)).collect(),
        })
    }

    /// The lower bound of the block that a key belongs in.
    pub fn bound_of(&self, key: &[u8]) -> &[u8] {
        self.bounds
            .range::<[u8], _>((Unbounded, Included(key)))
            .next_back()
            .map(|it| it.0.as_slice())
            .unwrap_or_default()
    }

    /// The last block with keys in `range` that may have a row which passes the filter.
    pub fn last_candidate(&self, filter: &Filter, range: &Range<Vec<u8>>) -> Option<&Vec<u8>> {
        let whole = filter.0.iter().filter_map(|term| Some((term.column, term.exact()?)));
        let parts = filter.0.iter().flat_map(Term::fragments).map(|it| (FRAGMENT, it.as_bytes()));
        let tokens = Vec::from_iter(whole.chain(parts).map(|(kind, value)| self.header.token(kind, value)));
        let end = range.end.as_slice();
        let mut blocks = self.bounds.range::<[u8], _>((Included(self.bound_of(&range.start).min(end)), Excluded(end)));
        blocks.rfind(|(_, bloom)| tokens.iter().all(|token| may_contain(bloom, token))).map(|(bound, _)| bound)
    }

    /// Gives the newest block without a Bloom filter one. Returns its bound and the filter, or nothing if all have one.
    pub fn add_bloom(&self, view: &dyn View, batch: &mut Batch) -> Result<Pairs, EngineError> {
        let Some((bound, _)) = self.bounds.iter().rfind(|(_, bloom)| bloom.is_empty()) else { return Ok(Vec::new()) };
        let rows = Vec::from_iter(read_block(view, bound)?);
        Ok(vec![(bound.clone(), self.header.put_bloom(batch, bound, &rows))])
    }

    /// Merges rows into one block, and returns the bounds and Bloom filters that replace it. An empty row is removed.
    /// Unless the rows `are_newer`, those that the block has already stay.
    pub fn merge(
        &self,
        view: &dyn View,
        batch: &mut Batch,
        rows: &[(Vec<u8>, Cells)],
        are_newer: bool,
    ) -> Result<Pairs, EngineError> {
        let Some(bound) = rows.first().map(|(key, _)| self.bound_of(key)) else { return Ok(Vec::new()) };
        let mut block = if self.bounds.is_empty() { Rows::new() } else { read_block(view, bound)? };
        for (key, cells) in rows {
            if are_newer || !block.contains_key(key) {
                block.insert(key.clone(), cells.clone());
            }
        }
        let block = Vec::from_iter(block.into_iter().filter(|(_, cells)| *cells != Cells::default()));
        let part_rows = block.len().div_ceil(block.len().div_ceil(BLOCK_ROWS_MAX).max(1));
        let mut parts = block.chunks(part_rows.max(1));
        let mut bounds = Vec::new();
        let first = (bound, parts.next().unwrap_or_default());
        for (bound, part) in std::iter::once(first).chain(parts.map(|part| (part[0].0.as_slice(), part))) {
            put_columns(batch, bound, part);
            bounds.push((bound.to_vec(), self.header.put_bloom(batch, bound, part)));
        }
        self.header.put(batch);
        Ok(bounds)
    }
}
