//! Names the lost referrals within one node that release 0.3 journalled. Later ones wait for the continuous copy.

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;

use super::Referrals;
use crate::features::deletions::{Item, was_deleted};
use crate::store::journal::wire::Kind;
use crate::{Caller, DAY_MS, Result};

/// How long after a restore its losses are named.
const NAMED_MS: u64 = 14 * DAY_MS;

/// It names no patient, because nothing is ever deleted from the journal. It is stored as postcard.
#[derive(Serialize, Deserialize)]
pub struct Sent {
    pub id: ConsultationId,
    pub at_ms: u64,
    pub user: String,
    pub from: SiteId,
    pub to: SiteId,
}

impl Referrals {
    /// The referrals of the caller's site that are missing after a recent restore, oldest first. It may block.
    pub fn lost(&self, caller: &Caller) -> Result<Vec<Sent>> {
        let (store, mut lost) = (&self.cases.store, Vec::new());
        if store.restored().is_none_or(|it| !it.is_waiting && it.at.0 + NAMED_MS < self.clock.now().0) {
            return Ok(lost);
        }
        if store.last_rollback().is_none() && store.restored().is_some_and(|it| it.replayed == 0) {
            return Ok(lost);
        }
        for entry in store.journal_entries_of(Kind::SentReferral)? {
            let sent: Sent = entry.read()?;
            if (caller.may_see(sent.from.as_str()) || caller.may_see(sent.to.as_str()))
                && self.cases.book.referral(&sent.id)?.is_none()
                && !was_deleted(store, &Item::Referral(sent.id), sent.at_ms)?
            {
                lost.push(sent);
            }
        }
        lost.sort_by_key(|it| it.at_ms);
        Ok(lost)
    }
}
