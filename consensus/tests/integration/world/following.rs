//! Certificates by chosen signers, and a follower that goes on until it has nothing more to do.

use tessera_consensus::checkpoint::{Certificate, Checkpoint, SignedCheckpoint, cosign};
use tessera_consensus::follow::{self, Follower, Input, Mode, Output};
use tessera_consensus::replica::Replica;
use tessera_consensus::{LedgerSize, NodeId, UnixMillis};

use super::World;

pub fn at(seconds: u64) -> UnixMillis {
    UnixMillis::from_seconds(seconds)
}

pub fn sign(world: &World, checkpoint: Checkpoint, signers: &[usize], seconds: u64) -> SignedCheckpoint {
    let sign = |signer: &usize| {
        let node = &world.nodes[*signer];
        cosign(&checkpoint, &node.join.join.name.parse().expect("name"), &node.checkpoint, seconds)
    };
    SignedCheckpoint::new(checkpoint, signers.iter().map(sign).collect()).expect("note")
}

pub fn certify(world: &World, replica: &Replica, signers: &[usize], seconds: u64) -> Certificate {
    let signed = sign(world, replica.checkpoint().expect("checkpoint"), signers, seconds);
    signed.verify(&replica.core().expect("core"), replica.federation()).expect("a quorum")
}

/// Steps a follower with one peer until it has nothing more to do; says what was void for it.
pub fn follow(server: &Replica, replica: &Replica, peer: NodeId) -> Vec<LedgerSize> {
    let mut follower = Follower::of(replica, Mode::Entries).expect("follower");
    let mut now = at(6_000);
    let mut queue = follower.step(now, Input::PeerUp(peer));
    let mut void = Vec::new();
    for _ in 0..100 {
        if queue.is_empty() {
            break;
        }
        now = now.plus_ms(10);
        let input = match queue.remove(0) {
            Output::Ask { peer, request } => {
                Input::Reply { from: peer, reply: follow::serve(server, &request).expect("serve") }
            }
            Output::Apply { from, entries } => {
                replica.apply_entries(from, &entries).expect("apply");
                Input::Applied { frontier: replica.frontier(), core: replica.core().expect("core") }
            }
            Output::Certified(certificate) => {
                replica.certified(certificate).expect("certified");
                // With the last one of an epoch another core signs.
                Input::Applied { frontier: replica.frontier(), core: replica.core().expect("core") }
            }
            Output::Keep(piece) => {
                replica.keep(&piece).expect("kept");
                continue;
            }
            Output::TakeOver { certificate } => {
                assert!(replica.take_over(&certificate).expect("readable"), "all was here");
                Input::Applied { frontier: replica.frontier(), core: replica.core().expect("core") }
            }
            Output::Void { base, .. } => {
                void.push(base.checkpoint().size);
                break;
            }
            Output::FindLacking { from } => {
                Input::Lacking(replica.lacking(from, follow::BODIES_MAX).expect("readable"))
            }
            Output::KeepBodies(bodies) => {
                replica.keep_bodies(&bodies).expect("kept");
                continue;
            }
            Output::PassOn { .. } => continue,
            Output::Overtaken { .. } => panic!("this is no core node"),
            Output::Refused { why, .. } => panic!("{why}"),
        };
        queue.extend(follower.step(now, input));
    }
    void
}
