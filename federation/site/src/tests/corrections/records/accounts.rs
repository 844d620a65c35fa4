//! Samples of the tables of accounts, audit, consent and keys.

use super::Sample;

pub(super) fn samples() -> Vec<Sample> {
    vec![Sample::new("accounts", |_| Vec::new())]
}
