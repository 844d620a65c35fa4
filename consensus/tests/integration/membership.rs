//! The membership as the ledger governs it: who may change it, and what becomes of whom it concerns.
//!
//! Entries are applied one by one to a replica, as Raft would. Connections, which follow the ledger, are the matter of
//! `tests/tests/system/membership.rs`.

use std::sync::Arc;

use crate::world::{NOTE, Node, World, ledger_engine, node};
use tessera_consensus::checkpoint::{Checkpoint, SignedCheckpoint, cosign};
use tessera_consensus::evidence::{Breach, Evidence};
use tessera_consensus::kernel::addresses::{self, Addresses};
use tessera_consensus::kernel::convictions::{Conviction, convictions};
use tessera_consensus::kernel::gates::{Knows, protocol};
use tessera_consensus::kernel::membership::{Change, NextCore, NextSeat, Proposed, approved_at, changed_at, proposals};
use tessera_consensus::kernel::rotation::{NextKeys, rotated_at};
use tessera_consensus::kernel::{
    self, KIND_ADDRESSES, KIND_EVIDENCE, KIND_KEYS, KIND_KNOWS, KIND_MEMBERSHIP, Outcome, Refusal, Rejection, Standing,
};
use tessera_consensus::replica::{CheckError, Replica, ReplicaError};
use tessera_consensus::wire::v1::{
    Batch, CommandBody, Kind, Role, SEALED_BYTES_MAX, SealedName, SignedJoin, SiteDeclaration, Submission, VERSION,
};
use tessera_consensus::{Epoch, Hash, Incarnation, Lane, LedgerIndex, LedgerSize, Sequence, Stream, UnixMillis};

const APPLIED: Outcome = Outcome::Applied;
const MEMBER: usize = 4;

fn rejected(why: Rejection) -> Outcome {
    Outcome::Rejected(why)
}

fn proposed(change: &Change) -> Proposed {
    let hash = tessera_consensus::Hash::blake3(&[format!("{change:?}").as_bytes()]);
    Proposed::new(std::array::from_fn(|at| hash.as_bytes()[at]), change.clone())
}

/// Four core nodes (0 to 3), of which three must agree, and a member.
struct Scene {
    world: World,
    replica: Arc<Replica>,
}

impl Scene {
    fn new() -> Self {
        let addresses: Vec<String> = (1..=4).map(|n| format!("core-{n}:1")).collect();
        let world = World::new(&addresses, UnixMillis(1_000_000));
        let replica = world.replica(ledger_engine());
        Self { world, replica }
    }

    /// The next command of a node, and what becomes of it.
    fn write(&self, by: &Node, kind: Kind, public: Vec<u8>) -> Outcome {
        let stream = Stream { node: by.id(), incarnation: Incarnation(0), lane: Lane::Urgent };
        let sequence = kernel::next_sequence(self.replica.view(), &stream).expect("state");
        let body = CommandBody { version: VERSION, kind, stream, sequence, public, sealed: None };
        let command = body.sign(self.replica.federation(), &by.command);
        let time = UnixMillis(2_000_000 + self.replica.size().0);
        let (previous, proposer) = (self.replica.genesis_hash(), self.world.nodes[0].id());
        let submissions = vec![Submission { command, sealed: None }];
        let batch = Batch { version: VERSION, previous, time, proposer, submissions };
        self.replica.apply_batch(&batch, Default::default()).expect("applies").outcomes[0].1
    }

    /// What becomes of commands of the member's bulk lane that name sealed bodies of the largest size, at this time.
    fn fill(&self, incarnation: u32, count: usize, time: UnixMillis) -> Vec<Outcome> {
        let member = &self.world.nodes[MEMBER];
        let stream = Stream { node: member.id(), incarnation: Incarnation(incarnation), lane: Lane::Bulk };
        let next = kernel::next_sequence(self.replica.view(), &stream).expect("state").0;
        let sealed = Some(SealedName { hash: Hash::blake3(&[b"body"]), bytes: SEALED_BYTES_MAX as u32 });
        let submissions = (next..next + count as u64).map(|number| {
            let sequence = Sequence(number);
            let body = CommandBody { version: VERSION, kind: NOTE, stream, sequence, public: Vec::new(), sealed };
            Submission { command: body.sign(self.replica.federation(), &member.command), sealed: None }
        });
        let (previous, proposer) = (self.replica.genesis_hash(), self.world.nodes[0].id());
        let batch = Batch { version: VERSION, previous, time, proposer, submissions: submissions.collect() };
        let applied = self.replica.apply_batch(&batch, Default::default()).expect("applies");
        applied.outcomes.into_iter().map(|(_, outcome)| outcome).collect()
    }

    /// Everybody names the same change by the same number.
    fn approve(&self, by: usize, change: &Change) -> Outcome {
        self.write(&self.world.nodes[by], KIND_MEMBERSHIP, proposed(change).to_bytes())
    }

    /// As many of the core as certify.
    fn agree(&self, change: &Change) {
        (0..3).for_each(|core| assert_eq!(self.approve(core, change), APPLIED, "{change:?}"));
    }

    fn standing(&self, of: &Node) -> Option<Standing> {
        kernel::node(self.replica.view(), &of.id()).expect("state").map(|record| record.standing)
    }

    fn open(&self) -> usize {
        proposals(self.replica.view()).expect("state").len()
    }
}

#[test]
fn a_node_comes_in_when_as_many_of_the_core_approve_as_certify() {
    let scene = Scene::new();
    let new = node(9, Role::Member, None);
    let change = Change::Admit(Box::new(new.join.clone()));
    assert_eq!(scene.write(&new, NOTE, b"early".to_vec()), Outcome::Refused(Refusal::UnknownOrigin));
    assert_eq!(scene.approve(MEMBER, &change), APPLIED, "any member proposes");
    assert_eq!(scene.approve(0, &change), APPLIED);
    assert_eq!(scene.approve(0, &change), rejected(Rejection::NO_CHANGE), "nobody counts twice");
    assert_eq!(scene.approve(1, &change), APPLIED);
    assert_eq!((scene.standing(&new), scene.open()), (None, 1), "two of four and a member are not enough");
    assert_eq!(changed_at(scene.replica.view()).expect("state"), None);
    assert_eq!(scene.approve(3, &change), APPLIED);
    assert_eq!((scene.standing(&new), scene.open()), (Some(Standing::Active), 0));
    assert_eq!(changed_at(scene.replica.view()).expect("state").map(|index| index.0), Some(scene.replica.size().0 - 1));
    assert_eq!(scene.approve(2, &change), rejected(Rejection::NO_CHANGE), "it is in");
    assert_eq!(scene.write(&new, NOTE, b"first".to_vec()), APPLIED);
}

#[test]
fn who_is_suspended_is_not_heard_until_it_is_resumed_and_who_is_removed_never() {
    let scene = Scene::new();
    let member = &scene.world.nodes[MEMBER];
    let agree =
        |change: &Change| (0..3).for_each(|core| assert_eq!(scene.approve(core, change), APPLIED, "{change:?}"));
    let says = |outcome| assert_eq!(scene.write(member, NOTE, b"still here".to_vec()), outcome);
    says(APPLIED);
    agree(&Change::Suspend(member.id()));
    says(Outcome::Refused(Refusal::NotActive));
    agree(&Change::Resume(member.id()));
    says(APPLIED);
    agree(&Change::Remove(member.id()));
    says(Outcome::Refused(Refusal::NotActive));
    for too_late in [Change::Resume(member.id()), Change::Admit(Box::new(member.join.clone()))] {
        assert_eq!(scene.approve(0, &too_late), rejected(Rejection::NO_CHANGE));
    }
    // Its hospital comes again, with the same keys and a new ticket.
    let again = Node { join: anew(member, |_| {}), ..node(5, Role::Member, None) };
    agree(&Change::Admit(Box::new(again.join.clone())));
    assert_eq!(scene.write(&again, NOTE, b"back".to_vec()), APPLIED);
}

/// The join command of the same hospital with something else in it.
fn anew(of: &Node, change: impl Fn(&mut tessera_consensus::wire::v1::JoinCommand)) -> SignedJoin {
    let mut join = of.join.join.clone();
    join.nonce = [99; 16];
    change(&mut join);
    join.sign(&of.command, &of.checkpoint, &of.transport)
}

#[test]
fn what_could_not_take_effect_is_rejected_at_once() {
    let scene = Scene::new();
    let (member, new) = (&scene.world.nodes[MEMBER], node(9, Role::Member, None));
    let mut unsigned = new.join.clone();
    unsigned.by_transport_key = unsigned.by_command_key;
    let namesake = anew(&new, |join| join.name = member.join.join.name.clone());
    let core = scene.world.nodes[2].id();
    let cases = [
        (Change::Admit(Box::new(node(9, Role::Core, Some("core-9:1".into())).join)), Rejection::CORE_NODE),
        (Change::Admit(Box::new(unsigned)), Rejection::MALFORMED),
        (Change::Admit(Box::new(namesake)), Rejection::TAKEN),
        (Change::Admit(Box::new(anew(member, |join| join.name = "another".into()))), Rejection::TAKEN),
        (Change::Suspend(core), Rejection::CORE_NODE),
        (Change::Remove(core), Rejection::CORE_NODE),
        (Change::Remove(new.id()), Rejection::NO_SUCH_NODE),
        (Change::Resume(member.id()), Rejection::NO_CHANGE),
    ];
    for (change, why) in cases {
        assert_eq!(scene.approve(0, &change), rejected(why), "{change:?}");
    }
    let mut garbage = proposed(&Change::Remove(member.id())).to_bytes();
    garbage.push(0);
    assert_eq!(scene.write(member, KIND_MEMBERSHIP, garbage), rejected(Rejection::MALFORMED));
    assert_eq!(scene.open(), 0);
}

/// An outbox that was put back from a copy sends again what it does not know to be settled.
#[test]
fn an_approval_that_comes_again_is_no_new_one() {
    let scene = Scene::new();
    let member = scene.world.nodes[MEMBER].id();
    let (suspend, resume) = (Change::Suspend(member), Change::Resume(member));
    let told = |by: usize| {
        let (state, node) = (scene.replica.view(), scene.world.nodes[by].id());
        approved_at(state, &node, &proposed(&suspend)).expect("state").map(|index| index.0)
    };
    assert_eq!((scene.approve(0, &suspend), told(0), told(1)), (APPLIED, Some(0), None));
    (1..3).for_each(|core| assert_eq!(scene.approve(core, &suspend), APPLIED));
    (0..3).for_each(|core| assert_eq!(scene.approve(core, &resume), APPLIED));
    assert_eq!(scene.approve(0, &suspend), rejected(Rejection::NO_CHANGE));
    assert_eq!((scene.open(), told(0), told(2)), (0, Some(0), Some(2)));
}

/// Else a core could let a stranger read and revoke in a hospital's name without its knowledge.
#[test]
fn nobody_comes_to_speak_for_a_hospital_that_has_not_approved() {
    let scene = Scene::new();
    let site = scene.world.nodes[MEMBER].join.join.sites[0].clone();
    let second = anew(&node(9, Role::Member, None), |join| join.sites.push(site.clone()));
    let change = Change::Admit(Box::new(second.clone()));
    (0..4).for_each(|core| assert_eq!(scene.approve(core, &change), APPLIED));
    let suspend = Change::Suspend(scene.world.nodes[MEMBER].id());
    (0..3).for_each(|core| assert_eq!(scene.approve(core, &suspend), APPLIED));
    assert_eq!(scene.approve(0, &change), rejected(Rejection::NO_CHANGE), "it may be suspended for that very purpose");
    assert_eq!(kernel::node(scene.replica.view(), &second.node_id()).expect("state"), None);
    let open = proposals(scene.replica.view()).expect("state");
    let nodes = kernel::nodes(scene.replica.view()).expect("state");
    assert_eq!(open[0].unheard_sites(&nodes), [site.id]);
    let gone = Change::Remove(scene.world.nodes[MEMBER].id());
    (0..3).for_each(|core| assert_eq!(scene.approve(core, &gone), APPLIED));
    assert_eq!(scene.approve(0, &change), APPLIED, "nobody has to be heard any more; who approved says so again");
    assert!(kernel::node(scene.replica.view(), &second.node_id()).expect("state").is_some());
}

#[test]
fn nobody_can_fill_the_state_with_proposals() {
    let scene = Scene::new();
    let change = |number: u8| Change::Admit(Box::new(node(number, Role::Member, None).join));
    (10..18).for_each(|number| assert_eq!(scene.approve(MEMBER, &change(number)), APPLIED));
    assert_eq!(scene.approve(0, &change(10)), APPLIED, "the oldest");
    assert_eq!(scene.approve(MEMBER, &change(18)), APPLIED);
    assert_eq!(scene.open(), 8, "its own oldest gave way");
    assert_eq!(scene.approve(0, &change(19)), APPLIED, "others have places of their own");
    assert_eq!(scene.open(), 9);
    // What was given up is proposed anew by whoever approves it, and needs all approvals again.
    (1..3).for_each(|core| assert_eq!(scene.approve(core, &change(10)), APPLIED));
    assert_eq!((scene.open(), scene.standing(&node(10, Role::Member, None))), (10, None));
    assert_eq!(scene.approve(0, &change(10)), APPLIED);
    assert_eq!(scene.standing(&node(10, Role::Member, None)), Some(Standing::Active));
}

/// Else what a few approved once would wait for the last approval for ever.
#[test]
fn what_two_proposed_at_the_same_time_is_over_when_one_takes_effect() {
    let scene = Scene::new();
    let change = Change::Suspend(scene.world.nodes[MEMBER].id());
    let second = Proposed::new([7; 16], change.clone());
    let write =
        |by: usize, proposed: &Proposed| scene.write(&scene.world.nodes[by], KIND_MEMBERSHIP, proposed.to_bytes());
    (0..2).for_each(|core| assert_eq!(write(core, &second), APPLIED));
    (0..3).for_each(|core| assert_eq!(scene.approve(core, &change), APPLIED));
    assert_eq!(scene.open(), 0);
    let resume = Change::Resume(scene.world.nodes[MEMBER].id());
    (0..3).for_each(|core| assert_eq!(scene.approve(core, &resume), APPLIED));
    assert_eq!(write(3, &second), APPLIED, "it begins anew");
    assert_eq!(scene.standing(&scene.world.nodes[MEMBER]), Some(Standing::Active));
}

#[test]
fn a_node_writes_so_much_in_a_day_and_what_is_urgent_has_room_of_its_own() {
    let scene = Scene::new();
    let (today, tomorrow) = (UnixMillis(3_000_000), UnixMillis(3_000_000 + 86_400_000));
    let member = &scene.world.nodes[MEMBER];
    let taken = |outcomes: Vec<Outcome>| {
        let taken = outcomes.iter().take_while(|outcome| **outcome == APPLIED).count();
        let gap = |outcome: &Outcome| matches!(outcome, Outcome::Refused(Refusal::Gap { .. }));
        if let Some((first, rest)) = outcomes[taken..].split_first() {
            assert_eq!(*first, Outcome::Refused(Refusal::OverQuota));
            assert!(rest.iter().all(gap), "it consumed no number");
        }
        taken
    };
    // 512 MiB a day, of bodies of 256 KiB each and what an entry takes besides.
    assert_eq!(taken(scene.fill(0, 1_024, today)), 1_024);
    assert_eq!(taken(scene.fill(0, 1_024, today)), 1_022);
    assert_eq!(taken(scene.fill(1, 10, today)), 0, "a new incarnation changes nothing");
    assert_eq!(scene.write(member, NOTE, b"urgent".to_vec()), APPLIED);
    scene.agree(&Change::Quota { node: member.id(), times: 2 });
    assert_eq!(taken(scene.fill(1, 1_024, today)), 1_024);
    scene.agree(&Change::Quota { node: member.id(), times: 1 });
    assert_eq!(taken(scene.fill(1, 10, today)), 0);
    assert_eq!(taken(scene.fill(1, 10, tomorrow)), 10);
    for (change, why) in [
        (Change::Quota { node: member.id(), times: 1 }, Rejection::NO_CHANGE),
        (Change::Quota { node: member.id(), times: 0 }, Rejection::NO_CHANGE),
        (Change::Quota { node: node(9, Role::Member, None).id(), times: 2 }, Rejection::NO_SUCH_NODE),
    ] {
        assert_eq!(scene.approve(0, &change), rejected(why), "{change:?}");
    }
}

#[test]
fn a_node_changes_its_own_addresses_from_protocol_2_on() {
    let scene = Scene::new();
    let scene = Scene { replica: Arc::new(scene.world.replica_knowing(ledger_engine(), 2)), ..scene };
    let (member, state) = (&scene.world.nodes[MEMBER], || scene.replica.view());
    let of = |node: &Node| {
        addresses::of(state(), &kernel::node(state(), &node.id()).expect("state").expect("a member")).expect("state")
    };
    let moved = Addresses::new(vec!["/dns/b/tcp/1".into()], Some("b:2".into()));
    assert_eq!(moved.to_bytes(), b"\x01\x01\x0c/dns/b/tcp/1\x01\x03b:2");
    assert_eq!(scene.write(member, KIND_ADDRESSES, moved.to_bytes()), rejected(Rejection::UNKNOWN_KIND));
    for node in &scene.world.nodes[..=MEMBER] {
        assert_eq!(scene.write(node, KIND_KNOWS, Knows::new(2).to_bytes()), APPLIED);
    }
    scene.agree(&Change::Protocol(2));
    for peer in [vec![String::new()], vec!["a\nb".into()], vec!["a".repeat(257)], vec!["a".into(); 17]] {
        let public = Addresses::new(peer, None).to_bytes();
        assert_eq!(scene.write(member, KIND_ADDRESSES, public), rejected(Rejection::MALFORMED));
    }
    assert_eq!(of(member).peer, member.join.join.peer_addresses);
    assert_eq!(scene.write(member, KIND_ADDRESSES, moved.to_bytes()), APPLIED);
    assert_eq!((of(member), of(&scene.world.nodes[0]).core), (moved, None));
    assert_eq!(changed_at(state()).expect("state"), Some(LedgerIndex(scene.replica.size().0 - 1)));
}

#[test]
fn a_protocol_begins_when_enough_know_it_and_who_does_not_applies_nothing_more() {
    let scene = Scene::new();
    let scene = Scene { replica: Arc::new(scene.world.replica_knowing(ledger_engine(), 2)), ..scene };
    let says = |by: usize, version| scene.write(&scene.world.nodes[by], KIND_KNOWS, Knows::new(version).to_bytes());
    let (next, later) = (Change::Protocol(2), Change::Protocol(3));
    for core in 0..4 {
        assert_eq!(scene.approve(0, &next), rejected(Rejection::NOT_KNOWN), "{core} of the core know it");
        assert_eq!(says(core, 2), APPLIED);
    }
    assert_eq!(scene.approve(0, &next), rejected(Rejection::NOT_KNOWN), "the only other one does not");
    assert_eq!(says(MEMBER, 2), APPLIED);
    assert_eq!(says(MEMBER, 2), rejected(Rejection::NO_CHANGE));
    assert_eq!(scene.approve(0, &later), rejected(Rejection::NO_CHANGE), "one after the other");
    scene.agree(&next);
    assert_eq!(protocol(scene.replica.view()).expect("state"), 2);
    let until = scene.replica.size();
    assert_eq!(scene.write(&scene.world.nodes[MEMBER], NOTE, b"by the new one".to_vec()), APPLIED);

    // One that follows with an older program comes as far as the entry that began it.
    let old = scene.world.replica_knowing(ledger_engine(), 1);
    let entries = scene.replica.entries(LedgerSize(0), scene.replica.size(), usize::MAX).expect("entries");
    old.apply_entries(LedgerSize(0), &entries).expect("a part");
    assert_eq!(old.size(), until);
    let refused = old.apply_entries(until, &entries[until.0 as usize..]).expect_err("it does not know it");
    assert!(matches!(refused, ReplicaError::NewerProtocol { active: 2, known: 1 }), "{refused}");
    assert_eq!(old.size(), until, "and nothing was applied");
}

/// Everybody may bring evidence, and the ledger believes what it checks.
#[test]
fn who_breaks_its_word_is_convicted_by_what_it_signed_and_by_nothing_else() {
    let scene = Scene::new();
    let [liar, other, member] = [0, 1, MEMBER].map(|at| &scene.world.nodes[at]);
    let here = scene.replica.checkpoint().expect("a checkpoint");
    let signed = |by: &Node, root: &str, size: u64, seconds: u64| {
        let checkpoint = Checkpoint { root: Hash::sha256(&[root.as_bytes()]), size: LedgerSize(size), ..here };
        let name = by.join.join.name.parse().expect("a name");
        SignedCheckpoint::new(checkpoint, vec![cosign(&checkpoint, &name, &by.checkpoint, seconds)]).expect("signed")
    };
    let histories = |a, b| Evidence::Checkpoints { signer: liar.id(), a, b };
    let command = |by: &Node, sequence, public: &[u8]| {
        let mut command = scene.world.command(MEMBER, sequence, public).command;
        command.signature = command.body.clone().sign(scene.replica.federation(), &by.command).signature;
        command
    };
    let commands = |a, b| Evidence::Commands { a, b };
    let bring = |evidence: Evidence| scene.write(other, KIND_EVIDENCE, evidence.to_bytes());
    let none = rejected(Rejection::NO_EVIDENCE);
    for (what, evidence) in [
        ("one history", histories(signed(liar, "a", 7, 100), signed(liar, "a", 7, 101))),
        ("a longer one later", histories(signed(liar, "a", 7, 100), signed(liar, "b", 8, 100))),
        ("another's signature", histories(signed(liar, "a", 7, 100), signed(other, "b", 7, 100))),
        ("one command twice", commands(command(member, 3, b"a"), command(member, 3, b"a"))),
        ("two numbers", commands(command(member, 3, b"a"), command(member, 4, b"b"))),
        ("a forged command", commands(command(member, 3, b"a"), command(other, 3, b"b"))),
    ] {
        assert_eq!(bring(evidence), none, "{what}");
    }
    let stranger = Evidence::Checkpoints {
        signer: node(30, Role::Core, None).id(),
        a: signed(liar, "a", 7, 1),
        b: signed(liar, "b", 7, 1),
    };
    assert_eq!(bring(stranger), rejected(Rejection::NO_SUCH_NODE));
    assert_eq!(scene.write(other, KIND_EVIDENCE, vec![1, 2, 3]), rejected(Rejection::MALFORMED));
    assert_eq!(convictions(scene.replica.view()).expect("state"), []);

    let shorter_later = histories(signed(liar, "a", 7, 101), signed(liar, "b", 8, 100));
    assert_eq!(bring(shorter_later), APPLIED);
    let again = histories(signed(liar, "a", 7, 100), signed(liar, "b", 7, 100));
    assert_eq!(bring(again.clone()), rejected(Rejection::NO_CHANGE), "once is enough");
    let record = kernel::node(scene.replica.view(), &liar.id()).expect("state").expect("a record");
    let core = kernel::core(scene.replica.view()).expect("state");
    assert_eq!(again.verify(scene.replica.federation(), &record, Some(&core)), Ok(()));
    let first = LedgerIndex(scene.replica.size().0 - 2);
    assert_eq!(bring(commands(command(member, 3, b"a"), command(member, 3, b"b"))), APPLIED);
    let mut expected = [
        Conviction { node: liar.id(), breach: Breach::TwoHistories, index: first },
        Conviction { node: member.id(), breach: Breach::TwoCommands, index: LedgerIndex(first.0 + 2) },
    ];
    expected.sort_by_key(|conviction| *conviction.node.hash().as_bytes());
    assert_eq!(convictions(scene.replica.view()).expect("state"), expected);
}

/// A node goes on under other keys, and is the same node.
#[test]
fn a_node_changes_its_keys_itself_and_what_it_signed_before_stays_signed() {
    let scene = Scene::new();
    let federation = scene.replica.federation();
    let member = &scene.world.nodes[MEMBER];
    let sealing = member.join.join.keys.sealing;
    let next = |number: u8| node(number, Role::Member, None);
    let keys = |of: &Node, from: &Node| {
        NextKeys::sign(federation, &of.id(), sealing, [&from.command, &from.checkpoint, &from.transport])
    };
    let record = || kernel::node(scene.replica.view(), &member.id()).expect("state").expect("a record");
    let earlier = scene.world.command(MEMBER, 0, b"before").command;

    let core = &scene.world.nodes[0];
    assert_eq!(scene.write(core, KIND_KEYS, keys(core, &next(20)).to_bytes()), rejected(Rejection::CORE_NODE));
    for (what, next, why) in [
        ("proved for another node", keys(core, &next(20)), Rejection::MALFORMED),
        ("its own again", keys(member, member), Rejection::TAKEN),
        ("another's", keys(member, core), Rejection::TAKEN),
    ] {
        assert_eq!(scene.write(member, KIND_KEYS, next.to_bytes()), rejected(why), "{what}");
    }
    assert_eq!(record().keys_since(), None);

    let late = scene.world.command(MEMBER, 9, b"the leader took it before");
    scene.replica.judging().verify_ahead([&earlier, &late.command].into_iter()).expect("reads");
    assert_eq!(scene.write(member, KIND_KEYS, keys(member, &next(20)).to_bytes()), APPLIED);
    let since = LedgerIndex(scene.replica.size().0 - 1);
    assert_eq!((record().keys_since(), changed_at(scene.replica.view()).expect("state")), (Some(since), Some(since)));
    let refused = Outcome::Refused(Refusal::BadSignature);
    assert_eq!(scene.write(member, NOTE, b"with the old key".to_vec()), refused);
    let bad_signature = |checked| matches!(checked, Err(CheckError::Refused(Refusal::BadSignature)));
    assert!(bad_signature(scene.replica.judging().check(&late).map(drop)), "nobody takes it any more");
    assert_eq!(
        scene.replica.judging().check_taken(&late).map_err(|error| error.to_string()),
        Ok(()),
        "it holds up no log"
    );
    let mut forged = late.clone();
    forged.command.body.public.push(0);
    assert!(bad_signature(scene.replica.judging().check_taken(&forged)));
    let renewed = Node { join: member.join.clone(), ..next(20) };
    assert_eq!(scene.write(&renewed, NOTE, b"with the new one".to_vec()), APPLIED);
    assert!(record().has_signed(federation, &earlier), "what it signed before stays signed");
    assert_eq!(
        scene.write(&renewed, KIND_KEYS, keys(member, member).to_bytes()),
        rejected(Rejection::TAKEN),
        "never again"
    );

    // An outbox from an old copy asks what became of a change that is not the newest.
    let again = LedgerIndex(scene.replica.size().0);
    assert_eq!(scene.write(&renewed, KIND_KEYS, keys(member, &next(21)).to_bytes()), APPLIED);
    for (to, expected) in [(member, None), (&next(20), Some(since)), (&next(21), Some(again)), (&next(22), None)] {
        assert_eq!(rotated_at(scene.replica.view(), &member.id(), &keys(member, to).to_bytes()), Ok(expected));
    }

    // Nor does changing them help who broke its word with the old ones.
    let other = scene.world.command(MEMBER, 0, b"another").command;
    let evidence = Evidence::Commands { a: earlier, b: other };
    assert_eq!(scene.write(core, KIND_EVIDENCE, evidence.to_bytes()), APPLIED);
}

fn site(id: &str) -> SiteDeclaration {
    SiteDeclaration { id: id.parse().expect("a site"), legal_name: "T".into() }
}

impl Scene {
    fn activate_protocol_3(&self) {
        for node in &self.world.nodes[..=MEMBER] {
            assert_eq!(self.write(node, KIND_KNOWS, Knows::new(3).to_bytes()), APPLIED);
        }
        self.agree(&Change::Protocol(2));
        let early = self.addition(MEMBER, vec![site("town")]);
        assert_eq!(self.approve(MEMBER, &early), rejected(Rejection::MALFORMED), "as release 0.2 rejects it");
        self.agree(&Change::Protocol(3));
    }

    fn addition(&self, to: usize, sites: Vec<SiteDeclaration>) -> Change {
        Change::AddSites { node: self.world.nodes[to].id(), sites }
    }

    fn added_sites(&self, of: usize) -> Vec<SiteDeclaration> {
        kernel::node(self.replica.view(), &self.world.nodes[of].id()).expect("state").expect("a record").added_sites
    }
}

#[test]
fn an_added_site_needs_its_node_and_the_core_and_outlasts_other_changes() {
    let scene = Scene::new();
    scene.activate_protocol_3();
    let (member, change) = (&scene.world.nodes[MEMBER], scene.addition(MEMBER, vec![site("town")]));
    let bytes = proposed(&change).to_bytes();
    assert!(bytes[17] == 7 && bytes.ends_with(b"\x01\x04town\x01T"), "{bytes:?}");
    assert_eq!(scene.approve(0, &change), rejected(Rejection::NO_CHANGE), "the node has not asked for it");
    for by in [MEMBER, 0, 1, 2] {
        assert!(scene.added_sites(MEMBER).is_empty());
        assert_eq!(scene.approve(by, &change), APPLIED);
    }
    assert_eq!((scene.added_sites(MEMBER), scene.open()), (vec![site("town")], 0));

    scene.agree(&Change::Quota { node: member.id(), times: 2 });
    scene.agree(&Change::Suspend(member.id()));
    scene.agree(&Change::Resume(member.id()));
    let (next, sealing) = (node(20, Role::Member, None), member.join.join.keys.sealing);
    let keys = [&next.command, &next.checkpoint, &next.transport];
    let keys = NextKeys::sign(scene.replica.federation(), &member.id(), sealing, keys);
    assert_eq!(scene.write(member, KIND_KEYS, keys.to_bytes()), APPLIED);
    assert_eq!(scene.added_sites(MEMBER), [site("town")]);

    scene.agree(&scene.addition(0, vec![site("village")]));
    let seats = kernel::core(scene.replica.view()).expect("state").seats.into_iter();
    let staying = seats.filter(|seat| seat.node != scene.world.nodes[0].id());
    let members = staying.map(|seat| NextSeat { node: seat.node, address: seat.address }).collect();
    scene.agree(&Change::Core(NextCore { ends: Epoch(0), members }));
    assert_eq!(scene.added_sites(0), [site("village")]);
}

#[test]
fn an_added_site_belongs_to_one_node_until_that_is_removed() {
    let scene = Scene::new();
    scene.activate_protocol_3();
    let [first, rival] = [MEMBER, 0].map(|to| scene.addition(to, vec![site("town")]));
    for (by, change) in [(0, &rival), (1, &rival), (MEMBER, &first)] {
        assert_eq!(scene.approve(by, change), APPLIED);
    }
    scene.agree(&first);
    assert_eq!(scene.approve(2, &rival), rejected(Rejection::SITE_TAKEN));
    let (newcomer, member) = (node(9, Role::Member, None), scene.world.nodes[MEMBER].id());
    let ticket = anew(&newcomer, |join| join.sites.push(site("town")));
    scene.agree(&Change::Admit(Box::new(ticket.clone())));
    assert_eq!(kernel::node(scene.replica.view(), &ticket.node_id()).expect("state"), None);
    scene.agree(&Change::Suspend(member));
    assert_eq!(scene.approve(2, &rival), rejected(Rejection::SITE_TAKEN));
    scene.agree(&Change::Remove(member));
    assert_eq!(scene.approve(2, &rival), APPLIED);
    assert_eq!(scene.added_sites(0), [site("town")]);
    assert_eq!(scene.added_sites(MEMBER), [site("town")], "its records stay readable");
}

#[test]
fn an_added_site_is_checked_before_anybody_approves() {
    let scene = Scene::new();
    scene.activate_protocol_3();
    let named = |name: &str| vec![SiteDeclaration { legal_name: name.into(), ..site("town") }];
    let many = |count: usize| Vec::from_iter((0..count).map(|number| site(&format!("town-{number}"))));
    for (sites, why) in [
        (Vec::new(), Rejection::NO_CHANGE),
        (scene.world.nodes[0].join.join.sites.clone(), Rejection::NO_CHANGE),
        (scene.world.nodes[1].join.join.sites.clone(), Rejection::SITE_TAKEN),
        (vec![site("town"); 2], Rejection::INVALID_SITES),
        (named(""), Rejection::INVALID_SITES),
        (named("a\nb"), Rejection::INVALID_SITES),
        (named(&"a".repeat(129)), Rejection::INVALID_SITES),
        (many(64), Rejection::INVALID_SITES),
        (many(65), Rejection::MALFORMED),
    ] {
        let change = scene.addition(0, sites);
        assert_eq!(scene.approve(0, &change), rejected(why), "{change:?}");
    }
    scene.agree(&scene.addition(0, many(63)));
    assert_eq!(scene.approve(0, &scene.addition(0, named("T"))), rejected(Rejection::INVALID_SITES));
}
