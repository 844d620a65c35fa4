//! Foresees which open membership proposal the ledger would drop for a new one of this node.
//!
//! The ledger has no way to withdraw a proposal, so one that nobody has completed in a week may be replaced.

use tessera_consensus::NodeId;
use tessera_consensus::kernel::membership::{Change, Proposal, Proposed, approved_at, proposals};
use tessera_consensus::kernel::{self, KIND_MEMBERSHIP};
use tessera_consensus::wire::v1::Leaf;
use tessera_federation::outbox::URGENT_COMMANDS_MAX;
use tessera_site::message;
use tessera_site::text::Message;

use crate::member::Member;

/// These three repeat a released rule of `kernel::membership`.
const OPEN_MAX: usize = 8;
const OPEN_IN_CORE_MAX: usize = 32;
const OPEN_OUTSIDE_CORE_MAX: usize = 256;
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

fn limit_warning(proposers: impl Iterator<Item = NodeId>, core: &[NodeId]) -> Option<Message> {
    let count = proposers.filter(|it| !core.contains(it)).count();
    (count * 10 >= OPEN_OUTSIDE_CORE_MAX * 9).then(|| {
        message!(
            "nodes outside the core have {count} open membership proposals; beyond {}, the node with the most loses \
             its oldest: have them approved (`tessera members`)",
            OPEN_OUTSIDE_CORE_MAX
        )
    })
}

impl Member {
    /// Warns as the limit of all nodes outside the core nears. A refusal would let some of them block the others.
    pub fn proposal_limit_warning(&self) -> anyhow::Result<Option<Message>> {
        let open = proposals(self.replica.view())?;
        if open.is_empty() {
            return Ok(None);
        }
        let core = Vec::from_iter(kernel::core(self.replica.view())?.seats.iter().map(|it| it.node));
        Ok(limit_warning(open.iter().filter_map(|it| Some(it.approvals.first()?.0)), &core))
    }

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
        // A proposal from the future was dated by a false time.
        Ok(self.site.base.clock.now().0.abs_diff(Leaf::from_bytes(&entry.leaf)?.time.0) >= PROTECTED_MS)
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::*;

    #[test]
    fn only_proposals_from_outside_the_core_count_towards_the_warning() {
        let (core, member) = (NodeId::new(Hash::blake3(&[])), NodeId::new(Hash::blake3(&[b"member"])));
        let warns = |(node, count)| limit_warning(std::iter::repeat_n(node, count), &[core]).is_some();
        assert_eq!([(member, 230), (member, 231), (core, 231)].map(warns), [false, true, false]);
    }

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
