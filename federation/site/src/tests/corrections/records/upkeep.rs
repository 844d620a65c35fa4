//! Samples of the tables of the store and the restriction journal.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("upkeep", |_| Vec::new())]
}
