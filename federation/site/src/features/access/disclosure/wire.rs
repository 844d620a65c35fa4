//! The continuation of a direct lookup whose answer was full (protocol 4).

use serde::{Deserialize, Serialize};
use tessera_federation::wire::v2::{DirectLookup, Topic};
use tessera_federation::wire::{DecodeError, Format};

use crate::store::Cursor;

/// An [`OlderStudies`]. It is answered like a direct lookup.
pub(crate) const OLDER_STUDIES: Topic = Topic(16);

#[derive(Serialize, Deserialize)]
pub(super) struct OlderStudies {
    /// The position and tiebreak of the last known study's [`offer_cursor`].
    pub after: (u64, u64),
    pub lookup: DirectLookup,
}

impl Format for OlderStudies {
    const WHAT: &'static str = "continued lookup";
    const BYTES_MAX: usize = 8 * 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        match self.lookup.patient.is_empty() || self.lookup.emergency.is_some() {
            true => Self::invalid("it must name a patient and no emergency"),
            false => Ok(()),
        }
    }
}

/// Orders restricted studies, newest first. Both sites compute it, so it is part of the format.
pub(super) fn offer_cursor(study_date: &str, uid: &str) -> Cursor {
    let digits = String::from_iter(study_date.chars().filter(char::is_ascii_digit).take(8));
    Cursor::of(u64::MAX - digits.parse().unwrap_or(0), &uid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_offers_is_frozen() {
        let hash = blake3::hash(b"\x031.3").to_hex();
        for (date, position) in [("20240131", "fffffffffecb28fc"), ("", "ffffffffffffffff")] {
            assert_eq!(offer_cursor(date, "1.3").to_string(), format!("{position}{}", &hash[..16]));
        }
    }
}
