//! A core node's new machine replaces its keys without anybody's approval.

use std::sync::Arc;

use tessera_consensus::certify::Identity;
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, NextCore, NextSeat, Proposed};
use tessera_consensus::kernel::rotation::{NextKeys, has_vacated_seat};
use tessera_consensus::kernel::{self, KIND_KEYS, KIND_KNOWS, KIND_MEMBERSHIP, Outcome, Refusal, Rejection};
use tessera_consensus::merkle::Frontier;
use tessera_consensus::raft::state_machine::begin_epoch;
use tessera_consensus::recovery::{Decision, Knowledge, Recovery, end_epoch};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{Batch, CommandBody, Kind, Role, Submission, VERSION, sealed_name};
use tessera_consensus::{Epoch, Incarnation, Lane, Stream};

use crate::world::following::{at, certify, follow};
use crate::world::{World, ledger_engine, node};

const TAKEOVER: Option<&[u8]> = Some(b"takeover");
const REJECTED: Outcome = Outcome::Rejected(Rejection::CORE_NODE);

/// Four core nodes, of which three are a quorum, and a member.
struct Scene {
    world: World,
    replica: Arc<Replica>,
}

impl Scene {
    fn with_protocol(protocol: u8) -> Self {
        let world = World::new(&Vec::from_iter((1..=4).map(|n| format!("core-{n}:1"))), at(1_000));
        let scene = Self { replica: world.replica(ledger_engine()), world };
        (0..5).for_each(|by| assert_eq!(scene.write(by, KIND_KNOWS, Knows::new(4).to_bytes(), None), Outcome::Applied));
        (2..=protocol).for_each(|it| scene.agree(it, Change::Protocol(it.into())));
        scene
    }

    fn write(&self, by: usize, kind: Kind, public: Vec<u8>, sealed: Option<&[u8]>) -> Outcome {
        let (by, replica) = (&self.world.nodes[by], &self.replica);
        let stream = Stream { node: by.id(), incarnation: Incarnation(0), lane: Lane::Urgent };
        let sequence = kernel::next_sequence(replica.view(), &stream).expect("state");
        let body = CommandBody { version: VERSION, kind, stream, sequence, public, sealed: sealed.map(sealed_name) };
        let command = body.sign(replica.federation(), &by.command);
        let submissions = vec![Submission { command, sealed: sealed.map(<[u8]>::to_vec) }];
        let (previous, proposer) = (replica.genesis_hash(), self.world.nodes[1].id());
        let batch = Batch { version: VERSION, previous, time: at(2_000), proposer, submissions };
        replica.apply_batch(&batch, Default::default()).expect("applies").outcomes[0].1
    }

    fn agree(&self, id: u8, change: Change) {
        let proposed = Proposed::new([id; 16], change).to_bytes();
        (1..4).for_each(|by| assert_eq!(self.write(by, KIND_MEMBERSHIP, proposed.clone(), None), Outcome::Applied));
    }

    fn rotate(&self, by: usize, sealed: Option<&[u8]>) -> Outcome {
        let (old, new) = (&self.world.nodes[by], node(20 + by as u8, Role::Member, None));
        let keys = [&new.command, &new.checkpoint, &new.transport];
        let next = NextKeys::sign(self.replica.federation(), &old.id(), old.join.join.keys.sealing, keys);
        self.write(by, KIND_KEYS, next.to_bytes(), sealed)
    }

    fn is_first_seat_vacant(&self) -> bool {
        has_vacated_seat(self.replica.view(), &self.world.nodes[0].id()).expect("state")
    }
}

#[test]
fn before_protocol_4_only_a_member_is_taken_over() {
    let scene = Scene::with_protocol(3);
    assert_eq!([0, 4].map(|by| scene.rotate(by, TAKEOVER)), [REJECTED, Outcome::Applied]);
}

#[test]
fn a_takeover_changes_no_quorum_and_the_next_seat_has_the_new_key() {
    let scene = Scene::with_protocol(4);
    let core = || kernel::core(scene.replica.view()).expect("state");
    let before = core();
    assert_eq!([None, TAKEOVER].map(|sealed| scene.rotate(0, sealed)), [REJECTED, Outcome::Applied]);
    assert!(core() == before && scene.is_first_seat_vacant());
    assert_eq!(scene.rotate(0, TAKEOVER), Outcome::Refused(Refusal::BadSignature), "the old machine");
    assert_eq!(scene.rotate(1, TAKEOVER), REJECTED, "two seats cannot certify");

    let members = before.seats.into_iter().map(|it| NextSeat { node: it.node, address: it.address }).collect();
    scene.agree(9, Change::Core(NextCore { ends: Epoch(0), members }));
    assert_eq!(core().seats[0].checkpoint_key, node(20, Role::Member, None).checkpoint.public());
    assert!(!scene.is_first_seat_vacant());
}

#[test]
fn a_follower_that_missed_a_takeover_follows_a_later_recovery() {
    let scene = Scene::with_protocol(4);
    assert_eq!(scene.rotate(0, TAKEOVER), Outcome::Applied);
    let Scene { world, replica } = &scene;
    let (certified, guard) = (certify(world, replica, &[1, 2, 3], 3_000), SigningGuard::new());
    let statements = world.nodes[..3].iter().map(|it| {
        let (name, checkpoint_key) = (it.join.join.name.parse().expect("a name"), it.checkpoint.clone());
        let signer = Identity { node: it.id(), federation: replica.federation(), name, checkpoint_key };
        let knowledge = Knowledge { certified: &certified, present: Epoch(0), guard: &guard, before: None };
        let next = world.nodes[..3].iter().map(|it| it.id()).collect();
        end_epoch(&signer, knowledge, next, at(4_000), "fire".into()).expect("a statement").0
    });
    let decision = Decision::new(Recovery::new(statements.collect()), Frontier::new(), Vec::new());
    let began = begin_epoch(replica, &decision).expect("begun");
    assert!(replica.certified(certify(world, replica, &[0, 1], 5_000)).expect("certified"));
    assert!(!scene.is_first_seat_vacant());
    let follower = world.replica(ledger_engine());
    follow(replica, &follower, world.nodes[1].id());
    assert_eq!(follower.checkpoint().expect("a checkpoint"), began);
}
