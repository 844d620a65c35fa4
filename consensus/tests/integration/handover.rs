//! The core changes: the members agree on the next one, the present one certifies that and nothing more, everybody follows.
//!
//! Four core nodes and a member, on the engine in memory, without Raft. With Raft, crashes and partitions it is the matter of
//! the simulator.

use std::sync::Arc;

use tessera_consensus::certify::Identity;
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::follow::{self, FollowRequest, Follower, Input, Mode, Output};
use tessera_consensus::kernel::membership::{Change, NextCore, NextSeat, Proposed, proposals};
use tessera_consensus::kernel::{self, KIND_MEMBERSHIP, Outcome, Rejection};
use tessera_consensus::merkle::Frontier;
use tessera_consensus::raft::state_machine::{begin_epoch, begins_here, origin};
use tessera_consensus::recovery::{Decision, Knowledge, Recovery, end_epoch};
use tessera_consensus::replica::{Applied, Replica, ReplicaError};
use tessera_consensus::wire::v1::{Batch, CommandBody, Role, Submission, VERSION};
use tessera_consensus::{Epoch, Incarnation, Lane, LedgerSize, NodeId, Stream};
use tessera_storage::engine::Engine;

use crate::world;
use world::following::{at, certify, follow};
use world::{World, ledger_engine};

/// Four of the core, and who is not.
const MEMBER: usize = 4;

struct Scene {
    world: World,
    engine: Arc<dyn Engine>,
    replica: Arc<Replica>,
}

impl Scene {
    fn new() -> Self {
        let addresses: Vec<String> = (1..=4).map(|n| format!("core-{n}:1")).collect();
        let (world, engine) = (World::new(&addresses, at(1_000)), ledger_engine());
        Self { replica: world.replica(engine.clone()), world, engine }
    }

    fn ids(&self, nodes: &[usize]) -> Vec<NodeId> {
        nodes.iter().map(|node| self.world.nodes[*node].id()).collect()
    }

    /// In the place of the present core these.
    fn next(&self, nodes: &[usize]) -> Change {
        let core = kernel::core(self.replica.view()).expect("core");
        let seat = |node| {
            let present = core.seats.iter().find(|seat| seat.node == node).map(|seat| seat.address.clone());
            NextSeat { node, address: present.unwrap_or_else(|| "somewhere:1".into()) }
        };
        Change::Core(NextCore { ends: core.epoch, members: self.ids(nodes).into_iter().map(seat).collect() })
    }

    fn approval(&self, by: usize, change: &Change) -> Submission {
        let stream = Stream { node: self.world.nodes[by].id(), incarnation: Incarnation(0), lane: Lane::Urgent };
        let sequence = kernel::next_sequence(self.replica.view(), &stream).expect("state");
        let ends = kernel::core(self.replica.view()).expect("core").epoch.0;
        let public = Proposed::new([ends as u8; 16], change.clone()).to_bytes();
        let body = CommandBody { version: VERSION, kind: KIND_MEMBERSHIP, stream, sequence, public, sealed: None };
        let command = body.sign(self.replica.federation(), &self.world.nodes[by].command);
        Submission { command, sealed: None }
    }

    fn apply(&self, submissions: Vec<Submission>) -> Applied {
        let (previous, proposer) = (self.replica.genesis_hash(), self.world.nodes[0].id());
        let batch = Batch { version: VERSION, previous, time: at(2_000), proposer, submissions };
        self.replica.apply_batch(&batch, Default::default()).expect("applies")
    }

    fn approve(&self, by: usize, change: &Change) -> Outcome {
        self.apply(vec![self.approval(by, change)]).outcomes[0].1
    }

    /// All that it needs, and the certificate of the core that goes.
    fn hand_over(&self, approve: &[usize], to: &[usize], seconds: u64) {
        let change = self.next(to);
        approve.iter().for_each(|by| assert_eq!(self.approve(*by, &change), Outcome::Applied));
        assert_eq!(self.replica.certified(certify(&self.world, &self.replica, approve, seconds)).ok(), Some(true));
    }

    fn note(&self, sequence: u64) -> Submission {
        self.world.command(MEMBER, sequence, b"a note")
    }

    fn epoch(&self) -> u32 {
        self.replica.core().expect("core").epoch().0
    }

    fn role(&self, node: usize) -> Role {
        kernel::node(self.replica.view(), &self.world.nodes[node].id()).expect("state").expect("a node").role
    }
}

#[test]
fn the_entry_that_changes_the_core_is_the_last_that_the_core_before_signs() {
    let scene = Scene::new();
    let change = scene.next(&[0, 1, 2, MEMBER]);
    for core in 0..3 {
        assert_eq!(scene.approve(core, &change), Outcome::Applied);
    }
    assert_eq!(proposals(scene.replica.view()).expect("state").len(), 1, "nobody comes in without a word of its own");
    let applied = scene.apply(vec![scene.approval(MEMBER, &change), scene.note(0)]);
    assert_eq!((applied.outcomes.len(), applied.ends_epoch), (1, true), "what stands behind it was never committed");
    assert_eq!((scene.epoch(), applied.end.epoch), (0, Epoch(0)), "the core that goes has to certify it");
    // Who has not heard of that entry yet must not sign for the next epoch.
    let size = applied.end.size.0;
    for (size, epochs) in [(size - 1, vec![0]), (size, vec![0, 1])] {
        let cores = scene.replica.cores(LedgerSize(size)).expect("cores");
        assert_eq!(cores.iter().map(|core| core.epoch().0).collect::<Vec<_>>(), epochs);
    }
    let last = certify(&scene.world, &scene.replica, &[0, 1, 2], 3_000);
    assert!(scene.replica.certified(last).expect("certified"));

    assert_eq!(scene.epoch(), 1);
    let core = kernel::core(scene.replica.view()).expect("core");
    assert_eq!(core.seats.iter().map(|seat| seat.node).collect::<Vec<_>>(), scene.ids(&[0, 1, 2, MEMBER]));
    assert_eq!(core.seats.iter().map(|seat| seat.raft_id).collect::<Vec<_>>(), [65_537, 65_538, 65_539, 65_540]);
    assert_eq!((scene.role(3), scene.role(MEMBER)), (Role::Member, Role::Core));
    assert_eq!(scene.approve(3, &Change::Suspend(scene.ids(&[0])[0])), Outcome::Rejected(Rejection::CORE_NODE));
    assert_eq!(scene.approve(0, &Change::Suspend(scene.ids(&[3])[0])), Outcome::Applied, "it is out of the core");
    assert_eq!(scene.approve(3, &change), Outcome::Rejected(Rejection::NO_CHANGE), "that was for another epoch");
}

#[test]
fn a_core_that_could_not_be_is_rejected_with_the_first_word_about_it() {
    let scene = Scene::new();
    let mut late = scene.next(&[0, 1, 2]);
    if let Change::Core(next) = &mut late {
        next.ends = Epoch(7);
    }
    let mut silent = scene.next(&[0, 1, 2]);
    if let Change::Core(next) = &mut silent {
        next.members[1].address.clear();
    }
    let mut forged = scene.next(&[0]);
    if let Change::Core(next) = &mut forged {
        next.members[0].address = "a:1), hospital-b (b:1".into();
    }
    let mut stranger = scene.next(&[0, 1, 2]);
    if let Change::Core(next) = &mut stranger {
        next.members[1].node = world::node(9, Role::Member, None).id();
    }
    for (change, why) in [
        (late, Rejection::NO_CHANGE),
        (silent, Rejection::MALFORMED),
        (forged, Rejection::MALFORMED),
        (stranger, Rejection::NO_SUCH_NODE),
        (scene.next(&[]), Rejection::NO_CORE_NODE),
        (scene.next(&[0, 1, 1]), Rejection::NO_CORE_NODE),
    ] {
        assert_eq!(scene.approve(0, &change), Outcome::Rejected(why), "{change:?}");
    }
}

/// One that lies about where the others are would leave a core that finds nobody.
#[test]
fn nobody_of_the_core_is_looked_for_elsewhere_without_a_word_of_its_own() {
    let scene = Scene::new();
    let mut change = scene.next(&[0, 1, 2, 3]);
    if let Change::Core(next) = &mut change {
        next.members[3].address = "nowhere:1".into();
    }
    for core in 0..3 {
        assert_eq!(scene.approve(core, &change), Outcome::Applied);
    }
    assert_eq!(scene.replica.cores(scene.replica.size()).expect("cores").len(), 1);
    assert_eq!(scene.approve(3, &change), Outcome::Applied);
    assert_eq!(scene.replica.cores(scene.replica.size()).expect("cores").len(), 2, "it has moved");
}

/// Who stands where the epoch begins has a part in its Raft log; who came later has not.
#[test]
fn a_node_takes_part_from_the_beginning_of_the_epoch_or_not_at_all() {
    let scene = Scene::new();
    assert!(begins_here(&scene.replica).expect("readable"), "the first epoch began with the founding");
    scene.hand_over(&[0, 1, 2], &[0, 1, 2, 3], 3_000);
    let later = scene.world.replica(ledger_engine());
    let peer = scene.ids(&[0])[0];
    follow(&scene.replica, &later, peer);
    assert!(begins_here(&scene.replica).expect("readable"));
    let began = origin(&scene.replica).expect("a tip");
    assert_eq!(began.time, at(2_000));
    assert_ne!(began.hash, scene.replica.genesis_hash());
    scene.apply(vec![scene.note(0)]);
    assert!(begins_here(&scene.replica).expect("readable"), "it did, and goes on");
    scene.replica.certified(certify(&scene.world, &scene.replica, &[0, 1, 2], 3_010)).expect("certified");
    follow(&scene.replica, &later, peer);
    assert_eq!(later.size(), scene.replica.size());
    assert!(!begins_here(&later).expect("readable"));
    // What Raft would apply there a second time.
    let stale = later.apply_batch_at(LedgerSize(3), &batch_of(&scene, 1), Default::default());
    assert!(matches!(stale, Err(ReplicaError::NotNext { from: 3, have: 4 })), "{stale:?}");
}

fn batch_of(scene: &Scene, sequence: u64) -> Batch {
    let (previous, proposer) = (scene.replica.genesis_hash(), scene.world.nodes[0].id());
    Batch { version: VERSION, previous, time: at(2_000), proposer, submissions: vec![scene.note(sequence)] }
}

#[test]
fn who_knows_the_first_core_follows_through_all_that_came_after() {
    let scene = Scene::new();
    scene.apply(vec![scene.note(0)]);
    scene.hand_over(&[0, 1, 2, MEMBER], &[MEMBER, 1, 2, 3], 3_000);
    scene.apply(vec![scene.note(1)]);
    scene.hand_over(&[1, 2, 3], &[1, 2, 3], 3_010);
    // Nothing is certified in the third epoch yet.
    let (early, peer) = (scene.world.replica(ledger_engine()), scene.ids(&[1])[0]);
    assert_eq!(follow(&scene.replica, &early, peer), []);
    assert_eq!((early.size(), early.core().expect("core").epoch()), (scene.replica.size(), Epoch(2)));
    scene.apply(vec![scene.note(2)]);
    assert!(scene.replica.certified(certify(&scene.world, &scene.replica, &[1, 3], 3_020)).expect("certified"));
    // A server that was started again knows how each epoch ended.
    let server = scene.world.replica(scene.engine.clone());
    for replica in [early, scene.world.replica(ledger_engine())] {
        assert_eq!(follow(&server, &replica, peer), []);
        assert_eq!(replica.checkpoint().expect("checkpoint"), scene.replica.checkpoint().expect("checkpoint"));
        assert_eq!(replica.certificate(), scene.replica.certificate());
    }
}

#[test]
fn a_core_node_leaves_its_raft_when_more_than_may_lie_say_that_the_others_did() {
    let scene = Scene::new();
    let behind = scene.world.replica(ledger_engine());
    scene.hand_over(&[0, 1, 2], &[0, 1, 2, 3], 3_000);
    scene.apply(vec![scene.note(0)]);
    scene.replica.certified(certify(&scene.world, &scene.replica, &[0, 1, 2], 3_010)).expect("certified");
    let tellers: [(&[usize], &[bool]); 3] = [
        // One of four may lie.
        (&[1, 1, MEMBER, 2], &[false, false, false, true]),
        // Should more of the core be gone than that, it takes long.
        (&[MEMBER, 1, MEMBER, 1, 1, 1], &[false, false, false, false, false, true]),
        // Just now Raft may bring what is missing.
        (&[1], &[false]),
    ];
    for (tellers, expected) in tellers {
        assert_eq!(overtaken_by(&scene, &behind, tellers, None), expected, "{tellers:?}");
    }
    // Two that were left behind do not hold each other up for good: a day of 1,440 minutes.
    let told = overtaken_by(&scene, &behind, &[1, 2].repeat(721), Some(2));
    assert_eq!(told.iter().position(|is_overtaken| *is_overtaken), Some(1_440));
}

/// What a core node makes of it when these say, a minute apart, that the core has changed; but one that is behind as well.
fn overtaken_by(scene: &Scene, behind: &Replica, tellers: &[usize], unaware: Option<usize>) -> Vec<bool> {
    let mut follower = Follower::of(behind, Mode::Certificates).expect("follower");
    let mut now = at(6_000);
    let told_by = |node: &usize| {
        let peer = scene.ids(&[*node])[0];
        let mut queue = follower.step(now, Input::PeerUp(peer));
        let mut is_overtaken = false;
        while let Some(output) = queue.pop() {
            match output {
                Output::Ask { peer, request } => {
                    assert!(!matches!(request, FollowRequest::Entries { .. }), "those come by Raft");
                    let asked = if unaware == Some(*node) { behind } else { &scene.replica };
                    let reply = follow::serve(asked, &request).expect("serve");
                    queue.extend(follower.step(now, Input::Reply { from: peer, reply }));
                }
                Output::Overtaken { epoch } => is_overtaken = epoch == Epoch(0),
                Output::Refused { why, .. } => panic!("{why}"),
                _ => {}
            }
        }
        follower.step(now, Input::PeerDown(peer));
        now = now.plus_ms(60_000);
        is_overtaken
    };
    tellers.iter().map(told_by).collect()
}

/// The next core never came to work: the one before takes it back.
#[test]
fn a_core_that_certified_nothing_is_given_up_by_the_one_before() {
    let scene = Scene::new();
    scene.hand_over(&[0, 1, 2, MEMBER], &[0, MEMBER], 3_000);
    scene.apply(vec![scene.note(0)]);
    let certified = scene.replica.certificate().expect("certified");
    let next = scene.ids(&[0, 1, 2]);
    let statement = |node: usize| {
        let named = &scene.world.nodes[node];
        let signer = Identity {
            node: named.id(),
            federation: scene.replica.federation(),
            name: named.join.join.name.parse().expect("name"),
            checkpoint_key: named.checkpoint.clone(),
        };
        let guard = SigningGuard::new().may_sign(certified.checkpoint(), 3_000).expect("sign");
        let knowledge = Knowledge { certified: &certified, present: Epoch(1), guard: &guard, before: None };
        end_epoch(&signer, knowledge, next.clone(), at(4_000), "nobody answers".into()).expect("statement").0
    };
    let decision = Decision::new(Recovery::new([0, 1, 2].map(statement).to_vec()), Frontier::new(), Vec::new());
    let knows_the_unused = scene.world.replica(ledger_engine());
    follow(&scene.replica, &knows_the_unused, next[0]);
    assert_eq!(knows_the_unused.core().expect("core").epoch(), Epoch(1));

    let began = begin_epoch(&scene.replica, &decision).expect("begin");
    assert_eq!((began.epoch, began.size.0), (Epoch(2), certified.checkpoint().size.0 + 1));
    assert_eq!((scene.role(MEMBER), scene.role(2)), (Role::Member, Role::Core));
    assert!(scene.replica.certified(certify(&scene.world, &scene.replica, &[1, 2], 5_000)).expect("certified"));
    for replica in [knows_the_unused, scene.world.replica(ledger_engine())] {
        assert_eq!(follow(&scene.replica, &replica, next[1]), []);
        assert_eq!(replica.checkpoint().expect("checkpoint"), scene.replica.checkpoint().expect("checkpoint"));
    }
}

#[test]
fn a_suspension_that_is_taken_back_is_forgotten() {
    let scene = Scene::new();
    scene.apply(vec![scene.note(0)]);
    scene.replica.certified(certify(&scene.world, &scene.replica, &[0, 1, 2], 3_000)).expect("certified");
    let suspend = Change::Suspend(scene.ids(&[MEMBER])[0]);
    (0..3).for_each(|by| assert_eq!(scene.approve(by, &suspend), Outcome::Applied));
    let writes = || scene.apply(vec![scene.note(1)]).outcomes[0].1;
    assert_eq!(writes(), Outcome::Refused(kernel::Refusal::NotActive));
    assert!(scene.replica.take_back_uncertified().expect("taken back"));
    assert_eq!(writes(), Outcome::Applied);
}
