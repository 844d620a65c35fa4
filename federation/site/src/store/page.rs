//! Pages of an ordered list. A cursor stays valid while records are added and removed.

use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

use crate::Result;

/// A place in a list: a position, and a number that tells equal positions apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cursor(pub(super) u128);

impl Cursor {
    pub const fn new(position: u64, tiebreak: u64) -> Self {
        Self((position as u128) << 64 | tiebreak as u128)
    }

    /// Tells equal positions apart by an ID. Cursors appear in URLs, so it must not be a patient's.
    pub(crate) fn of(position: u64, id: &impl serde::Serialize) -> Self {
        let hash = blake3::hash(&tessera_consensus::wire::encode(id));
        Self::new(position, u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at])))
    }

    /// Orders items by their cursors, for [`Paging::take`].
    pub(crate) fn sorted<T>(items: impl IntoIterator<Item = (Self, T)>) -> impl Iterator<Item = Result<(Self, T)>> {
        let mut items = Vec::from_iter(items);
        items.sort_by_key(|it| it.0);
        items.into_iter().map(Ok)
    }

    pub(crate) const fn position(self) -> u64 {
        (self.0 >> 64) as u64
    }

    /// In an index, the hash of the record's name.
    pub(crate) const fn tiebreak(self) -> u64 {
        self.0 as u64
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", self.0)
    }
}

impl FromStr for Cursor {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, ParseIntError> {
        // A cursor that was cut off would silently start the list again.
        u128::from_str_radix(if text.len() == 32 { text } else { "" }, 16).map(Self)
    }
}

/// Which page is wanted.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Paging {
    pub after: Option<Cursor>,
    pub limit: usize,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Page<T> {
    pub items: Vec<T>,
    /// Where the next page starts; `None` if this is the last.
    pub next: Option<Cursor>,
}

impl Paging {
    pub const ALL: Self = Self::new(None, usize::MAX);

    pub const fn new(after: Option<Cursor>, limit: usize) -> Self {
        Self { after, limit }
    }

    /// This page of a list that is filtered and ordered already.
    pub fn take<T>(self, list: impl IntoIterator<Item = Result<(Cursor, T)>>) -> Result<Page<T>> {
        let (mut items, mut last) = (Vec::new(), self.after);
        for found in list {
            let (cursor, item) = found?;
            if Some(cursor) <= self.after {
                continue;
            }
            if items.len() >= self.limit.max(1) {
                return Ok(Page { items, next: last });
            }
            items.push(item);
            last = Some(cursor);
        }
        Ok(Page { items, next: None })
    }
}
