//! Foresees which open membership proposal the ledger would drop for a new one of this node.
//!
//! The ledger has no way to withdraw a proposal, so one that nobody has completed in a week may be replaced.

use tessera_consensus::kernel::KIND_MEMBERSHIP;
use tessera_consensus::kernel::membership::{Change, Proposal, Proposed, approved_at, proposals};
use tessera_consensus::wire::v1::Leaf;
use tessera_federation::outbox::URGENT_COMMANDS_MAX;

use crate::member::Member;

/// These two repeat a released rule of `kernel::membership`.
const OPEN_MAX: usize = 8;
const OPEN_IN_CORE_MAX: usize = 32;
const PROTECTED_MS: u64 = 7 * 86_400_000;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Room {
    Free,
    InPlaceOf(Change),
    Full,
}

/// `own` are the node's proposals, oldest first, each with whether it is stale.
fn room(own: &[(Change, bool)], max: usize, new: &Change) -> Room {
    // Shutting out a compromised node cannot wait.
    let is_urgent = matches!(new, Change::Suspend(_) | Change::Remove(_));
    match own.len().checked_sub(max).map(|at| &own[at]) {
        None => Room::Free,
        Some((oldest, is_stale)) if *is_stale || is_urgent => Room::InPlaceOf(oldest.clone()),
        Some(_) => Room::Full,
    }
}

impl Member {
    /// An approval takes no room. Proposals in the outbox count as open.
    pub(super) fn room_for(&self, new: &Change) -> anyhow::Result<Room> {
        let (state, mut queued) = (self.replica.view(), Vec::new());
        let commands = self.site.base.commands.outbox().untold(URGENT_COMMANDS_MAX as usize)?;
        for (_, _, public) in commands.iter().filter(|it| it.1 == KIND_MEMBERSHIP) {
            let proposed = Proposed::from_bytes(public)?;
            queued.extend(approved_at(state, &self.node, &proposed)?.is_none().then_some(proposed));
        }
        let (mut open, mut own) = (proposals(state)?, Vec::new());
        if open.iter().any(|it| it.proposed.change == *new) {
            return Ok(Room::Free);
        }
        queued.retain(|queued| open.iter().all(|it| it.proposed != *queued));
        open.retain(|it| it.approvals.first().is_some_and(|first| first.0 == self.node));
        open.sort_by_key(|it| it.approvals[0].1);
        for proposal in &open {
            own.push((proposal.proposed.change.clone(), self.is_stale_proposal(proposal)?));
        }
        own.extend(queued.into_iter().map(|it| (it.change, false)));
        // A node that has left the core keeps the places that it has filled.
        let max = open.len().max(if self.ledger().is_core()? { OPEN_IN_CORE_MAX } else { OPEN_MAX });
        Ok(room(&own, max, new))
    }

    fn is_stale_proposal(&self, proposal: &Proposal) -> anyhow::Result<bool> {
        let Some(entry) = self.replica.kept_entry(proposal.approvals[0].1)? else { return Ok(true) };
        Ok(self.site.base.clock.now().since(Leaf::from_bytes(&entry.leaf)?.time) >= PROTECTED_MS)
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::{Hash, NodeId};

    use super::*;

    #[test]
    fn a_proposal_gives_way_only_when_stale_or_to_a_suspension() {
        let suspension = Change::Suspend(NodeId::new(Hash::blake3(&[])));
        for (count, stale, new, expected) in [
            (7, 0, Change::ShareKeys, Room::Free),
            (8, 0, Change::ShareKeys, Room::Full),
            (8, 1, Change::ShareKeys, Room::InPlaceOf(Change::Protocol(0))),
            (9, 1, Change::ShareKeys, Room::Full),
            (8, 0, suspension, Room::InPlaceOf(Change::Protocol(0))),
        ] {
            let own = Vec::from_iter((0..count).map(|it| (Change::Protocol(it), it < stale)));
            assert_eq!(room(&own, OPEN_MAX, &new), expected, "{count} open, {stale} stale");
        }
    }
}
