//! Which sites a restored node has asked for what it lost, and which have yet to answer.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::v2::Topic;

use super::Messages;
use crate::store::tables;
use crate::{Result, lock};

/// A restored node's request for several pairs of sites. Release 0.4 refuses it as malformed.
pub(crate) const NODE_RESTORED: Topic = Topic(45);

/// How long a restored node leaves its old records alone while answers are outstanding.
const HOLD_MS: u64 = 30_000;

/// One of this node's sites, and another node's.
pub(crate) type Parties = (SiteId, SiteId);

/// The order of fields is part of the disk format.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Awaited {
    pub restore: UnixMillis,
    pub request: [u8; 16],
    pub open: BTreeSet<Parties>,
    pub answered: BTreeSet<Parties>,
    /// The sites that joined after the backup were asked too.
    pub has_asked_all: bool,
}

impl Awaited {
    pub fn has_asked_for(&self, own: &SiteId) -> bool {
        self.open.iter().chain(&self.answered).any(|(asker, _)| asker == own)
    }
}

tables! {
    /// The sites that this node has asked for what its latest restore lost, and those that have answered.
    pub(crate) AWAITED_SITES: Table<(), Awaited> {
        number: Prefix::AwaitedSites, scope: Federation, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is only one"),
    }
}

impl Messages {
    /// `None` until the first requests after the latest restore are queued.
    pub(crate) fn awaited(&self) -> Result<Option<Awaited>> {
        let Some(restore) = self.store.restored() else { return Ok(None) };
        Ok(AWAITED_SITES.get(&self.store, &())?.filter(|it| it.restore == restore.at))
    }

    /// The active sites that have not answered since the restore, and whether that is because of their release.
    pub fn unanswered(&self) -> Result<BTreeSet<(SiteId, bool)>> {
        let Some(awaited) = self.awaited()? else { return Ok(BTreeSet::new()) };
        let active = BTreeSet::from_iter(self.ledger.hospitals()?.into_iter().map(|it| it.id));
        let sites = awaited.open.into_iter().map(|(_, other)| other).filter(|it| active.contains(it));
        Ok(sites.map(|it| (it.clone(), lock(&self.unsupported).contains(&(it, Topic::RESTORED)))).collect())
    }

    /// Whether news of something that began at this time may be about to return, so that workers should not act on it.
    pub(crate) fn may_return(&self, began: UnixMillis) -> bool {
        self.store.restored().is_some_and(|it| began < it.at && self.clock.now().0.abs_diff(it.at.0) < HOLD_MS)
            && !self.awaited().is_ok_and(|it| it.is_some_and(|it| it.open.is_empty()))
    }
}
