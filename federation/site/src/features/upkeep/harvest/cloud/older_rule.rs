//! Has each study that release 0.4 assigned by its description judged by its images.
//!
//! A record keeps the fingerprints of the listings that it was read from, each with a tag that says how. Those of
//! release 0.4 lack a tag, so the next pass or confirmation reads the study again. The state is in the record itself,
//! so it survives a restart, a restore and a site's move.

use std::collections::BTreeSet;

use super::{Harvests, Result};
use crate::catalogue::declared::Listing;
use crate::catalogue::sources::{Source, Sourced};

/// How a record's sources relate to its listings.
#[derive(Clone, Copy)]
pub(super) enum Basis {
    /// They were read from the study's series or images.
    Read,
    /// The cloud did not tell, so the earlier ones stand. Only a complete pass or a confirmation asks again.
    Kept,
}

impl Basis {
    /// It replaces a fingerprint's first bytes, which leaves 80 bits, and is part of the disk format.
    const fn tag(self) -> &'static [u8] {
        match self {
            Self::Read => b"images",
            Self::Kept => b"unread",
        }
    }

    /// A listing's fingerprint as a record keeps it.
    pub(super) fn fingerprint(self, listing: &Listing) -> [u8; 16] {
        let mut fingerprint = listing.fingerprint;
        fingerprint[..self.tag().len()].copy_from_slice(self.tag());
        fingerprint
    }
}

/// Whether a record is of these very listings, but its sources may be those of an addition.
pub(super) fn is_unconfirmed(record: &Sourced, listed: &[Listing]) -> bool {
    let untagged = listed.iter().map(|listing| listing.fingerprint);
    let kept = listed.iter().map(|listing| Basis::Kept.fingerprint(listing));
    record.fingerprints.iter().copied().eq(untagged) || record.fingerprints.iter().copied().eq(kept)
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
        if !is_unconfirmed(known, listed) || found == known.sources || self.indexed(known)?.is_none() {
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
