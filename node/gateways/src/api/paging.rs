//! The query parameters that select a page of a list, and the pages of a list that an operation returns whole.

use axum::extract::Query;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::value::RawValue;
use tessera_api::paging::{Page, Paging, Window};
use tessera_site::message;
use utoipa::IntoParams;

use super::Result;
use crate::http::problem::Problem;

const LIMIT_DEFAULT: usize = 50;
const LIMIT_MAX: usize = 500;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PageParameters {
    /// The `next` of the previous page.
    cursor: Option<String>,
    /// Items in a page: 1 to 500, by default 50.
    #[param(value_type = Option<u32>)]
    limit: Option<String>,
}

pub fn window(uri: &Uri) -> Result<Window> {
    let parameters = Query::try_from_uri(uri).map_err(|error| Problem::invalid("cursor", error))?;
    let Query(PageParameters { cursor, limit }) = parameters;
    let limit = limit.map_or(Some(LIMIT_DEFAULT), |text| text.parse().ok()).filter(|n| (1..=LIMIT_MAX).contains(n));
    let limit =
        limit.ok_or_else(|| tessera_api::Error::invalid("limit", message!("limit must be 1 to {LIMIT_MAX}")))?;
    Ok(Window::new(cursor, limit))
}

/// The number that a cursor begins with.
pub fn paging(window: &Window) -> Result<Paging> {
    let cursor = window.cursor.as_ref().and_then(|it| it.split('.').next()).map(str::parse).transpose();
    Ok(Paging { cursor: cursor.map_err(|_| Problem::invalid("cursor", "invalid cursor"))?, limit: window.limit })
}

/// A list's first items, or all of them.
#[derive(Default, Deserialize)]
pub struct Beginning<'a> {
    #[serde(borrow)]
    pub items: Vec<&'a RawValue>,
    pub next: Option<String>,
    pub truncated: bool,
}

/// A hash of an item's `id`, or else of the whole item.
fn anchor(item: &RawValue) -> String {
    #[derive(Deserialize)]
    struct Identified<'a> {
        id: &'a str,
    }
    let name = serde_json::from_str::<Identified<'_>>(item.get()).map_or(item.get(), |it| it.id);
    blake3::hash(name.as_bytes()).to_hex()[..12].to_owned()
}

impl<'a> Beginning<'a> {
    /// A cursor is an offset and the anchors of the items before and at it, since an offset alone would skip items once
    /// earlier ones are dealt with. If both items are gone, the list starts again.
    pub fn page(self, window: &Window) -> Result<Page<&'a RawValue>> {
        let (offset, count) = (paging(window)?.cursor.unwrap_or(0) as usize, self.items.len());
        let anchors = Vec::from_iter(window.cursor.iter().flat_map(|it| it.split('.').skip(1)));
        let starts = anchors.iter().zip([1, 0]).filter_map(|(wanted, step)| {
            let found = (0..count).filter(|at| anchor(self.items[*at]) == *wanted);
            found.map(|at| at + step).min_by_key(|at| at.abs_diff(offset))
        });
        let start = if anchors.is_empty() { offset.min(count) } else { starts.min().unwrap_or(0) };
        let end = count.min(start + window.limit);
        let around = self.items[end.saturating_sub(1)..].iter().take(2).map(|it| anchor(it));
        let next = (end < count || self.next.is_some()).then(|| format!("{end}.{}", Vec::from_iter(around).join(".")));
        Ok(Page { items: self.items[start..end].to_vec(), truncated: self.truncated && next.is_none(), next })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(list: &str, cursor: Option<String>) -> (String, Option<String>) {
        let list = Beginning { items: serde_json::from_str(list).expect("JSON"), ..Beginning::default() };
        let Ok(page) = list.page(&Window::new(cursor, 2)) else { panic!("the cursor is refused") };
        (page.items.iter().map(|it| it.get()).collect(), page.next)
    }

    #[test]
    fn a_list_ends_also_if_its_items_are_equal() {
        for list in ["[7,7,7,7,7,7,7]", "[1,2,1,2,1,2,1]", "[1,2,2,1,1,2,2]"] {
            let pages = std::iter::successors(Some(read(list, None)), |it| Some(read(list, Some(it.1.clone()?))));
            assert_eq!(String::from_iter(pages.take(9).map(|it| it.0)), list.replace(['[', ',', ']'], ""));
        }
    }

    #[test]
    fn the_second_page_skips_nothing_after_a_change() {
        for (before, after, expected, has_more) in [
            ("[1,2,3,4]", "[1,2,3,4]", "34", false),
            ("[1,2,3,4]", "[3,4,5]", "34", true),
            ("[1,2,3,4]", "[0,1,2,4]", "4", false),
            ("[1,2,3,4]", "[1,3,4,2]", "34", true),
            ("[1,2,3,4]", "[1,4]", "14", false),
            ("[1,2,3,4]", "[]", "", false),
            ("[7,7,7,8]", "[7,7,7,8]", "78", false),
        ] {
            let (items, next) = read(after, read(before, None).1);
            assert_eq!((items.as_str(), next.is_some()), (expected, has_more), "{after}");
        }
        assert_eq!(read("[1,2,3]", Some("2".into())).0, "3");
    }
}
