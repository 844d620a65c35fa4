//! Has each study that release 0.4 assigned by its description judged once by its images.
//!
//! A record keeps the fingerprints of the listings that it was read from. Those of release 0.4 lack a tag, so they
//! match no listing, and the next pass or confirmation reads the study again. The state is in the record itself, so it
//! survives a restart, a restore and a site's move.

use std::collections::BTreeSet;

use super::{Harvests, Result};
use crate::catalogue::declared::Listing;
use crate::catalogue::sources::{Source, Sourced};

/// It replaces a fingerprint's first bytes, and is part of the disk format.
const TAG: &[u8] = b"images";

/// A listing's fingerprint as a record keeps it.
pub(super) fn tagged(listing: &Listing) -> [u8; 16] {
    let mut fingerprint = listing.fingerprint;
    fingerprint[..TAG.len()].copy_from_slice(TAG);
    fingerprint
}

/// Whether a record's sources may be those of an addition.
pub(super) fn has_assigned(record: &Sourced) -> bool {
    record.fingerprints.iter().any(|fingerprint| !fingerprint.starts_with(TAG))
}

/// Whether release 0.4 read a record from these very listings.
pub(super) fn has_read(record: &Sourced, listed: &[Listing]) -> bool {
    record.fingerprints.iter().eq(listed.iter().map(|listing| &listing.fingerprint))
}

impl Harvests {
    /// Adds the older rule's sources to those `found`, if both leave an indexed study where it is. The study then keeps
    /// its description, and waits for a person if a later table separates them.
    pub(super) fn with_agreeing_sources(
        &self,
        known: &Sourced,
        listed: &[Listing],
        found: BTreeSet<Source>,
    ) -> Result<BTreeSet<Source>> {
        if !has_read(known, listed) || found == known.sources || self.indexed(known)?.is_none() {
            return Ok(found);
        }
        let both = &found | &known.sources;
        if self.would_misfile(known, &found)? || self.would_misfile(known, &both)? {
            return Ok(found);
        }
        Ok(both)
    }

    fn would_misfile(&self, known: &Sourced, sources: &BTreeSet<Source>) -> Result<bool> {
        let record = Sourced { sources: sources.clone(), ..known.clone() };
        let matcher = self.matcher(&known.cloud)?;
        Ok(self.placement(&record, matcher.as_deref())?.is_misfiled)
    }
}
