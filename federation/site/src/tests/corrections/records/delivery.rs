//! Samples of the tables of messages and deliveries.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("delivery", |_| Vec::new())]
}
