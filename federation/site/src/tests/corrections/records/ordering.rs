//! Samples of the tables of orders, assessment and recognition.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("ordering", |_| Vec::new())]
}
