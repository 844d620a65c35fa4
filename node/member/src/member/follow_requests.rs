//! Drops replies to requests that a follower has replaced, or that an earlier follower made.
//!
//! A follower matches a reply with its open request to that peer, so a late one would look like invalid data.

use std::collections::BTreeMap;

use tessera_consensus::NodeId;
use tessera_consensus::follow::{FollowRequest, Input};
use tokio::sync::mpsc;

use super::following::INPUTS_MAX;

/// A peer, and whether the request is for a part of a snapshot. A follower has one open request for each.
type Slot = (NodeId, bool);
type Reply = (Slot, u64, Input);

/// The requests of one follower.
pub(super) struct Requests {
    newest: BTreeMap<Slot, u64>,
    sender: mpsc::Sender<Reply>,
    receiver: mpsc::Receiver<Reply>,
}

pub(super) struct Asked {
    slot: Slot,
    number: u64,
    sender: mpsc::Sender<Reply>,
}

impl Asked {
    pub(super) async fn answer(self, input: Input) {
        let ended = self.sender.send((self.slot, self.number, input)).await.is_err();
        tracing::trace!(ended, "reply for the follower");
    }
}

impl Requests {
    pub(super) fn new() -> Self {
        let (sender, receiver) = mpsc::channel(INPUTS_MAX);
        Self { newest: BTreeMap::new(), sender, receiver }
    }

    pub(super) fn begin(&mut self, peer: NodeId, request: &FollowRequest) -> Asked {
        use FollowRequest::{History, Snapshot, State, Tree};
        let slot = (peer, matches!(request, Snapshot | History { .. } | State { .. } | Tree { .. }));
        let number = self.newest.entry(slot).or_default();
        *number += 1;
        Asked { slot, number: *number, sender: self.sender.clone() }
    }

    /// It is safe to cancel.
    pub(super) async fn reply(&mut self) -> Option<Input> {
        loop {
            let (slot, number, input) = self.receiver.recv().await?;
            if self.newest.get(&slot) == Some(&number) {
                return Some(input);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn late_replies_do_not_reach_the_follower() {
        let (peer, mut requests) = (NodeId::new(tessera_consensus::Hash::blake3(&[b"peer"])), Requests::new());
        let ask = |it: &mut Requests| it.begin(peer, &FollowRequest::Checkpoint);
        let (late, open) = ([ask(&mut Requests::new()), ask(&mut requests)], ask(&mut requests));
        let snapshot = requests.begin(peer, &FollowRequest::Snapshot);
        for asked in late {
            asked.answer(Input::Failed { from: peer, at_fault: false }).await;
        }
        for asked in [open, snapshot] {
            asked.answer(Input::Tick).await;
            assert!(matches!(requests.reply().await, Some(Input::Tick)));
        }
    }
}
