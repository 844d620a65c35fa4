//! Samples of the tables of identity, registration and disclosure.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("access", |_| Vec::new())]
}
