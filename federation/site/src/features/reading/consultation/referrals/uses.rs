//! Finds the referrals that a deletion must consider: the old ones, and those that ended without being accepted.

use tessera_consensus::{SiteId, UnixMillis};

use super::wire::Referral;
use super::{REFERRALS, Side};
use crate::Result;
use crate::features::consultation::CaseBook;
use crate::store::Ordered;

/// No site has an empty ID.
const ALL: Vec<u8> = Vec::new();

/// Lists all referrals by their last change, and under their receiver those that it may have to forget.
pub(super) static OLDEST: Ordered<Referral> = Ordered {
    name: "oldest",
    terms: |referral| {
        let mut terms = vec![ALL];
        if referral.ended_unaccepted() && !referral.is_concealed() {
            terms.push(referral.site(Side::Receiver).as_str().into());
        }
        terms
    },
    position: |referral| referral.changed().0,
};

impl CaseBook {
    /// The referrals that last changed before a time.
    pub(crate) fn referrals_older_than(&self, before: UnixMillis) -> Result<impl Iterator<Item = Result<Referral>>> {
        let referrals = self.oldest_referrals(vec![ALL])?;
        Ok(referrals.take_while(move |found| !matches!(found, Ok(referral) if referral.changed() >= before)))
    }

    /// The referrals to these sites that ended without being accepted, and still name their patient.
    pub(crate) fn unaccepted_referrals(&self, receivers: &[SiteId]) -> Result<impl Iterator<Item = Result<Referral>>> {
        self.oldest_referrals(receivers.iter().map(|site| site.as_str().into()).collect())
    }

    fn oldest_referrals(&self, terms: Vec<Vec<u8>>) -> Result<impl Iterator<Item = Result<Referral>>> {
        Ok(REFERRALS.ordered(&self.store, &OLDEST, terms, None)?.map(|found| Ok(found?.1)))
    }
}
