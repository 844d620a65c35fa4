//! A node that starts from nothing, or was away for long, takes ledger and state as a whole: from several peers, some of
//! which lie, and across any crash.
//!
//! What it has then is what it would have had by applying every entry.

use crate::world;

use std::sync::Arc;

use tessera_consensus::follow::{
    self, Bundle, Coming, FollowReply, FollowRequest, Follower, Input, Mode, Output, SnapshotOffer, StatePair,
    StateReply,
};
use tessera_consensus::internal::release_old_snapshots;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{self, DOMAIN, Domain, Entry, Outcome, Refusal, Rejection, Verdict};
use tessera_consensus::merkle::{Frontier, TREE_LEAVES_MAX};
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole, Thin};
use tessera_consensus::replica::snapshots::Offering;
use tessera_consensus::replica::{self, CheckError, Replica, ReplicaError};
use tessera_consensus::state::{STATE, Transaction};
use tessera_consensus::wire::v1::{Batch, Genesis, Submission, VERSION};
use tessera_consensus::wire::{DecodeError, decode, encode};
use tessera_consensus::{Hash, Lane, LedgerIndex, LedgerSize, NodeId, UnixMillis};
use tessera_storage::engine::{Engine, EngineError};
use tessera_storage::memory::MemoryEngine;

use world::following::{at, certify};
use world::{World, ledger_engine};

/// Writes under keys that are as good as random, and under some that lie together.
struct Register;

impl Domain for Register {
    fn found(&self, _: &[u8], _: &mut Transaction<'_>) -> Result<(), DecodeError> {
        Ok(())
    }

    fn apply(&self, entry: &Entry<'_>, state: &mut Transaction<'_>) -> Result<Verdict, EngineError> {
        let index = entry.index.0.to_be_bytes();
        if entry.index.0 % 50 == 7 {
            return Ok(Verdict::Rejected(Rejection(300)));
        }
        state.put([&[DOMAIN, b'a'][..], Hash::blake3(&[&index]).as_bytes()].concat(), index);
        state.put([&[DOMAIN, b'z', 9, 0xC0][..], &index].concat(), entry.body.public.clone());
        Ok(Verdict::Applied)
    }
}

const ENTRIES: u64 = 4_000;
const OFFERING: Offering = Offering { entries_min: 1_000, every_ms: 1 };

struct Scene {
    world: World,
    /// With the same ledger and snapshot each.
    peers: Vec<Arc<Replica>>,
    /// What those that follow take of old entries.
    thin: Option<Thin>,
}

impl Scene {
    fn new() -> Self {
        let world = World::new(&Self::addresses(), at(1_000));
        let mut scene = Self { world, peers: Vec::new(), thin: None };
        scene.peers = (0..3).map(|_| Arc::new(scene.open(ledger_engine()))).collect();
        let member = scene.world.member();
        let command = |number: u64| scene.world.command(member, number, &[number as u8 | 1; 200]);
        for first in (0..ENTRIES).step_by(500) {
            // One comes twice, as after a leader that did not know that it was taken.
            let again = first.checked_sub(1).map(command);
            scene.commit(again.into_iter().chain((first..first + 500).map(command)).collect(), 2_000);
        }
        scene.certify(3_000);
        scene
    }

    fn addresses() -> Vec<String> {
        (1..=3).map(|number| format!("127.0.0.1:{number}")).collect()
    }

    fn open(&self, engine: Arc<dyn Engine>) -> Replica {
        let genesis = Genesis::from_bytes(&self.world.genesis.to_bytes()).expect("genesis");
        Replica::open(engine, genesis, Arc::new(Register)).expect("open").offering(OFFERING)
    }

    fn commit(&self, submissions: Vec<Submission>, seconds: u64) {
        let (previous, proposer) = (*self.world.genesis.federation_id().hash(), self.node(0));
        let batch = Batch { version: VERSION, previous, time: at(seconds), proposer, submissions };
        for peer in &self.peers {
            peer.apply_batch(&batch, Default::default()).expect("applied");
        }
    }

    fn certify(&self, seconds: u64) {
        let certificate = certify(&self.world, &self.peers[0], &[0, 1], seconds);
        for peer in &self.peers {
            assert!(peer.certified(certificate.clone()).expect("the same ledger"));
        }
    }

    /// Whether a replica has what the first peer has: what it would sign, and every row of the state.
    fn is_arrived(&self, replica: &Replica) -> bool {
        let rows = |replica: &Replica| replica.view().scan(STATE, &[], None, usize::MAX).expect("readable");
        let signs = |replica: &Replica| replica.checkpoint().expect("checkpoint");
        signs(replica) == signs(&self.peers[0]) && rows(replica) == rows(&self.peers[0])
    }

    fn node(&self, peer: usize) -> NodeId {
        self.world.nodes[peer].id()
    }

    /// Follows these peers until there is nothing more to do, or for so many steps.
    fn follow(&self, replica: &Replica, steps: usize, mut tamper: impl FnMut(usize, &mut FollowReply)) -> Walk {
        let mut follower = Follower::of(replica, Mode::Entries).expect("follower").far_at(1_000).taking(self.thin);
        let mut now = at(5_000);
        let mut queue: Vec<Output> =
            (0..self.peers.len()).flat_map(|peer| follower.step(now, Input::PeerUp(self.node(peer)))).collect();
        let mut walk = Walk::default();
        let applied = || Input::Applied { frontier: replica.frontier(), core: replica.core().expect("core") };
        for _ in 0..steps {
            now = now.plus_ms(5);
            let input = match queue.is_empty() {
                false => match queue.remove(0) {
                    Output::Ask { peer: node, request } => {
                        let peer = (0..self.peers.len()).find(|peer| self.node(*peer) == node).expect("a peer");
                        let mut reply = follow::serve(&self.peers[peer], &request).expect("serve");
                        tamper(peer, &mut reply);
                        walk.asked.push((peer, request));
                        Input::Reply { from: node, reply }
                    }
                    Output::Apply { from, entries } => {
                        walk.applied += entries.len();
                        replica.apply_entries(from, &entries).expect("apply");
                        applied()
                    }
                    Output::Keep(piece) => {
                        replica.keep(&piece).expect("kept");
                        continue;
                    }
                    Output::TakeOver { certificate } => {
                        assert!(replica.take_over(&certificate).expect("readable"), "all was here");
                        applied()
                    }
                    Output::Certified(certificate) => {
                        replica.certified(certificate).expect("certified");
                        continue;
                    }
                    Output::PassOn { .. } | Output::FindLacking { .. } => continue,
                    Output::Refused { peer, why } => {
                        assert!(why.is_fault(), "{why}");
                        let peer = (0..self.peers.len()).find(|at| self.node(*at) == peer).expect("a peer");
                        walk.refused.push((peer, why.to_string()));
                        continue;
                    }
                    output @ (Output::Void { .. } | Output::Overtaken { .. } | Output::KeepBodies(_)) => {
                        panic!("{output:?}")
                    }
                },
                true if replica
                    .certificate()
                    .is_some_and(|newest| newest.checkpoint().size == self.peers[0].size()) =>
                {
                    break;
                }
                true => {
                    now = follower.due(now).max(now);
                    Input::Tick
                }
            };
            queue.extend(follower.step(now, input));
        }
        walk
    }
}

#[derive(Debug, Default)]
struct Walk {
    asked: Vec<(usize, FollowRequest)>,
    applied: usize,
    refused: Vec<(usize, String)>,
}

const STEPS: usize = 5_000;

#[test]
fn what_arrives_as_a_whole_is_what_applying_would_have_made() {
    let scene = Scene::new();
    let member = scene.open(ledger_engine());
    let walk = scene.follow(&member, STEPS, |_, _| {});
    assert_eq!((walk.applied, walk.refused), (0, Vec::new()));
    for peer in 0..3 {
        assert!(walk.asked.iter().any(|(asked, _)| *asked == peer), "each peer gives some of it");
    }
    let server = &scene.peers[0];
    assert!(scene.is_arrived(&member));
    // Its own answers about what was taken, rejected and refused are those of who applied it.
    let known = |replica: &Replica, number: u64, public: &[u8]| {
        let command = scene.world.command(scene.world.member(), number, public);
        match replica.judging().check(&command) {
            Err(CheckError::AlreadyApplied { index, outcome }) => format!("{index:?} {outcome:?}"),
            other => format!("{other:?}"),
        }
    };
    for number in [0, 7, 57, 499, 500, ENTRIES - 1, ENTRIES] {
        let public = [number as u8 | 1; 200];
        assert_eq!(known(&member, number, &public), known(server, number, &public), "number {number}");
        assert_eq!(known(&member, number, b"other"), known(server, number, b"other"), "a conflict at {number}");
    }
    let outcomes: Vec<Outcome> =
        [7, 8, 500].map(|index| kernel::outcome(member.view(), LedgerIndex(index)).expect("readable")).into();
    let expected = [Outcome::Rejected(Rejection(300)), Outcome::Applied, Outcome::Refused(Refusal::Repeated)];
    assert_eq!(outcomes, expected);
    // From here on it follows as any other, and others can start with it.
    scene.commit(vec![scene.world.command(scene.world.member(), ENTRIES, b"next")], 6_000);
    scene.certify(6_001);
    let walk = scene.follow(&member, STEPS, |_, _| {});
    assert_eq!(walk.applied, 1);
    let next = Scene { peers: vec![Arc::new(member)], ..scene };
    let last = next.open(ledger_engine());
    next.follow(&last, STEPS, |_, _| {});
    assert!(next.is_arrived(&last));
}

#[test]
fn who_sends_what_is_wrong_is_named_and_the_others_end_it() {
    fn offer(reply: &mut FollowReply, change: impl Fn(&mut SnapshotOffer)) {
        if let FollowReply::Snapshot(Some(offer)) = reply {
            change(offer);
        }
    }
    fn entries(reply: &mut FollowReply, change: impl Fn(&mut Vec<replica::LedgerEntry>)) {
        if let FollowReply::History { entries, .. } = reply {
            change(entries);
        }
    }
    fn state(reply: &mut FollowReply, change: impl Fn(&mut StateReply)) {
        if let FollowReply::State(Some(reply)) = reply
            && reply.pairs.len() > 10
        {
            change(reply);
        }
    }
    type Tamper = fn(&mut FollowReply);
    fn before(reply: &mut FollowReply, other: &dyn Fn() -> Frontier) {
        if let FollowReply::History { before: Some(before), .. } | FollowReply::Tree { before: Some(before), .. } =
            reply
        {
            *before = other();
        }
    }
    /// Nothing fits behind it.
    fn end_of_all() -> Frontier {
        let wire = encode(&(TREE_LEAVES_MAX, vec![Hash::sha256(&[])]));
        decode("frontier", &wire, 100).expect("well-formed")
    }
    fn nodes(reply: &mut FollowReply, change: impl Fn(&mut Vec<Hash>)) {
        if let FollowReply::Tree { nodes, .. } = reply {
            change(nodes);
        }
    }
    let mut scene = Scene::new();
    // Some entries come, and of others what proves them.
    scene.thin = Thin::of(ReplicaRole::Full, 2_000);
    let cases: [(&str, Tamper, &str); 18] = [
        ("another frontier", |r| offer(r, |offer| offer.frontier = Default::default()), "its own checkpoint"),
        ("another bucket", |r| offer(r, |offer| offer.buckets.swap(3, 4)), "its own checkpoint"),
        ("entries at the end of all trees", |r| before(r, &end_of_all), "but requested entries from"),
        ("an entry changed", |r| entries(r, |entries| entries[3].leaf[70] ^= 1), "do not match the certified"),
        ("an entry left out", |r| entries(r, |entries| drop(entries.remove(1))), "do not match the certified"),
        ("no entry", |r| entries(r, Vec::clear), "do not match the certified"),
        ("a node changed", |r| nodes(r, |nodes| nodes[3] = nodes[4]), "do not match the certified"),
        ("a node of another hash", |r| nodes(r, |nodes| nodes[3] = Hash::blake3(&[])), "do not match the certified"),
        ("nodes in another order", |r| nodes(r, |nodes| nodes.rotate_left(1)), "do not match the certified"),
        ("no node", |r| nodes(r, Vec::clear), "do not match the certified"),
        ("more nodes", |r| nodes(r, |nodes| nodes.extend(vec![nodes[0]; 4_000])), "more than the"),
        ("a value changed", |r| state(r, |state| state.pairs[4].value.push(1)), "the certified state"),
        ("a pair left out", |r| state(r, |state| drop(state.pairs.remove(5))), "the certified state"),
        ("a pair twice", |r| state(r, |state| state.pairs.insert(6, state.pairs[5].clone())), "the certified state"),
        ("a pair put in", |r| state(r, |state| state.pairs.push(pair(b"dz\x09\xC0\xFF"))), "the certified state"),
        ("a part with a key of no family", |r| state(r, |state| part(state, b"d")), "the certified state"),
        ("a crumb of a bucket", |r| state(r, |state| part(state, b"kn\0\x01")), "the certified state"),
        ("more buckets than there are", |r| state(r, |state| state.whole = u16::MAX), "the certified state"),
    ];
    for (name, tamper, expected) in cases {
        let mut refused = 0;
        for liar in 0..3 {
            let member = scene.open(ledger_engine());
            let walk = scene.follow(&member, STEPS, |peer, reply| {
                if peer == liar {
                    tamper(reply);
                }
            });
            for (peer, why) in &walk.refused {
                assert!(*peer == liar && why.contains(expected), "{name}: {peer}: {why}");
            }
            refused += walk.refused.len();
            assert!(walk.applied == 0 && scene.is_arrived(&member), "{name}");
        }
        assert!(refused > 0, "{name}");
    }
}

#[test]
fn who_keeps_no_old_entries_takes_none_and_stands_at_the_same_state() {
    let mut scene = Scene::new();
    let boundary = LedgerSize((scene.peers[0].size().0 - 600) / BUNDLE * BUNDLE);
    for role in [ReplicaRole::Full, ReplicaRole::Light] {
        scene.thin = Thin::of(role, 600);
        let disk = ledger_engine();
        let member = scene.open(disk.clone());
        let walk = scene.follow(&member, STEPS, |_, _| {});
        assert_eq!(walk.refused, []);
        let is_old =
            |request: &FollowRequest| matches!(request, FollowRequest::History { from, .. } if *from < boundary);
        assert!(!walk.asked.iter().any(|(_, request)| is_old(request)), "{role:?}");
        assert!(scene.is_arrived(&member), "{role:?}");
        assert_eq!(member.kept().entries, boundary);
        assert_eq!(member.kept().tree.0 > 0, role == ReplicaRole::Light);
        let read = |replica: &Replica| replica.entries(boundary, replica.size(), usize::MAX).expect("readable");
        assert_eq!(read(&member), read(&scene.peers[0]));
        assert!(matches!(member.entry(LedgerIndex(9)), Err(ReplicaError::Elsewhere { .. })));
        // An old bundle proves itself by what came instead of it.
        let mut bundle = Bundle::new(1);
        let reply = follow::serve(&scene.peers[0], &bundle.request()).expect("readable");
        assert_eq!(bundle.take(reply, &member).expect("readable").expect("sound"), Coming::Whole);
        assert_eq!(scene.open(disk).kept(), member.kept());
        // It gives others what it has: enough for one of its kind.
        let (world, thin) = (World::new(&Scene::addresses(), at(1_000)), scene.thin);
        let next = Scene { world, peers: vec![Arc::new(member)], thin };
        let last = next.open(ledger_engine());
        next.follow(&last, STEPS, |_, _| {});
        assert!(next.is_arrived(&last), "{role:?}");
    }
}

/// This row and nothing else of the first bucket.
fn part(state: &mut StateReply, key: &[u8]) {
    *state = StateReply { whole: 0, pairs: vec![pair(key)] };
}

fn pair(key: &[u8]) -> StatePair {
    StatePair { key: key.to_vec(), value: b"x".to_vec() }
}

#[test]
fn a_crash_at_any_point_loses_nothing_that_had_arrived_and_mixes_nothing() {
    let scene = Scene::new();
    let expected = scene.peers[0].checkpoint().expect("checkpoint");
    let whole = scene.follow(&scene.open(ledger_engine()), STEPS, |_, _| {}).asked.len();
    for steps in (1..=60).step_by(3) {
        let mut disk = MemoryEngine::open(&world::ledger_tables()).expect("tables");
        let mut asked = 0;
        for life in 0.. {
            let member = scene.open(Arc::new(disk.clone()));
            let before = member.checkpoint().expect("checkpoint");
            assert!(before.size.0 == 0 || before == expected, "one ledger or the other, whole");
            let most = if life < 4 { steps } else { STEPS };
            asked += scene.follow(&member, most, |_, _| {}).asked.len();
            if scene.is_arrived(&member) {
                break;
            }
            assert!(life < 4, "it arrives when nothing ends it");
            // All but the last write had reached the disk.
            disk = disk.crash(disk.unsynced().saturating_sub(1));
        }
        assert!(asked <= whole + 5 * 12, "what had come is not asked for again: {asked} questions, {whole} in one go");
    }
}

#[test]
fn where_nobody_gives_a_snapshot_entries_are_applied() {
    let mut scene = Scene::new();
    let never = Offering { entries_min: u64::MAX, every_ms: 1 };
    let without = |_: &Arc<Replica>| {
        let peer = scene.open(ledger_engine());
        scene.follow(&peer, STEPS, |_, _| {});
        Arc::new(peer.offering(never))
    };
    // They took theirs as a whole and keep none themselves.
    let peers: Vec<Arc<Replica>> = scene.peers.iter().map(without).collect();
    scene.peers = peers;
    let member = scene.open(ledger_engine());
    let walk = scene.follow(&member, STEPS, |_, reply| {
        if let FollowReply::Snapshot(offer) = reply {
            *offer = None;
        }
    });
    assert_eq!(walk.applied as u64, member.size().0);
    assert!(scene.is_arrived(&member));
}

/// A peer keeps each snapshot for a while.
#[test]
fn a_snapshot_that_nobody_has_any_more_gives_way_to_a_newer_one() {
    let scene = Scene::new();
    let member = scene.open(ledger_engine());
    let mut grown = 0;
    let walk = scene.follow(&member, STEPS, |_, reply| {
        if matches!(reply, FollowReply::State(Some(_))) && grown < 3 {
            grown += 1;
            let number = ENTRIES + grown;
            scene.commit(vec![scene.world.command(scene.world.member(), number - 1, b"more")], 3_000 + grown);
            scene.certify(3_000 + grown);
        }
    });
    assert!(walk.refused.is_empty(), "{:?}", walk.refused);
    assert!(walk.applied <= 3, "{} applied", walk.applied);
    assert!(scene.is_arrived(&member));
    assert_eq!(member.certificate().map(|newest| newest.time()), Some(UnixMillis::from_seconds(3_003)));
}

#[test]
fn a_snapshot_lasts_a_week_while_it_is_read_but_only_a_day_unread_or_at_a_purge() {
    let scene = Scene::new();
    let [read, unread, purged] = [0, 1, 2].map(|peer| &scene.peers[peer]);
    let size = read.size();
    scene.commit(vec![scene.world.command(scene.world.member(), ENTRIES, b"next")], 3_001);
    for hours in (12..=7 * 24).step_by(12) {
        scene.certify(3_000 + hours * 3_600);
        assert_eq!(read.snapshot_of(size).is_some(), hours < 7 * 24, "after {hours} hours");
        if hours == 24 {
            assert!(unread.snapshot_of(size).is_none());
        }
        release_old_snapshots(purged, UnixMillis(0));
        assert_eq!(purged.snapshot_of(size).is_some(), hours < 24, "purged after {hours} hours");
    }
}

#[test]
fn a_purge_releases_an_old_snapshot_although_the_certified_time_stands_still() {
    let scene = Scene::new();
    let cut_off = &scene.peers[0];
    let taken = cut_off.certificate().expect("a certificate").time();
    release_old_snapshots(cut_off, taken);
    assert!(cut_off.snapshot().is_some());
    release_old_snapshots(cut_off, UnixMillis(taken.0 + 86_400_000));
    assert!(cut_off.snapshot().is_none());
}

#[test]
fn a_long_download_keeps_its_snapshot_when_an_answer_is_lost() {
    let scene = Scene::new();
    let member = scene.open(ledger_engine());
    let mut follower = Follower::of(&member, Mode::Entries).expect("follower").far_at(1_000);
    let mut now = at(5_000);
    let mut queue = follower.step(now, Input::PeerUp(scene.node(0)));
    let mut offers = 0;
    let mut has_failed = false;
    for _ in 0..STEPS {
        if queue.is_empty() {
            now = follower.due(now).max(now);
            queue = follower.step(now, Input::Tick);
            continue;
        }
        match queue.remove(0) {
            Output::Ask { peer, mut request } => {
                // A slow line: 16 buckets in four seconds.
                now = now.plus_ms(4_000);
                offers += usize::from(matches!(request, FollowRequest::Snapshot));
                let mut is_lost = false;
                if let FollowRequest::State { first, count, .. } = &mut request {
                    *count = (*count).min(16);
                    is_lost = first.get() >= 900 && !has_failed;
                }
                has_failed |= is_lost;
                let input = if is_lost {
                    Input::Failed { from: peer, at_fault: false }
                } else {
                    Input::Reply { from: peer, reply: follow::serve(&scene.peers[0], &request).expect("serve") }
                };
                queue.extend(follower.step(now, input));
            }
            Output::Keep(piece) => {
                member.keep(&piece).expect("kept");
            }
            Output::TakeOver { certificate } => {
                assert!(member.take_over(&certificate).expect("readable"));
                break;
            }
            _ => {}
        }
    }
    assert!(has_failed && scene.is_arrived(&member));
    assert_eq!(offers, 1);
}

#[test]
fn what_was_known_of_nodes_goes_with_the_state_that_is_replaced() {
    let mut scene = Scene { world: World::new(&Scene::addresses(), at(1_000)), peers: Vec::new(), thin: None };
    scene.peers = vec![Arc::new(scene.open(ledger_engine()))];
    let (world, late) = (&scene.world, scene.open(ledger_engine()));
    let note = |number| world.command(world.member(), number, b"note");
    late.judging().check(&note(2_000)).expect("it is active");
    for first in (0..2_000).step_by(500) {
        scene.commit((first..first + 500).map(note).collect(), 2_000);
    }
    let suspend = Proposed::new([0; 16], Change::Suspend(scene.node(world.member()))).to_bytes();
    let approval = |by: usize| {
        let mut body = world.command(by, 0, &suspend).command.body;
        (body.kind, body.stream.lane) = (kernel::KIND_MEMBERSHIP, Lane::Urgent);
        Submission { command: body.sign(late.federation(), &world.nodes[by].command), sealed: None }
    };
    scene.commit((0..3).map(approval).collect(), 2_000);
    scene.certify(3_000);
    assert_eq!(scene.follow(&late, STEPS, |_, _| {}).applied, 0);
    assert!(matches!(late.judging().check(&note(2_000)), Err(CheckError::Refused(Refusal::NotActive))));
}
