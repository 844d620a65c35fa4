//! Samples of the tables of films, research, teaching and retention.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("secondary_use", |_| Vec::new())]
}
