//! Selects the requested page of a search's results.

use super::{Query, Warning};

/// Counts results as they are found. Those before the page are counted but not kept.
pub(super) struct Page {
    first: usize,
    end: usize,
    count: usize,
}

impl Page {
    pub fn of(query: &Query) -> Self {
        Self { first: query.offset, end: query.offset.saturating_add(query.limit()), count: 0 }
    }

    /// Whether the next result comes before the page.
    pub fn skips_next(&self) -> bool {
        self.count < self.first
    }

    /// Counts one more result, and returns whether it is on the page.
    pub fn admit(&mut self) -> bool {
        self.count += 1;
        self.first < self.count && self.count <= self.end
    }

    /// Whether a result beyond the page has been counted.
    pub fn has_more(&self) -> bool {
        self.count > self.end
    }

    pub fn warning(&self) -> Option<Warning> {
        self.has_more().then_some(Warning::MoreResults { next_offset: self.end })
    }
}

/// Returns the requested page of results that are all in memory, and adds a warning if it is not the last.
pub(super) fn page<T>(results: Vec<T>, query: &Query, warnings: &mut Vec<Warning>) -> Vec<T> {
    let mut page = Page::of(query);
    let inside = results.into_iter().filter(|_| page.admit()).collect();
    warnings.extend(page.warning());
    inside
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_before_the_page_are_counted_but_not_kept() {
        // (offset, limit, results, first result that is kept, how many, whether there are more)
        let table = [
            (0, 2, 5, Some(0), 2, true),
            (3, 2, 5, Some(3), 2, false),
            (4, 2, 5, Some(4), 1, false),
            (9, 2, 5, None, 0, false),
            (0, 0, 5, None, 0, true),
        ];
        for (offset, limit, results, first, kept, more) in table {
            let mut query = Query::default();
            query.set_limit(limit);
            query.offset = offset;
            let mut warnings = Vec::new();
            let inside = page((0..results).collect(), &query, &mut warnings);
            assert_eq!((inside.first().copied(), inside.len()), (first, kept), "{offset} {limit}");
            assert_eq!(!warnings.is_empty(), more, "{offset} {limit}");
        }
    }
}
