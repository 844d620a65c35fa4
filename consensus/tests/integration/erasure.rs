//! Sealed bodies that are erased: on every node, for good, and without a proof that changes; and those that only lack.
//!
//! On the engine in memory. What a recovery makes of them is in `recovery`; what comes of all of it under faults, in the simulator.

use std::sync::Arc;

use tessera_consensus::audit;
use tessera_consensus::follow::{self, FollowReply, Follower, Input, Mode, Output};
use tessera_consensus::kernel::erasure::{Term, erased_by};
use tessera_consensus::kernel::{Domain, Entry, Verdict};
use tessera_consensus::replica::{Replica, SEALED};
use tessera_consensus::state::Transaction;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::wire::v1::{Batch, CommandBody, Genesis, Kind, Submission, VERSION, sealed_name};
use tessera_consensus::{Incarnation, Lane, LedgerIndex, Sequence, Stream};
use tessera_storage::engine::{Engine, EngineError};
use tessera_storage::memory::MemoryEngine;

use crate::world::following::{at, certify, follow};
use crate::world::{NOTE, World, ledger_engine, ledger_tables};

/// Its public bytes are the index of the entry whose body is to go.
const ERASE: Kind = Kind(257);
/// As [`NOTE`], but kept for good.
const KEEPSAKE: Kind = Kind(258);
const KEPT_S: u64 = 1_000;

struct Shelves;

impl Domain for Shelves {
    fn found(&self, _: &[u8], _: &mut Transaction<'_>) -> Result<(), DecodeError> {
        Ok(())
    }
    fn apply(&self, entry: &Entry<'_>, _: &mut Transaction<'_>) -> Result<Verdict, EngineError> {
        let erased = <[u8; 8]>::try_from(entry.body.public.as_slice()).map(u64::from_be_bytes);
        Ok(match erased {
            Ok(index) if entry.body.kind == ERASE => Verdict::Erases(LedgerIndex(index)),
            _ => Verdict::Applied,
        })
    }
    fn term(&self, _: &[u8]) -> Result<Option<Term>, DecodeError> {
        Ok(Some(Term { kinds: &[NOTE], kept_ms: KEPT_S * 1_000 }))
    }
}

struct Scene {
    world: World,
    core: Replica,
    sequence: u64,
}

fn body(number: u64) -> Vec<u8> {
    format!("sealed {number}").into_bytes()
}

impl Scene {
    fn new() -> Self {
        let addresses: Vec<String> = (1..=3).map(|number| format!("127.0.0.1:{number}")).collect();
        let world = World::new(&addresses, at(1_000));
        let core = open(&world, ledger_engine());
        Self { world, core, sequence: 0 }
    }

    fn write(&mut self, seconds: u64, commands: &[(Kind, u64)]) {
        let (member, proposer) = (self.world.member(), self.world.nodes[0].id());
        let stream = Stream { node: self.world.nodes[member].id(), incarnation: Incarnation(0), lane: Lane::Bulk };
        let submissions = commands.iter().map(|(kind, number)| {
            let sealed = (*kind != ERASE).then(|| body(*number));
            let body = CommandBody {
                version: VERSION,
                kind: *kind,
                stream,
                sequence: Sequence(self.sequence),
                public: number.to_be_bytes().to_vec(),
                sealed: sealed.as_deref().map(sealed_name),
            };
            self.sequence += 1;
            let command = body.sign(self.world.genesis.federation_id(), &self.world.nodes[member].command);
            Submission { command, sealed }
        });
        let submissions = submissions.collect();
        let previous = *self.world.genesis.federation_id().hash();
        let batch = Batch { version: VERSION, previous, time: at(seconds), proposer, submissions };
        self.core.apply_batch(&batch, Default::default()).expect("applied");
    }

    fn certify(&self, seconds: u64) {
        let certificate = certify(&self.world, &self.core, &[0, 1], seconds);
        self.core.certified(certificate).expect("the same ledger");
    }

    fn follower(&self) -> Replica {
        open(&self.world, ledger_engine())
    }
}

fn open(world: &World, engine: Arc<dyn Engine>) -> Replica {
    let genesis = Genesis::from_bytes(&world.genesis.to_bytes()).expect("genesis");
    Replica::open(engine, genesis, Arc::new(Shelves)).expect("open")
}

/// The entries whose sealed bodies lie on the disk.
fn bodies(replica: &Replica) -> Vec<u64> {
    let rows = replica.view().scan(SEALED, &[], None, usize::MAX).expect("readable");
    rows.into_iter().map(|(key, _)| u64::from_be_bytes(key.try_into().expect("an index"))).collect()
}

fn is_whole(replica: &Replica) -> bool {
    let step = audit::leaves(replica, LedgerIndex(0)).expect("leaves and tree agree");
    let mut pass = audit::StatePass::begin(replica);
    while pass.step().expect("state and digest agree").is_some() {}
    step.next.is_none()
}

#[test]
fn a_body_goes_when_its_erasure_is_certified_and_every_proof_stays() {
    let mut scene = Scene::new();
    scene.write(1_100, &[(NOTE, 0), (KEEPSAKE, 1), (NOTE, 2)]);
    scene.certify(1_101);
    let before = scene.core.size();
    let (root, tile) = (scene.core.root_at(before).expect("root"), scene.core.entry(LedgerIndex(1)).expect("entry"));
    scene.write(1_102, &[(ERASE, 1)]);
    assert_eq!(bodies(&scene.core), [0, 1, 2], "it may be taken back yet");
    assert!(scene.core.take_back_uncertified().expect("a working disk"));
    assert_eq!((scene.core.size(), bodies(&scene.core)), (before, vec![0, 1, 2]));

    scene.sequence -= 1;
    scene.write(1_103, &[(ERASE, 1), (NOTE, 4)]);
    scene.certify(1_104);
    assert_eq!(bodies(&scene.core), [0, 2, 4]);
    let entry = scene.core.entry(LedgerIndex(1)).expect("readable").expect("the leaf stays");
    assert_eq!((Some(entry.leaf), entry.sealed), (tile.map(|tile| tile.leaf), None));
    assert_eq!(scene.core.root_at(before).expect("root"), root);
    assert!(is_whole(&scene.core));
    assert_eq!(erased_by(scene.core.view(), LedgerIndex(1)).expect("readable"), Some(LedgerIndex(3)));
}

#[test]
fn an_erasure_that_a_crash_left_uncertified_is_carried_out_afterwards() {
    let mut scene = Scene::new();
    scene.write(1_100, &[(NOTE, 0), (NOTE, 1), (ERASE, 0)]);
    scene.core = open(&scene.world, scene.core.engine().clone());
    assert_eq!(bodies(&scene.core), [0, 1]);
    scene.certify(1_101);
    assert_eq!(bodies(&scene.core), [1]);
}

#[test]
fn a_full_disk_delays_an_erasure_and_forgets_none() {
    let mut scene = Scene::new();
    let disk = MemoryEngine::open(&ledger_tables()).expect("tables").auto_flush(true);
    scene.core = open(&scene.world, Arc::new(disk.clone()));
    scene.write(1_100, &[(NOTE, 0), (NOTE, 1), (ERASE, 0)]);
    let certificate = certify(&scene.world, &scene.core, &[0, 1], 1_101);
    disk.set_full(true);
    assert!(scene.core.certified(certificate).is_err());
    disk.set_full(false);
    assert_eq!(bodies(&scene.core), [0, 1]);
    scene.certify(1_102);
    assert_eq!(bodies(&scene.core), [1]);
}

#[test]
fn who_follows_later_gets_the_entries_without_what_is_erased() {
    let mut scene = Scene::new();
    scene.write(1_100, &[(NOTE, 0), (NOTE, 1), (NOTE, 2)]);
    scene.certify(1_101);
    let (early, late) = (scene.follower(), scene.follower());
    let peer = scene.world.nodes[0].id();
    follow(&scene.core, &early, peer);
    assert_eq!(bodies(&early), [0, 1, 2]);
    scene.write(1_102, &[(ERASE, 1), (NOTE, 4)]);
    scene.certify(1_103);
    for follower in [&early, &late] {
        follow(&scene.core, follower, peer);
        assert_eq!(bodies(follower), [0, 2, 4]);
        assert_eq!(follower.lacking(LedgerIndex(0), 10).expect("readable"), []);
        assert_eq!(follower.checkpoint().expect("state"), scene.core.checkpoint().expect("state"));
        assert!(is_whole(follower));
    }
}

#[test]
fn bodies_that_a_peer_holds_back_come_from_another_within_seconds() {
    let mut scene = Scene::new();
    scene.write(1_100, &[(NOTE, 0), (NOTE, 1), (NOTE, 2), (ERASE, 2)]);
    scene.certify(1_101);
    let replica = scene.follower();
    let mut follower = Follower::of(&replica, Mode::Entries).expect("follower");
    let [miser, honest, liar] = [0, 1, 2].map(|node| scene.world.nodes[node].id());
    let mut now = at(2_000);
    let mut queue = follower.step(now, Input::PeerUp(miser));
    let mut refused = Vec::new();
    while now < at(2_010) {
        now = now.plus_ms(20);
        let input = match queue.pop() {
            None => Input::Tick,
            Some(Output::Ask { peer, request }) => {
                let mut reply = follow::serve(&scene.core, &request).expect("serve");
                match &mut reply {
                    FollowReply::Entries { entries, .. } => entries.iter_mut().for_each(|entry| entry.sealed = None),
                    FollowReply::Bodies(bodies) if peer == miser => bodies.clear(),
                    FollowReply::Bodies(bodies) if peer == liar => bodies[0].sealed = b"other".to_vec(),
                    _ => {}
                }
                Input::Reply { from: peer, reply }
            }
            Some(Output::Apply { from, entries }) => {
                replica.apply_entries(from, &entries).expect("apply");
                assert_eq!(bodies(&replica), [0; 0]);
                queue.extend(follower.step(now, Input::PeerUp(liar)));
                queue.extend(follower.step(now, Input::PeerUp(honest)));
                Input::Applied { frontier: replica.frontier(), core: replica.core().expect("core") }
            }
            Some(Output::Certified(certificate)) => {
                replica.certified(certificate).expect("certified");
                continue;
            }
            Some(Output::FindLacking { from }) => {
                Input::Lacking(replica.lacking(from, follow::BODIES_MAX).expect("readable"))
            }
            Some(Output::KeepBodies(bodies)) => {
                replica.keep_bodies(&bodies).expect("kept");
                continue;
            }
            Some(Output::Refused { peer, why }) => {
                refused.push((peer, why.to_string()));
                continue;
            }
            Some(_) => continue,
        };
        queue.extend(follower.step(now, input));
    }
    assert_eq!(bodies(&replica), [0, 1], "what is erased does not come back");
    assert_eq!(replica.lacking(LedgerIndex(0), 10).expect("readable"), []);
    let blamed = (liar, "the sealed body of entry 0 does not match the hash in the entry".to_owned());
    assert_eq!(refused, [blamed]);
}

#[test]
fn bodies_go_when_their_term_is_over_by_the_certified_time() {
    let mut scene = Scene::new();
    scene.write(1_100, &[(NOTE, 0), (KEEPSAKE, 1)]);
    scene.write(1_500, &[(NOTE, 2)]);
    scene.certify(1_501);
    scene.certify(1_100 + KEPT_S - 1);
    assert_eq!(bodies(&scene.core), [0, 1, 2]);
    scene.certify(1_100 + KEPT_S + 40);
    assert_eq!(bodies(&scene.core), [1, 2]);
    let leaf = |index| {
        let entry = scene.core.entry(LedgerIndex(index)).expect("readable").expect("an entry");
        tessera_consensus::wire::v1::Leaf::from_bytes(&entry.leaf).expect("a leaf")
    };
    let is_erased = |index| scene.core.moment().is_erased(LedgerIndex(index), &leaf(index)).expect("readable");
    assert_eq!([0, 1, 2].map(is_erased), [true, false, false]);

    // Who comes now gets neither the body nor a reason to look for it.
    let late = scene.follower();
    follow(&scene.core, &late, scene.world.nodes[0].id());
    assert_eq!((bodies(&late), late.lacking(LedgerIndex(0), 10).expect("readable")), (vec![1, 2], vec![]));

    scene.write(1_500 + KEPT_S, &[(NOTE, 3)]);
    scene.certify(1_500 + KEPT_S + 40);
    assert_eq!(bodies(&scene.core), [1, 3], "it is looked again");
    assert!(is_whole(&scene.core));
}
