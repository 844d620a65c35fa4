//! Every list is read page by page: pass a page's `next` as the `cursor` of the following request.

use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Result;
use crate::http::problem::Problem;

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 500;

#[derive(Serialize, ToSchema)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// The cursor of the next page, or null after the last. Only null ends a list: a page may be short or empty.
    pub next: Option<String>,
    /// The list is longer than the node can return; narrow the search.
    pub truncated: bool,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PageParameters {
    /// The `next` of the previous page.
    cursor: Option<String>,
    /// Items in a page: 1 to 500, by default 50.
    #[param(value_type = Option<u32>)]
    limit: Option<String>,
}

#[derive(Clone, Copy)]
pub struct Paging {
    pub cursor: Option<u32>,
    pub limit: usize,
}

impl<S: Send + Sync> FromRequestParts<S> for Paging {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        let parameters = Query::try_from_uri(&parts.uri).map_err(|error| Problem::invalid("cursor", error))?;
        let Query(PageParameters { cursor, limit }) = parameters;
        let cursor = cursor.map(|text| text.parse().map_err(|_| Problem::invalid("cursor", "invalid cursor")));
        let limit = limit.map_or(Some(LIMIT_DEFAULT), |text| text.parse().ok()).filter(|n| (1..=LIMIT_MAX).contains(n));
        let limit = limit.ok_or_else(|| Problem::invalid("limit", format!("limit must be 1 to {LIMIT_MAX}")))?;
        Ok(Self { cursor: cursor.transpose()?, limit })
    }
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
