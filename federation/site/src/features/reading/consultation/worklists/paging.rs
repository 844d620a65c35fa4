//! Pages through a list whose order changes. A cursor is an offset with a hash of the cases before it.

/// With the hash's 32 bits, a cursor still fits a JavaScript number.
const OFFSET_BITS: u32 = 20;

fn cursor_after(passed: &[[u8; 16]]) -> u64 {
    let mut sorted = passed.to_vec();
    sorted.sort_unstable();
    let hash = blake3::hash(&sorted.concat());
    let short = u32::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]));
    (u64::from(short) << OFFSET_BITS) | passed.len() as u64
}

fn offset_of(cursor: u64) -> usize {
    (cursor % (1 << OFFSET_BITS)) as usize
}

/// How many of a list's first cases [`page`] looks at.
pub(super) fn needed(cursor: Option<u64>, size: usize) -> usize {
    offset_of(cursor.unwrap_or(0)) + size + 1
}

/// A page's offset, and the next cursor. If other cases now precede the cursor, the list starts again, so that none
/// is skipped. A cursor of an earlier release is a plain offset.
pub(super) fn page(ids: &[[u8; 16]], cursor: Option<u64>, size: usize) -> (usize, Option<u64>) {
    let cursor = cursor.unwrap_or(0);
    let offset = offset_of(cursor);
    let is_valid = cursor == offset as u64 || ids.get(..offset).is_some_and(|it| cursor_after(it) == cursor);
    let from = if is_valid { offset } else { 0 };
    (from, (ids.len() > from + size).then(|| cursor_after(&ids[..from + size])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_between_two_pages_skips_no_case() {
        let ids = |names: &str| Vec::from_iter(names.bytes().map(|it| [it; 16]));
        let (_, cursor) = page(&ids("abcd"), None, 2);
        for (now, expected) in [("abcd", 2), ("badc", 2), ("bcd", 0), ("dabc", 0), ("d", 0)] {
            assert_eq!(page(&ids(now), cursor, 2).0, expected, "{now}");
        }
        assert_eq!(page(&ids("abcd"), Some(2), 2), (2, None));
    }

    #[test]
    fn the_front_of_a_list_gives_the_same_page_as_all_of_it() {
        let all = Vec::from_iter((0..9).map(|number| [number; 16]));
        let outdated = page(&all[1..], None, 2).1;
        for cursor in [None, page(&all, None, 2).1, outdated, Some(6), Some(7), Some(20)] {
            let front = &all[..needed(cursor, 2).min(all.len())];
            assert_eq!(page(front, cursor, 2), page(&all, cursor, 2), "{cursor:?}");
        }
    }
}
