//! A core that can't certify any more begins anew: what was certified stays, what was not is void, everybody agrees again.
//!
//! Four core nodes and a member, on the engine in memory. Raft's part, and the whole on simulated networks, are in the
//! simulator.

use std::sync::Arc;

use tessera_consensus::certify::Identity;
use tessera_consensus::checkpoint::{Checkpoint, SigningGuard};
use tessera_consensus::follow::{self, FollowReply, Follower, Input, Mode, Output};
use tessera_consensus::kernel::{self, Outcome, Refusal};
use tessera_consensus::merkle::Frontier;
use tessera_consensus::raft::state_machine::{begin_epoch, origin};
use tessera_consensus::recovery::{
    Decision, EpochEnd, EpochProof, Knowledge, Recovery, RecoveryError, SignedStatement, end_epoch,
};
use tessera_consensus::replica::recovering::BeginError;
use tessera_consensus::replica::{LedgerEntry, Replica, SEALED};
use tessera_consensus::wire::v1::{Batch, Leaf, Role, VERSION};
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{Epoch, Hash, LedgerIndex, LedgerSize};
use tessera_storage::engine::Engine;
use tessera_storage::memory::MemoryEngine;

use crate::world;
use world::following::{at, certify, follow, sign};
use world::{World, ledger_engine, ledger_tables};

const MEMBER: usize = 4;

fn world() -> World {
    let addresses: Vec<String> = (1..=4).map(|n| format!("core-{n}:1")).collect();
    World::new(&addresses, at(1_000))
}

/// Appends commands of the member, as Raft does.
fn apply(world: &World, replica: &Replica, commands: std::ops::Range<u64>, note: &[u8]) {
    let submissions = commands.map(|n| world.command(MEMBER, n, note)).collect();
    let (previous, proposer) = (replica.genesis_hash(), world.nodes[0].id());
    let batch = Batch { version: VERSION, previous, time: at(2_000), proposer, submissions };
    let applied = replica.apply_batch(&batch, Default::default()).expect("apply");
    assert!(applied.outcomes.iter().all(|(_, outcome)| *outcome == Outcome::Applied), "{:?}", applied.outcomes);
}

fn identity(world: &World, node: usize) -> Identity {
    let Some(world::Node { checkpoint, join, .. }) = world.nodes.get(node) else { panic!("no node {node}") };
    Identity {
        node: join.node_id(),
        federation: world.genesis.federation_id(),
        name: join.join.name.parse().expect("name"),
        checkpoint_key: checkpoint.clone(),
    }
}

/// What a node states that has signed what it applied last.
fn statement(world: &World, replica: &Replica, node: usize, next: &[usize]) -> (SignedStatement, SigningGuard) {
    let certified = replica.certificate().expect("something is certified");
    let here = replica.checkpoint().expect("checkpoint");
    let guard = SigningGuard::new().may_sign(&here, 3_050).expect("sign");
    let knowledge = Knowledge { certified: &certified, present: here.epoch, guard: &guard, before: None };
    let next = next.iter().map(|node| world.nodes[*node].id()).collect();
    let time = at(4_000 + node as u64);
    end_epoch(&identity(world, node), knowledge, next, time, "two ledgers".into()).expect("statement")
}

/// Four entries are certified, though the last node knows of two only; behind them two nodes have other entries than the
/// other two, so nothing can be certified any more.
fn split(world: &World, engines: [Arc<dyn Engine>; 4]) -> Vec<Arc<Replica>> {
    let replicas = engines.map(|engine| world.replica(engine));
    for (node, replica) in replicas.iter().enumerate() {
        apply(world, replica, 0..2, b"known to all");
        replica.certified(certify(world, replica, &[0, 1, 2], 3_000)).expect("certified");
        apply(world, replica, 2..4, b"known to most");
        if node != 3 {
            replica.certified(certify(world, replica, &[0, 1, 2], 3_010)).expect("certified");
        }
        let history: &[u8] = if node < 2 { b"one" } else { b"another" };
        apply(world, replica, 4..5, history);
        apply(world, replica, 5..8, history);
    }
    replicas.to_vec()
}

fn memory() -> [Arc<dyn Engine>; 4] {
    std::array::from_fn(|_| ledger_engine())
}

/// The first three nodes decide, and leave the last one out.
fn decision(world: &World, replicas: &[Arc<Replica>]) -> Decision {
    let states = |node: usize| statement(world, &replicas[node], node, &[0, 1, 2]).0;
    let entries = replicas[0].entries(LedgerSize(2), LedgerSize(4), usize::MAX).expect("entries");
    let before = replicas[0].frontier_at(LedgerSize(2)).expect("frontier");
    let decision = Decision::new(Recovery::new([2, 0, 1].map(states).to_vec()), before, entries);
    Decision::from_bytes(&decision.to_bytes()).expect("its own bytes")
}

#[test]
fn a_split_core_goes_on_from_what_was_certified() {
    let world = world();
    let engines = memory();
    let replicas = split(&world, engines.clone());
    let certified = replicas[0].certificate().expect("certificate");
    let decision = decision(&world, &replicas);
    let began: Vec<Checkpoint> = replicas.iter().map(|r| begin_epoch(r, &decision).expect("begin")).collect();
    assert_eq!(began, vec![began[0]; 4]);
    assert_eq!((began[0].size, began[0].epoch), (LedgerSize(5), Epoch(1)));
    for (node, engine) in engines.into_iter().enumerate() {
        let replica = world.replica(engine);
        assert_eq!(replica.checkpoint().expect("checkpoint"), began[0], "node {node} kept it");
        assert_eq!(replica.certificate().map(|c| *c.checkpoint()), Some(*certified.checkpoint()));
        assert!(!replica.is_diverged());
        let seats = kernel::core(replica.view()).expect("core").seats;
        assert_eq!(
            seats.iter().map(|seat| seat.raft_id).collect::<Vec<_>>(),
            [65_537, 65_538, 65_539],
            "no seat is used again"
        );
        let left_out = kernel::node(replica.view(), &world.nodes[3].id()).expect("state").expect("a node");
        assert_eq!((left_out.role, left_out.standing), (Role::Member, kernel::Standing::Active));
        assert_eq!(origin(&replica).expect("origin").time, at(4_001), "between the times of honest signers");
        // What became void is sent again, under its old numbers.
        apply(&world, &replica, 4..8, b"sent again");
        let two_of_three = certify(&world, &replica, &[1, 2], 5_000);
        assert!(replica.certified(two_of_three).expect("certified"));
        assert_eq!(begin_epoch(&replica, &decision).expect("begun already").size, LedgerSize(9));
    }
}

/// A copy of a command that did not take effect would outlive the erasure of the one that did.
#[test]
fn bodies_that_are_of_no_use_go_where_the_certificate_came_with_the_decision() {
    let world = world();
    let replicas = memory().map(|engine| world.replica(engine));
    let sealed = |sequence| world.sealed_command(MEMBER, sequence, b"note", Some(b"sealed"));
    for (node, replica) in replicas.iter().enumerate() {
        let (previous, proposer) = (replica.genesis_hash(), world.nodes[0].id());
        let submissions = vec![sealed(0), sealed(0), sealed(1)];
        let batch = Batch { version: VERSION, previous, time: at(2_000), proposer, submissions };
        replica.apply_batch(&batch, Default::default()).expect("apply");
        if node != 3 {
            replica.certified(certify(&world, replica, &[0, 1, 2], 3_000)).expect("certified");
        }
        apply(&world, replica, 2..3, if node < 2 { b"one" } else { b"another" });
    }
    let states = |node: usize| statement(&world, &replicas[node], node, &[0, 1, 2]).0;
    let entries = replicas[0].entries(LedgerSize(0), LedgerSize(3), usize::MAX).expect("entries");
    let decision = Decision::new(Recovery::new([2, 0, 1].map(states).to_vec()), Frontier::new(), entries);
    for replica in &replicas {
        begin_epoch(replica, &decision).expect("begin");
        let bodies = replica.view().scan(SEALED, &[], None, usize::MAX).expect("readable");
        let bodies: Vec<u8> = bodies.iter().filter_map(|(key, _)| key.last().copied()).collect();
        assert_eq!((bodies, replica.lacking(LedgerIndex(0), 10).expect("readable")), (vec![0, 2], vec![]));
    }
}

#[test]
fn a_crash_at_any_write_leaves_work_to_be_done_again() {
    let world = world();
    let decision = decision(&world, &split(&world, memory()));
    let expected = begin_epoch(&split(&world, memory())[0], &decision).expect("begin");
    for node in [1, 3] {
        // Begins, and crashes when the disk has so many of the writes; says how many there were.
        let crash = |keep: usize| {
            let disk = MemoryEngine::open(&ledger_tables()).expect("tables");
            let engines = std::array::from_fn(|n| if n == node { Arc::new(disk.clone()) } else { ledger_engine() });
            let replica = split(&world, engines).swap_remove(node);
            disk.flush_all();
            begin_epoch(&replica, &decision).expect("begin");
            let writes = disk.unsynced();
            (writes, world.replica(Arc::new(disk.crash(keep).auto_flush(true))))
        };
        let (writes, _) = crash(0);
        assert!(writes >= 4, "two batches at least are taken back, one by one");
        for keep in 0..=writes {
            let (_, again) = crash(keep);
            let half_way = (1..writes).contains(&keep);
            assert_eq!(again.is_diverged(), half_way, "nobody may use what is half done: {keep} of {writes}");
            assert_eq!(begin_epoch(&again, &decision).expect("again"), expected, "node {node}, {keep} writes kept");
            assert!(!again.is_diverged());
        }
    }
}

#[test]
fn what_enough_had_signed_is_a_certificate_though_nobody_put_it_together() {
    let world = world();
    let replicas: Vec<Arc<Replica>> = memory().map(|engine| world.replica(engine)).to_vec();
    for replica in &replicas {
        apply(&world, replica, 0..2, b"certified");
        replica.certified(certify(&world, replica, &[0, 1, 2], 3_000)).expect("certified");
        apply(&world, replica, 2..5, b"signed");
    }
    let states = |node: usize| statement(&world, &replicas[node], node, &[0, 1, 2, 3]).0;
    let recovery = Recovery::new([0, 1, 3].map(states).to_vec());
    let core = replicas[0].core().expect("core");
    let decided = recovery.verify(&core, replicas[0].federation()).expect("a recovery");
    assert_eq!(decided.base.checkpoint().size, LedgerSize(5));
    assert!(!recovery.may_miss_a_certificate(&core, &decided.base));
    let began = begin_epoch(&replicas[2], &Decision::new(recovery, Frontier::new(), Vec::new())).expect("begin");
    assert_eq!(began.size, LedgerSize(6), "nothing was taken back");
}

#[test]
fn statements_are_no_recovery_unless_a_quorum_agrees() {
    let world = world();
    let replicas = split(&world, memory());
    let core = replicas[0].core().expect("core");
    let states = |node: usize, next: &[usize]| statement(&world, &replicas[node], node, next).0;
    let verdict = |statements: Vec<SignedStatement>| {
        Recovery::new(statements).verify(&core, replicas[0].federation()).map(|decided| decided.base.checkpoint().size)
    };
    let all = [0, 1, 2, 3];
    let id = |node: usize| world.nodes[node].id();
    assert_eq!(verdict(all.map(|n| states(n, &all)).to_vec()), Ok(LedgerSize(4)));
    assert_eq!(verdict(vec![states(0, &all), states(1, &all)]), Err(RecoveryError::TooFew { got: 2, needed: 3 }));
    assert_eq!(verdict(Vec::new()), Err(RecoveryError::TooFew { got: 0, needed: 3 }));
    let twice = vec![states(0, &all), states(1, &all), states(1, &all)];
    assert_eq!(verdict(twice), Err(RecoveryError::Twice(id(1))));
    let others = vec![states(0, &all), states(1, &all), states(2, &[0, 1, 2])];
    assert!(matches!(verdict(others), Err(RecoveryError::OtherNext(..))));
    let mut forged = all.map(|n| states(n, &all)).to_vec();
    forged[2].statement.reason = "another reason".into();
    assert!(matches!(verdict(forged), Err(RecoveryError::Signature(node, _)) if node == id(2)));
    let strangers = all.map(|n| states(n, &[0, MEMBER])).to_vec();
    assert_eq!(verdict(strangers), Err(RecoveryError::NotInCore(id(MEMBER))));
    let nobody = all.map(|n| states(n, &[])).to_vec();
    assert!(matches!(verdict(nobody), Err(RecoveryError::Core(_))));
    // A certificate that too few signed.
    let mut weak = states(0, &all).statement;
    weak.certified = sign(&world, *weak.certified.checkpoint(), &[0, 3], 3_020);
    let bytes = tessera_consensus::wire::encode(&weak);
    let context = tessera_consensus::keys::Context::Approval(replicas[0].federation());
    let weak = SignedStatement { statement: weak, signature: world.nodes[0].checkpoint.sign(&context, &bytes) };
    let with_weak = vec![weak, states(1, &all), states(2, &all)];
    assert!(matches!(verdict(with_weak), Err(RecoveryError::Certificate(node, _)) if node == id(0)));
}

#[test]
fn who_ended_an_epoch_signs_nothing_more_in_it() {
    let world = world();
    let replicas = split(&world, memory());
    let (_, guard) = statement(&world, &replicas[0], 0, &[0]);
    let newest = replicas[0].checkpoint().expect("checkpoint");
    guard.may_sign(&Checkpoint { size: LedgerSize(99), ..newest }, 9_999).expect_err("the epoch is over");
    guard.may_sign(&Checkpoint { size: LedgerSize(5), epoch: Epoch(1), ..newest }, 9_999).expect("the next one");
}

/// The entry of a recovery in a batch of the old core, or of a wrong place, does nothing.
#[test]
fn a_recovery_counts_only_where_it_goes_on() {
    let world = world();
    let replicas = split(&world, memory());
    let decision = decision(&world, &replicas);
    let decided = decision.recovery.verify(&replicas[0].core().expect("core"), replicas[0].federation());
    let leaf = decision.recovery.leaf(replicas[0].federation(), &decided.expect("decided"));
    let submission = tessera_consensus::wire::v1::Submission { command: leaf.command, sealed: None };
    replicas[0].judging().check(&submission).expect_err("no core node takes it into its log");
    let (previous, proposer) = (replicas[0].genesis_hash(), world.nodes[0].id());
    let batch = Batch { version: VERSION, previous, time: at(4_500), proposer, submissions: vec![submission] };
    let applied = replicas[0].apply_batch(&batch, Default::default()).expect("apply");
    assert_eq!(applied.outcomes[0].1, Outcome::Refused(Refusal::NoRecovery));
    assert_eq!(applied.end.epoch, Epoch(0));
}

#[test]
fn entries_that_whoever_made_the_decision_altered_harm_nobody() {
    let world = world();
    let replicas = split(&world, memory());
    let decision = decision(&world, &replicas);
    let (behind, before) = (&replicas[3], replicas[3].checkpoint().expect("checkpoint"));
    for (what, alter) in [
        ("a leaf", (|entry| *entry.leaf.last_mut().expect("a byte") ^= 1) as fn(&mut LedgerEntry)),
        ("a sealed body", |entry| entry.sealed = Some(vec![7])),
    ] {
        let mut altered = decision.clone();
        alter(&mut altered.entries[1]);
        let refused = begin_epoch(behind, &altered);
        assert!(matches!(refused, Err(BeginError::OtherEntries)), "{what}: {refused:?}");
        assert_eq!(behind.checkpoint().expect("checkpoint"), before, "{what}");
    }
    // A tree of another size, up to one that has no room for another leaf.
    for size in [0, 1, 3, 1 << 62] {
        let peaks = vec![Hash::sha256(&[b"peak"]); u64::count_ones(size) as usize];
        let before: Frontier = decode("frontier", &encode(&(size, peaks)), 4096).expect("a frontier");
        let altered = Decision::new(decision.recovery.clone(), before, decision.entries.clone());
        assert!(matches!(begin_epoch(behind, &altered), Err(BeginError::OtherEntries)), "{size}");
    }
    begin_epoch(behind, &decision).expect("the right ones");
}

/// A liar speaks of an epoch that nobody began, and tells a core node which has just begun one how the epoch before ended.
#[test]
fn nobody_ends_a_core_node_with_the_recovery_that_it_took_part_in() {
    let world = world();
    let replicas = split(&world, memory());
    let decision = decision(&world, &replicas);
    let (honest, server, liar) = (&replicas[0], &replicas[1], world.nodes[3].id());
    begin_epoch(honest, &decision).expect("begin");
    begin_epoch(server, &decision).expect("begin");
    server.certified(certify(&world, server, &[0, 2], 5_000)).expect("certified");
    let began = follow::serve(server, &follow::FollowRequest::EndOf(Epoch(0))).expect("serve");
    let later = Checkpoint { epoch: Epoch(99), ..honest.checkpoint().expect("checkpoint") };
    let note = sign(&world, later, &[3], 5_001).to_note();

    let mut follower = Follower::of(honest, Mode::Certificates).expect("follower");
    follower.step(at(6_000), Input::PeerUp(liar));
    let answers = [FollowReply::Checkpoint { note: Some(note) }, FollowReply::EndOf(None), began];
    let mut told = Vec::new();
    for reply in answers {
        told = follower.step(at(6_001), Input::Reply { from: liar, reply });
    }
    assert!(matches!(told[..], [Output::Refused { .. }, ..]), "{told:?}");
    assert!(!told.iter().any(|output| matches!(output, Output::Void { .. })), "{told:?}");
    assert_eq!(follower.epoch(), Epoch(1));
}

#[test]
fn a_liar_who_says_nothing_may_hide_a_certificate() {
    let world = world();
    let replicas = split(&world, memory());
    let core = replicas[0].core().expect("core");
    // Nobody signed beyond what is certified but these.
    let misses = |signed: &[usize], stated: &[usize]| {
        let states = |node: &usize| {
            let certified = replicas[0].certificate().expect("certified");
            let here = if signed.contains(node) { replicas[*node].checkpoint() } else { Ok(*certified.checkpoint()) };
            let guard = SigningGuard::new().may_sign(&here.expect("checkpoint"), 3_050).expect("sign");
            let knowledge = Knowledge { certified: &certified, present: Epoch(0), guard: &guard, before: None };
            let next = vec![world.nodes[0].id()];
            end_epoch(&identity(&world, *node), knowledge, next, at(4_000), String::new()).expect("statement").0
        };
        let recovery = Recovery::new(stated.iter().map(states).collect());
        let decided = recovery.verify(&core, replicas[0].federation()).expect("a recovery");
        recovery.may_miss_a_certificate(&core, &decided.base)
    };
    assert!(!misses(&[], &[0, 1, 2, 3]) && !misses(&[1], &[0, 1, 2, 3]) && !misses(&[], &[0, 1, 2]));
    assert!(misses(&[1, 2], &[0, 1, 2, 3]), "the two, and one who says nothing of it");
    assert!(misses(&[1], &[0, 1, 2]), "the one, the silent one, and a liar");
}

#[test]
fn whose_ledger_does_not_fit_is_told_what_to_do() {
    let world = world();
    let replicas = split(&world, memory());
    let decision = decision(&world, &replicas);
    // Knows a certificate that those who decided do not.
    let liars = world.replica(ledger_engine());
    apply(&world, &liars, 0..6, b"hidden");
    liars.certified(certify(&world, &liars, &[0, 1, 2], 3_100)).expect("certified");
    assert!(matches!(begin_epoch(&liars, &decision), Err(BeginError::Void { have: 6, base: 4 })));
    let new = world.replica(ledger_engine());
    assert!(matches!(begin_epoch(&new, &decision), Err(BeginError::Behind { have: 0, from: 2 })));
    assert!(!new.is_diverged() && !liars.is_diverged(), "what is there was not touched");
    let other = world.replica(ledger_engine());
    apply(&world, &other, 0..2, b"something else");
    assert!(matches!(begin_epoch(&other, &decision), Err(BeginError::Differs { size: 4 })));
    assert!(other.is_diverged());
    begin_epoch(&replicas[0], &decision).expect("begin");
    let states = |node: usize| statement(&world, &replicas[node], node, &[0, 1]).0;
    let another = Decision::new(Recovery::new([1, 2, 3].map(states).to_vec()), Frontier::new(), Vec::new());
    assert!(matches!(begin_epoch(&replicas[0], &another), Err(BeginError::Other(1))));
}

#[test]
fn followers_learn_of_the_new_core_from_anybody() {
    let world = world();
    let replicas = split(&world, memory());
    let (from_nothing, knows_void) = (world.replica(ledger_engine()), world.replica(ledger_engine()));
    apply(&world, &knows_void, 0..6, b"hidden");
    let decision = decision(&world, &replicas);
    let server = &replicas[1];
    begin_epoch(server, &decision).expect("begin");
    apply(&world, server, 4..8, b"sent again");
    server.certified(certify(&world, server, &[0, 2], 5_000)).expect("certified");
    let peer = world.nodes[1].id();
    assert_eq!(follow(server, &from_nothing, peer), []);
    assert_eq!(from_nothing.checkpoint().expect("checkpoint"), server.checkpoint().expect("checkpoint"));
    assert_eq!(from_nothing.certificate(), server.certificate());
    assert_eq!(follow(server, &knows_void, peer), [LedgerSize(4)], "it is told, and applies nothing");
    // A follower hands the recovery on as well.
    let second = world.replica(ledger_engine());
    assert_eq!(follow(&from_nothing, &second, peer), []);
    assert_eq!(second.size(), server.size());
}

/// Other statements of the same nodes, or fewer of them, make another recovery, which is as valid by itself.
#[test]
fn a_follower_believes_no_recovery_that_the_next_core_has_not_certified() {
    let world = world();
    let replicas = split(&world, memory());
    let others = Recovery::new([1, 2, 3].map(|node| statement(&world, &replicas[node], node, &[0, 1, 2]).0).to_vec());
    let server = &replicas[1];
    begin_epoch(server, &decision(&world, &replicas)).expect("begin");
    let request = follow::FollowRequest::EndOf(Epoch(0));
    let nothing = follow::serve(server, &request).expect("serve");
    assert_eq!(nothing, FollowReply::EndOf(None), "nothing is certified in it yet");
    server.certified(certify(&world, server, &[0, 2], 5_000)).expect("certified");
    let FollowReply::EndOf(Some(EpochEnd::Recovery(began))) = follow::serve(server, &request).expect("serve") else {
        panic!("no recovery")
    };
    let new = world.replica(ledger_engine());
    let (core, peer) = (new.core().expect("core"), world.nodes[3].id());
    let decided = others.verify(&core, new.federation()).expect("a recovery");
    let leaf = others.leaf(new.federation(), &decided).to_bytes();
    let weak = sign(&world, server.checkpoint().expect("checkpoint"), &[0], 5_001).to_note();
    for (began, is_believed) in [
        (EpochProof { leaf, ..began.clone() }, false),
        (EpochProof { note: weak, ..began.clone() }, false),
        (EpochProof { proof: Vec::new(), ..began.clone() }, false),
        (began, true),
    ] {
        let mut follower = Follower::new(new.federation(), core.clone(), new.frontier(), None, Mode::Entries);
        let asked = follower.step(at(6_000), Input::PeerUp(peer));
        assert!(matches!(asked[..], [Output::Ask { .. }]), "{asked:?}");
        let note = server.certificate().map(|certificate| certificate.note().to_owned());
        follower.step(at(6_001), Input::Reply { from: peer, reply: FollowReply::Checkpoint { note } });
        let reply = FollowReply::EndOf(Some(EpochEnd::Recovery(began)));
        let told = follower.step(at(6_002), Input::Reply { from: peer, reply });
        let refused = told.iter().any(|output| matches!(output, Output::Refused { why, .. } if why.is_fault()));
        assert_eq!((follower.epoch() == Epoch(1), refused), (is_believed, !is_believed), "{told:?}");
    }
}

#[test]
fn an_epoch_that_certified_nothing_is_given_up_for_the_next() {
    let world = world();
    let replicas = split(&world, memory());
    let first = decision(&world, &replicas);
    for replica in &replicas[..3] {
        begin_epoch(replica, &first).expect("begin");
        apply(&world, replica, 4..6, b"sent again");
    }
    let second = decision(&world, &replicas);
    let (left_behind, others) = replicas.split_last().expect("four");
    begin_epoch(left_behind, &first).expect("begin");
    for replica in others {
        let began = begin_epoch(replica, &second).expect("begin again");
        assert_eq!((began.size, began.epoch), (LedgerSize(5), Epoch(2)));
        apply(&world, replica, 4..6, b"sent once more");
    }
    let (server, new) = (&replicas[0], world.replica(ledger_engine()));
    server.certified(certify(&world, server, &[1, 2], 7_000)).expect("certified");
    assert!(matches!(begin_epoch(server, &first), Err(BeginError::Other(2))), "it is over for good");
    assert_eq!(follow(server, left_behind, world.nodes[0].id()), [LedgerSize(4)], "who was not there is told");
    assert_eq!(follow(server, &new, world.nodes[0].id()), []);
    assert_eq!(new.checkpoint().expect("checkpoint"), server.checkpoint().expect("checkpoint"));
}

#[test]
fn a_liar_cannot_hide_a_certificate_behind_junk() {
    let world = world();
    let replicas = split(&world, memory());
    let core = replicas[0].core().expect("core");
    let honest = |node: usize| statement(&world, &replicas[node], node, &[0]).0;
    for signers in [&[0][..], &[0, 3], &[]] {
        let mut statement = honest(3).statement;
        let here = replicas[3].checkpoint().expect("checkpoint");
        statement.signed = (!signers.is_empty()).then(|| sign(&world, here, signers, 3_050));
        let bytes = tessera_consensus::wire::encode(&statement);
        let context = tessera_consensus::keys::Context::Approval(replicas[0].federation());
        let signature = world.nodes[3].checkpoint.sign(&context, &bytes);
        let all = vec![honest(0), honest(1), SignedStatement { statement, signature }];
        let verdict = Recovery::new(all).verify(&core, replicas[0].federation());
        let refused = matches!(verdict, Err(RecoveryError::OthersSignatures(node)) if node == world.nodes[3].id());
        assert_eq!(refused, !signers.is_empty(), "{signers:?}: {verdict:?}");
    }
}

#[test]
fn no_byte_of_a_recovery_can_be_changed_on_its_way() {
    let world = world();
    let replicas = split(&world, memory());
    let decision = decision(&world, &replicas);
    let server = &replicas[1];
    begin_epoch(server, &decision).expect("begin");
    server.certified(certify(&world, server, &[0, 2], 5_000)).expect("certified");
    let request = follow::FollowRequest::EndOf(Epoch(0));
    let FollowReply::EndOf(Some(EpochEnd::Recovery(EpochProof { leaf, .. }))) =
        follow::serve(server, &request).expect("serve")
    else {
        panic!("no recovery")
    };
    let core = world.replica(ledger_engine()).core().expect("core");
    let begins = |leaf: &[u8]| {
        let recovery = Recovery::of_leaf(&Leaf::from_bytes(leaf).ok()?)?.ok()?;
        recovery.verify(&core, server.federation()).ok()
    };
    assert!(begins(&leaf).is_some());
    let public = decision.recovery.to_bytes();
    let start = leaf.windows(public.len()).position(|window| window == public).expect("it is in there");
    for position in (start..start + public.len()).step_by(7) {
        let mut changed = leaf.clone();
        changed[position] ^= 1;
        assert!(begins(&changed).is_none(), "byte {position}");
    }
}
