//! Every list is read page by page: pass a page's `next` as the `cursor` of the following request.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// The cursor of the next page, or null after the last. Only null ends a list: a page may be short or empty.
    pub next: Option<String>,
    /// The list is longer than the node can return; narrow the search.
    pub truncated: bool,
}

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
pub struct Paging {
    pub cursor: Option<u32>,
    pub limit: usize,
}

impl Paging {
    fn offset(self) -> usize {
        self.cursor.unwrap_or(0) as usize
    }

    /// How many of a list's first items it takes to fill this page and to know whether another follows.
    pub fn items_needed(self) -> u32 {
        u32::try_from(self.offset() + self.limit + 1).unwrap_or(u32::MAX)
    }

    /// This page of a list. `has_more` says that the list goes on beyond `items`.
    pub fn page<T>(self, items: Vec<T>, has_more: bool) -> Page<T> {
        let end = self.offset() + self.limit;
        let next = (items.len() > end).then(|| end.to_string());
        let items = items.into_iter().skip(self.offset()).take(self.limit).collect();
        Page { items, truncated: has_more && next.is_none(), next }
    }
}

/// Selects a page by a cursor that keeps its place while the list changes.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Window {
    pub cursor: Option<String>,
    pub limit: usize,
}

impl Window {
    pub const fn new(cursor: Option<String>, limit: usize) -> Self {
        Self { cursor, limit }
    }
}
