//! P4, the holder decides: what leaves was permitted by the patient, its disclosure was on the holder's disk before,
//! and the holder's knowledge was fresher than the limit, by the true time; what the holder has withdrawn does not
//! leave.
//!
//! Each opening and each frame is judged as it is made; at the end, who was removed must be out. Not here: what
//! patients took back ([`super::revocation_bites`]).

use tessera_consensus::kernel::{self, Standing};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::{LedgerSize, UnixMillis};

use super::{NodeEnd, Oracle};
use crate::clock::true_time;
use crate::founding::Founding;
use crate::journal::Promise;
use crate::runtime::lock;
use crate::truth::{Closed, Door, HANDED_OVER_MS, Truth};

/// A frame that a holder hands to the transport.
#[derive(Clone, Copy, Debug)]
pub struct Leaving {
    pub door: Door,
    pub disclosure_is_durable: bool,
    /// True time at which the holder withdrew the examination, and since when its own ledger says the door is closed.
    pub withdrawn: Option<UnixMillis>,
    pub closed_here: Option<UnixMillis>,
    /// Time of the newest certificate that the holder has.
    pub certified: UnixMillis,
}

/// What a holder knew when it opened a door.
#[derive(Clone, Copy, Debug)]
pub struct Opening {
    pub door: Door,
    /// How much of its own ledger is certified, and of how much the requester has proved to know.
    pub knows: LedgerSize,
    pub seen: LedgerSize,
    /// Whether its ledger has the requester as an active member.
    pub is_member: bool,
    /// Whether it has taken back the row of its crosswalk by which it knows the patient elsewhere.
    pub has_unlinked: bool,
}

impl Truth {
    pub fn opened(&self, Opening { door, knows, seen, is_member, has_unlinked }: Opening) {
        let whom = format!("{} opens to {}, knowing {} entries,", door.holder, door.requester, knows.0);
        let breach = |what| self.journal.breach(Promise::HolderDecides, what);
        if seen > knows {
            breach(format!("{whom} what is asked for by one that knows {}", seen.0));
        }
        if self.is_closed_in(door, knows) {
            breach(format!("{whom} what these say that patient {} does not allow", door.patient));
        }
        if !is_member {
            breach(format!("{whom} though these say that it was suspended or removed"));
        }
        if has_unlinked {
            breach(format!("{whom} patient {}'s images by a row that it has taken back", door.patient));
        }
    }

    /// A session has put a request to the rules. They refuse stale knowledge too, and must not hide that it did not.
    pub(crate) fn decided(&self, door: Door, age_ms: u64) {
        if age_ms > self.grace_ms(door) {
            let what = format!("{} decides for {} on knowledge that is {age_ms} ms old", door.holder, door.requester);
            self.journal.breach(Promise::HolderDecides, what);
        }
    }

    /// Manifest, hashes or pixels leave a holder.
    pub fn leaves(&self, frame: Leaving) {
        let Leaving { door, disclosure_is_durable, withdrawn, closed_here, certified } = frame;
        let whom = format!("{} of patient {} for {}", door.holder, door.patient, door.requester);
        let breach = |what| self.journal.breach(Promise::HolderDecides, what);
        let grace_ms = self.grace_ms(door);
        let closed = self.closed(door, grace_ms);
        self.leaves_unrevoked(&whom, closed);
        if let Some(Closed::Otherwise(why)) = closed {
            breach(format!("images leave {whom}, though {why}"));
        }
        if !disclosure_is_durable {
            breach(format!("images leave {whom} before the disclosure is written down"));
        }
        if let Some(ago_ms) = withdrawn.map(|since| true_time().since(since)).filter(|ms| *ms > HANDED_OVER_MS) {
            breach(format!("images leave {whom}, though the examination was withdrawn {ago_ms} ms ago"));
        }
        self.ends_when_told(&whom, closed_here);
        let age_ms = true_time().since(certified);
        if age_ms > grace_ms {
            breach(format!("images leave {whom}, whose knowledge is {age_ms} ms old"));
        }
    }
}

impl Oracle {
    /// Whom the core's operators removed does not belong to the federation any more.
    pub(super) fn strangers_are_out(&self, founding: &Founding, end: &NodeEnd) -> Result<(), ReplicaError> {
        for host in &lock(&self.seen).expelled {
            let record = kernel::node(end.replica.view(), &founding.identity(*host).node)?;
            if record.is_none_or(|record| record.standing != Standing::Removed) {
                let what = format!("{host} was removed, and belongs to the federation on {} all the same", end.host);
                self.journal.breach(Promise::HolderDecides, what);
            }
        }
        Ok(())
    }
}
