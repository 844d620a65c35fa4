//! Samples of the tables of consultations and referrals.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("reading", |_| Vec::new())]
}
